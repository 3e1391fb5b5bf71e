//! The options of `kafka-streams-groups`.

use crate::kafka_scripts::consumer_groups::options::*;
use crate::kafka_scripts::{Opt, Parsed, Parser, Stop};

pub(in crate::kafka_scripts::consumer_groups) const INPUT_TOPIC: Opt = Opt::value(
    "input-topic",
    "topic",
    "The input topic whose committed offset should be deleted or reset. In --reset-offsets case, partitions can be specified using this \
     format: `topic:0,1,2`, where 0,1,2 are the partitions to be included. Multiple input topics can be specified. Supported operations: \
     delete-offsets, reset-offsets.",
);
pub(in crate::kafka_scripts::consumer_groups) const ALL_INPUT_TOPICS: Opt = Opt::flag(
    "all-input-topics",
    "Consider all input topics used in the topology of the group. Supported operations: delete-offsets, reset-offsets.",
);
pub(super) const TOPOLOGY: Opt = Opt::flag(
    "topology",
    "Describe the topology of the streams group, as recorded by the broker's topology description plugin. This option may be used with \
     the '--describe' option only.",
)
.available_if(&["describe"]);
pub(super) const DELETE_INTERNAL_TOPIC: Opt = Opt::value(
    "delete-internal-topic",
    "",
    "Delete specified internal topic of the streams group. Supported operation: reset-offsets.This option is applicable only when \
     --execute is used.",
);
pub(super) const DELETE_ALL_INTERNAL_TOPICS: Opt = Opt::flag(
    "delete-all-internal-topics",
    "Delete all internal topics linked to the streams group. Supported operations: reset-offsets, delete.With reset-offsets, this option \
     is applicable only when --execute is used.",
);

pub(super) const PARSER: Parser = Parser::new(
    "kafka-streams-groups",
    &[
        REQUIRED_SERVER,
        GROUP.described("The streams group id."),
        INPUT_TOPIC,
        ALL_INPUT_TOPICS,
        LIST.described("List all streams groups."),
        DESCRIBE.described("Describe streams group and list offset lag related to given group."),
        ALL_GROUPS.described("Apply to all streams groups."),
        DELETE.described("Delete topic partition offsets and ownership information for one or more streams groups."),
        DELETE_OFFSETS.described("Delete offsets of streams group. Supports one streams group at a time, and multiple topics."),
        ADMIN_TIMEOUT,
        ADMIN_CONFIG,
        STATE
            .described(
                "When specified with --list, it displays the state of all groups. It can also be used to list groups with specific \
                 states. Valid values are Empty, NotReady, Stable, Assigning, Reconciling, and Dead.",
            )
            .available_if(&["list", "describe"]),
        PLAIN_MEMBERS,
        OFFSETS.described(
            "Describe the group and list all topic partitions in the group along with their offset information.This is the default \
             sub-action and may be used with the --describe option only.",
        ),
        TOPOLOGY,
        RESET_OFFSETS.described(
            "Reset offsets of streams group. The instances should be inactive.\n\
             Has 2 execution options: --dry-run to plan which offsets to reset, and --execute to update the offsets.\n\
             If you use --execute, all internal topics linked to the group will also be deleted.\n\
             Additionally, the --export option can be used to generate the offsets in CSV format for export to a file.\n\
             You must choose one of the following reset specifications: --to-datetime, --by-duration, --to-earliest, --to-latest, \
             --shift-by, --from-file, --to-current, --to-offset.\n\
             To define the scope, use --all-input-topics or --input-topic. The scope must be specified unless you use --from-file.\n\
             Fails if neither --dry-run nor --execute is specified.",
        ),
        TO_OFFSET,
        FROM_FILE,
        TO_DATETIME,
        BY_DURATION,
        TO_EARLIEST,
        TO_LATEST,
        TO_CURRENT,
        SHIFT_BY,
        DELETE_INTERNAL_TOPIC,
        DELETE_ALL_INTERNAL_TOPICS,
        VERBOSE.described(
            "Use with --describe --state to show group epoch and target assignment epoch.\n\
             Use with --describe --members to show for each member the member epoch, target assignment epoch, current assignment, target \
             assignment, and whether member is still using the classic rebalance protocol.\n\
             Use with --describe --offsets and --describe to show leader epochs for each partition.",
        ),
        DRY_RUN.described("Only show results without executing changes on streams group. Supported operation: reset-offsets."),
        EXECUTE,
        EXPORT,
    ],
);

/// Parses and validates the command line.
pub(super) fn parse(args: &[String]) -> Result<Parsed, Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to list, describe, delete and manage the offsets of streams groups.",
    )?;
    parsed.require(&[BOOTSTRAP_SERVER])?;
    let has_groups = parsed.count(&[GROUP, ALL_GROUPS]) > 0;
    let has_topics = parsed.count(&[INPUT_TOPIC, ALL_INPUT_TOPICS]) > 0;
    if parsed.has(DESCRIBE) {
        check_describe_views(&parsed, &[MEMBERS, OFFSETS, STATE, TOPOLOGY])?;
    }
    if parsed.has(DELETE) {
        refuse(!has_groups, "Option [delete] takes one of these options: [all-groups], [group]")?;
        refuse(
            has_topics,
            "Kafka Streams does not support topic-specific offset deletion from a streams group.",
        )?;
    }
    if parsed.has(DELETE_OFFSETS) {
        let groups = parsed.values(GROUP)?;
        let message = "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]";
        refuse(groups.is_empty() || !has_topics, message)?;
        refuse(
            groups.len() > 1,
            &format!(
                "Option [delete-offsets] supports only one [group] at a time, but found: [{}]",
                groups.join(", ")
            ),
        )?;
    }
    if parsed.has(RESET_OFFSETS) {
        check_execution(&parsed)?;
        refuse(
            !has_groups,
            "Option [reset-offsets] takes one of these options: [all-groups], [group]",
        )?;
        check_exclusive(&parsed, SCENARIOS)?;
    }
    check_internal_topics(&parsed)?;
    let is_misplaced = parsed.count(&[DRY_RUN, EXECUTE]) > 0 && !parsed.has(RESET_OFFSETS);
    refuse(is_misplaced, "Only Option [reset-offsets] accepts [execute] or [dry-run]")?;
    parsed.forbid(GROUP, &[ALL_GROUPS, LIST])?;
    parsed.forbid(INPUT_TOPIC, &[LIST, DESCRIBE, DELETE])?;
    let actions = parsed.count(&[LIST, DESCRIBE, DELETE, RESET_OFFSETS, DELETE_OFFSETS]);
    refuse(
        actions != 1,
        "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.",
    )?;
    Ok(parsed)
}

fn check_internal_topics(parsed: &Parsed) -> Result<(), Stop> {
    if parsed.has(DELETE_ALL_INTERNAL_TOPICS) {
        let message = "Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]";
        refuse(parsed.count(&[RESET_OFFSETS, DELETE]) == 0, message)?;
        let message =
            "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.";
        return refuse(parsed.has(RESET_OFFSETS) && !parsed.has(EXECUTE), message);
    }
    let is_invalid =
        parsed.has(DELETE_INTERNAL_TOPIC) && parsed.count(&[RESET_OFFSETS, EXECUTE]) < 2;
    refuse(
        is_invalid,
        "Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.",
    )
}
