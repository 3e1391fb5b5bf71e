//! `sapwood cluster info`: shows an overview of the cluster.

use std::io::Write;

use clap::Args;
use client::cluster::{Topic, TopicSelection};

use super::brokers::{described, listing};
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{OutputArgs, Page};

/// The arguments of `sapwood cluster info`.
#[derive(Debug, Args)]
pub struct Info {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Info {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let cluster = described(&admin).await?;
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        let topics: Vec<&Topic> =
            view.topics.values().map(AsRef::as_ref).filter(|topic| !topic.internal).collect();
        let partitions: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        let brokers = listing(&admin, &cluster, &view).await;
        let mut outcome = Outcome::default();
        let groups = outcome.record_partial(admin.known_groups().await?);
        let page = Page::new("cluster_id", cluster.id.as_str())
            .fact("controller", cluster.controller)
            .fact("topic_count", topics.len())
            .fact("partition_count", partitions)
            .fact("group_count", groups.len())
            .part("brokers", brokers);
        self.output.print_page(out, &page)?;
        outcome.done()
    }
}
