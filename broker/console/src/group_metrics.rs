//! The metrics of groups: totals over all of them, and series for those that matter most.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use engine::group::GroupState;
use engine::group::consumer::ConsumerGroupState;
use protocol::extension::{Backlog, LagTrend};
use server::coordinators::positions::{Group, Position};
use server::telemetry::definitions::*;
use server::telemetry::jmx_only::*;
use server::telemetry::{MetricDefinition, OTHERS, Page};

/// The states of groups, and the JMX exporter's metric for each.
const STATES: [(GroupState, &MetricDefinition); 5] = [
    (GroupState::Empty, &GROUPS_EMPTY),
    (GroupState::PreparingRebalance, &GROUPS_PREPARING),
    (GroupState::CompletingRebalance, &GROUPS_COMPLETING),
    (GroupState::Stable, &GROUPS_STABLE),
    (GroupState::Dead, &GROUPS_DEAD),
];

/// Adds the metrics of groups. They name at most `listed_max` pairs of a group and a topic, and as
/// many offsets.
pub(crate) fn write(groups: &[Group], listed_max: usize, page: &mut Page) {
    totals(groups, page);
    let mut ranked = Vec::from_iter(groups);
    ranked.sort_by_cached_key(|group| {
        Reverse((priority(group.members, &group.backlogs), group.lag()))
    });
    let mut topics_left = listed_max;
    let mut offsets_left = listed_max;
    let mut omitted = Vec::new();
    let mut omitted_offsets = 0;
    for group in ranked {
        let topics = by_topic(group).count().max(group.backlogs.len()).max(1);
        let is_listed = take(&mut topics_left, topics);
        let has_partitions = is_listed && take(&mut offsets_left, group.positions.len());
        if !has_partitions {
            omitted_offsets += group.positions.len();
        }
        if !is_listed {
            omitted.push(group);
            continue;
        }
        page.sample(&GROUP_MEMBERS, &[&group.id], group.members as f64);
        for positions in by_topic(group) {
            offsets(group, positions, has_partitions, page);
        }
        times(group, page);
    }
    page.sample(&OMITTED, &["group"], omitted.len() as f64);
    page.sample(&OMITTED, &["offset"], omitted_offsets as f64);
    if !omitted.is_empty() {
        let lag: i64 = omitted.iter().map(|group| group.lag()).sum();
        page.sample(&GROUP_LAG, &[OTHERS; 3], lag as f64);
        page.sample(&GROUP_LAG_SUM, &[OTHERS; 2], lag as f64);
    }
}

/// Returns the reasons to list a group, the strongest first. An operator needs the series of a
/// stopped group, although it has no members. There may be many short-lived groups with a problem,
/// so they come after the active groups.
fn priority(members: usize, backlogs: &[Backlog]) -> [bool; 3] {
    [
        backlogs
            .iter()
            .any(|backlog| backlog.needs_attention() && (members > 0 || !backlog.is_short_lived)),
        members > 0
            || backlogs.iter().any(|backlog| {
                matches!(backlog.trend(), LagTrend::Reading | LagTrend::FallingBehind)
            }),
        backlogs.iter().any(Backlog::needs_attention),
    ]
}

/// Takes `needed` from `left`, if that is enough.
fn take(left: &mut usize, needed: usize) -> bool {
    let fits = needed <= *left;
    if fits {
        *left -= needed;
    }
    fits
}

fn by_topic(group: &Group) -> impl Iterator<Item = &[Position]> {
    group.positions.chunk_by(|one, other| one.topic == other.topic)
}

fn totals(groups: &[Group], page: &mut Page) {
    let mut states: BTreeMap<&str, usize> = BTreeMap::new();
    for group in groups {
        *states.entry(group.state).or_default() += 1;
    }
    for state in
        [ConsumerGroupState::Assigning.name(), ConsumerGroupState::Reconciling.name(), "NotReady"]
    {
        page.sample(&GROUPS, &[state], states.get(state).copied().unwrap_or_default() as f64);
    }
    for kind in ["classic", "consumer", "share", "streams"] {
        let count = groups.iter().filter(|group| group.kind == kind).count();
        page.sample(&GROUPS_BY_TYPE, &[kind], count as f64);
    }
    for (state, definition) in STATES {
        let count = states.get(state.name()).copied().unwrap_or_default() as f64;
        page.sample(&GROUPS, &[state.name()], count);
        page.sample(definition, &[], count);
    }
    page.sample(&GROUPS_ALL, &[], groups.len() as f64);
}

/// Adds a group's offsets and lag in one topic.
fn offsets(group: &Group, positions: &[Position], has_partitions: bool, page: &mut Page) {
    let id = &*group.id;
    let topic = &*positions[0].topic;
    // The start offset of a share group says little about its progress: one slow record holds it
    // back.
    let has_offsets = !group.is_share();
    let mut digits = itoa::Buffer::new();
    for position in positions.iter().filter(|_| has_partitions) {
        let labels = [id, topic, digits.format(position.partition.get())];
        if has_offsets {
            page.sample(&GROUP_OFFSET, &labels, position.committed.get() as f64);
        }
        if let Some(lag) = position.lag {
            page.sample(&GROUP_LAG, &labels, lag as f64);
        }
    }
    if has_offsets {
        let committed: f64 = positions.iter().map(|position| position.committed.get() as f64).sum();
        page.sample(&GROUP_OFFSET_SUM, &[id, topic], committed);
    }
    if let Some(lag) = positions.iter().map(|position| position.lag).sum::<Option<i64>>() {
        page.sample(&GROUP_LAG_SUM, &[id, topic], lag as f64);
        if !has_partitions {
            page.sample(&GROUP_LAG, &[id, topic, OTHERS], lag as f64);
        }
    }
}

/// Adds the lag of a group as a time.
fn times(group: &Group, page: &mut Page) {
    if let Some(backlog) = group.backlogs.first() {
        page.sample(&GROUP_IDLE, &[&backlog.group], backlog.idle_ms as f64 / 1000.0);
    }
    for backlog in &group.backlogs {
        let labels = [&*backlog.group, &*backlog.topic];
        for (definition, ms) in [
            (&GROUP_LAG_SECONDS, backlog.age_ms.or(Some(0))),
            (&GROUP_STALLED, Some(backlog.stalled_ms)),
            (&GROUP_CATCH_UP, backlog.catch_up_ms),
            (&GROUP_EXPIRES, backlog.expires_ms),
        ] {
            if let Some(ms) = ms {
                page.sample(definition, &labels, ms as f64 / 1000.0);
            }
        }
        page.sample(&GROUP_DELETED_UNREAD, &labels, backlog.deleted_unread as f64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn healthy_groups_do_not_displace_one_that_has_stopped() {
        let reading = Backlog { age_ms: Some(1_000), ..Backlog::default() };
        let stopped = Backlog { stalled_ms: 600_000, idle_ms: 600_000, ..reading.clone() };
        let short_lived = Backlog { is_short_lived: true, ..stopped.clone() };
        let abandoned = Backlog { idle_ms: i64::MAX, ..stopped.clone() };
        let ranks =
            [abandoned, short_lived, reading, stopped].map(|backlog| priority(0, &[backlog]));
        assert!(ranks.is_sorted_by(|lower, higher| lower < higher), "{ranks:?}");
        assert_eq!(priority(3, &[]), ranks[2]);
    }
}
