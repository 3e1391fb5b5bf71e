//! The arguments of `kafka-producer-perf-test`.

use std::time::Duration;

use cli::kafka_scripts::Properties;
use cli::kafka_scripts::argparse::{Arg, Group, Parsed, Parser, Type};

pub(super) const BOOTSTRAP_SERVER: Arg = Arg::value(
    &["--bootstrap-server"],
    "BOOTSTRAP-SERVER",
    "The server(s) to connect to. This config takes precedence over bootstrap.servers specified via --command-property or --command-config.",
);
pub(super) const TOPIC: Arg =
    Arg::value(&["--topic"], "TOPIC", "Produce records to this topic.").required();
pub(super) const NUM_RECORDS: Arg =
    Arg::value(&["--num-records"], "NUM-RECORDS", "Number of records to produce.")
        .of(Type::Long)
        .required();
pub(super) const RECORD_SIZE: Arg = Arg::value(&["--record-size"], "RECORD-SIZE", "Record size in bytes. Note that you must provide exactly one of --record-size, --payload-file or --payload-monotonic.").of(Type::Integer).in_group(0);
pub(super) const PAYLOAD_FILE: Arg = Arg::value(&["--payload-file"], "PAYLOAD-FILE", "File to read the record payloads from. This works only for UTF-8 encoded text files. Payloads will be read from this file and a payload will be randomly selected when sending records. Note that you must provide exactly one of --record-size, --payload-file or --payload-monotonic.").in_group(0);
pub(super) const PAYLOAD_MONOTONIC: Arg = Arg::flag(&["--payload-monotonic"], "Payload is a monotonically increasing integer. Note that you must provide exactly one of --record-size, --payload-file or --payload-monotonic.").in_group(0);
pub(super) const PAYLOAD_DELIMITER: Arg = Arg::value(&["--payload-delimiter"], "PAYLOAD-DELIMITER", "Provides the delimiter to be used when --payload-file is provided. Defaults to new line. Note that this parameter will be ignored if --payload-file is not provided.").defaults_to("\\n");
pub(super) const THROUGHPUT: Arg = Arg::value(&["--throughput"], "THROUGHPUT", "Throttle maximum record throughput to *approximately* THROUGHPUT records/sec. Set this to -1 to disable throttling.").of(Type::Double).required();
pub(super) const PRODUCER_PROPS: Arg = Arg::value(&["--producer-props"], "PROP-NAME=PROP-VALUE", "(DEPRECATED) Kafka producer related configuration properties like client.id. These configs take precedence over those passed via --command-config or --producer.config. This option will be removed in a future version. Use --command-property instead. Example: --command-property linger.ms=10 batch.size=32768").many();
pub(super) const COMMAND_PROPERTY: Arg = Arg::value(&["--command-property"], "PROP-NAME=PROP-VALUE", "Kafka producer related configuration properties like client.id. These configs take precedence over those passed via --command-config or --producer.config. Example: --command-property linger.ms=10 batch.size=32768").many();
pub(super) const PRODUCER_CONFIG: Arg = Arg::value(
    &["--producer.config"],
    "CONFIG-FILE",
    "(DEPRECATED) Producer config properties file. This option will be removed in a future version. Use --command-config instead.",
);
pub(super) const COMMAND_CONFIG: Arg =
    Arg::value(&["--command-config"], "CONFIG-FILE", "Producer config properties file.");
pub(super) const PRINT_METRICS: Arg =
    Arg::flag(&["--print-metrics"], "Print out metrics at the end of the test.");
pub(super) const TRANSACTIONAL_ID: Arg = Arg::value(
    &["--transactional-id"],
    "TRANSACTIONAL-ID",
    "The transactional id to use. This config takes precedence over the transactional.id specified via --command-property or --command-config. Note that if the transactional id is not specified while --transaction-duration-ms is provided, the default value for the transactional id will be performance-producer- followed by a random uuid.",
);
pub(super) const TRANSACTION_DURATION_MS: Arg = Arg::value(&["--transaction-duration-ms"], "TRANSACTION-DURATION", "The maximum duration of each transaction. The commitTransaction will be called after this time has elapsed. The value should be greater than 0. If the transactional id is specified via --command-property, --command-config or --transactional-id but --transaction-duration-ms is not specified, the default value will be 3000.").of(Type::Long);
pub(super) const WARMUP_RECORDS: Arg = Arg::value(&["--warmup-records"], "WARMUP-RECORDS", "The number of records to treat as warmup. These initial records will not be included in steady-state statistics. An additional summary line will be printed describing the steady-state statistics.").of(Type::Long).defaults_to("0");
pub(super) const REPORTING_INTERVAL: Arg = Arg::value(
    &["--reporting-interval"],
    "INTERVAL-MS",
    "Interval in milliseconds at which to print progress info.",
)
.of(Type::Long)
.defaults_to("5000");
pub(super) const RECORD_KEY_RANGE: Arg = Arg::value(&["--record-key-range"], "KEY-RANGE", "The range of keys to use when --key-distribution is 'range' or 'random'. Keys will be integers in [0, KEY-RANGE). Required for range and random distributions.").of(Type::Integer);
pub(super) const KEY_DISTRIBUTION: Arg = Arg::value(&["--key-distribution"], "KEY-DISTRIBUTION", "The key distribution to use: 'none' for null keys, 'range' for round-robin keys in [0, KEY-RANGE), or 'random' for random keys in [0, KEY-RANGE). Requires --record-key-range when set to 'range' or 'random'.").of(Type::Word(&["none", "range", "random"])).defaults_to("none");
pub(super) const RANDOM_SEED: Arg = Arg::value(&["--random-seed"], "RANDOM-SEED", "Seed for the pseudo-random number generator used by --key-distribution random and random payload generation. The default value of 0 ensures deterministic, reproducible benchmark runs. Set to a different value when non-repeating sequences are required.").of(Type::Long).defaults_to("0");

