//! `kafka-share-consumer-perf-test`: measures how fast the members of a share group read.

use std::process::ExitCode;
use std::time::Duration;

use cli::kafka_scripts::{Kind, Opt, Output, Parsed, Parser, Script, Stop, start};
use client::share::ShareOptions;

use super::options::{self, *};
use super::{MB, Run, given_properties, rate};
use crate::clock;
use crate::kafka_scripts::{cluster, dates, exit_code, topic_name};
use crate::queue::{Count, Crew, Drain};

/// `kafka-share-consumer-perf-test.sh`.
pub(in crate::kafka_scripts) const SCRIPT: Script = Script {
    name: "kafka-share-consumer-perf-test",
    classes: &["org.apache.kafka.tools.ShareConsumerPerformance"],
    run,
};

const SERVER: Opt = Opt::value(
    "bootstrap-server",
    "server to connect to",
    "REQUIRED. The server(s) to connect to.",
);
const TOPIC: Opt = Opt::value("topic", "topic", "REQUIRED: The topic to consume from.");
const GROUP: Opt =
    Opt::value("group", "gid", "The group id to consume on.").defaults_to("perf-share-consumer");
const FETCH_SIZE: Opt =
    Opt::value("fetch-size", "size", "The amount of data to fetch in a single request.")
        .of(Kind::Integer)
        .defaults_to("1048576");
const PROPERTY: Opt = Opt::value(
    "command-property",
    "prop1=val1",
    "Kafka share consumer related configuration properties like client.id. These configs take precedence over those passed via --command-config or --consumer.config.",
);
const OLD_CONFIG: Opt = Opt::value(
    "consumer.config",
    "config file",
    "(DEPRECATED) Share consumer config properties file. This option will be removed in a future version. Use --command-config instead.",
);
const THREADS: Opt =
    Opt::value("threads", "count", "The number of share consumers to use for sharing the load.")
        .of(Kind::Integer)
        .defaults_to("1");
const SHOW_MEMBERS: Opt = Opt::flag(
    "show-consumer-stats",
    "If set, stats are reported for each share consumer depending on the no. of threads.",
);

const PARSER: Parser = Parser::new(
    "kafka-share-consumer-perf-test",
    &[
        SERVER,
        TOPIC,
        GROUP,
        FETCH_SIZE,
        PROPERTY,
        SOCKET_BUFFER_SIZE,
        OLD_CONFIG,
        COMMAND_CONFIG,
        PRINT_METRICS,
        SHOW_DETAILED_STATS,
        TIMEOUT,
        MESSAGES,
        NUM_RECORDS,
        REPORTING_INTERVAL,
        DATE_FORMAT,
        HIDE_HEADER,
        THREADS,
        SHOW_MEMBERS,
    ],
);

fn run(args: Vec<String>) -> ExitCode {
    start(async move |output| {
        consume(&args, output).await.map_or_else(|stop| exit_code(stop, &PARSER, output), |()| 0)
    })
}

fn crew(parsed: &Parsed, wanted: u64) -> Result<Crew, Stop> {
    let config = given_properties(parsed)?;
    let mut options = ShareOptions::in_group(parsed.value(GROUP)?.unwrap_or_default());
    options.records_max = config
        .get("max.poll.records")
        .and_then(|text| text.parse().ok())
        .unwrap_or(options.records_max);
    options.is_exact = config.get("share.acquire.mode") == Some("record_limit");
    let members = parsed.value(THREADS)?.and_then(|text| text.parse().ok()).unwrap_or(1);
    Ok(Crew {
        topic: topic_name(&parsed.value(TOPIC)?.unwrap_or_default())?,
        options,
        members,
        work: Duration::ZERO,
        wanted,
    })
}

async fn consume(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args).map_err(Stop::into_usage)?;
    parsed.help_or_version("This tool is used to verify the share consumer performance.")?;
    parsed.require(&[TOPIC, SERVER])?;
    options::check_deprecated(&parsed, output)?;
    if !parsed.has(HIDE_HEADER) {
        output.line("start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms");
        output.flush();
    }
    let (run, started_ms) = (Run::new(&parsed)?, clock::wall_ms());
    let line = |count: Count, span: Duration| {
        let [from, to] = [started_ms, clock::wall_ms()].map(|at| dates::format(&run.pattern, at));
        let (megabytes, records) = (count.bytes as f64 / MB, count.records);
        format!(
            "{from}, {to}, {megabytes:.4}, {}, {}, {records}, {}",
            rate(megabytes, span),
            rate(records as f64, span),
            span.as_millis()
        )
    };
    let mut drain =
        Drain::start(&cluster(&given_properties(&parsed)?)?, &crew(&parsed, run.wanted)?);
    let (began, mut reported) = (drain.began, drain.began);
    while let Some(progress) = drain.watch(Duration::from_millis(run.timeout_ms)).await? {
        if run.is_detailed && reported.elapsed() >= run.interval {
            reported = clock::now();
            output.line(line(progress.total, began.elapsed()));
            output.flush();
        }
    }
    let (took, progress) = (began.elapsed(), drain.finish().await?);
    for (number, count) in (1..).zip(&progress.by_member).filter(|_| parsed.has(SHOW_MEMBERS)) {
        output.line(format!("Share consumer {number} consumption metrics- {}", line(*count, took)));
    }
    if progress.total.records < run.wanted {
        output.line(run.timeout_warning());
    }
    output.line(line(progress.total, took));
    if parsed.has(PRINT_METRICS) {
        output.error("--print-metrics: this client has no metrics");
    }
    Ok(())
}
