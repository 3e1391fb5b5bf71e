//! `kafka-producer-perf-test`: writes records as fast as possible or at a given rate, and measures
//! their latencies.

mod options;
mod stats;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use cli::kafka_scripts::argparse::Parsed;
use cli::kafka_scripts::{
    JavaException, Output, Properties, Script, command_config, key_values, producer_options, start,
};
use client::producer::{Delivery, Producer, Record};
use protocol::ids::TopicName;
use tokio::sync::mpsc;

use super::{cluster, topic_name};
use crate::clock;
use crate::payload::{Keys, Payloads};
use crate::throttle::Throttle;
use options::PARSER;
use stats::Stats;

/// `kafka-producer-perf-test.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-producer-perf-test",
    classes: &["org.apache.kafka.tools.ProducerPerformance"],
    run,
};

/// The maximum number of records that are in flight or whose results have not been processed yet.
const PENDING_MAX: usize = 200_000;

fn run(args: Vec<String>) -> ExitCode {
    start(async move |output| perform(&args, output).await)
}

async fn perform(args: &[String], output: &mut Output) -> u8 {
    if args.is_empty() {
        output.text(PARSER.help_page());
        return 0;
    }
    let Ok(parsed) = PARSER.parse(args, output) else { return 1 };
    if let Some(message) = options::usage_error(&parsed) {
        PARSER.print_error(message, output);
        return 1;
    }
    let done = match prepare(&parsed, output) {
        Ok(load) => load.run(output).await,
        Err(exception) => Err(exception),
    };
    done.map_or_else(|exception| output.uncaught(&exception), |()| 0)
}

/// The load to produce.
struct Load {
    producer: Producer,
    topic: TopicName,
    count: u64,
    warmup: u64,
    payloads: Payloads,
    keys: Keys,
    throttle: f64,
    interval_ms: u64,
    metrics: bool,
    /// The duration of each transaction, if transactions are used.
    transaction: Option<Duration>,
}

/// A record in flight.
struct Sent {
    at: Instant,
    bytes: usize,
    delivery: Result<Delivery, client::Error>,
}

fn prepare(parsed: &Parsed, output: &mut Output) -> Result<Load, JavaException> {
    let payloads = payloads(parsed, output)?;
    let mut config = properties(parsed, output)?;
    let transaction = options::transaction(parsed, &mut config);
    let topic = topic_name(&parsed.text(&options::TOPIC).unwrap_or_default())?;
    let producer = Producer::new(cluster(&config)?, producer_options(&config)?)?;
    let number = |arg, default| parsed.number(arg).unwrap_or(default);
    // Kafka accepts a negative seed.
    let seed = parsed.number::<i64>(&options::RANDOM_SEED).unwrap_or(0).cast_unsigned();
    let range = number(&options::RECORD_KEY_RANGE, 1);
    let keys = match parsed.text(&options::KEY_DISTRIBUTION).as_deref() {
        Some("range") => Keys::RoundRobin(range),
        Some("random") => Keys::random(range, seed),
        _ => Keys::None,
    };
    Ok(Load {
        producer,
        topic,
        count: number(&options::NUM_RECORDS, 0),
        warmup: number(&options::WARMUP_RECORDS, 0),
        payloads: payloads.seeded(seed),
        keys,
        throttle: parsed.number(&options::THROUGHPUT).unwrap_or(-1.0),
        interval_ms: number(&options::REPORTING_INTERVAL, 5000),
        metrics: parsed.has(&options::PRINT_METRICS),
        transaction,
    })
}

fn payloads(parsed: &Parsed, output: &mut Output) -> Result<Payloads, JavaException> {
    if let Some(size) = parsed.number(&options::RECORD_SIZE) {
        return Ok(Payloads::letters(size));
    }
    let Some(file) = parsed.text(&options::PAYLOAD_FILE) else { return Ok(Payloads::numbers()) };
    let path = std::path::absolute(&file).unwrap_or_else(|_| Path::new(&file).to_owned());
    output.line(format!("Reading payloads from: {}", path.display()));
    let delimiter = parsed.text(&options::PAYLOAD_DELIMITER).unwrap_or_default();
    let delimiter = if delimiter == "\\n" { "\n" } else { &delimiter };
    let payloads = Payloads::from_file(&path, delimiter).map_err(|_| {
        JavaException::illegal_argument("File does not exist or empty file provided.")
    })?;
    output.line(format!("Number of records read: {}", payloads.given().unwrap_or(0)));
    Ok(payloads)
}

