//! The options of `kafka-reassign-partitions`, and which of them each action accepts.

use crate::kafka_scripts::{Kind, Opt, Parsed, Parser, Stop};

pub(super) const VERIFY: Opt = Opt::flag(
    "verify",
    "Verify if the reassignment completed as specified by the --reassignment-json-file option. If there is a throttle engaged \
     for the replicas specified, and the rebalance has completed, the throttle will be removed",
);
pub(super) const GENERATE: Opt = Opt::flag(
    "generate",
    "Generate a candidate partition reassignment configuration. Note that this only generates a candidate assignment, it \
     does not execute it.",
);
pub(super) const EXECUTE: Opt = Opt::flag(
    "execute",
    "Kick off the reassignment as specified by the --reassignment-json-file option.",
);
pub(super) const CANCEL: Opt = Opt::flag("cancel", "Cancel an active reassignment.");
pub(super) const LIST: Opt = Opt::flag("list", "List all active partition reassignments.");
pub(super) const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "Server(s) to use for bootstrapping",
    "the server(s) to use for bootstrapping.",
)
.optional();
pub(super) const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "Admin client property file",
    "Property file containing configs to be passed to Admin Client.",
);
pub(super) const REASSIGNMENT_JSON_FILE: Opt = Opt::value(
    "reassignment-json-file",
    "manual assignment json file path",
    "The JSON file with the partition reassignment configurationThe format to use is - \n\
     {\"partitions\":\n\t[{\"topic\": \"foo\",\n\t  \"partition\": 1,\n\t  \"replicas\": [1,2,3],\n\t  \
     \"log_dirs\": [\"dir1\",\"dir2\",\"dir3\"] }],\n\"version\":1\n}\n\
     Note that \"log_dirs\" is optional. When it is specified, its length must equal the length of the replicas list. The \
     value in this list can be either \"any\" or the absolution path of the log directory on the broker. If absolute log \
     directory path is specified, the replica will be moved to the specified log directory on the broker.",
);
pub(super) const TOPICS_TO_MOVE_JSON_FILE: Opt = Opt::value(
    "topics-to-move-json-file",
    "topics to reassign json file path",
    "Generate a reassignment configuration to move the partitions of the specified topics to the list of brokers specified by \
     the --broker-list option. The format to use is - \n{\"topics\":\n\t[{\"topic\": \"foo\"},{\"topic\": \"foo1\"}],\n\
     \"version\":1\n}",
);
pub(super) const BROKER_LIST: Opt = Opt::value(
    "broker-list",
    "brokerlist",
    "The list of brokers to which the partitions need to be reassigned in the form \"0,1,2\". This is required if \
     --topics-to-move-json-file is used to generate reassignment configuration",
);
pub(super) const BOOTSTRAP_CONTROLLER: Opt = Opt::value(
    "bootstrap-controller",
    "bootstrap controller to connect to",
    "The controller to use for reassignment. By default, the tool will get the quorum controller. This option supports the \
     actions --cancel and --list.",
)
.optional();
pub(super) const DISABLE_RACK_AWARE: Opt =
    Opt::flag("disable-rack-aware", "Disable rack aware replica assignment");
pub(super) const THROTTLE: Opt = Opt::value(
    "throttle",
    "throttle",
    "The movement of partitions between brokers will be throttled to this value (bytes/sec). This option can be included with \
     --execute when a reassignment is started, and it can be altered by resubmitting the current reassignment along with the \
     --additional flag. The throttle rate should be at least 1 KB/s.",
)
.of(Kind::Long)
.defaults_to("-1");
pub(super) const LOG_DIRS_THROTTLE: Opt = Opt::value(
    "replica-alter-log-dirs-throttle",
    "replicaAlterLogDirsThrottle",
    "The movement of replicas between log directories on the same broker will be throttled to this value (bytes/sec). This \
     option can be included with --execute when a reassignment is started, and it can be altered by resubmitting the current \
     reassignment along with the --additional flag. The throttle rate should be at least 1 KB/s.",
)
.of(Kind::Long)
.defaults_to("-1");
pub(super) const TIMEOUT: Opt = Opt::value(
    "timeout",
    "timeout",
    "The maximum time in ms to wait for log directory replica assignment to begin.",
)
.of(Kind::Long)
.defaults_to("10000");
pub(super) const ADDITIONAL: Opt = Opt::flag(
    "additional",
    "Execute this reassignment in addition to any other ongoing ones. This option can also be used to change the throttle of \
     an ongoing reassignment.",
);
pub(super) const PRESERVE_THROTTLES: Opt =
    Opt::flag("preserve-throttles", "Do not modify broker or topic throttles.");
