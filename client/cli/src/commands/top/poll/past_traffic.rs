//! The traffic from before the command began, which the brokers remember. It is requested once.

use std::collections::BTreeMap;
use std::time::Duration;

use client::admin::{Admin, merge_topics};
use client::cluster::{Cluster, ClusterOptions};
use protocol::acl::Operation;
use protocol::extension::{DescribeTraffic, ListClients, TrafficPeriod};

/// The rates of bytes that were written and read in each interval, the newest first. The key is a
/// topic, or empty for the whole cluster.
pub(crate) type PastTraffic = BTreeMap<String, Vec<[i64; 2]>>;

/// Returns up to `count` intervals for the cluster and for its busiest topics. Returns `None`
/// unless all live brokers respond, because the sums would be too low.
pub(crate) async fn ask(
    options: ClusterOptions,
    interval: Duration,
    count: usize,
) -> Option<PastTraffic> {
    let admin = Admin::new(Cluster::lazily(options));
    // A denied request would appear in the audit log.
    if !admin.cluster_operations().await.ok()?.allows(Operation::Describe) {
        return None;
    }
    let clients = admin.ask_all(&ListClients {}, "list the clients").await.ok()?.items;
    let busiest = merge_topics(clients.into_iter().flat_map(|(_, client)| client.topics));
    let names = busiest.into_iter().map(|traffic| traffic.topic);
    let request = DescribeTraffic { topics: names.take(DescribeTraffic::TOPICS_MAX).collect() };
    let histories = admin.ask_all(&request, "describe the traffic").await.ok()?;
    if histories.error.is_some() {
        return None;
    }
    let mut past = PastTraffic::new();
    for (_, history) in histories.items {
        add(past.entry(history.topic).or_default(), &history.periods, interval, count);
    }
    Some(past)
}

/// Adds the periods of one broker. An interval gets the rates of the period in which it ends.
fn add(sums: &mut Vec<[i64; 2]>, periods: &[TrafficPeriod], interval: Duration, count: usize) {
    let mut index = 0;
    let mut period_age = Duration::ZERO;
    for period in periods {
        period_age += Duration::from_millis(period.duration_ms.unsigned_abs().into());
        while index < count && interval * (index as u32) < period_age {
            if index == sums.len() {
                sums.push([0, 0]);
            }
            let [written, read] = &mut sums[index];
            *written = written.saturating_add(period.bytes_in);
            *read = read.saturating_add(period.bytes_out);
            index += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_periods_of_all_brokers_are_added_up_by_their_age() {
        let period = |duration_ms, bytes_in| TrafficPeriod { duration_ms, bytes_in, bytes_out: 1 };
        let interval = Duration::from_secs(2);
        let mut sums = Vec::new();
        add(&mut sums, &[period(4_000, 10)], interval, 5);
        add(&mut sums, &[period(2_000, 1), period(4_000, 2), period(10_000, 3)], interval, 5);
        assert_eq!(sums, [[11, 2], [12, 2], [2, 1], [3, 1], [3, 1]]);
    }
}
