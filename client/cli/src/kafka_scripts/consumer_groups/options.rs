//! The options of `kafka-consumer-groups`.

use crate::kafka_scripts::{Kind, Opt, Parsed, Parser, Stop};

pub(super) const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "server to connect to",
    "The server(s) to connect to. REQUIRED for all options except for --validate-regex.",
);
pub(super) const GROUP: Opt = Opt::value("group", "group id", "The consumer group id.");
pub(super) const TOPIC: Opt = Opt::value(
    "topic",
    "topic",
    "The topic whose offset information should be deleted or reset. In `reset-offsets` case, partitions can be specified \
     using this format: `topic:0,1,2`, where 0,1,2 are the partitions to be included. Reset-offsets also supports \
     multiple topics.",
);
pub(super) const ALL_TOPICS: Opt = Opt::flag("all-topics", "Apply to all topics.");
pub(super) const LIST: Opt = Opt::flag("list", "List all consumer groups.");
pub(super) const DESCRIBE: Opt = Opt::flag(
    "describe",
    "Describe consumer group and list offset lag (number of messages not yet processed) related to given group.",
);
pub(super) const ALL_GROUPS: Opt = Opt::flag("all-groups", "Apply to all consumer groups.");
pub(super) const DELETE: Opt = Opt::flag(
    "delete",
    "Delete topic partition offsets and ownership information for one or more consumer groups.",
);
pub(super) const TIMEOUT: Opt = Opt::value(
    "timeout",
    "timeout (ms)",
    "The timeout that can be set for some use cases. For example, it can be used when describing the group to specify \
     the maximum amount of time in milliseconds to wait before the group stabilizes (when the group is just created, or \
     is going through some changes).",
)
.of(Kind::Long)
.defaults_to("30000");
pub(super) const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "command config property file",
    "Property file containing configs to be passed to Admin Client and Consumer.",
);
pub(super) const RESET_OFFSETS: Opt = Opt::flag(
    "reset-offsets",
    "Reset offsets of consumer group. Supports one consumer group at a time, and instances should be inactive\n\
     Has 2 execution options: --dry-run (the default) to plan which offsets to reset, and --execute to update the \
     offsets.\n\
     Additionally, the --export option can be used to generate the offsets in CSV format for export to a file.\n\
     You must choose one of the following reset specifications: --to-datetime, --by-duration, --to-earliest, \
     --to-latest, --shift-by, --from-file, --to-current, --to-offset.\n\
     To define the scope, use --all-topics or --topic. The scope must be specified unless you use --from-file.",
);
pub(super) const DELETE_OFFSETS: Opt = Opt::flag(
    "delete-offsets",
    "Delete offsets of consumer group. Supports one consumer group at a time, and multiple topics.",
);
pub(super) const DRY_RUN: Opt = Opt::flag(
    "dry-run",
    "Output offset reset information without executing the operation. Supported operation: reset-offsets.",
);
pub(super) const EXECUTE: Opt =
    Opt::flag("execute", "Execute the offset reset operation. Supported operation: reset-offsets.");
pub(super) const EXPORT: Opt = Opt::flag(
    "export",
    "Generate offset reset information in CSV format for export to a file. Supported operation: reset-offsets.",
);
pub(super) const TO_OFFSET: Opt =
    Opt::value("to-offset", "offset", "Reset offsets to a specific offset.").of(Kind::Long);
pub(super) const FROM_FILE: Opt =
    Opt::value("from-file", "path to CSV file", "Reset offsets to values defined in CSV file.");