/// The default length of a transaction.
const TRANSACTION_LENGTH: Duration = Duration::from_secs(3);

pub(super) const PARSER: Parser = Parser {
    prog: "kafka-producer-perf-test",
    description: "This tool is used to verify the producer performance. To enable transactions, you can specify a transactional id or set a transaction duration using --transaction-duration-ms. There are three ways to specify the transactional id: set transactional.id=<id> via --command-property, set transactional.id=<id> in the config file via --command-config, or use --transactional-id <id>.",
    args: &[
        BOOTSTRAP_SERVER,
        TOPIC,
        NUM_RECORDS,
        RECORD_SIZE,
        PAYLOAD_FILE,
        PAYLOAD_MONOTONIC,
        PAYLOAD_DELIMITER,
        THROUGHPUT,
        PRODUCER_PROPS,
        COMMAND_PROPERTY,
        PRODUCER_CONFIG,
        COMMAND_CONFIG,
        PRINT_METRICS,
        TRANSACTIONAL_ID,
        TRANSACTION_DURATION_MS,
        WARMUP_RECORDS,
        REPORTING_INTERVAL,
        RECORD_KEY_RANGE,
        KEY_DISTRIBUTION,
        RANDOM_SEED,
    ],
    groups: &[Group::one_of(
        "Note that you must provide exactly one of --record-size, --payload-file or --payload-monotonic.",
    )],
    commands: &[],
    titles_commands: false,
    shows_defaults: true,
};

/// Returns the duration of each transaction, or `None` if transactions are not used. They are
/// enabled by `--transactional-id`, `--transaction-duration-ms` or a `transactional.id` in the
/// properties. If the properties have no such ID, one is added.
pub(super) fn transaction(parsed: &Parsed, config: &mut Properties) -> Option<Duration> {
    let id = parsed.text(&TRANSACTIONAL_ID);
    let length = parsed.number(&TRANSACTION_DURATION_MS).map(Duration::from_millis);
    let known = config.get("transactional.id").is_some();
    if id.is_none() && length.is_none() && !known {
        return None;
    }
    if id.is_some() || !known {
        let made = || format!("performance-producer-{:032x}", rand::random::<u128>());
        config.set("transactional.id", id.unwrap_or_else(made));
    }
    Some(length.unwrap_or(TRANSACTION_LENGTH))
}

/// Returns an error message if the arguments are invalid or contradict each other.
pub(super) fn usage_error(parsed: &Parsed) -> Option<&'static str> {
    let number = |arg| parsed.number::<i64>(arg);
    let records = number(&NUM_RECORDS).unwrap_or(0);
    let sources =
        [&BOOTSTRAP_SERVER, &COMMAND_PROPERTY, &PRODUCER_PROPS, &PRODUCER_CONFIG, &COMMAND_CONFIG];
    let both = |one, other| parsed.has(one) && parsed.has(other);
    let not_above_zero = |arg| number(arg).is_some_and(|number| number <= 0);
    let has_keys = parsed.text(&KEY_DISTRIBUTION).is_some_and(|name| name != "none");
    if records <= 0 {
        Some("--num-records should be greater than zero.")
    } else if number(&WARMUP_RECORDS).unwrap_or(0) >= records {
        Some(
            "The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records.",
        )
    } else if not_above_zero(&RECORD_SIZE) {
        Some("--record-size should be greater than zero.")
    } else if !sources.iter().any(|arg| parsed.has(arg)) {
        Some(
            "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or --command-config must be specified.",
        )
    } else if both(&COMMAND_PROPERTY, &PRODUCER_PROPS) {
        Some("--command-property and --producer-props cannot be specified together.")
    } else if both(&COMMAND_CONFIG, &PRODUCER_CONFIG) {
        Some("--command-config and --producer.config cannot be specified together.")
    } else if not_above_zero(&TRANSACTION_DURATION_MS) {
        Some("--transaction-duration-ms should be greater than zero.")
    } else if not_above_zero(&REPORTING_INTERVAL) {
        Some("--reporting-interval should be greater than zero.")
    } else if not_above_zero(&RECORD_KEY_RANGE) {
        Some("--record-key-range should be greater than zero.")
    } else if has_keys && !parsed.has(&RECORD_KEY_RANGE) {
        Some("--record-key-range is required when --key-distribution is 'range' or 'random'.")
    } else if !has_keys && parsed.has(&RECORD_KEY_RANGE) {
        Some("--key-distribution must be 'range' or 'random' when --record-key-range is specified.")
    } else {
        None
    }
}
