//! The groups of a cluster. One request to each broker returns the lag of all groups. Their
//! positions and members take several requests for each group, so each poll measures only some
//! groups, and those on the screen come first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::admin::Admin;
use client::error::Error;
use futures::future::join_all;
use protocol::extension::{Backlog, ClientActivity, DescribeBacklogs};
use protocol::ids::{TopicName, TopicPartition};

use super::Interest;
use crate::commands::group::{Progress, total_lag};

/// The number of groups whose lag is measured in one poll.
const MEASURED_MAX: usize = 32;
/// The cost of the requests that measure the lag of one group, in items.
const MEASUREMENT_COST: usize = 100;

/// The groups that the user may describe.
#[derive(Debug, Default)]
pub(crate) struct Groups {
    pub(crate) all: BTreeMap<String, Group>,
    /// The positions of the groups that this poll has measured.
    pub(crate) positions: BTreeMap<String, Vec<Position>>,
}

/// One group.
#[derive(Debug, Default)]
pub(crate) struct Group {
    pub(crate) state: Option<String>,
    pub(crate) backlogs: Vec<Backlog>,
    measurement: Option<Arc<Measurement>>,
}

/// The position of a group in a partition.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) partition: TopicPartition,
    pub(crate) committed: Option<i64>,
    pub(crate) end: Option<i64>,
    pub(crate) lag: Option<i64>,
    /// The client id of the member that reads the partition.
    pub(crate) member: Option<String>,
}

/// The last measurement of a group.
#[derive(Debug, Default)]
struct Measurement {
    poll_number: u64,
    lag: Option<i64>,
    lags: BTreeMap<TopicName, Option<i64>>,
    /// The client id and the address of each member, unless the requests have failed.
    members: Option<Vec<(String, String)>>,
}

impl Groups {
    pub(super) fn cost(&self) -> usize {
        let listed = self.all.values().map(|group| group.backlogs.len().max(1));
        listed.chain(self.positions.values().map(|all| MEASUREMENT_COST + all.len())).sum()
    }
}

impl Group {
    /// Returns the lag in records, in one topic or in all.
    pub(crate) fn lag(&self, topic: Option<&str>) -> Option<i64> {
        self.backlog(topic).map(|backlog| backlog.lag).or_else(|| {
            let measurement = self.measurement.as_ref()?;
            topic.map_or(measurement.lag, |topic| *measurement.lags.get(topic)?)
        })
    }

    /// Returns the backlog in one topic, or the worst of all.
    pub(crate) fn backlog(&self, topic: Option<&str>) -> Option<Backlog> {
        Backlog::worst(
            self.backlogs.iter().filter(|backlog| topic.is_none_or(|name| backlog.topic == name)),
        )
    }

    pub(crate) fn topics(&self) -> BTreeSet<&str> {
        let measured = self
            .measurement
            .iter()
            .flat_map(|measurement| measurement.lags.keys().map(TopicName::as_str));
        measured.chain(self.backlogs.iter().map(|backlog| backlog.topic.as_str())).collect()
    }

    pub(crate) fn member_count(&self) -> Option<i64> {
        let reported = self.backlogs.first().map(|backlog| i64::from(backlog.members));
        reported.or_else(|| Some(self.members()?.len() as i64))
    }

    pub(crate) fn has_member(&self, client: &ClientActivity) -> bool {
        let mut members = self.members().into_iter().flatten();
        members.any(|(id, address)| *id == client.client_id && *address == client.address)
    }

    fn members(&self) -> Option<&[(String, String)]> {
        self.measurement.as_ref()?.members.as_deref()
    }
}

/// Remembers the last measurement of each group.
#[derive(Debug, Default)]
pub(super) struct Sampler {
    poll_number: u64,
    measurements: BTreeMap<String, Arc<Measurement>>,
}

