//! The checks that a switch runs before it holds any request, and again while it holds them.

use std::time::Duration;

use protocol::ids::{Offset, ProducerId};

use super::Progress;
use super::observation::{DirectMember, Observation, SourceEnd};
use super::plan::{Direction, Plan};
use crate::link::{Check, Obstacle};

/// The age at which an open transaction is unlikely to end during the hold.
const TRANSACTION_AGE_MAX: Duration = Duration::from_secs(5);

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
            vec![lag, occupied_groups(now), transactions(now, TRANSACTION_AGE_MAX)]
        }
        Direction::Forward => vec![
            lag,
            producers(now).filter(|_| !plan.is_fenced),
            connected_members(&now.direct_members),
            occupied_groups(now),
            transactions(now, TRANSACTION_AGE_MAX),
            replicas(now),
        ],
    };
    checks.into_iter().flatten().collect()
}

/// Returns the obstacles that end a hold at once, because waiting does not remove them.
pub(super) fn during_hold(plan: Plan, now: &Observation) -> Vec<Obstacle> {
    match plan.direction {
        Direction::Back => Vec::new(),
        Direction::Forward => producers(now)
            .filter(|_| !plan.is_fenced)
            .into_iter()
            .chain(connected_members(&now.direct_members))
            .collect(),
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
    let differing =
        Obstacle::of(Check::Lag, "the logs did not become equal", differing, "Try again.");
    let is_at_rest = earlier.is_some_and(|earlier| earlier.source_ends().eq(now.source_ends()));
    let moving = (!is_at_rest).then(|| {
        Obstacle::new(Check::Lag, "the logs at the source did not stop growing", "Try again.")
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
    Obstacle::of(Check::Lag, "the copy is behind", behind, "Wait until it has caught up.")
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
    Obstacle::of(Check::Producers, "producers write to the source directly", written, remedy)
}

/// Returns the obstacle that these members of the source's groups are, if there are any.
pub fn connected_members(members: &[DirectMember]) -> Option<Obstacle> {
    let members = members.iter().map(|member| {
        format!("client \"{}\" at {} in group \"{}\"", member.client_id, member.host, member.group)
    });
    let remedy = "Move these consumers to this cluster, or stop them.";
    Obstacle::of(Check::Members, "group members are connected to the source", members, remedy)
}

fn occupied_groups(now: &Observation) -> Option<Obstacle> {
    let groups = now.occupied_groups.iter().map(|group| format!("\"{group}\""));
    let remedy = "Stop these members, or wait until their sessions expire.";
    Obstacle::of(
        Check::Groups,
        "groups have members in the cluster that takes over",
        groups,
        remedy,
    )
}

fn transactions(now: &Observation, age_min: Duration) -> Option<Obstacle> {
    let open = now.open_transactions.iter().filter(|(_, age)| *age >= age_min);
    let open = open.map(|(id, age)| format!("\"{id}\" (for {} s)", age.as_secs()));
    let remedy = "Wait until they end or time out.";
    Obstacle::of(Check::Transactions, "transactions are open", open, remedy)
}

fn replicas(now: &Observation) -> Option<Obstacle> {
    let unfit = each(now, |here, _| match (here.has_replicas, here.has_space) {
        (false, _) => Some(" (fewer in-sync replicas than min.insync.replicas)".to_owned()),
        (true, false) => Some(" (the leader's disk is full)".to_owned()),
        (true, true) => None,
    });
    let remedy = "Run `sapwood doctor` for details.";
    Obstacle::of(Check::Replicas, "partitions cannot accept records", unfit, remedy)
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
