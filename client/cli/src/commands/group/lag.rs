//! `sapwood group lag`: shows the lag of groups.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::ControlFlow;

use clap::Args;
use client::admin::Admin;
use protocol::extension::Backlog;
use protocol::ids::TopicName;

use super::backlog::{BACKLOG_COLUMNS, backlog_cells, backlogs};
use super::progress::{Progress, unknown_end_failure};
use super::with_nearest;
use crate::args::DurationArg;
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, counted};
use crate::watch::WatchArgs;

/// The arguments of `sapwood group lag`.
#[derive(Debug, Args)]
pub struct Lag {
    /// Ids of the groups [default: all groups]
    #[arg(value_name = "GROUP", add = complete::groups())]
    groups: Vec<String>,
    /// Show one line per topic and group
    #[arg(short, long)]
    topics: bool,
    #[command(flatten)]
    watch: WatchArgs,
    /// Fail (exit code 10) if the lag of a group exceeds this number of records, or is unknown
    #[arg(long, value_name = "RECORDS", conflicts_with = "watch")]
    max: Option<i64>,
    /// Fail (exit code 10) if the oldest unread record of a group is older than this, such as 5m,
    /// or if its age is unknown
    #[arg(long, value_name = "TIME", conflicts_with = "watch")]
    max_age: Option<DurationArg>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const GROUPS: &[Column] = &{
    let [trend, age, stalled, catch_up, expires, deleted] = BACKLOG_COLUMNS;
    let [group, state] = [Column::text("group"), Column::text("state")];
    let [members, partitions, lag] = [
        Column::number("members").minor(),
        Column::number("partitions").minor(),
        Column::number("lag").essential(),
    ];
    [
        group,
        state,
        members,
        partitions,
        lag,
        Column::number("worst_partition_lag").titled("worst lag").wide(),
        trend,
        age,
        stalled,
        catch_up,
        expires,
        deleted,
    ]
};
const TOPICS: &[Column] = &{
    let [trend, age, stalled, catch_up, expires, deleted] = BACKLOG_COLUMNS;
    let [group, topic, partitions, lag] = [
        Column::text("group"),
        Column::text("topic").essential(),
        Column::number("partitions").minor(),
        Column::number("lag").essential(),
    ];
    [
        group,
        topic,
        partitions,
        lag,
        Column::number("worst_partition_lag").titled("worst lag").wide(),
        trend,
        age,
        stalled,
        catch_up,
        expires,
        deleted,
    ]
};

/// The total lag of several partitions.
#[derive(Clone, Copy, Debug, Default)]
struct LagTotals {
    partitions: usize,
    /// The number of partitions with an unknown lag. The numbers below exclude them.
    unknown: usize,
    lag: i64,
    worst: i64,
}

impl LagTotals {
    fn add(&mut self, line: &Progress<'_>) {
        self.partitions += 1;
        match line.lag() {
            Some(lag) => {
                self.lag += lag;
                self.worst = self.worst.max(lag);
            }
            None => self.unknown += 1,
        }
    }

    /// Returns `number`, or `None` if the lag of some partition is unknown.
    fn of_all(&self, number: i64) -> Option<i64> {
        (self.unknown == 0).then_some(number)
    }

    /// Returns the cells for the partitions, the lag and the worst lag. Only the coordinator knows
    /// the lag where offsets are missing.
    fn cells(&self, backlog: Option<&Backlog>) -> [Cell; 3] {
        let measured =
            backlog.filter(|backlog| backlog.uncommitted_lag > 0).map(|backlog| backlog.lag);
        let lag = self.of_all(self.lag).or(measured);
        [self.partitions.into(), lag.into(), self.of_all(self.worst).into()]
    }

