//! The command line of `kafka-transactions`.

use crate::kafka_scripts::argparse::{Arg, Command, Group, Parser, Type, VERSION};

pub(super) const COMMAND_CONFIG: Arg = Arg::value(
    &["--command-config"],
    "FILE",
    "property file containing configs to be passed to admin client",
);
pub(super) const BOOTSTRAP_SERVER: Arg = Arg::value(
    &["--bootstrap-server"],
    "host:port",
    "hostname and port for the broker to connect to, in the form `host:port`  (multiple comma-separated entries can be given)",
)
.required();

pub(super) const DURATION_FILTER: Arg = Arg::value(
    &["--duration-filter"],
    "DURATION_FILTER",
    "Duration (in millis) to filter by: if < 0, all transactions will be returned; otherwise, only transactions running \
     longer than this duration will be returned",
)
.of(Type::Long);
pub(super) const ID_PATTERN: Arg = Arg::value(
    &["--transactional-id-pattern"],
    "TRANSACTIONAL_ID_PATTERN",
    "Transactional id regular expression pattern to filter by",
);
pub(super) const TRANSACTIONAL_ID: Arg =
    Arg::value(&["--transactional-id"], "TRANSACTIONAL_ID", "transactional id").required();
pub(super) const TERMINATED_ID: Arg =
    Arg::value(&["--transactionalId"], "TRANSACTIONALID", "transactional id").required();

pub(super) const TOPIC: Arg = Arg::value(&["--topic"], "TOPIC", "topic name").required();
pub(super) const PARTITION: Arg =
    Arg::value(&["--partition"], "PARTITION", "partition number").of(Type::Integer).required();
pub(super) const REPLICA: Arg = Arg::value(
    &["--broker-id"],
    "BROKER_ID",
    "optional broker id to describe the producer state on a specific replica",
)
.of(Type::Integer);

pub(super) const START_OFFSET: Arg =
    Arg::value(&["--start-offset"], "START_OFFSET", "start offset of the transaction to abort")
        .of(Type::Long)
        .in_group(0);
pub(super) const PRODUCER_ID: Arg =
    Arg::value(&["--producer-id"], "PRODUCER_ID", "producer id").of(Type::Long).in_group(1);
pub(super) const PRODUCER_EPOCH: Arg =
    Arg::value(&["--producer-epoch"], "PRODUCER_EPOCH", "producer epoch")
        .of(Type::Short)
        .in_group(1);
pub(super) const COORDINATOR_EPOCH: Arg =
    Arg::value(&["--coordinator-epoch"], "COORDINATOR_EPOCH", "coordinator epoch")
        .of(Type::Integer)
        .in_group(1);

pub(super) const SEARCHED_BROKER: Arg =
    Arg::value(&["--broker-id"], "BROKER_ID", "broker id to search for hanging transactions")
        .of(Type::Integer);
pub(super) const MAX_TIMEOUT: Arg = Arg::value(
    &["--max-transaction-timeout"],
    "MAX_TRANSACTION_TIMEOUT",
    "maximum transaction timeout in minutes to limit the scope of the search (15 minutes by default)",
)
.of(Type::Integer)
.defaults_to("15");
pub(super) const SEARCHED_TOPIC: Arg = Arg::value(
    &["--topic"],
    "TOPIC",
    "topic name to limit search to (required if --partition is specified)",
);
pub(super) const SEARCHED_PARTITION: Arg =
    Arg::value(&["--partition"], "PARTITION", "partition number").of(Type::Integer);

pub(super) const LIST: &str = "list";
pub(super) const DESCRIBE: &str = "describe";
pub(super) const DESCRIBE_PRODUCERS: &str = "describe-producers";
pub(super) const ABORT: &str = "abort";
pub(super) const FIND_HANGING: &str = "find-hanging";

pub(super) const PARSER: Parser = Parser {
    prog: "kafka-transactions.sh",
    description: "This tool is used to analyze the transactional state of producers in the cluster. It can be used to detect and \
                  recover from hanging transactions.",
    args: &[VERSION, COMMAND_CONFIG, BOOTSTRAP_SERVER],
    groups: &[],
    commands: &[
        Command {
            name: LIST,
            description: "",
            help: "list transactions",
            args: &[DURATION_FILTER, ID_PATTERN],
            groups: &[],
        },
        Command {
            name: DESCRIBE,
            description: "Describe the state of an active transactional-id.",
            help: "describe the state of an active transactional-id",
            args: &[TRANSACTIONAL_ID],
            groups: &[],
        },
        Command {
            name: DESCRIBE_PRODUCERS,
            description: "",
            help: "describe the states of active producers for a topic partition",
            args: &[REPLICA, TOPIC, PARTITION],
            groups: &[],
        },
        Command {
            name: ABORT,
            description: "",
            help: "abort a hanging transaction (requires administrative privileges)",
            args: &[TOPIC, PARTITION, START_OFFSET, PRODUCER_ID, PRODUCER_EPOCH, COORDINATOR_EPOCH],
            groups: &[
                Group::titled(
                    "Brokers on versions 3.0 and above",
                    "For newer brokers, only the start offset of the transaction to be aborted is required",
                ),
                Group::titled(
                    "Brokers on versions older than 3.0",
                    "For older brokers, you must provide all of these arguments",
                ),
            ],
        },
        Command {
            name: FIND_HANGING,
            description: "",
            help: "find hanging transactions",
            args: &[SEARCHED_BROKER, MAX_TIMEOUT, SEARCHED_TOPIC, SEARCHED_PARTITION],
            groups: &[],
        },
        Command {
            name: "forceTerminateTransaction",
            description: "Force abort an ongoing transaction on transactionalId",
            help: "Force abort an ongoing transaction on transactionalId (requires administrative privileges)",
            args: &[TERMINATED_ID],
            groups: &[],
        },
    ],
    titles_commands: true,
    shows_defaults: false,
};
