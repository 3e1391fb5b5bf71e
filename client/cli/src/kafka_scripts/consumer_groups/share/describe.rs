//! `kafka-share-groups --describe`: shows the offsets, members and states of share groups.

use client::admin::{GroupDescription, GroupMember};

use crate::kafka_scripts::consumer_groups::Invocation;
use crate::kafka_scripts::consumer_groups::describe::or_missing;
use crate::kafka_scripts::consumer_groups::options::{MEMBERS, STATE};
use crate::kafka_scripts::table::Width::{self, AtLeast, Fixed};
use crate::kafka_scripts::{JavaException, Output, Stop};

const OFFSET_COLUMNS: &[(&str, Width)] = &[
    ("GROUP", AtLeast(15)),
    ("TOPIC", AtLeast(15)),
    ("PARTITION", Fixed(10)),
    ("LEADER-EPOCH", Fixed(13)),
    ("START-OFFSET", Fixed(13)),
    ("LAG", Fixed(0)),
];
const MEMBER_COLUMNS: &[(&str, Width)] = &[
    ("GROUP", AtLeast(15)),
    ("CONSUMER-ID", AtLeast(15)),
    ("HOST", AtLeast(15)),
    ("CLIENT-ID", AtLeast(15)),
    ("#PARTITIONS", Fixed(12)),
    ("MEMBER-EPOCH", Fixed(13)),
    ("ASSIGNMENT", Fixed(0)),
];
const STATE_COLUMNS: &[(&str, Width)] = &[
    ("GROUP", AtLeast(15)),
    ("COORDINATOR (ID)", AtLeast(25)),
    ("STATE", Fixed(15)),
    ("GROUP-EPOCH", Fixed(12)),
    ("ASSIGNMENT-EPOCH", Fixed(17)),
    ("#MEMBERS", Fixed(0)),
];
const VERBOSE_ONLY: &[&str] = &["LEADER-EPOCH", "MEMBER-EPOCH", "GROUP-EPOCH", "ASSIGNMENT-EPOCH"];

/// Prints the requested information about each group, sorted by name.
pub(super) async fn print(invocation: &Invocation<'_>, output: &mut Output) -> Result<(), Stop> {
    let names = invocation.groups(output).await?;
    let mut groups =
        invocation.descriptions(&names, output).await.map_err(JavaException::in_execution)?;
    groups.sort_by(|a, b| a.group.cmp(&b.group));
    let is_about_offsets = invocation.parsed.count(&[MEMBERS, STATE]) == 0;
    for mut group in groups {
        group.members.sort_by(|a, b| a.member_id.cmp(&b.member_id));
        let (layout, rows) = if is_about_offsets {
            (OFFSET_COLUMNS, offsets(invocation, &group.group).await?)
        } else if invocation.parsed.has(MEMBERS) {
            (MEMBER_COLUMNS, group.members.iter().map(|one| member(&group.group, one)).collect())
        } else {
            (STATE_COLUMNS, vec![state(invocation, &group)])
        };
        if is_about_offsets && rows.is_empty() {
            output.line(format!("\nShare group '{}' has no offset information.", group.group));
        } else if !is_about_offsets && group.state == "Empty" {
            output.error(format!("\nShare group '{}' has no active members.", group.group));
        }
        if !rows.is_empty() {
            output.line(format!(
                "\n{}",
                invocation.table_lines(layout, VERBOSE_ONLY, rows).join("\n")
            ));
        }
    }
    Ok(())
}

async fn offsets(invocation: &Invocation<'_>, group: &str) -> Result<Vec<Vec<String>>, Stop> {
    let rows = invocation.client.admin.share_offsets(group).await?.into_iter().map(
        |(topic_partition, offset)| {
            let topic = topic_partition.topic.to_string();
            let partition = topic_partition.partition.to_string();
            vec![
                group.into(),
                topic,
                partition,
                or_missing(offset.leader_epoch),
                or_missing(offset.start),
                or_missing(offset.lag),
            ]
        },
    );
    Ok(rows.collect())
}

fn member(group: &str, member: &GroupMember) -> Vec<String> {
    let mut partitions = member.assignment.clone();
    partitions.sort();
    let topics = partitions.chunk_by(|a, b| a.topic == b.topic).map(|all| {
        format!(
            "{}:{}",
            all[0].topic,
            Vec::from_iter(all.iter().map(|topic_partition| topic_partition.partition.to_string()))
                .join(",")
        )
    });
    vec![
        group.into(),
        member.member_id.clone(),
        format!("/{}", member.host),
        member.client_id.clone(),
        partitions.len().to_string(),
        or_missing(member.target.as_ref().map(|(epoch, _)| epoch)),
        Vec::from_iter(topics).join(";"),
    ]
}

fn state(invocation: &Invocation<'_>, group: &GroupDescription) -> Vec<String> {
    let coordinator = format!("{}  ({})", invocation.coordinator_address(group), group.coordinator);
    let (epoch, target) = group.epochs.unzip();
    vec![
        group.group.clone(),
        coordinator,
        group.state.clone(),
        or_missing(epoch),
        or_missing(target),
        group.members.len().to_string(),
    ]
}