pub(super) const KEEP_FACTOR: Opt = Opt::flag(
    "disallow-replication-factor-change",
    "Denies the ability to change a partition's replication factor as part of this reassignment through adding validation \
     against it.",
);

const OPTIONS: &[Opt] = &[
    VERIFY,
    GENERATE,
    EXECUTE,
    CANCEL,
    LIST,
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    REASSIGNMENT_JSON_FILE,
    TOPICS_TO_MOVE_JSON_FILE,
    BROKER_LIST,
    BOOTSTRAP_CONTROLLER,
    DISABLE_RACK_AWARE,
    THROTTLE,
    LOG_DIRS_THROTTLE,
    TIMEOUT,
    ADDITIONAL,
    PRESERVE_THROTTLES,
    KEEP_FACTOR,
];
pub(super) const PARSER: Parser = Parser::new("kafka-reassign-partitions", OPTIONS);

/// An action of the tool.
struct Action {
    option: Opt,
    /// The required options.
    required: &'static [Opt],
    /// The other allowed options.
    allowed: &'static [Opt],
}

const ACTIONS: [Action; 5] = [
    Action {
        option: GENERATE,
        required: &[TOPICS_TO_MOVE_JSON_FILE, BROKER_LIST],
        allowed: &[BOOTSTRAP_SERVER, COMMAND_CONFIG, DISABLE_RACK_AWARE],
    },
    Action {
        option: EXECUTE,
        required: &[REASSIGNMENT_JSON_FILE],
        allowed: &[
            ADDITIONAL,
            BOOTSTRAP_SERVER,
            COMMAND_CONFIG,
            THROTTLE,
            LOG_DIRS_THROTTLE,
            TIMEOUT,
            KEEP_FACTOR,
        ],
    },
    Action {
        option: VERIFY,
        required: &[REASSIGNMENT_JSON_FILE],
        allowed: &[BOOTSTRAP_SERVER, COMMAND_CONFIG, PRESERVE_THROTTLES],
    },
    Action {
        option: CANCEL,
        required: &[REASSIGNMENT_JSON_FILE],
        allowed: &[
            BOOTSTRAP_SERVER,
            BOOTSTRAP_CONTROLLER,
            COMMAND_CONFIG,
            PRESERVE_THROTTLES,
            TIMEOUT,
        ],
    },
    Action {
        option: LIST,
        required: &[],
        allowed: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, COMMAND_CONFIG],
    },
];

/// Parses the command line. It must have exactly one action with its required options.
pub(super) fn parse(args: &[String]) -> Result<Parsed, Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version("This tool helps to move topic partitions between replicas.")?;
    let given: Vec<&Action> = ACTIONS.iter().filter(|action| parsed.has(action.option)).collect();
    let [action] = given[..] else {
        let all =
            ACTIONS.iter().map(|action| format!("--{}", action.option.name)).collect::<Vec<_>>();
        let message = format!("Command must include exactly one action: {}", all.join(", "));
        return Err(Stop::Usage(message));
    };
    let problem = match parsed.count(&[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER]) {
        0 => Some("Please specify either --bootstrap-server or --bootstrap-controller"),
        1 => None,
        _ => Some("Please don't specify both --bootstrap-server and --bootstrap-controller"),
    };
    if let Some(problem) = problem {
        return Err(Stop::Usage(problem.into()));
    }
    parsed.require(action.required)?;
    let is_allowed = |name: &&str| {
        let mut permitted = action.required.iter().chain(action.allowed).chain([&action.option]);
        permitted.any(|option| option.name == *name)
    };
    let other = parsed.order(OPTIONS).find(|name| !is_allowed(name));
    match other {
        None => Ok(parsed),
        Some(other) => Err(Stop::Usage(format!(
            "Option \"[{other}]\" can't be used with action \"[{}]\"",
            action.option.name
        ))),
    }
}
