//! `sapwood txn describe`: describes transactional ids.

use std::io::Write;

use clap::Args;
use client::admin::TransactionDescription;
use protocol::ids::TimestampMs;

use super::{open_for, with_nearest};
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, Page};
use crate::{clock, complete};

/// The arguments of `sapwood txn describe`.
#[derive(Debug, Args)]
pub struct Describe {
    /// Transactional ids
    #[arg(required = true, value_name = "ID", add = complete::transactions())]
    ids: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const PARTITIONS: &[Column] = &[Column::text("topic"), Column::number("partition").essential()];

impl Describe {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let ids: Vec<&str> = self.ids.iter().map(String::as_str).collect();
        let mut outcome = Outcome::default();
        let mut pages = Vec::new();
        for (id, described) in admin.describe_transactions(&ids).await {
            match described {
                Ok(described) => pages.push(page(&id, &described, clock::now())),
                Err(error) => outcome.failed(with_nearest(&admin, &id, error).await),
            }
        }
        self.output.print_pages(out, &pages)?;
        outcome.done()
    }
}

fn page(id: &str, described: &TransactionDescription, now: TimestampMs) -> Page {
    let mut partitions = Listing::new(PARTITIONS);
    for topic_partition in &described.partitions {
        partitions.row([(&topic_partition.topic).into(), topic_partition.partition.into()]);
    }
    Page::new("transactional_id", id)
        .fact("state", described.state.as_str())
        .fact("coordinator", described.coordinator)
        .fact("producer_id", described.producer)
        .fact("producer_epoch", described.epoch)
        .fact("timeout_ms", Cell::duration(Some(described.timeout_ms.into())))
        .fact("started", Cell::time(described.started))
        .fact("open_for_ms", Cell::duration(open_for(described, now)))
        .part("partitions", partitions)
}
