//! `sapwood txn find-hanging`: finds transactions that are open in a partition, and that no
//! coordinator will end.

use std::io::Write;
use std::time::Duration;

use clap::Args;
use client::admin::{OpenTransaction, open_transactions};
use client::cluster::{Partition, TopicSelection};
use protocol::ids::{NodeId, TimestampMs, TopicPartition};

use crate::args::{DurationArg, PartitionsArg};
use crate::brokers::BrokerArgs;
use crate::commands::cluster::registered;
use crate::commands::topic::{require, selected};
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs};
use crate::{clock, complete};

/// The time for which a healthy transaction may be idle: the brokers' default maximum transaction
/// timeout.
const RECENT: Duration = Duration::from_secs(15 * 60);

/// The arguments of `sapwood txn find-hanging`.
#[derive(Debug, Args)]
pub struct FindHanging {
    /// Only this topic, or one partition as TOPIC:N
    #[arg(long, value_name = "TOPIC[:N]", add = complete::topics())]
    topic: Option<PartitionsArg>,
    /// Only partitions with a replica on this broker
    #[arg(long, value_name = "NODE")]
    broker: Option<i32>,
    /// Only transactions that have had no writes for this long
    #[arg(long, value_name = "TIME")]
    open_for: Option<DurationArg>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition"),
    Column::number("producer_id"),
    Column::number("producer_epoch").wide(),
    Column::number("coordinator_epoch").wide(),
    Column::number("start_offset"),
    Column::text("last_timestamp").titled("last write"),
    Column::text("ended_by").titled("end it with"),
];

impl FindHanging {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        if let Some(id) = self.broker {
            registered(&admin, NodeId(id)).await?;
        }
        let view = match &self.topic {
            Some(target) => require(admin.cluster(), &[target.topic().clone()]).await?,
            None => admin.cluster().refresh(TopicSelection::All).await?,
        };
        // Fail if the partition does not exist. Otherwise, a typo would give an empty result, as if
        // no transaction were hanging.
        self.topic.iter().try_for_each(|target| selected(&view, target).map(drop))?;
        let partitions = view.topics.values().flat_map(|topic| {
            let replicated = topic.partitions.iter().zip(topic.topic_partitions());
            replicated
                .filter(|(metadata, partition)| self.covers(metadata, partition))
                .map(|(_, partition)| partition)
        });
        let producers = admin.describe_producers(partitions).await?;
        let mut outcome = Outcome::default();
        let answered = producers
            .into_iter()
            .filter_map(|(partition, producers)| Some((partition, outcome.record(producers)?)));
        let idle_since = self.open_for.as_ref().map(|idle| before_now(idle.0));
        let open = open_transactions(answered, idle_since.unwrap_or(TimestampMs(i64::MAX)));
        let mut listing = Listing::new(COLUMNS).unabridged();
        for hanging in admin.find_hanging(open, idle_since.unwrap_or(before_now(RECENT))).await? {
            listing.row(row(&hanging));
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }

    fn covers(&self, metadata: &Partition, partition: &TopicPartition) -> bool {
        self.topic.as_ref().is_none_or(|target| target.covers(partition))
            && self.broker.is_none_or(|id| metadata.replicas.contains(&NodeId(id)))
    }
}

fn before_now(time: Duration) -> TimestampMs {
    let ms = i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
    TimestampMs(clock::now().get().saturating_sub(ms))
}

fn row(hanging: &OpenTransaction) -> [Cell; 8] {
    let topic_partition = &hanging.partition;
    let producer = &hanging.producer;
    let target = format!("{}:{}", topic_partition.topic, topic_partition.partition);
    [
        (&topic_partition.topic).into(),
        topic_partition.partition.into(),
        producer.id.into(),
        producer.epoch.into(),
        producer.coordinator_epoch.into(),
        hanging.since.into(),
        Cell::time(Some(producer.last_timestamp)),
        format!("sapwood txn abort {target} --start-offset {}", hanging.since).into(),
    ]
}
