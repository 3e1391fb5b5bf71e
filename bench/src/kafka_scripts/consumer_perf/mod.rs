//! `kafka-consumer-perf-test`: measures how fast a consumer reads.

mod options;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cli::kafka_scripts::{
    JavaException, Output, Parsed, Properties, Script, Stop, command_config, consumer_options,
    key_values, start,
};
use client::consumer::{Consumer, RebalanceListener, Record};
use parking_lot::Mutex;
use protocol::ids::TopicPartition;
use regex::Regex;

use super::{cluster, dates, exit_code, topic_name};
use crate::clock;
use options::PARSER;

/// `kafka-consumer-perf-test.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-consumer-perf-test",
    classes: &["org.apache.kafka.tools.ConsumerPerformance"],
    run,
};

const POLL: Duration = Duration::from_millis(100);
const MB: f64 = 1024.0 * 1024.0;
const EXTENDED: &str = ", rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec";

fn run(args: Vec<String>) -> ExitCode {
    start(async move |output| perform(&args, output).await)
}

async fn perform(args: &[String], output: &mut Output) -> u8 {
    let done = match options::parse(args, output) {
        Ok(parsed) => consume(&parsed, output).await,
        Err(stop) => Err(stop),
    };
    done.map_or_else(|stop| exit_code(stop, &PARSER, output), |()| 0)
}

fn properties(parsed: &Parsed) -> Result<Properties, JavaException> {
    let file = match parsed.value(options::COMMAND_CONFIG)? {
        Some(file) => Some(file),
        None => parsed.value(options::CONSUMER_CONFIG)?,
    };
    let mut config = command_config(file.as_deref())?;
    for (key, value) in key_values(&parsed.texts(options::COMMAND_PROPERTY)) {
        config.set(&key, value);
    }
    config.set("bootstrap.servers", parsed.value(options::BOOTSTRAP_SERVER)?.unwrap_or_default());
    let group = if parsed.has(options::GROUP) {
        parsed.value(options::GROUP)?.unwrap_or_default()
    } else {
        format!("perf-consumer-{}", rand::random_range(0..100_000))
    };
    config.set("group.id", group);
    let fetch = parsed.value(options::FETCH_SIZE)?.unwrap_or_default();
    config.set("max.partition.fetch.bytes", fetch);
    let reset = if parsed.has(options::FROM_LATEST) { "latest" } else { "earliest" };
    config.set("auto.offset.reset", reset);
    config.set("check.crcs", "false");
    if config.get("client.id").is_none() {
        config.set("client.id", "perf-consumer-client");
    }
    Ok(config)
}

/// The time that the group took to assign partitions to this consumer.
#[derive(Clone)]
struct Joins(Arc<Mutex<Join>>);

struct Join {
    since: Instant,
    assigned: usize,
    total: Duration,
    in_interval: Duration,
}

impl Joins {
    fn new() -> Self {
        let join = Join {
            since: clock::now(),
            assigned: 0,
            total: Duration::ZERO,
            in_interval: Duration::ZERO,
        };
        Self(Arc::new(Mutex::new(join)))
    }
}

impl RebalanceListener for Joins {
    fn assigned(&mut self, partitions: &[TopicPartition]) {
        let mut join = self.0.lock();
        if join.assigned == 0 {
            let took = join.since.elapsed();
            join.total += took;
            join.in_interval += took;
        }
        join.assigned += partitions.len();
    }

    fn revoked(&mut self, partitions: &[TopicPartition]) {
        let mut join = self.0.lock();
        join.assigned = join.assigned.saturating_sub(partitions.len());
        if join.assigned == 0 {
            join.since = clock::now();
        }
    }
}

/// The amount of data read up to a point in time.
#[derive(Clone, Copy)]
struct Progress {
    at: Instant,
    count: u64,
    bytes: u64,
}

impl Progress {
    fn new() -> Self {
        Self { at: clock::now(), count: 0, bytes: 0 }
    }

    fn add(&mut self, record: &Record) {
        let length = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, bytes::Bytes::len);
        self.count += 1;
        self.bytes += (length(&record.key) + length(&record.value)) as u64;
    }
}

/// The parameters of a run.
struct Run {
    wanted: u64,
    timeout_ms: u64,
    interval: Duration,
    pattern: String,
    is_detailed: bool,
}

impl Run {
    fn new(parsed: &Parsed) -> Result<Self, JavaException> {
        let number = |option| -> Result<u64, JavaException> {
            Ok(parsed.value(option)?.and_then(|text| text.parse().ok()).unwrap_or(0))
        };
        let has_new_name = parsed.has(options::NUM_RECORDS);
        let wanted = if has_new_name { options::NUM_RECORDS } else { options::MESSAGES };
        let interval = Duration::from_millis(number(options::REPORTING_INTERVAL)?);
        if interval.is_zero() {
            return Err(JavaException::illegal_argument(
                "Reporting interval must be greater than 0.",
            ));
        }
        Ok(Self {
            wanted: number(wanted)?,
            timeout_ms: number(options::TIMEOUT)?,
            interval,
            pattern: parsed.value(options::DATE_FORMAT)?.unwrap_or_default(),
            is_detailed: parsed.has(options::SHOW_DETAILED_STATS),
        })
    }

