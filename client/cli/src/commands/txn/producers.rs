//! `sapwood txn producers`: shows the active producers of partitions.

use std::collections::BTreeSet;
use std::io::Write;

use clap::Args;
use client::admin::ActiveProducer;
use protocol::ids::{TopicName, TopicPartition};

use crate::args::PartitionsArg;
use crate::brokers::BrokerArgs;
use crate::commands::topic::{require, selected};
use crate::complete;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs};

/// The arguments of `sapwood txn producers`.
#[derive(Debug, Args)]
pub struct Producers {
    /// Topics, or single partitions as TOPIC:N
    #[arg(required = true, value_name = "TOPIC[:N]", add = complete::topics())]
    topics: Vec<PartitionsArg>,
    /// Only producers with an open transaction
    #[arg(long)]
    open: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::number("producer_id").titled("producer").essential(),
    Column::number("producer_epoch").titled("epoch").minor(),
    Column::number("last_sequence").titled("sequence").minor(),
    Column::text("last_timestamp").titled("last write"),
    Column::number("coordinator_epoch").minor(),
    Column::number("transaction_start_offset").titled("open from").essential(),
];

impl Producers {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut topics: Vec<TopicName> =
            self.topics.iter().map(|partition| partition.topic().clone()).collect();
        topics.sort_unstable();
        topics.dedup();
        let view = require(admin.cluster(), &topics).await?;
        let mut wanted = BTreeSet::new();
        for argument in &self.topics {
            wanted.extend(selected(&view, argument)?);
        }
        let mut listing = Listing::new(COLUMNS);
        let mut outcome = Outcome::default();
        for (partition, producers) in admin.describe_producers(wanted).await? {
            let producers = outcome.record(producers).unwrap_or_default();
            for producer in producers {
                if !self.open || producer.open_since.is_some() {
                    listing.row(row(&partition, &producer));
                }
            }
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}

fn row(topic_partition: &TopicPartition, producer: &ActiveProducer) -> [Cell; 8] {
    [
        (&topic_partition.topic).into(),
        topic_partition.partition.into(),
        producer.id.into(),
        producer.epoch.into(),
        producer.last_sequence.get().into(),
        Cell::time(Some(producer.last_timestamp)),
        producer.coordinator_epoch.into(),
        producer.open_since.into(),
    ]
}
