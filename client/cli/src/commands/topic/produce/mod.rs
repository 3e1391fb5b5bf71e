//! `sapwood topic produce`: writes each line of standard input, or of a file, as a record.

pub(super) mod deliveries;
mod encoding;
mod input_format;

use std::io::Write;
use std::path::PathBuf;

use bytes::Bytes;
use clap::Args;
use client::producer::{Acks, Header, Producer, ProducerOptions, Record};
use protocol::ids::PartitionIndex;

use super::{name, with_nearest};
use crate::Signals;
use crate::args::{AcksArg, Codec};
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::escape;
use crate::failure::Failure;
use crate::lines;
use crate::output::counted;
use crate::progress::Progress;
use crate::terminal::print_note;
use deliveries::Deliveries;
use encoding::{Encoders, SchemaArgs};
use input_format::InputFormat;

/// The default limit of a broker's requests. Up to this size, the topic decides whether a record is
/// too large.
pub(super) const RECORD_BYTES_MAX: usize = 100 << 20;

/// The arguments of `sapwood topic produce`.
#[derive(Debug, Args)]
pub struct Produce {
    /// Name of the topic
    #[arg(add = complete::topics())]
    topic: String,
    /// Delimiter between key and value in each line
    #[arg(short, long, value_name = "DELIMITER")]
    key_delimiter: Option<String>,
    /// Format of the input, with %k %v %p %d and the text between them, such as '%k\\t%v\\n'
    /// [default: %v\\n]
    #[arg(short, long, value_name = "FORMAT", conflicts_with = "key_delimiter")]
    format: Option<String>,
    /// Read the output of `consume -J`, with keys, values, headers and timestamps
    #[arg(short = 'J', long, conflicts_with_all = ["key_delimiter", "format", "null"])]
    json: bool,
    /// Split the input at zero bytes instead of line breaks, as find -print0 writes them
    #[arg(short = '0', long, conflicts_with = "format")]
    null: bool,
    /// File to read instead of standard input
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Key for all records
    #[arg(long, value_name = "KEY", conflicts_with = "key_delimiter")]
    key: Option<String>,
    /// Header for all records, as NAME=VALUE or NAME:VALUE; may be given more than once
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = header)]
    headers: Vec<Header>,
    /// Compression of batches [default: none]
    #[arg(short = 'z', long, value_enum)]
    compression: Option<Codec>,
    /// Replicas that must acknowledge a record [default: all]
    #[arg(long, value_enum, allow_hyphen_values = true)]
    acks: Option<AcksArg>,
    /// Partition for all records
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Write all records in one transaction with this transactional.id, so that either all or none
    /// are committed
    #[arg(long, value_name = "ID")]
    txn: Option<String>,
    /// Write a tombstone if the value is empty
    #[arg(short = 'Z', long)]
    tombstone: bool,
    /// Print the partition and offset of each record
    #[arg(short, long)]
    verbose: bool,
    #[command(flatten)]
    schemas: SchemaArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Produce {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let template = self.template()?;
        let delimiter = self.key_delimiter.as_deref().map(escape::unescape).transpose()?;
        let format = self.input_format()?;
        let cluster = self.brokers.cluster()?;
        let encoders = Box::pin(self.schemas.encoders(&cluster, &self.topic)).await?;
        if let Err(error) = cluster.require_or_create(&template.topic).await {
            return Err(with_nearest(&cluster, &self.topic, error).await);
        }
        let options = self.options()?;
        let is_transactional = options.transactional_id.is_some();
        let mut deliveries = Deliveries::new(options.transactional_id.clone(), self.verbose);
        let producer = Producer::new(cluster, options)?;
        if is_transactional {
            producer.init_transactions().await?;
            producer.begin_transaction()?;
        }
        let input = Input {
            format: &format,
            delimiter: delimiter.as_deref(),
            is_json: self.json,
            template: &template,
            encoders: &encoders,
        };
        let mut signals = Signals::new();
        let (sent, ended) = tokio::select! {
            sent = self.send_all(&producer, &input, &mut deliveries, out) => (sent, Ok(())),
            _ = signals.next() => (Ok(()), Err(Failure::failed("stopped before the end of the input"))),
        };
        // After an invalid record or a signal, the earlier records are still written and reported,
        // unless they are part of a transaction. In that case, the transaction is aborted.
        let should_commit = sent.is_ok() && ended.is_ok();
        let finish = async {
            if is_transactional {
                deliveries.finish_transaction(producer, should_commit, out).await
            } else {
                deliveries.finish(producer, out).await
            }
        };
        let completed = tokio::select! {
            completed = finish => completed,
            // A second signal ends the wait for a broker that is down.
            _ = signals.next() => {
                Err(deliveries.with_unknown_outcome(Failure::failed("stopped before all records were written")))
            }
        };
        let wrote_some = deliveries.count > 0 && !is_transactional;
        let should_report = wrote_some || (sent.is_ok() && completed.is_ok());
        if should_report && !self.verbose {
            let count = counted(deliveries.count, "record");
            print_note(format!("wrote {count} to \"{}\"", self.topic));
        }
        sent.and(completed).and(ended)
    }

    async fn send_all(
        &self,
        producer: &Producer,
        input: &Input<'_>,
        deliveries: &mut Deliveries,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let end = input.format.end();
        let mut chunks = lines::chunks(self.file.as_deref(), end)?;
        let mut progress = Progress::over(self.file.as_deref());
        let mut line = 0;
        loop {
            let chunk = tokio::select! {
                chunk = chunks.recv() => chunk,
                // Report results of earlier records even while no new ones arrive.
                completed = deliveries.await_oldest(out), if deliveries.is_waiting() => {
                    completed?;
                    deliveries.report_ready(out)?;
                    continue;
                }
            };
            let Some(chunk) = chunk else { return Ok(()) };
            for text in chunk? {
                progress.advance(text.len() + end.len());
                line += 1;
                let record = self.with_tombstone(input.record(text)?);
                let record = input.encoders.encode(record, line)?;
                deliveries.add(producer.send(record).await?, out).await?;
            }
            deliveries.report_ready(out)?;
        }
    }

    /// Returns the producer options. The profile, `--command-config`, `-X` and this command's flags
    /// override the command's defaults.
    fn options(&self) -> Result<ProducerOptions, Failure> {
        let timeout = self.brokers.timeout();
        let mut options = ProducerOptions {
            batch_bytes: 256 << 10,
            record_bytes: RECORD_BYTES_MAX,
            buffer_bytes: RECORD_BYTES_MAX,
            delivery_timeout: timeout.saturating_mul(2),
            ack_timeout: timeout,
            ..ProducerOptions::default()
        };
        self.brokers.settings()?.apply_to_producer(&mut options);
        if let Some(acks) = self.acks {
            options.acks = acks.into();
        }
        if let Some(codec) = self.compression {
            options.compression = codec.into();
        }
        if self.txn.is_some() {
            options.transactional_id.clone_from(&self.txn);
        }
        if options.acks != Acks::All {
            options.idempotent = false;
        }
        if options.acks == Acks::Leader {
            // Without idempotence, record order is only preserved if at most one request is in
            // flight.
            options.in_flight_max = 1;
        }
        Ok(options)
    }

    /// Creates a record with the key, headers and partition that all records share.
    fn template(&self) -> Result<Record, Failure> {
        Ok(Record {
            partition: self.partition.map(PartitionIndex),
            key: self.key.as_ref().map(|key| Bytes::copy_from_slice(key.as_bytes())),
            headers: self.headers.clone(),
            ..Record::tombstone(name(&self.topic)?)
        })
    }

    fn input_format(&self) -> Result<InputFormat, Failure> {
        match (&self.format, self.null) {
            (Some(format), _) => InputFormat::parse(format),
            (None, true) => InputFormat::parse("%v\\0"),
            (None, false) => Ok(InputFormat::lines()),
        }
    }

    /// Converts a record with an empty value to a tombstone, if `-Z` is given.
    fn with_tombstone(&self, record: Record) -> Record {
        let is_empty = record.value.as_ref().is_some_and(Bytes::is_empty);
        if self.tombstone && is_empty { Record { value: None, ..record } } else { record }
    }
}