    fn timeout_warning(&self) -> String {
        format!(
            "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use the --timeout option to increase the timeout.",
            self.timeout_ms
        )
    }

    /// Reads until there are enough records, or no more arrive.
    async fn read(
        &self,
        consumer: &mut Consumer,
        joins: &Joins,
        output: &mut Output,
    ) -> Result<Progress, JavaException> {
        let mut done = Progress::new();
        let mut reported = done;
        let mut last_received = done.at;
        let timeout = Duration::from_millis(self.timeout_ms);
        while done.count < self.wanted && last_received.elapsed() <= timeout {
            let records = consumer.poll(POLL).await?;
            done.at = clock::now();
            if records.is_empty() {
                continue;
            }
            last_received = done.at;
            for record in records.iter() {
                done.add(record);
            }
            if done.at - reported.at >= self.interval {
                if self.is_detailed {
                    output.line(progress(&self.pattern, reported, done, joins));
                    output.flush();
                }
                joins.0.lock().in_interval = Duration::ZERO;
                reported = done;
            }
        }
        Ok(done)
    }
}

async fn consume(parsed: &Parsed, output: &mut Output) -> Result<(), Stop> {
    if !parsed.has(options::HIDE_HEADER) {
        let detailed = parsed.has(options::SHOW_DETAILED_STATS);
        let first = if detailed { "time, threadId" } else { "start.time, end.time" };
        output.line(format!(
            "{first}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec{EXTENDED}"
        ));
        output.flush();
    }
    let run = Run::new(parsed)?;
    let config = properties(parsed)?;
    let joins = Joins::new();
    let mut consumer = subscribed(parsed, &config, &joins)?;
    let started = clock::now();
    let started_ms = clock::wall_ms();
    let done = run.read(&mut consumer, &joins, output).await?;
    if done.count < run.wanted {
        output.line(run.timeout_warning());
    }
    let took = started.elapsed();
    let ended_ms = clock::wall_ms();
    let joined = joins.0.lock().total;
    consumer.close().await?;
    if !run.is_detailed {
        let dates = [started_ms, ended_ms].map(|at| dates::format(&run.pattern, at));
        output.line(total(&dates, done, took, joined));
    }
    if parsed.has(options::PRINT_METRICS) {
        output.error("--print-metrics: this client has no metrics");
    }
    Ok(())
}

fn subscribed(parsed: &Parsed, config: &Properties, joins: &Joins) -> Result<Consumer, Stop> {
    let mut consumer = Consumer::new(cluster(config)?, consumer_options(config)?);
    consumer.listen(joins.clone());
    if let Some(topics) = parsed.value(options::TOPIC)? {
        consumer.subscribe([topic_name(&topics)?])?;
    } else {
        let include = parsed.value(options::INCLUDE)?.unwrap_or_default();
        let pattern = Regex::new(&format!("^(?:{include})$")).map_err(|error| {
            JavaException::new("java.util.regex.PatternSyntaxException", error.to_string())
        })?;
        consumer.subscribe_pattern(pattern)?;
    }
    Ok(consumer)
}

fn progress(pattern: &str, from: Progress, to: Progress, joins: &Joins) -> String {
    let span = to.at - from.at;
    let joined = joins.0.lock().in_interval;
    let fetching = span.saturating_sub(joined);
    let megabytes = (to.bytes - from.bytes) as f64 / MB;
    let count = (to.count - from.count) as f64;
    let per = |what: f64, span: Duration| match span.as_secs_f64() {
        0.0 => 0.0,
        seconds => what / seconds,
    };
    format!(
        "{}, 0, {:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        dates::format(pattern, clock::wall_ms()),
        to.bytes as f64 / MB,
        per(megabytes, span),
        to.count,
        per(count, span),
        joined.as_millis(),
        fetching.as_millis(),
        per(megabytes, fetching),
        per(count, fetching),
    )
}

fn total(dates: &[String; 2], done: Progress, span: Duration, joined: Duration) -> String {
    let [from, to] = dates;
    let fetching = span.saturating_sub(joined);
    let megabytes = done.bytes as f64 / MB;
    let count = done.count as f64;
    format!(
        "{from}, {to}, {megabytes:.4}, {}, {}, {}, {}, {}, {}, {}",
        rate(megabytes, span),
        done.count,
        rate(count, span),
        joined.as_millis(),
        fetching.as_millis(),
        rate(megabytes, fetching),
        rate(count, fetching),
    )
}

/// Formats a rate as Java does, even if `span` is zero. That happens if all records arrived while
/// the consumer was joining the group.
fn rate(what: f64, span: Duration) -> String {
    match what / span.as_secs_f64() {
        rate if rate.is_infinite() => "Infinity".into(),
        rate => format!("{rate:.4}"),
    }
}
