//! `sapwood link list`: lists the links of a cluster.

use std::io::Write;

use clap::Args;

use super::summary;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `sapwood link list`.
#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("link"),
    Column::text("source"),
    Column::text("source_cluster").wide(),
    Column::text("state").essential(),
    Column::number("topics"),
    Column::number("lag").essential(),
    Column::number("problems"),
];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut listing = Listing::new(COLUMNS);
        for link in self.brokers.admin()?.describe_links(None).await? {
            let of_topics = link.topics.iter().filter_map(summary::topic_problem).count();
            listing.row([
                link.spec.name.as_str().into(),
                link.spec.bootstrap.as_str().into(),
                link.source_cluster_id.as_str().into(),
                link.state.to_string().into(),
                link.topics.len().into(),
                summary::link_lag(&link).into(),
                (link.problems.len() + of_topics).into(),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}
