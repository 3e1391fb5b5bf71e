//! `kafka-streams-groups --describe`: shows the offsets, members and states of streams groups.

use client::admin::{GroupDescription, GroupType, OffsetAt};
use protocol::ids::{LeaderEpoch, Offset};
use protocol::messages::streams::{Assignment, DescribedGroup};

use super::options::TOPOLOGY;
use crate::kafka_scripts::consumer_groups::describe::or_missing;
use crate::kafka_scripts::consumer_groups::options::{MEMBERS, STATE, VERBOSE};
use crate::kafka_scripts::consumer_groups::{Invocation, print_error};
use crate::kafka_scripts::table::Width::{self, AtLeast, Fixed};
use crate::kafka_scripts::{JavaException, Output, Stop, hash_order, partition_hash};

const MEMBER_COLUMNS: &[(&str, Width)] = &[
    ("GROUP", AtLeast(15)),
    ("TARGET-ASSIGNMENT-EPOCH", Fixed(25)),
    // Kafka's tool puts no space after this column.
    ("TOPOLOGY-EPOCH", Fixed(14)),
    ("MEMBER", AtLeast(15)),
    ("MEMBER-PROTOCOL", Fixed(15)),
    ("MEMBER-EPOCH", Fixed(15)),
    ("PROCESS", AtLeast(15)),
    ("CLIENT-ID", AtLeast(15)),
    ("ASSIGNMENTS", Fixed(0)),
];
const STATE_COLUMNS: &[(&str, Width)] = &[
    ("GROUP", AtLeast(15)),
    ("COORDINATOR (ID)", AtLeast(25)),
    ("ASSIGNOR", AtLeast(15)),
    ("STATE", Fixed(25)),
    ("GROUP-EPOCH", Fixed(15)),
    ("TARGET-ASSIGNMENT-EPOCH", Fixed(25)),
    ("#MEMBERS", Fixed(0)),
];
const VERBOSE_ONLY: &[&str] = &[
    "TARGET-ASSIGNMENT-EPOCH",
    "TOPOLOGY-EPOCH",
    "MEMBER-PROTOCOL",
    "MEMBER-EPOCH",
    "GROUP-EPOCH",
    "CURRENT-OFFSET",
    "LEADER-EPOCH",
    "LOG-END-OFFSET",
];

/// Prints the requested information about each group.
pub(super) async fn print(invocation: &Invocation<'_>, output: &mut Output) -> Result<(), Stop> {
    let names = invocation.groups(output).await?;
    let is_verbose = invocation.parsed.has(VERBOSE);
    let offset_columns = [
        ("GROUP", AtLeast(15)),
        ("TOPIC", AtLeast(15)),
        ("PARTITION", Fixed(10)),
        ("CURRENT-OFFSET", Fixed(15)),
        ("LEADER-EPOCH", Fixed(15)),
        ("LOG-END-OFFSET", Fixed(15)),
        ("OFFSET-LAG", Fixed(if is_verbose { 15 } else { 0 })),
    ];
    let groups =
        invocation.descriptions(&names, output).await.map_err(JavaException::in_execution)?;
    for group in &groups {
        let GroupType::Streams(streams) = &group.group_type else { continue };
        let (layout, rows) = if invocation.parsed.has(TOPOLOGY) {
            // Only a plug-in of Apache Kafka stores these descriptions.
            print_error(
                output,
                &format!("No topology description is stored for streams group '{}'.", group.group),
            );
            continue;
        } else if invocation.parsed.has(MEMBERS) {
            (MEMBER_COLUMNS, members(streams, is_verbose))
        } else if invocation.parsed.has(STATE) {
            (STATE_COLUMNS, vec![state(invocation, group)])
        } else {
            (&offset_columns[..], offsets(invocation, group).await?)
        };
        if !rows.is_empty() {
            if group.state == "Empty" {
                print_error(
                    output,
                    &format!("Streams group '{}' has no active members.", group.group),
                );
            }
            output.line(invocation.table_lines(layout, VERBOSE_ONLY, rows).join("\n"));
        }
    }
    if invocation.parsed.has(TOPOLOGY) && !groups.is_empty() { Err(Stop::Exit(1)) } else { Ok(()) }
}

async fn offsets(
    invocation: &Invocation<'_>,
    group: &GroupDescription,
) -> Result<Vec<Vec<String>>, Stop> {
    let partitions =
        Vec::from_iter(group.members.iter().flat_map(|member| member.assignment.iter().cloned()));
    let starts = invocation.offsets_at(&partitions, OffsetAt::Start).await?;
    let ends = invocation.offsets_at(&partitions, OffsetAt::End).await?;
    let committed = invocation.committed(&group.group).await?;
    let rows =
        hash_order(Vec::from_iter(ends), |(topic_partition, _)| partition_hash(topic_partition))
            .into_iter()
            .map(|(topic_partition, end)| {
                let at = committed.get(&topic_partition).and_then(Option::as_ref);
                let from = at
                    .map(|at| at.offset)
                    .or(starts.get(&topic_partition).copied().flatten())
                    .map_or(0, Offset::get);
                vec![
                    group.group.clone(),
                    topic_partition.topic.to_string(),
                    topic_partition.partition.to_string(),
                    or_missing(at.map(|at| at.offset)),
                    or_missing(
                        at.map(|at| at.leader_epoch).filter(|epoch| *epoch != LeaderEpoch::NONE),
                    ),
                    or_missing(end),
                    or_missing(end.map(|end| end.get() - from)),
                ]
            });
    Ok(rows.collect())
}

fn members(group: &DescribedGroup, is_verbose: bool) -> Vec<Vec<String>> {
    let rows = group.members.iter().map(|member| {
        let target =
            if is_verbose { tasks("TARGET-", &member.target_assignment) } else { String::new() };
        vec![
            group.group_id.to_string(),
            group.assignment_epoch.to_string(),
            or_missing(group.topology.as_ref().map(|topology| topology.epoch)),
            member.member_id.to_string(),
            if member.is_classic { "classic" } else { "streams" }.into(),
            member.member_epoch.to_string(),
            member.process_id.to_string(),
            member.client_id.to_string(),
            tasks("", &member.assignment) + &target,
        ]
    });
    rows.collect()
}

/// Formats tasks as `ACTIVE: 0:[0,1]; 1:[0]; `.
fn tasks(prefix: &str, all: &Assignment) -> String {
    let roles = [
        ("ACTIVE", &all.active_tasks),
        ("STANDBY", &all.standby_tasks),
        ("WARMUP", &all.warmup_tasks),
    ];
    let roles = roles.into_iter().filter(|(_, tasks)| !tasks.is_empty()).map(|(role, tasks)| {
        let tasks = tasks.iter().map(|task| {
            format!(
                "{}:[{}]; ",
                &*task.subtopology_id,
                Vec::from_iter(task.partitions.iter().map(i32::to_string)).join(",")
            )
        });
        format!("{prefix}{role}: {}", Vec::from_iter(tasks).concat())
    });
    Vec::from_iter(roles).concat()
}

fn state(invocation: &Invocation<'_>, group: &GroupDescription) -> Vec<String> {
    let coordinator = format!("{} ({})", invocation.coordinator_address(group), group.coordinator);
    let (epoch, target) = group.epochs.unzip();
    let count = group.members.len().to_string();
    vec![
        group.group.clone(),
        coordinator,
        group.assignor.clone(),
        group.state.clone(),
        or_missing(epoch),
        or_missing(target),
        count,
    ]
}
