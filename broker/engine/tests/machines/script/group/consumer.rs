//! Consumer protocol members in scripts: the requests that they send, and how replies and records
//! are shown.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::consumer::Assignment;
use protocol::ids::{TopicName, TopicPartition};
use sapwood_engine::group::consumer::{PartitionSet, TopicIdPartition};
use sapwood_engine::group::records::{ConsumerEntry, Current, MemberState, Subscription};
use sapwood_engine::group::{ApiError, ConsumerHeartbeat, ConsumerHeartbeatReply, InstanceId};

use super::super::Command;
use super::{Scenario, duration, partition_name};
use crate::topics;

impl Scenario {
    /// Sets the cluster's topics and their partition counts.
    pub(super) fn set_topics(&mut self, command: &Command) -> Result<(), String> {
        let count = |(name, count): &(String, String)| Some((name.clone(), count.parse().ok()?));
        let counts = command.settings.iter().map(count).collect::<Option<Vec<(String, i32)>>>();
        let counts = counts.ok_or("invalid partition count")?;
        let counts: Vec<_> = counts.iter().map(|(name, count)| (name.as_str(), *count)).collect();
        self.image = topics::image(&counts);
        Ok(())
    }

    /// Sends a heartbeat. A joining member sets all fields. An existing member sets only the fields
    /// that the script gives.
    pub(super) fn consume(&mut self, command: &Command) -> Result<(), String> {
        let who = command.word(0)?.to_owned();
        let mut client = self.client(&who, command)?;
        if client.id.is_empty() {
            client.id.clone_from(&who);
        }
        let epoch = command.get("epoch").map(str::parse).transpose();
        let epoch = epoch.map_err(|_| "invalid epoch")?.unwrap_or(client.generation.max(0));
        let joins = epoch == 0;
        let pattern = command.get("pattern");
        let field = |key, default| command.get(key).or(joins.then_some(default));
        let wanted = field("topics", if pattern.is_some() { "" } else { "logs" });
        let heartbeat = ConsumerHeartbeat {
            group: client.group.as_str().into(),
            member_id: client.id.as_str().into(),
            epoch,
            instance_id: client.instance.as_deref().map(InstanceId::new),
            rack: None,
            client_id: who.as_str().into(),
            client_host: "/127.0.0.1".into(),
            rebalance_timeout: field("rebalance", "60s").map(duration).transpose()?,
            topics: wanted.map(|names| {
                names.split(',').filter_map(|name| TopicName::new(name).ok()).collect()
            }),
            pattern: pattern.map(|text| (!text.is_empty()).then(|| text.into())),
            matched: pattern
                .filter(|text| !text.is_empty())
                .map(|text| (text.into(), self.matching_topics(text))),
            assignor: command.get("assignor").map(Into::into),
            owned: field("reads", "").map(parse_partitions),
            session_timeout: self.config.consumer_session_timeout,
            assignment_interval: std::time::Duration::from_secs(1),
            image: Arc::clone(&self.image),
            classic: None,
        };
        self.clients.insert(who.clone(), client);
        self.call(&who, heartbeat)
    }

    /// The topics that match a pattern like `lo.*`.
    fn matching_topics(&self, pattern: &str) -> BTreeSet<TopicName> {
        let names = self.image.topics().iter().map(|topic| topic.name.clone());
        names.filter(|name| name.starts_with(pattern.trim_end_matches(".*"))).collect()
    }

    /// Updates the member's epoch. An error resets the epoch to 0, so that the member rejoins.
    pub(super) fn on_heartbeat_reply(
        &mut self,
        who: &str,
        reply: &Result<ConsumerHeartbeatReply, ApiError>,
    ) {
        let client = self.clients.entry(who.to_owned()).or_default();
        client.generation = reply.as_ref().map_or(0, |reply| reply.epoch);
    }
}

/// Parses partitions: `logs-0,logs-1`.
fn parse_partitions(text: &str) -> PartitionSet {
    let named = text.split(',').filter_map(partition_name);
    named.map(|(topic, partition)| (topics::id(&topic), partition)).collect()
}