pub(super) const TO_DATETIME: Opt = Opt::value(
    "to-datetime",
    "datetime",
    "Reset offsets to offset from datetime. Format: 'YYYY-MM-DDThh:mm:ss.sss'",
);
pub(super) const BY_DURATION: Opt = Opt::value(
    "by-duration",
    "duration",
    "Reset offsets by duration from current timestamp. Format: 'PnDTnHnMnS'",
);
pub(super) const TO_EARLIEST: Opt = Opt::flag("to-earliest", "Reset offsets to earliest offset.");
pub(super) const TO_LATEST: Opt = Opt::flag("to-latest", "Reset offsets to latest offset.");
pub(super) const TO_CURRENT: Opt = Opt::flag("to-current", "Reset offsets to current offset.");
pub(super) const SHIFT_BY: Opt = Opt::value(
    "shift-by",
    "number-of-offsets",
    "Reset offsets shifting current offset by 'n', where 'n' can be positive or negative.",
)
.of(Kind::Long);
pub(super) const MEMBERS: Opt = Opt::flag(
    "members",
    "Describe members of the group. This option may be used with the --describe option only.\n\
     Example: --bootstrap-server localhost:9092 --describe --group group1 --members",
)
.available_if(&["describe"]);
pub(super) const VERBOSE: Opt = Opt::flag(
    "verbose",
    "Provide additional information, if any, when describing the group. This option may be used with \
     the --describe option only.",
)
.available_if(&["describe"]);
pub(super) const OFFSETS: Opt = Opt::flag(
    "offsets",
    "Describe the group and list all topic partitions in the group along with their offset lag. This is the default \
     sub-action of and may be used with the --describe option only.\n\
     Example: --bootstrap-server localhost:9092 --describe --group group1 --offsets",
)
.available_if(&["describe"]);
pub(super) const STATE: Opt = Opt::value(
    "state",
    "",
    "When specified with --describe, it displays the state of the group.\n\
     Example: --bootstrap-server localhost:9092 --describe --group group1 --state\n\
     When specified with --list, it displays the states of the groups. It can also be used to list groups with \
     specific states.\n\
     Example: --bootstrap-server localhost:9092 --list --state stable,empty\n\
     This option may be used with --describe and --list options only.",
)
.optional()
.available_if(&["describe", "list"]);
pub(super) const TYPE: Opt = Opt::value(
    "type",
    "",
    "When specified with --list, it displays the types of the groups. It can also be used to list groups with \
     specific types.\n\
     Example: --bootstrap-server localhost:9092 --list --type classic,consumer\n\
     This option may be used with the --list option only.",
)
.optional()
.available_if(&["list"]);
pub(super) const VALIDATE_REGEX: Opt = Opt::value(
    "validate-regex",
    "regex",
    "Validate the syntax of the regular expression according to the RE2 format.",
);

/// Options that the tools for share and streams groups describe in other words.
pub(super) const REQUIRED_SERVER: Opt =
    BOOTSTRAP_SERVER.described("REQUIRED: The server(s) to connect to.");
pub(super) const ADMIN_CONFIG: Opt =
    COMMAND_CONFIG.described("Property file containing configs to be passed to Admin Client.");
pub(super) const ADMIN_TIMEOUT: Opt = TIMEOUT.described(
    "The timeout that can be set for some use cases. For example, it can be used when describing the group to specify \
     the maximum amount of time in milliseconds to wait before the group stabilizes.",
);
pub(super) const PLAIN_MEMBERS: Opt = MEMBERS.described(
    "Describe members of the group. This option may be used with the --describe option only.",
);

pub(super) const PARSER: Parser = Parser::new(
    "kafka-consumer-groups",
    &[
        BOOTSTRAP_SERVER,
        GROUP,
        TOPIC,
        ALL_TOPICS,
        LIST,
        DESCRIBE,
        ALL_GROUPS,
        DELETE,
        TIMEOUT,
        COMMAND_CONFIG,
        RESET_OFFSETS,
        DELETE_OFFSETS,
        DRY_RUN,
        EXECUTE,
        EXPORT,
        TO_OFFSET,
        FROM_FILE,
        TO_DATETIME,
        BY_DURATION,
        TO_EARLIEST,
        TO_LATEST,
        TO_CURRENT,
        SHIFT_BY,
        MEMBERS,
        VERBOSE,
        OFFSETS,
        STATE,
        TYPE,
        VALIDATE_REGEX,
    ],
);

/// The actions, of which exactly one is required.
const ACTIONS: &[Opt] = &[LIST, DESCRIBE, DELETE, RESET_OFFSETS, DELETE_OFFSETS, VALIDATE_REGEX];

/// The options that determine the new offsets. `--reset-offsets` requires exactly one of them.
pub(super) const SCENARIOS: &[Opt] =
    &[TO_OFFSET, TO_DATETIME, BY_DURATION, TO_EARLIEST, TO_LATEST, TO_CURRENT, SHIFT_BY, FROM_FILE];

/// Parses and validates the command line. Notices are passed to `print_notice`.
pub(super) fn parse(args: &[String], print_notice: impl FnOnce(&str)) -> Result<Parsed, Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to list, describe, delete and manage the offsets of consumer groups.",
    )?;
    if !parsed.has(VALIDATE_REGEX) {
        parsed.require(&[BOOTSTRAP_SERVER])?;
    }
    check_describe(&parsed)?;
    check_delete(&parsed)?;
    check_reset(&parsed, print_notice)?;
    parsed.forbid(GROUP, &[ALL_GROUPS])?;
    parsed.forbid(GROUP, &[LIST])?;
    parsed.forbid(TOPIC, &[LIST, DESCRIBE])?;
    if parsed.count(ACTIONS) != 1 {
        let actions: Vec<String> =
            ACTIONS.iter().map(|action| format!("--{}", action.name)).collect();
        let actions = actions.join(", ");
        return Err(Stop::Usage(format!("Command must include exactly one action: {actions}")));
    }
    Ok(parsed)
}

