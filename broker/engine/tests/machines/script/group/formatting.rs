//! Formats records and replies for scripts.

use std::time::Duration;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName};
use sapwood_engine::group::records::{CommittedOffset, GroupMetadata, MemberMetadata};
use sapwood_engine::group::*;

use super::{EPOCH_MS, consumer};

pub(super) fn format_record(record: &Record) -> String {
    match record {
        Record::Offset { group, topic, partition, value: Some(value) } => {
            format!("{group} {topic}-{partition} = {}", format_offset(value))
        }
        Record::Offset { group, topic, partition, value: None } => {
            format!("{group} {topic}-{partition} is deleted")
        }
        Record::Group { group, value: Some(value) } => {
            format!("{group} {}", format_metadata(value))
        }
        Record::Group { group, value: None } => format!("{group} is deleted"),
        Record::Share(..) | Record::Streams(..) => format!("{record:?}"),
        Record::Consumer { group, entry } => format!("{group} {}", consumer::format_entry(entry)),
        Record::Staged { group, topic, partition, value, .. } => {
            format!("{group} stages {topic}-{partition} {}", value.offset)
        }
        Record::Ended { marker, .. } => format!("marker {:?}", marker.outcome),
    }
}

fn format_offset(value: &CommittedOffset) -> String {
    let expires = match value.expires {
        TimestampMs::NONE => String::new(),
        at => format!(
            " until {:?}",
            Duration::from_millis(u64::try_from(at.get() - EPOCH_MS).unwrap_or(0))
        ),
    };
    let metadata =
        if value.metadata.is_empty() { String::new() } else { format!(" {:?}", value.metadata) };
    format!("{}{metadata}{expires}", value.offset)
}

fn format_metadata(value: &GroupMetadata) -> String {
    let member = |member: &MemberMetadata| {
        let instance =
            member.instance_id.as_ref().map(|name| format!("[{name}]")).unwrap_or_default();
        format!("{}{instance}:{}", member.member_id, format_bytes(&member.assignment))
    };
    let members: Vec<_> = value.members.iter().map(member).collect();
    let or_none = |text: Option<&str>| text.unwrap_or("-").to_owned();
    format!(
        "gen={} type={} protocol={} leader={} members={}",
        value.generation,
        or_none(value.protocol_type.as_deref()),
        or_none(value.protocol.as_deref()),
        or_none(value.leader.as_deref()),
        members.join(","),
    )
}

fn format_bytes(bytes: &Bytes) -> String {
    if let Some(partitions) = consumer::format_assignment(bytes) {
        partitions
    } else if bytes.len() > 20 {
        format!("{} bytes", bytes.len())
    } else {
        String::from_utf8_lossy(bytes).into_owned()
    }
}

pub(super) fn format_reply(reply: &Reply) -> String {
    match reply {
        Reply::JoinGroup(reply) => format_join(reply),
        Reply::SyncGroup(reply) if reply.error.is_none() => {
            format!("assignment {:?}", format_bytes(&reply.assignment))
        }
        Reply::SyncGroup(reply) => format!("sync {}", reply.error.name()),
        Reply::ShareHeartbeat(_)
        | Reply::ShareAdmin(_)
        | Reply::StreamsHeartbeat(_)
        | Reply::SampleGroups(_)
        | Reply::DescribeRoster(_) => unreachable!("scripts do not send these requests"),
        Reply::Heartbeat(error) => format!("heartbeat {}", error.name()),
        Reply::LeaveGroup(reply) => {
            let left = reply.members.iter();
            let left: Vec<_> =
                left.map(|left| format!("{}={}", left.member_id, left.error.name())).collect();
            format!("leave {} {}", reply.error.name(), left.join(" "))
        }
        Reply::ConsumerHeartbeat(reply) => consumer::format_heartbeat(reply),
        // No script sends this request.
        Reply::DescribeConsumers(group) => format!("{group:?}"),
        Reply::EndStaged(error) => format!("ended {}", error.name()),
        Reply::OffsetCommit(reply) | Reply::StageOffsets(reply) => {
            let each = reply.topics.iter().flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(move |(partition, error)| (&topic.name, partition, error))
            });
            let each: Vec<_> = each
                .map(|(topic, partition, error)| format_outcome(topic, *partition, *error))
                .collect();
            format!("commit {}", each.join(" "))
        }
        Reply::OffsetFetch(reply) => {
            let each = reply
                .topics
                .iter()
                .flat_map(|topic| {
                    topic.partitions.iter().map(move |fetched| (&topic.name, fetched))
                })
                .map(|(topic, fetched)| match fetched.error {
                    ErrorCode::None => format!("{topic}-{}={}", fetched.partition, fetched.offset),
                    error => format_outcome(topic, fetched.partition, error),
                });
            format!("offsets {}", each.collect::<Vec<_>>().join(" "))
        }
        Reply::OffsetDelete(reply) => {
            let each = reply
                .topics
                .iter()
                .flat_map(|(topic, partitions)| {
                    partitions.iter().map(move |(partition, error)| (topic, partition, error))
                })
                .map(|(topic, partition, error)| format_outcome(topic, *partition, *error));
            format!("delete-offsets {} {}", reply.error.name(), each.collect::<Vec<_>>().join(" "))
        }
        Reply::DeleteGroup(reply) => format!("delete {} {}", reply.group, reply.error.name()),
        Reply::DescribeGroup(group) => format_group(group),
        Reply::ListGroups(reply) => {
            let each = reply.groups.iter().map(|group| {
                let kind = if group.kind == "classic" { "" } else { ", not classic" };
                format!("{}={}({}{kind})", group.group, group.state, group.protocol_type)
            });
            format!("groups {}", each.collect::<Vec<_>>().join(" "))
        }
    }
}

fn format_outcome(topic: &TopicName, partition: PartitionIndex, error: ErrorCode) -> String {
    format!("{topic}-{partition}={}", error.name())
}

fn format_join(reply: &JoinGroupReply) -> String {
    if !reply.error.is_none() {
        return format!("join {} id={:?}", reply.error.name(), reply.member_id.as_str());
    }
    let members: Vec<_> = reply.members.iter().map(|member| member.member_id.as_str()).collect();
    let skip = if reply.skip_assignment { " skip" } else { "" };
    format!(
        "joined id={} gen={} protocol={} leader={} members={}{skip}",
        reply.member_id,
        reply.generation,
        reply.protocol.as_deref().unwrap_or("-"),
        reply.leader,
        members.join(","),
    )
}

fn format_group(group: &DescribedGroup) -> String {
    let member = |member: &DescribedMember| {
        format!("{}:{}", member.member_id, format_bytes(&member.assignment))
    };
    let members: Vec<_> = group.members.iter().map(member).collect();
    format!(
        "group {} {} {} type={} protocol={} members={}",
        group.group,
        group.error.name(),
        group.state,
        group.protocol_type,
        group.protocol,
        members.join(","),
    )
}
