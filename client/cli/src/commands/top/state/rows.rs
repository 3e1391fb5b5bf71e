//! The rows of the lists. Each function returns its values in the order of its kind's columns.

use std::collections::BTreeSet;

use client::health::Condition;
use protocol::ErrorCode;
use protocol::extension::{Backlog, ClientActivity, LagTrend, TopicActivity};

use super::facts::{Facts, traffic};
use super::{Item, Kind, Tone, Value};
use crate::commands::client::user_of;
use crate::commands::top::poll::{Group, Partition};
use crate::output::shortened;

/// The time for which an error decides the state of a client.
const RECENT_ERROR_MS: i64 = 60_000;

/// An item with its figures.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) item: Item,
    /// One value for each column. The first is the name.
    pub(crate) values: Vec<Value>,
    /// True for internal topics and admin tools, which the cluster's lists hide at first.
    pub(super) is_internal: bool,
}

impl Row {
    fn new(item: Item, figures: impl IntoIterator<Item = Value>, is_internal: bool) -> Self {
        let values = std::iter::once(Value::text(&item.name())).chain(figures).collect();
        Self { item, values, is_internal }
    }
}

/// Returns the rows that are related to `subject`. In a list of its own kind, that is only the
/// subject's row.
pub(super) fn rows(facts: &Facts, kind: Kind, subject: &Item) -> Vec<Row> {
    match kind {
        Kind::Topics => topics(facts, subject),
        Kind::Partitions => partitions(facts, subject),
        Kind::Clients => clients(facts, subject),
        Kind::Groups => groups(facts, subject),
        Kind::Offsets => offsets(facts, subject),
    }
}

fn topics(facts: &Facts, subject: &Item) -> Vec<Row> {
    let mut names: BTreeSet<&str> = match subject {
        Item::Client(name) => {
            let topics = facts.clients.all.get(name).into_iter().flat_map(|client| &client.topics);
            return topics.map(|traffic| topic(facts, traffic.name(), Some(traffic))).collect();
        }
        Item::Group(name) => facts.groups.all.get(name).map(Group::topics).unwrap_or_default(),
        _ => {
            let listed = facts.partitions.all.iter().map(|partition| partition.id.topic.as_str());
            // Brokers remember the traffic of a deleted topic for a while.
            let busy = facts.clients.topics.values().filter(|topic| traffic([*topic]) != [0, 0]);
            listed.chain(busy.map(TopicActivity::name)).collect()
        }
    };
    names.retain(|name| subject.topic().is_none_or(|topic| topic == *name));
    names.into_iter().map(|name| topic(facts, name, facts.clients.topics.get(name))).collect()
}

fn topic(facts: &Facts, name: &str, activity: Option<&TopicActivity>) -> Row {
    let partitions = facts.partitions.of_topic(name);
    let total = |figure: fn(&Partition) -> Option<i64>| {
        partitions.iter().filter_map(figure).reduce(i64::saturating_add)
    };
    let worst = partitions.iter().filter_map(|partition| partition.condition).min();
    let [written, read] = traffic(activity).map(Value::Bytes);
    let figures = [
        if partitions.is_empty() { Value::Unknown } else { condition(worst) },
        written,
        read,
        bytes(total(|partition| partition.size_bytes)),
        count(total(|partition| partition.records_per_second)),
        count(total(|_| Some(1))),
    ];
    let is_internal = partitions.first().is_some_and(|partition| partition.id.topic.is_internal());
    Row::new(Item::Topic(name.to_owned()), figures, is_internal)
}

fn partitions(facts: &Facts, subject: &Item) -> Vec<Row> {
    match subject {
        Item::Partition(id) => facts.partitions.get(id).into_iter().map(partition).collect(),
        Item::Topic(name) => facts.partitions.of_topic(name).iter().map(partition).collect(),
        _ => facts.partitions.all.iter().map(partition).collect(),
    }
}

fn partition(partition: &Partition) -> Row {
    let figures = [
        condition(partition.condition),
        count(partition.leader.map(|id| id.get().into())),
        count(partition.records_per_second),
        bytes(partition.size_bytes),
        Value::Text(format!("{}/{}", partition.in_sync, partition.replicas)),
        bytes(partition.traffic.and_then(|traffic| traffic.bytes_in.try_into().ok())),
        bytes(partition.traffic.and_then(|traffic| traffic.bytes_out.try_into().ok())),
        count(partition.high_watermark),
    ];
    Row::new(Item::Partition(partition.id.clone()), figures, partition.id.topic.is_internal())
}

fn condition(condition: Option<Condition>) -> Value {
    match condition {
        None => Value::State(Tone::Good, "in sync"),
        Some(Condition::Offline) => Value::State(Tone::Bad, "offline"),
        Some(Condition::Stalled) => Value::State(Tone::Bad, "stalled"),
        Some(_) => Value::State(Tone::Warning, "under-replicated"),
    }
}

