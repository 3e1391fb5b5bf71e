//! `sapwood topic load`: appends the records of a dump to a topic.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::PathBuf;

use clap::Args;
use client::admin::{Admin, NewTopic};
use client::cluster::TopicSelection;
use client::producer::{Acks, Producer, ProducerOptions, Record};
use protocol::ids::TopicName;
use tokio::sync::mpsc;

use super::facts::TopicConfigs;
use super::produce::RECORD_BYTES_MAX;
use super::produce::deliveries::Deliveries;
use super::{name, require};
use crate::args::Codec;
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::dump_file::{Damage, DumpReader};
use crate::failure::Failure;
use crate::output::counted;
use crate::progress::Progress;
use crate::terminal::print_note;

/// The number of frames that are read ahead.
const FRAMES_AHEAD: usize = 2;
const BATCH_BYTES: usize = 256 << 10;

type Reader = DumpReader<Box<dyn Read + Send>>;

/// The arguments of `sapwood topic load`.
#[derive(Debug, Args)]
pub struct Load {
    /// Name of the topic; it is created if it does not exist
    #[arg(add = complete::topics())]
    topic: String,
    /// File to read instead of standard input
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Compression of batches [default: none]
    #[arg(short = 'z', long, value_enum)]
    compression: Option<Codec>,
    /// Only verify the dump, without a connection
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Load {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let topic = name(&self.topic)?;
        // Only a regular file can be read twice.
        if self.dry_run || self.file.as_ref().is_some_and(|path| path.is_file()) {
            let (records, partitions) = self.verify()?;
            if self.dry_run {
                return Ok(writeln!(out, "would load {records} into {partitions} of \"{topic}\"")?);
            }
        }
        let reader = self.open()?;
        let admin = self.brokers.admin()?;
        let options = self.prepare(&admin, &topic, reader.partitions).await?;
        let producer = Producer::new(admin.cluster().clone(), options)?;
        let mut deliveries = Deliveries::new(None, false);
        let sent = self.send_all(reader, &topic, &producer, &mut deliveries, out).await;
        let completed = deliveries.finish(producer, out).await;
        print_note(format!("wrote {} to \"{topic}\"", counted(deliveries.count, "record")));
        sent.and(completed)
    }

    fn open(&self) -> Result<Reader, Failure> {
        let input: Box<dyn Read + Send> = match &self.file {
            None => Box::new(io::stdin()),
            Some(path) => {
                let file = File::open(path)
                    .map_err(|error| Failure::other(&format!("read {}", path.display()), &error))?;
                Box::new(BufReader::new(file))
            }
        };
        Ok(DumpReader::new(input)?)
    }

    /// Reads the whole dump, and returns its numbers of records and of partitions, formatted for a
    /// message.
    fn verify(&self) -> Result<(String, String), Failure> {
        let mut reader = self.open()?;
        let mut progress = Progress::over(self.file.as_deref());
        let mut count = 0;
        while let Some(chunk) = reader.next_chunk()? {
            progress.advance(chunk.bytes);
            count += chunk.records.len();
        }
        Ok((
            counted(count, "record"),
            counted(reader.partitions.unsigned_abs() as usize, "partition"),
        ))
    }

    /// Makes sure that the topic accepts the records unchanged, and returns the options for writing
    /// to it.
    async fn prepare(
        &self,
        admin: &Admin,
        topic: &TopicName,
        partitions: i32,
    ) -> Result<ProducerOptions, Failure> {
        let refused = |reason: String| {
            Failure::failed(format!("cannot load the dump into \"{topic}\"")).because(reason)
        };
        let cluster = admin.cluster();
        let topics = std::slice::from_ref(topic);
        if !cluster.refresh(TopicSelection::one(topic)).await?.topics.contains_key(topic) {
            let created = admin
                .create_topics(&[NewTopic::new(topic.as_str()).partitions(partitions)], false)
                .await?;
            created.into_iter().try_for_each(|(_, created)| created.map(drop))?;
            print_note(format!("created topic \"{topic}\" with the cluster's default settings"));
            // The controller confirms a topic before every broker has it in its metadata.
            cluster.retrying(|| cluster.require(topics)).await?;
        }
        let found = require(cluster, topics).await?.topics[topic].partitions.len();
        if found < partitions.unsigned_abs() as usize {
            let reason = format!("the dump has {partitions} partitions, but the topic has {found}");
            return Err(refused(reason).advise("`sapwood topic add-partitions` adds the others"));
        }
        let configs = TopicConfigs::of(admin, [topic].into_iter()).await?;
        let value = |key: &str| {
            configs.configs(topic).iter().find(|entry| entry.name == key)?.value.as_deref()
        };
        if value("message.timestamp.type") == Some("LogAppendTime") {
            let reason = "with message.timestamp.type=LogAppendTime, the brokers would replace the timestamps";
            return Err(refused(reason.into()).advise("set it to CreateTime while you load"));
        }
        let limit =
            value("max.message.bytes").and_then(|text| text.parse().ok()).unwrap_or(BATCH_BYTES);
        let mut options = ProducerOptions {
            batch_bytes: limit.min(BATCH_BYTES),
            request_bytes: 16 << 20,
            record_bytes: RECORD_BYTES_MAX,
            buffer_bytes: RECORD_BYTES_MAX,
            ..ProducerOptions::default()
        };
        self.brokers.settings()?.apply_to_producer(&mut options);
        options.acks = Acks::All;
        options.idempotent = true;
        options.transactional_id = None;
        options.compression = self.compression.map_or(options.compression, Into::into);
        Ok(options)
    }

    async fn send_all(
        &self,
        mut reader: Reader,
        topic: &TopicName,
        producer: &Producer,
        deliveries: &mut Deliveries,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let (sender, mut chunks) = mpsc::channel(FRAMES_AHEAD);
        tokio::task::spawn_blocking(move || {
            while let Some(chunk) = reader.next_chunk().transpose() {
                let is_damaged = chunk.is_err();
                if sender.blocking_send(chunk).is_err() || is_damaged {
                    return;
                }
            }
        });
        let mut progress = Progress::over(self.file.as_deref());
        while let Some(chunk) = chunks.recv().await.transpose()? {
            for protocol::batch::Record { timestamp, key, value, headers, .. } in chunk.records {
                let topic = topic.clone();
                let partition = Some(chunk.partition);
                let timestamp = Some(timestamp);
                let record = Record { topic, partition, timestamp, key, value, headers };
                deliveries.add(producer.send(record).await?, out).await?;
            }
            deliveries.report_ready(out)?;
            progress.advance(chunk.bytes);
        }
        Ok(())
    }
}

impl From<Damage> for Failure {
    fn from(damage: Damage) -> Self {
        Self::failed("cannot read the dump").because(damage.to_string())
    }
}