fn properties(parsed: &Parsed, output: &mut Output) -> Result<Properties, JavaException> {
    for (old, new, name) in [
        (&options::PRODUCER_PROPS, "--command-property", "--producer-props"),
        (&options::PRODUCER_CONFIG, "--command-config", "--producer.config"),
    ] {
        if parsed.has(old) {
            output.line(format!(
                "Option {name} has been deprecated and will be removed in a future version. Use {new} instead."
            ));
        }
    }
    let file =
        parsed.text(&options::COMMAND_CONFIG).or_else(|| parsed.text(&options::PRODUCER_CONFIG));
    let mut config = command_config(file.as_deref())?;
    let mut given = parsed.texts(&options::COMMAND_PROPERTY);
    given.extend(parsed.texts(&options::PRODUCER_PROPS));
    if let Some(invalid) = given.iter().find(|text| text.split('=').count() != 2) {
        return Err(JavaException::illegal_argument(format!("Invalid property: {invalid}")));
    }
    for (key, value) in key_values(&given) {
        config.set(&key, value);
    }
    if config.get("client.id").is_none() {
        config.set("client.id", "perf-producer-client");
    }
    if let Some(servers) = parsed.text(&options::BOOTSTRAP_SERVER) {
        config.set("bootstrap.servers", servers);
    }
    Ok(config)
}

impl Load {
    async fn run(mut self, output: &mut Output) -> Result<(), JavaException> {
        if self.transaction.is_some() {
            self.producer.init_transactions().await?;
        }
        if self.warmup > 0 {
            let warmup = self.warmup;
            output.line(format!(
                "Warmup first {warmup} records. Steady state results will print after the complete test summary."
            ));
            output.flush();
        }
        let warmup = self.warmup;
        let interval = self.interval_ms;
        let metrics = self.metrics;
        let (sent, completed) = mpsc::channel(PENDING_MAX);
        let (done, stats) =
            tokio::join!(self.send(sent), await_deliveries(completed, warmup, interval, output));
        done?;
        let (all, steady) = stats;
        all.print_total(output);
        if let Some(steady) = steady {
            steady.print_total(output);
        }
        if metrics {
            output.error("--print-metrics: this client has no metrics");
        }
        Ok(())
    }

    async fn send(&mut self, sent: mpsc::Sender<Sent>) -> Result<(), client::Error> {
        let throttle = Throttle::new(self.throttle);
        let mut begun: Option<Instant> = None;
        for number in 0..self.count {
            let payload = self.payloads.next(number);
            let key = self.keys.next(number);
            let bytes = payload.len();
            let at = clock::now();
            if self.transaction.is_some() && begun.is_none() {
                self.producer.begin_transaction()?;
                begun = Some(at);
            }
            let record = Record { key, ..Record::new(self.topic.clone(), payload) };
            let delivery = self.producer.send(record).await;
            if sent.send(Sent { at, bytes, delivery }).await.is_err() {
                return Ok(());
            }
            if begun.zip(self.transaction).is_some_and(|(begun, length)| at >= begun + length) {
                self.producer.commit_transaction().await?;
                begun = None;
            }
            throttle.wait(number + 1).await;
        }
        match begun {
            Some(_) => self.producer.commit_transaction().await,
            None => {
                self.producer.flush().await;
                Ok(())
            }
        }
    }
}

/// Waits for each record in turn. A record that completes before an earlier one in another
/// partition is therefore noticed slightly late.
async fn await_deliveries(
    mut sent: mpsc::Receiver<Sent>,
    warmup: u64,
    interval_ms: u64,
    output: &mut Output,
) -> (Stats, Option<Stats>) {
    let mut all = Stats::new(interval_ms, "");
    let mut steady = None;
    let mut number = 0;
    while let Some(Sent { at, bytes, delivery }) = sent.recv().await {
        if warmup > 0 && number == warmup {
            steady = Some(Stats::new(interval_ms, " steady state"));
            all.silence();
        }
        number += 1;
        let delivered = match delivery {
            Ok(delivery) => delivery.await,
            Err(error) => Err(error),
        };
        match delivered {
            Ok(_) => {
                let took = at.elapsed();
                all.record(took, bytes, output);
                if let Some(steady) = &mut steady {
                    steady.record(took, bytes, output);
                }
            }
            Err(error) => output.error(JavaException::from(error)),
        }
    }
    (all, steady)
}