fn clients(facts: &Facts, subject: &Item) -> Vec<Row> {
    let related = facts.clients.all.iter().filter(|(name, activity)| match subject {
        Item::Cluster => true,
        Item::Client(wanted) => wanted == *name,
        Item::Group(group) => {
            facts.groups.all.get(group).is_some_and(|group| group.has_member(activity))
        }
        Item::Topic(_) | Item::Partition(_) => {
            let refused = activity.last_error.iter().map(|error| error.topic.as_str());
            let mut topics = activity.topics.iter().map(TopicActivity::name).chain(refused);
            topics.any(|topic| Some(topic) == subject.topic())
        }
    });
    related
        .map(|(name, activity)| client(Item::Client(name.clone()), activity, subject.topic()))
        .collect()
}

/// Returns the row of a client, with its traffic in one topic or in all.
fn client(item: Item, activity: &ClientActivity, topic: Option<&str>) -> Row {
    let topics =
        activity.topics.iter().filter(|traffic| topic.is_none_or(|topic| traffic.name() == topic));
    let [written, read] = traffic(topics).map(Value::Bytes);
    let error = activity.last_error.as_ref();
    let error = error.map(|error| format!("{error}, {} ago", Value::Millis(error.age_ms)));
    let figures = [
        client_state(activity),
        written,
        read,
        Value::text(user_of(activity)),
        Value::text(&activity.address),
        names(activity.topics.iter().map(TopicActivity::name)),
        Value::text(&error.unwrap_or_default()),
        Value::Count(activity.requests),
        Value::Count(activity.connections.into()),
        Value::text(&activity.software),
    ];
    Row::new(item, figures, !activity.is_notable())
}

fn client_state(activity: &ClientActivity) -> Value {
    let recent = activity.last_error.as_ref().filter(|error| error.age_ms < RECENT_ERROR_MS);
    // Healthy clients get retriable errors too, for example when a leader changes.
    let is_fatal = |code| !ErrorCode::from_code(code).is_some_and(|code| code.is_retriable());
    if recent.is_some_and(|error| is_fatal(error.code)) {
        Value::State(Tone::Bad, "error")
    } else if activity.is_throttled {
        Value::State(Tone::Warning, "throttled")
    } else if activity.bytes() != (0, 0) {
        Value::State(Tone::Good, "active")
    } else if recent.is_some() && activity.connections > 0 {
        Value::State(Tone::Warning, "retrying")
    } else {
        Value::State(Tone::Dim, if activity.connections > 0 { "idle" } else { "gone" })
    }
}

fn groups(facts: &Facts, subject: &Item) -> Vec<Row> {
    let related = facts.groups.all.iter().filter(|(name, listed)| match subject {
        Item::Cluster => true,
        Item::Group(wanted) => wanted == *name,
        Item::Client(client) => {
            facts.clients.all.get(client).is_some_and(|one| listed.has_member(one))
        }
        Item::Topic(_) | Item::Partition(_) => {
            subject.topic().is_some_and(|topic| listed.topics().contains(topic))
        }
    });
    related.map(|(name, listed)| group(name, listed, subject.topic())).collect()
}

/// Returns the row of a group, with its lag in one topic or in all.
fn group(name: &str, group: &Group, topic: Option<&str>) -> Row {
    let backlog = group.backlog(topic);
    let time = |get: fn(&Backlog) -> Option<i64>| {
        backlog.as_ref().and_then(get).map_or(Value::Unknown, Value::Millis)
    };
    let figures = [
        backlog.as_ref().map_or(Value::Unknown, |backlog| trend(backlog.trend())),
        count(group.lag(topic)),
        time(|backlog| backlog.age_ms),
        count(group.member_count()),
        count(backlog.as_ref().map(|backlog| backlog.deleted_unread)),
        Value::text(group.state.as_deref().unwrap_or_default()),
        time(|backlog| backlog.age_ms.map(|_| backlog.stalled_ms)),
        time(|backlog| backlog.catch_up_ms),
        time(|backlog| backlog.expires_ms),
        names(group.topics().into_iter()),
    ];
    Row::new(Item::Group(name.to_owned()), figures, false)
}

fn trend(trend: LagTrend) -> Value {
    let tone = match trend {
        LagTrend::Abandoned => Tone::Dim,
        LagTrend::CaughtUp | LagTrend::Reading => Tone::Good,
        LagTrend::Stuck | LagTrend::Rebalancing => Tone::Bad,
        _ => Tone::Warning,
    };
    Value::State(tone, trend.name())
}

fn offsets(facts: &Facts, subject: &Item) -> Vec<Row> {
    let positions = facts.groups.positions.get(&subject.name()).into_iter().flatten();
    let rows = positions.map(|position| {
        let member = Value::text(position.member.as_deref().unwrap_or_default());
        let figures = [count(position.lag), count(position.committed), count(position.end), member];
        Row::new(Item::Partition(position.partition.clone()), figures, false)
    });
    rows.collect()
}

fn bytes(bytes: Option<i64>) -> Value {
    bytes.map_or(Value::Unknown, Value::Bytes)
}

fn count(count: Option<i64>) -> Value {
    count.map_or(Value::Unknown, Value::Count)
}

fn names<'a>(names: impl Iterator<Item = &'a str>) -> Value {
    Value::text(&shortened(names.map(str::to_owned).collect()).join(", "))
}
