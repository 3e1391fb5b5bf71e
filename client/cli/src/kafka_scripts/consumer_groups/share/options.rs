//! The options of `kafka-share-groups`.

use crate::kafka_scripts::consumer_groups::options::*;
use crate::kafka_scripts::{Parsed, Parser, Stop};

pub(super) const PARSER: Parser = Parser::new(
    "kafka-share-groups",
    &[
        REQUIRED_SERVER,
        GROUP.described("The share group id."),
        TOPIC.described(
            "The topic whose offset information should be deleted or reset. When resetting offsets, partitions can be specified using \
             this format: `topic:0,1,2`, where 0,1,2 are the partitions to be included.",
        ),
        ALL_TOPICS.described("Apply to all topics. Supported operation: reset-offsets."),
        LIST.described("List all share groups."),
        DESCRIBE.described("Describe share group, members and offset information."),
        ALL_GROUPS.described("Apply to all share groups."),
        DELETE.described("Delete share group."),
        ADMIN_TIMEOUT,
        ADMIN_CONFIG,
        RESET_OFFSETS.described(
            "Reset offsets of share group. Supports one share group at a time, and instances must be inactive.\n\
             Has 2 execution options: --dry-run to plan which offsets to reset, and --execute to reset the offsets. \n\
             Additionally, the --export option can be used to generate the offsets in CSV format for export to a file.\n\
             You must choose one of the following reset specifications: --to-datetime, --to-earliest, --to-latest, --from-file, \
             --to-current, --to-offset.\n\
             To define the scope, use --all-topics or --topic. The scope must be specified unless you use --from-file.\n\
             Fails if neither --dry-run nor --execute is specified.",
        ),
        DELETE_OFFSETS.described("Delete offsets of share group. Supports one share group at a time, and multiple topics."),
        DRY_RUN,
        EXECUTE,
        EXPORT,
        TO_OFFSET,
        FROM_FILE,
        TO_DATETIME,
        TO_EARLIEST,
        TO_LATEST,
        TO_CURRENT,
        PLAIN_MEMBERS,
        OFFSETS.described(
            "Describe the group and list all topic partitions in the group along with their offset information. This is the default \
             sub-action and may be used with the --describe option only.",
        ),
        STATE.described(
            "When specified with --describe, it displays the state of the group.\n\
             When specified with --list, it displays the state of all groups. It can also be used to list groups with specific states. \
             Valid values are Empty, Stable and Dead.",
        ),
        VERBOSE,
    ],
);

/// Parses and validates the command line.
pub(super) fn parse(args: &[String]) -> Result<Parsed, Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to list, describe, delete and manage the offsets of share groups.",
    )?;
    parsed.require(&[BOOTSTRAP_SERVER])?;
    if parsed.has(DESCRIBE) {
        check_describe_views(&parsed, &[MEMBERS, OFFSETS, STATE])?;
    }
    if parsed.has(DELETE) {
        let scopes = parsed.count(&[GROUP, ALL_GROUPS]);
        refuse(scopes == 0, "Option [delete] takes the options [group] or [all-groups].")?;
        refuse(scopes > 1, "Option [delete] takes either [group] or [all-groups], not both.")?;
        refuse(
            parsed.count(&[TOPIC, ALL_TOPICS]) > 0,
            "Option [delete] does not take the options [topic] or [all-topics].",
        )?;
    }
    let is_incomplete = parsed.has(DELETE_OFFSETS) && parsed.count(&[GROUP, TOPIC]) < 2;
    refuse(is_incomplete, "Option [delete-offsets] takes the following options: [group], [topic]")?;
    if parsed.has(RESET_OFFSETS) {
        check_reset(&parsed)?;
    }
    parsed.forbid(GROUP, &[ALL_GROUPS, LIST])?;
    parsed.forbid(TOPIC, &[LIST, DESCRIBE, DELETE])?;
    let actions = parsed.count(&[LIST, DESCRIBE, DELETE, RESET_OFFSETS, DELETE_OFFSETS]);
    refuse(
        actions != 1,
        "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.",
    )?;
    Ok(parsed)
}

fn check_reset(parsed: &Parsed) -> Result<(), Stop> {
    check_execution(parsed)?;
    refuse(!parsed.has(GROUP), "Option [reset-offsets] takes the option: [group]")?;
    let scopes = [TOPIC, ALL_TOPICS, FROM_FILE];
    refuse(
        parsed.count(&scopes) == 0,
        "Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]",
    )?;
    check_exclusive(parsed, &scopes)?;
    refuse(
        parsed.count(SCENARIOS) == 0,
        "Option [reset-offsets] takes one of these options: [from-file], [to-current], [to-datetime], [to-earliest], [to-latest], [to-offset]",
    )?;
    check_exclusive(parsed, SCENARIOS)
}