/// Returns a usage error if neither a group nor all groups are selected.
fn check_scope(parsed: &Parsed, action: Opt) -> Result<(), Stop> {
    if parsed.count(&[GROUP, ALL_GROUPS]) > 0 {
        return Ok(());
    }
    let action = action.name;
    Err(Stop::Usage(format!("Option [{action}] takes one of these options: [group], [all-groups]")))
}

fn check_describe(parsed: &Parsed) -> Result<(), Stop> {
    if !parsed.has(DESCRIBE) {
        return Ok(());
    }
    check_scope(parsed, DESCRIBE)?;
    if parsed.count(&[MEMBERS, OFFSETS, STATE]) > 1 {
        let message =
            "Option [describe] takes at most one of these options: [members], [offsets], [state]";
        return Err(Stop::Usage(message.into()));
    }
    match parsed.value(STATE)? {
        Some(_) => Err(Stop::Usage("Option [describe] does not take a value for [state]".into())),
        None => Ok(()),
    }
}

fn check_delete(parsed: &Parsed) -> Result<(), Stop> {
    if parsed.has(DELETE) {
        check_scope(parsed, DELETE)?;
        if parsed.has(TOPIC) {
            let message = "The consumer does not support topic-specific offset deletion from a consumer group.";
            return Err(Stop::Usage(message.into()));
        }
    }
    if parsed.has(DELETE_OFFSETS) && parsed.count(&[GROUP, TOPIC]) < 2 {
        let message = "Option [delete-offsets] takes the following options: [group], [topic]";
        return Err(Stop::Usage(message.into()));
    }
    Ok(())
}

fn check_reset(parsed: &Parsed, print_notice: impl FnOnce(&str)) -> Result<(), Stop> {
    if !parsed.has(RESET_OFFSETS) {
        return Ok(());
    }
    if parsed.count(&[DRY_RUN, EXECUTE]) > 1 {
        let message = "Option [reset-offsets] only accepts one of [execute] and [dry-run]";
        return Err(Stop::Usage(message.into()));
    }
    if parsed.count(&[DRY_RUN, EXECUTE]) == 0 {
        print_notice(
            "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will \
             require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if \
             you are scripting this command and want to keep the current default behavior without prompting.",
        );
    }
    check_scope(parsed, RESET_OFFSETS)?;
    check_exclusive(parsed, SCENARIOS)
}

/// Returns a usage error if more than one of these options is given.
pub(super) fn check_exclusive(parsed: &Parsed, options: &[Opt]) -> Result<(), Stop> {
    for option in options {
        let others: Vec<Opt> =
            options.iter().filter(|other| other.name != option.name).copied().collect();
        parsed.forbid(*option, &others)?;
    }
    Ok(())
}

/// Returns a usage error with this message if `is_invalid`.
pub(super) fn refuse(is_invalid: bool, message: &str) -> Result<(), Stop> {
    if is_invalid { Err(Stop::Usage(message.into())) } else { Ok(()) }
}

/// Returns a usage error unless exactly one of `--dry-run` and `--execute` is given.
pub(super) fn check_execution(parsed: &Parsed) -> Result<(), Stop> {
    let count = parsed.count(&[DRY_RUN, EXECUTE]);
    refuse(count > 1, "Option [reset-offsets] only accepts one of [execute] and [dry-run]")?;
    refuse(count == 0, "Option [reset-offsets] takes the option: [execute] or [dry-run]")
}

/// Checks the options of `--describe` for share and streams groups. `views` are the alternatives,
/// sorted by name.
pub(super) fn check_describe_views(parsed: &Parsed, views: &[Opt]) -> Result<(), Stop> {
    refuse(
        parsed.count(&[GROUP, ALL_GROUPS]) == 0,
        "Option [describe] takes one of these options: [all-groups], [group]",
    )?;
    let names: Vec<String> = views.iter().map(|view| format!("[{}]", view.name)).collect();
    refuse(
        parsed.count(views) > 1,
        &format!("Option [describe] takes at most one of these options: {}", names.join(", ")),
    )?;
    refuse(parsed.value(STATE)?.is_some(), "Option [describe] does not take a value for [state]")
}