/// The format of the input.
struct Input<'a> {
    format: &'a InputFormat,
    /// The delimiter between key and value, with `-k`.
    delimiter: Option<&'a [u8]>,
    is_json: bool,
    /// The properties that all records share.
    template: &'a Record,
    encoders: &'a Encoders,
}

impl Input<'_> {
    fn record(&self, text: Bytes) -> Result<Record, Failure> {
        match self.delimiter {
            Some(delimiter) => Ok(split(self.template, delimiter, text)),
            None if self.is_json => {
                client::record_json::parse(&text, self.template).map_err(|reason| {
                    let start: String = String::from_utf8_lossy(&text).chars().take(60).collect();
                    Failure::failed(format!("the line that begins with {start:?} is not a record"))
                        .because(reason)
                })
            }
            None => self.format.record(self.template, &text),
        }
    }
}

/// Converts a line to a record. A line that does not contain the delimiter gets the template's key.
fn split(template: &Record, delimiter: &[u8], line: Bytes) -> Record {
    let (key, value) = match find(&line, delimiter) {
        Some(at) => (Some(line.slice(..at)), line.slice(at + delimiter.len()..)),
        None => (template.key.clone(), line),
    };
    Record { key, value: Some(value), ..template.clone() }
}

fn find(line: &[u8], delimiter: &[u8]) -> Option<usize> {
    if delimiter.is_empty() {
        return None;
    }
    line.windows(delimiter.len()).position(|window| window == delimiter)
}

fn header(text: &str) -> Result<Header, String> {
    let (name, value) = crate::parse::header(text)?;
    Ok(Header { key: name.into(), value: Some(value.into()) })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        produce: Produce,
    }

    fn parse(arguments: &[&str]) -> Produce {
        Line::parse_from(["produce"].iter().chain(arguments)).produce
    }

    #[test]
    fn a_line_is_split_at_the_first_delimiter_only() {
        let produce = parse(&["t", "-k", ":", "-Z"]);
        let template = produce.template().expect("a valid name");
        let record = |line: &'static str| {
            let record =
                produce.with_tombstone(split(&template, b":", Bytes::from_static(line.as_bytes())));
            (record.key, record.value)
        };
        assert_eq!(record("k:v:w"), (Some("k".into()), Some("v:w".into())));
        assert_eq!(record("v"), (None, Some("v".into())));
        assert_eq!(record("k:"), (Some("k".into()), None), "an empty value is a tombstone");
    }

    #[test]
    fn headers_may_be_separated_by_an_equals_sign_or_a_colon() {
        let produce = parse(&["t", "-H", "a=1", "-H", "b:2=3"]);
        let names: Vec<_> = produce.headers.iter().map(|header| header.key.clone()).collect();
        assert_eq!(names, ["a", "b"]);
        assert_eq!(produce.headers[1].value.as_deref(), Some(&b"2=3"[..]));
    }
}