/// Encodes a member's assignment: as partitions if the text is a list like `logs-0+logs-1`, and
/// otherwise as the text itself.
pub(super) fn encode_assignment(text: &str) -> Bytes {
    let named: Option<Vec<_>> = text.split('+').map(partition_name).collect();
    let partition = |(topic, partition)| TopicPartition { topic, partition };
    match named {
        Some(named) => {
            let partitions = named.into_iter().map(partition).collect();
            Assignment { partitions, user_data: None }.encode()
        }
        None => Bytes::copy_from_slice(text.as_bytes()),
    }
}

/// The partitions of an assignment, or `None` if it is a string.
pub(super) fn format_assignment(assignment: &Bytes) -> Option<String> {
    let assignment =
        assignment.starts_with(&[0]).then(|| Assignment::decode(assignment).ok()).flatten()?;
    let names: Vec<_> = assignment.partitions.iter().map(ToString::to_string).collect();
    Some(names.join("+"))
}

pub(super) fn format_heartbeat(reply: &Result<ConsumerHeartbeatReply, ApiError>) -> String {
    match reply {
        Err(refused) => format!("heartbeat {}", refused.code.name()),
        Ok(ConsumerHeartbeatReply { epoch, assigned, stale_pattern, .. }) => {
            let reads = assigned
                .as_ref()
                .map(|partitions| format!(", reads {}", format_partitions(partitions)));
            let stale = stale_pattern.as_ref().map(|it| format!(", {} is stale", it.pattern));
            let ok = ErrorCode::None.name();
            let reads = reads.unwrap_or_default();
            let stale = stale.unwrap_or_default();
            format!("heartbeat {ok} epoch={epoch}{reads}{stale}")
        }
    }
}

pub(super) fn format_entry(entry: &ConsumerEntry) -> String {
    let or_deleted = |what: &str, value: Option<String>| match value {
        Some(value) => format!("{what} {value}"),
        None => format!("{what} is deleted"),
    };
    match entry {
        ConsumerEntry::Epoch(value) => {
            or_deleted("epoch", value.map(|value| value.epoch.to_string()))
        }
        ConsumerEntry::TargetEpoch(value) => {
            or_deleted("target epoch", value.map(|value| value.to_string()))
        }
        ConsumerEntry::Member(id, value) => {
            or_deleted(&format!("member {id}"), value.as_ref().map(format_member))
        }
        ConsumerEntry::Target(id, value) => {
            or_deleted(&format!("target of {id}"), value.as_ref().map(format_partitions))
        }
        ConsumerEntry::Current(id, value) => {
            or_deleted(&format!("{id}"), value.as_ref().map(format_current))
        }
        ConsumerEntry::Pattern(pattern, value) => {
            let names = |topics: &BTreeSet<TopicName>| {
                topics.iter().map(TopicName::as_str).collect::<Vec<_>>().join(",")
            };
            or_deleted(&format!("pattern {pattern}"), value.as_ref().map(names))
        }
    }
}

fn format_member(member: &Subscription) -> String {
    let topics = member.topics.iter().map(TopicName::as_str).chain(member.pattern.as_deref());
    let instance = member.instance_id.as_ref().map(|name| format!("[{name}] "));
    let kind = if member.classic.is_some() { " (classic)" } else { "" };
    let topics = topics.collect::<Vec<_>>().join(",");
    format!("{}subscribes to {topics}{kind}", instance.unwrap_or_default())
}

fn format_current(current: &Current) -> String {
    let revocation = match current.state {
        MemberState::Stable => String::new(),
        MemberState::Revoking => {
            format!(", revokes {}", format_partitions(current.revoking.keys()))
        }
        MemberState::Waiting => ", waits".into(),
    };
    format!(
        "epoch={} reads {}{revocation}",
        current.epoch,
        format_partitions(current.assigned.keys())
    )
}

fn format_partitions<'a>(partitions: impl IntoIterator<Item = &'a TopicIdPartition>) -> String {
    let name =
        |(topic, partition): &TopicIdPartition| format!("{}-{partition}", topics::name(*topic));
    let names: Vec<_> = partitions.into_iter().map(name).collect();
    if names.is_empty() { "nothing".into() } else { names.join(",") }
}
