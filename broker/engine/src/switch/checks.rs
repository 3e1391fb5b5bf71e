//! The checks that a switch runs before it holds any request, and again while it holds them.

use std::time::Duration;

use protocol::ids::{Offset, ProducerId};

use super::observation::{Observation, Progress, SourceEnd};
use super::plan::{Direction, Plan};

/// The age at which an open transaction is unlikely to end during the hold.
const TRANSACTION_AGE_MAX: Duration = Duration::from_secs(5);
/// The maximum number of items that an obstacle names.
const NAMED_MAX: usize = 10;

/// The subject of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// The copy is less than one second behind.
    Lag,
    /// No producer writes to the source directly.
    Producers,
    /// No group member is connected to the source.
    Members,
    /// No transaction has been open for too long.
    Transactions,
    /// Enough replicas are in sync, and their disks have space.
    Replicas,
    /// Every partition is still copied back.
    CopyBack,
    /// Both clusters respond, and accept the changes of the switch.
    Clusters,
}

impl Check {
    /// Returns the checks of a switch in this direction, in the order in which they are reported.
    pub const fn all(direction: Direction) -> &'static [Self] {
        match direction {
            Direction::Forward => &[
                Self::Clusters,
                Self::Lag,
                Self::Producers,
                Self::Members,
                Self::Transactions,
                Self::Replicas,
            ],
            Direction::Back => {
                &[Self::Clusters, Self::CopyBack, Self::Lag, Self::Members, Self::Transactions]
            }
        }
    }

    /// Returns the condition that must hold.
    pub const fn condition(self) -> &'static str {
        match self {
            Self::Lag => "the lag is below one second of traffic",
            Self::Producers => "no client writes to the source directly",
            Self::Members => "no group member is connected to the source",
            Self::Transactions => "no transaction prevents the switch",
            Self::Replicas => "enough replicas are in sync, and disks have space",
            Self::CopyBack => "all records can be copied back",
            Self::Clusters => "both clusters respond",
        }
    }
}

/// A failed check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// The check.
    pub check: Check,
    /// The cause and the remedy, for the operator.
    pub message: String,
}

/// Returns the obstacles to starting a switch. `earlier` is the observation from `elapsed` before `now`.
pub(super) fn before_hold(
    plan: Plan,
    earlier: &Observation,
    now: &Observation,
    elapsed: Duration,
) -> Vec<Obstacle> {
    let lag = lag(plan.direction, earlier, now, elapsed);
    let checks = match plan.direction {
        Direction::Back => {
            vec![copy_back(now), lag, occupied_groups(now), transactions(now, TRANSACTION_AGE_MAX)]
        }
        Direction::Forward => vec![
            lag,
            producers(now).filter(|_| !plan.is_fenced),
            members(now),
            occupied_groups(now),
            transactions(now, TRANSACTION_AGE_MAX),
            transactional_topics(now).filter(|_| plan.is_partial),
            replicas(now),
        ],
    };
    checks.into_iter().flatten().collect()
}

/// Returns the obstacles that end a hold at once, because waiting does not remove them.
pub(super) fn during_hold(plan: Plan, now: &Observation) -> Vec<Obstacle> {
    match plan.direction {
        Direction::Back => copy_back(now).into_iter().collect(),
        Direction::Forward => {
            producers(now).filter(|_| !plan.is_fenced).into_iter().chain(members(now)).collect()
        }
    }
}

/// Returns the reasons why the two sides are not identical and at rest yet.
pub(super) fn unsettled(earlier: Option<&Observation>, now: &Observation) -> Vec<Obstacle> {
    let differing = each(now, |here, source| {
        let (end, last_stable) = (source.high_watermark, source.last_stable);
        let is_equal = [here.end, here.durable, last_stable] == [end; 3];
        if is_equal && !source.is_replicated {
            return Some(" (the source has not replicated its last records)".to_owned());
        }
        (!is_equal || here.awaits_copy).then(|| {
            let ours = here.durable;
            format!(" (offset {ours} here, {end} at the source, last stable offset {last_stable})")
        })
    });
    let differing = obstacle(Check::Lag, "the logs did not become equal", differing, "Try again.");
    let is_at_rest = earlier.is_some_and(|earlier| earlier.source_ends().eq(now.source_ends()));
    let moving = (!is_at_rest).then(|| Obstacle {
        check: Check::Lag,
        message: "the logs at the source did not stop growing. Try again.".to_owned(),
    });
    differing.or(moving).into_iter().chain(transactions(now, Duration::ZERO)).collect()
}

