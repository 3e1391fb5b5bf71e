//! `sapwood txn abort`: aborts a transaction in one partition.
//!
//! The command bypasses the coordinator. A coordinator that still tracks the transaction may commit
//! it in other partitions, so the command prints a warning if `--start-offset` selects such a
//! transaction.

use std::io::Write;

use clap::{ArgGroup, Args};
use client::admin::{Admin, OpenTransaction, TransactionInPartition, open_transactions};
use client::untrusted::command_line;
use protocol::acl::Operation;
use protocol::ids::{Offset, ProducerEpoch, ProducerId, TimestampMs, TopicPartition};

use crate::args::PartitionsArg;
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::permissions;
use crate::terminal::print_note;

/// The arguments of `sapwood txn abort`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("which").required(true).args(["start_offset", "producer_id"]))]
pub struct Abort {
    /// The partition, as TOPIC:N
    #[arg(value_name = "TOPIC:N")]
    partition: PartitionsArg,
    /// First offset of the transaction in the partition, as shown by `sapwood txn producers`
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
    /// Producer id; for brokers before Kafka 3.0, which do not support --start-offset
    #[arg(long, value_name = "ID", requires = "producer_epoch")]
    producer_id: Option<i64>,
    /// Epoch of the producer
    #[arg(long, value_name = "EPOCH", requires = "producer_id")]
    producer_epoch: Option<i16>,
    /// Epoch of the last coordinator that wrote to the partition
    #[arg(long, value_name = "EPOCH", requires = "producer_id", default_value_t = 0)]
    coordinator_epoch: i32,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Abort {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let partition = self.partition.single().ok_or_else(|| {
            let topic = self.partition.topic();
            Failure::usage("a single partition is required")
                .advise(format!("use {topic}:0 for the first partition of \"{topic}\""))
        })?;
        let admin = self.brokers.admin()?;
        let (transaction, transactional_id) = self.transaction(&admin, &partition).await?;
        let what = format!("the transaction of producer {} in {partition}", transaction.producer);
        if let Some(id) = transactional_id {
            // Warn even if no confirmation is required.
            print_note(format!(
                "warning: it belongs to the transactional id \"{id}\", which may still commit it in other partitions; `{}` aborts it everywhere",
                command_line("sapwood txn terminate", &id, "")
            ));
        }
        if self.confirm.dry_run {
            // Either permission is enough.
            if !admin.cluster_operations().await?.allows(Operation::ClusterAction) {
                permissions::require_on_cluster(&admin, Operation::Alter, &format!("abort {what}"))
                    .await?;
            }
            return Ok(writeln!(out, "would abort {what}")?);
        }
        self.confirm.ask(&self.brokers, &format!("abort {what}?"))?;
        admin.abort_transaction(&partition, transaction).await?;
        Ok(writeln!(out, "aborted {what}")?)
    }

    /// Returns the selected transaction. With `--start-offset`, also returns its transactional id
    /// if a coordinator still tracks it.
    async fn transaction(
        &self,
        admin: &Admin,
        partition: &TopicPartition,
    ) -> Result<(TransactionInPartition, Option<String>), Failure> {
        if let (Some(id), Some(epoch)) = (self.producer_id, self.producer_epoch) {
            let transaction = TransactionInPartition {
                producer: ProducerId(id),
                epoch: ProducerEpoch(epoch),
                coordinator_epoch: self.coordinator_epoch,
            };
            return Ok((transaction, None));
        }
        let open = self.open(admin, partition).await?;
        let producer = open.producer.id;
        let transaction = open.producer.transaction();
        let mut ids = admin.transactional_ids([producer].into()).await?;
        let hangs = !admin.hanging(vec![open], &ids).await?.is_empty();
        Ok((transaction, ids.remove(&producer).filter(|_| !hangs)))
    }

    /// Returns the open transaction that begins at the offset.
    async fn open(
        &self,
        admin: &Admin,
        topic_partition: &TopicPartition,
    ) -> Result<OpenTransaction, Failure> {
        let mut open = Vec::new();
        for (topic_partition, producers) in
            admin.describe_producers([topic_partition.clone()]).await?
        {
            open.extend(open_transactions([(topic_partition, producers?)], TimestampMs(i64::MAX)));
        }
        let since = Offset(self.start_offset.unwrap_or(-1));
        open.into_iter().find(|one| one.since == since).ok_or_else(|| {
            let topic = &topic_partition.topic;
            let partition = topic_partition.partition;
            Failure::missing(format!(
                "no open transaction begins at offset {since} of {topic_partition}"
            ))
            .advise(format!(
                "`sapwood txn producers {topic}:{partition} --open` lists open transactions"
            ))
        })
    }
}
