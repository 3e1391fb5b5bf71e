//! Dead letters: the records that the engine has rejected, in a topic of their own.

use client::admin::Admin;
use client::bulk::{Encoder, ORIGIN_HEADER, Rejection};
use client::error::Error;
use client::producer::{Acks, Compression, Producer, ProducerOptions, Record};
use client::untrusted::command_line;
use protocol::acl::Operation;
use protocol::ids::TopicName;

use crate::commands::topic::facts::TopicConfigs;
use crate::commands::topic::require;
use crate::failure::{Exit, Failure};

/// The producer's own limit for a record. The topic has a lower one.
const RECORD_BYTES_MAX: usize = 1 << 28;

/// A writer of dead letters.
#[derive(Debug)]
pub(super) struct DeadLetters {
    producer: Producer,
    pub(super) topic: TopicName,
    group: String,
}

impl DeadLetters {
    /// Fails if the topic does not exist. One that the broker created on first use would have the
    /// default retention and replication factor.
    pub(super) async fn open(
        admin: &Admin,
        topic: TopicName,
        group: &str,
    ) -> Result<Self, Failure> {
        let cluster = admin.cluster();
        if let Err(failure) = require(cluster, std::slice::from_ref(&topic)).await {
            if failure.exit() != Exit::Existence {
                return Err(failure);
            }
            let command = command_line("sapwood topic create", &topic, "");
            return Err(failure.advise(format!("`{command}` creates it")));
        }
        refuse_compaction(admin, &topic).await?;
        // The user's settings do not apply, since a commit relies on `acks=all`.
        let options = ProducerOptions {
            acks: Acks::All,
            // A record may have fitted into its own topic only because it was compressed.
            compression: Compression::Zstd,
            record_bytes: RECORD_BYTES_MAX,
            buffer_bytes: RECORD_BYTES_MAX,
            delivery_timeout: cluster.options().operation_timeout,
            create_topics: false,
            ..ProducerOptions::default()
        };
        let producer = Producer::new(cluster.clone(), options)?;
        Ok(Self { producer, topic, group: group.to_owned() })
    }

    /// Writes a dead letter for each rejection. Returns those that the brokers have not
    /// acknowledged, each with its error.
    pub(super) async fn write(
        &self,
        rejections: Vec<Rejection>,
        encoder: &Encoder,
    ) -> Vec<(Rejection, Error)> {
        let mut deliveries = Vec::new();
        for rejection in &rejections {
            deliveries.push(self.producer.send(self.dead_letter(rejection, encoder)).await);
        }
        let mut failed = Vec::new();
        for (rejection, delivery) in rejections.into_iter().zip(deliveries) {
            let delivered = match delivery {
                Ok(delivery) => delivery.await,
                Err(error) => Err(error),
            };
            if let Err(error) = delivered {
                failed.push((rejection, error));
            }
        }
        failed
    }

    /// Returns the record as it was read, followed by the headers of a queue's dead letters
    /// (KIP-1191). It gets a new timestamp, so that retention counts from its rejection.
    fn dead_letter(&self, rejection: &Rejection, encoder: &Encoder) -> Record {
        let Rejection { record, reason } = rejection;
        let source = &record.partition;
        let copy = Record {
            key: record.key.clone(),
            value: record.value.clone(),
            headers: record.headers.clone(),
            ..Record::tombstone(self.topic.clone())
        };
        copy.header("__dlq.errors.topic", source.topic.to_string())
            .header("__dlq.errors.partition", source.partition.get().to_string())
            .header("__dlq.errors.offset", record.offset.get().to_string())
            .header("__dlq.errors.group", self.group.clone())
            .header("__dlq.errors.message", reason.clone())
            .header(ORIGIN_HEADER, encoder.topic(&source.topic).origin(record).to_string())
    }
}

/// Fails if the topic is compacted, unless the user may not see its settings.
async fn refuse_compaction(admin: &Admin, topic: &TopicName) -> Result<(), Failure> {
    // A denied request would appear in the audit log, and in the health report.
    let permitted = admin.topic_operations(std::slice::from_ref(topic)).await?;
    if !permitted.iter().all(|operations| operations.allows(Operation::DescribeConfigs)) {
        return Ok(());
    }
    let settings = TopicConfigs::of(admin, std::iter::once(topic)).await?;
    let policy = settings.configs(topic).iter().find(|entry| entry.name == "cleanup.policy");
    if policy
        .and_then(|entry| entry.value.as_deref())
        .is_some_and(|value| value.contains("compact"))
    {
        return Err(Failure::usage(format!("dead letter topic \"{topic}\" is compacted"))
            .because("it would keep only the last dead letter of each key")
            .advise("give --dead-letters a topic with cleanup.policy=delete"));
    }
    Ok(())
}