/// Passes if the copy now has everything that the original had at the earlier observation.
fn lag(
    direction: Direction,
    earlier: &Observation,
    now: &Observation,
    elapsed: Duration,
) -> Option<Obstacle> {
    let sides = |(here, source): &(Progress, SourceEnd)| -> (Offset, Offset) {
        match direction {
            Direction::Back => (here.durable, source.high_watermark),
            Direction::Forward => (source.high_watermark, here.high_watermark),
        }
    };
    let behind = now.partitions.iter().zip(&earlier.partitions).filter_map(|(now, earlier)| {
        let ((original, copy), (earlier_original, earlier_copy)) = (sides(now), sides(earlier));
        (copy < earlier_original).then(|| {
            let (partition, lag) = (now.0.partition(), original.get() - copy.get());
            let rate = (copy.get() - earlier_copy.get()) as f64 / elapsed.as_secs_f64().max(0.001);
            format!("{partition} (lag {lag}, copying {rate:.0} records per second)")
        })
    });
    obstacle(Check::Lag, "the copy is behind", behind, "Wait until it has caught up.")
}

fn producers(now: &Observation) -> Option<Obstacle> {
    let name = |id: &ProducerId| match *id == ProducerId::NONE {
        true => "a producer without an id".to_owned(),
        false => format!("producer id {id}"),
    };
    let written = each(now, |here, _| {
        let names: Vec<String> = here.direct_writers.iter().map(name).collect();
        (!names.is_empty()).then(|| format!(" ({})", names.join(", ")))
    });
    let remedy = "Move these producers to this cluster, or stop them.";
    obstacle(Check::Producers, "producers write to the source directly", written, remedy)
}

fn members(now: &Observation) -> Option<Obstacle> {
    let members = now.direct_members.iter().map(|member| {
        format!("client \"{}\" at {} in group \"{}\"", member.client_id, member.host, member.group)
    });
    let remedy = "Move these consumers to this cluster, or stop them.";
    obstacle(Check::Members, "group members are connected to the source", members, remedy)
}

fn occupied_groups(now: &Observation) -> Option<Obstacle> {
    let groups = now.occupied_groups.iter().map(|group| format!("\"{group}\""));
    let remedy = "Stop these members, or wait until their sessions expire.";
    obstacle(Check::Members, "groups have members in the cluster that takes over", groups, remedy)
}

fn transactions(now: &Observation, age_min: Duration) -> Option<Obstacle> {
    let open = now.open_transactions.iter().filter(|(_, age)| *age >= age_min);
    let open = open.map(|(id, age)| format!("\"{id}\" (for {} s)", age.as_secs()));
    let remedy = "Wait until they end or time out.";
    obstacle(Check::Transactions, "transactions are open", open, remedy)
}

fn transactional_topics(now: &Observation) -> Option<Obstacle> {
    let written = each(now, |here, _| (here.coordinator_epoch >= 0).then(String::new));
    let remedy = "Switch them together with the last joined topics.";
    obstacle(Check::Transactions, "partitions are written by transactions", written, remedy)
}

fn replicas(now: &Observation) -> Option<Obstacle> {
    let unfit = each(now, |here, _| match (here.has_replicas, here.has_space) {
        (false, _) => Some(" (fewer in-sync replicas than min.insync.replicas)".to_owned()),
        (true, false) => Some(" (the leader's disk is full)".to_owned()),
        (true, true) => None,
    });
    let remedy = "Run `sapwood doctor` for details.";
    obstacle(Check::Replicas, "partitions cannot accept records", unfit, remedy)
}

fn copy_back(now: &Observation) -> Option<Obstacle> {
    let stopped = each(now, |here, _| here.copy_back_error.as_ref().map(|why| format!(" ({why})")));
    let remedy = "These topics cannot switch back.";
    obstacle(Check::CopyBack, "copying back has stopped", stopped, remedy)
}

/// Returns the name of each partition for which `detail` returns text, followed by that text.
fn each(
    now: &Observation,
    detail: impl Fn(&Progress, &SourceEnd) -> Option<String>,
) -> impl Iterator<Item = String> {
    now.partitions.iter().filter_map(move |(here, source)| {
        detail(here, source).map(|detail| format!("{}{detail}", here.partition()))
    })
}

/// Returns an obstacle that names the items, or `None` if there are none.
fn obstacle(
    check: Check,
    problem: &str,
    items: impl Iterator<Item = String>,
    remedy: &str,
) -> Option<Obstacle> {
    list(items).map(|items| Obstacle { check, message: format!("{problem}: {items}. {remedy}") })
}

/// Returns the first few items and the number of the others, or `None` if there are no items.
pub fn list(mut items: impl Iterator<Item = String>) -> Option<String> {
    let named = items.by_ref().take(NAMED_MAX).collect::<Vec<_>>();
    match items.count() {
        0 => (!named.is_empty()).then(|| named.join(", ")),
        more => Some(format!("{} and {more} more", named.join(", "))),
    }
}