    /// Returns a failure if a group's lag exceeds `max` records or is unknown.
    fn excess(&self, group: &str, max: i64) -> Option<Failure> {
        let failure = if self.lag > max {
            let lag = self.lag;
            Failure::unhealthy(format!(
                "the lag of group \"{group}\" is {lag}, above the maximum of {max}"
            ))
        } else if self.unknown > 0 {
            let partitions = counted(self.unknown, "partition");
            Failure::unhealthy(format!("the lag of group \"{group}\" is unknown"))
                .because(format!("{partitions} without a committed offset or a reachable leader"))
        } else {
            return None;
        };
        Some(failure.advise("`sapwood group describe` shows the lag of each partition"))
    }
}

/// Returns a failure if a group's oldest unread record is older than `max`, or if that is unknown.
fn too_old(
    group: &str,
    backlog: Option<&Backlog>,
    DurationArg(max): DurationArg,
) -> Option<Failure> {
    let Some(backlog) = backlog else {
        let unknown = Failure::unhealthy(format!(
            "the age of the oldest unread record of group \"{group}\" is unknown"
        ));
        return Some(unknown.because(
            "the group has no offsets, a broker does not respond, or the cluster is not Sapwood",
        ));
    };
    let age = backlog.age_ms.filter(|age| *age as u128 > max.as_millis())?;
    Some(Failure::unhealthy(format!(
        "group \"{group}\" has not read a record that is {} s old",
        age / 1000
    )))
}

impl Lag {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        if !self.watch.is_on() {
            return self.check(&admin, out).await;
        }
        let check = async |out: &mut (dyn Write + Send)| {
            self.check(&admin, out).await.map(ControlFlow::Continue)
        };
        self.watch.repeat(out, check).await
    }

    /// Checks the lag once, and prints it.
    async fn check(&self, admin: &Admin, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut outcome = Outcome::default();
        let mut names = self.groups.clone();
        if names.is_empty() {
            let known = outcome.record_partial(admin.known_groups().await?);
            names.extend(known.into_iter().map(|one| one.group));
        }
        let backlogs = backlogs(admin, &self.groups).await;
        let mut listing = Listing::new(if self.topics { TOPICS } else { GROUPS });
        for name in names {
            let group = match admin.describe_any_group(&name).await {
                Ok(group) => group,
                Err(error) => {
                    outcome.failed(with_nearest(admin, &name, error).await);
                    continue;
                }
            };
            let mut all = LagTotals::default();
            let mut topics: BTreeMap<TopicName, LagTotals> = BTreeMap::new();
            let Some(lines) = outcome.record(Progress::of(admin, &group).await) else { continue };
            for line in &lines {
                all.add(line);
                topics.entry(line.partition.topic.clone()).or_default().add(line);
            }
            let own: Vec<&Backlog> =
                backlogs.iter().filter(|backlog| backlog.group == name).collect();
            let worst = Backlog::worst(own.iter().copied());
            if self.topics {
                for (topic, sum) in topics {
                    let backlog = own.iter().copied().find(|backlog| backlog.topic == *topic);
                    listing.row(
                        [Cell::from(name.as_str()), (&topic).into()]
                            .into_iter()
                            .chain(sum.cells(backlog))
                            .chain(backlog_cells(backlog)),
                    );
                }
            } else {
                let first = [
                    Cell::from(name.as_str()),
                    group.state.as_str().into(),
                    group.members.len().into(),
                ];
                listing.row(
                    first
                        .into_iter()
                        .chain(all.cells(worst.as_ref()))
                        .chain(backlog_cells(worst.as_ref())),
                );
            }
            let excess = self.max.and_then(|max| all.excess(&name, max));
            let excess = excess.or_else(|| too_old(&name, worst.as_ref(), self.max_age?));
            if let Some(failure) = excess.or_else(|| unknown_end_failure(admin, &lines)) {
                outcome.failed(failure);
            }
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Exit;

    #[test]
    fn an_unknown_lag_is_not_accepted() {
        // Regression test: `--max 0` accepted groups without committed offsets, or with leaderless
        // partitions.
        let known = LagTotals { partitions: 2, lag: 5, worst: 3, ..LagTotals::default() };
        let unknown = LagTotals { unknown: 1, ..known };
        assert_eq!((known.excess("g", 5), known.of_all(known.lag)), (None, Some(5)));
        assert_eq!(unknown.of_all(unknown.lag), None);
        for (sum, max) in [(known, 4), (unknown, 5), (unknown, 4)] {
            let failure = sum.excess("g", max).unwrap_or_else(|| panic!("{sum:?} of {max}"));
            assert_eq!(failure.exit(), Exit::Unhealthy);
        }
    }
}