impl Sampler {
    pub(super) async fn ask(
        &mut self,
        admin: &Admin,
        interest: &Interest,
    ) -> Result<Groups, Error> {
        let mut groups = Groups { all: listed(admin).await?, ..Groups::default() };
        self.poll_number += 1;
        self.measurements.retain(|name, _| groups.all.contains_key(name));
        let names = self.next_to_measure(&groups, interest);
        let measured = join_all(names.iter().map(|name| Box::pin(measure(admin, name)))).await;
        for (name, measured) in names.into_iter().zip(measured) {
            let (measurement, positions) = measured.unwrap_or_default();
            self.measurements.insert(
                name.clone(),
                Arc::new(Measurement { poll_number: self.poll_number, ..measurement }),
            );
            groups.positions.insert(name, positions);
        }
        for (name, group) in &mut groups.all {
            group.measurement = self.measurements.get(name).cloned();
        }
        Ok(groups)
    }

    /// Returns the groups to measure: the open one, those on the screen, those that are behind, and
    /// the rest. Among equals, the one with the oldest measurement comes first.
    fn next_to_measure(&self, groups: &Groups, interest: &Interest) -> Vec<String> {
        let mut all = Vec::from_iter(&groups.all);
        all.sort_by_cached_key(|&(name, group)| {
            (
                interest.open_group.as_ref() != Some(name),
                !interest.groups.contains(name),
                group.backlogs.iter().all(|backlog| backlog.age_ms.is_none()),
                self.measurements.get(name).map(|measurement| measurement.poll_number),
            )
        });
        all.into_iter().take(MEASURED_MAX).map(|(name, _)| name.clone()).collect()
    }
}

/// Returns the groups of the brokers that answer. `Admin::known_groups` would also request the
/// metadata of all topics.
async fn listed(admin: &Admin) -> Result<BTreeMap<String, Group>, Error> {
    let mut groups = BTreeMap::<String, Group>::new();
    let backlogs =
        admin.ask_all(&DescribeBacklogs::default(), "describe the lag of groups").await?;
    for (_, backlog) in backlogs.items {
        groups.entry(backlog.group.clone()).or_default().backlogs.push(backlog);
    }
    let view = admin.cluster().view();
    let lists = join_all(view.brokers.keys().map(|id| admin.list_groups_of(*id))).await;
    for listed in lists.into_iter().flatten().flatten() {
        groups.entry(listed.group).or_default().state = listed.state;
    }
    Ok(groups)
}

async fn measure(admin: &Admin, name: &str) -> Result<(Measurement, Vec<Position>), Error> {
    let group = admin.describe_any_group(name).await?;
    let progress = Progress::of(admin, &group).await?;
    let topics = progress.chunk_by(|one, other| one.partition.topic == other.partition.topic);
    let members = group.members.iter();
    let members = members
        .map(|member| (member.client_id.clone(), member.host.trim_start_matches('/').into()));
    let measurement = Measurement {
        poll_number: 0,
        lag: total_lag(&progress),
        lags: topics.map(|all| (all[0].partition.topic.clone(), total_lag(all))).collect(),
        members: Some(members.collect()),
    };
    let positions = progress.iter().map(|line| Position {
        partition: line.partition.clone(),
        committed: line.committed.as_ref().map(|committed| committed.offset.get()),
        end: line.bounds.end.map(|end| end.get()),
        lag: line.lag(),
        member: line.member.map(|member| member.client_id.clone()),
    });
    Ok((measurement, positions.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn among_many_groups_only_a_few_are_measured_and_the_visible_ones_come_first() {
        let mut groups = Groups::default();
        groups.all.extend((0..10_000).map(|number| (number.to_string(), Group::default())));
        let backlogs = vec![Backlog { age_ms: Some(1), ..Backlog::default() }];
        groups.all.insert("behind".into(), Group { backlogs, ..Group::default() });
        let mut sampler = Sampler::default();
        sampler.measurements.insert("0".into(), Arc::default());
        let interest = Interest { groups: vec!["77".into()], ..Interest::default() };
        let selected = sampler.next_to_measure(&groups, &interest);
        assert_eq!(selected.len(), MEASURED_MAX);
        assert_eq!(selected[..3], ["77", "behind", "1"]);
    }
}
