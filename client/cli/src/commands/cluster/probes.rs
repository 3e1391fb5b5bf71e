//! Probes: requests that show whether brokers do the work that the metadata assigns to them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::{Admin, Isolation, OffsetAt, TransactionFilter};
use client::cluster::{Cluster, TopicSelection};
use client::error::{Error, Kind};
use futures::future::{join, join_all};
use protocol::ids::NodeId;

use super::snapshot::ClusterSnapshot;
use crate::output::shortened;

/// The time limit for a probe, and for its retries while a new leader or coordinator gets ready.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns a client with short timeouts and its own connections, so that a request that hangs
/// delays no other check.
pub(super) fn prober(admin: &Admin) -> Admin {
    let mut options = admin.cluster().options().clone();
    let limit = options.operation_timeout.min(PROBE_TIMEOUT);
    options.operation_timeout = limit;
    options.connection.request_timeout = limit;
    options.connection.connect_timeout = limit;
    Admin::new(Cluster::lazily(options))
}

/// Lists the partitions whose leader responds, but does not report their end offset.
pub(super) async fn leaders(
    admin: &Admin,
    snapshot: &ClusterSnapshot,
) -> Result<Vec<String>, Error> {
    let responding: BTreeSet<NodeId> = snapshot.responding().map(|broker| broker.id).collect();
    let mut wanted = BTreeMap::new();
    for topic in snapshot.view.topics.values() {
        for (partition, topic_partition) in topic.partitions.iter().zip(topic.topic_partitions()) {
            if partition.leader.is_some_and(|id| responding.contains(&id)) {
                wanted.insert(topic_partition, OffsetAt::End);
            }
        }
    }
    let admin = prober(admin);
    admin.cluster().refresh(TopicSelection::All).await?;
    let listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
    // Topics may have been deleted in the meantime.
    let view = admin.cluster().view();
    let existing =
        listed.into_iter().filter(|(topic_partition, _)| view.partition(topic_partition).is_some());
    let problems = existing.filter_map(|(topic_partition, end)| {
        let error = end.err().filter(is_problem)?;
        Some(format!("{topic_partition}: {}", error.reason().unwrap_or_else(|| error.what())))
    });
    Ok(shortened(problems.collect()))
}

/// Lists the failures of the group and transaction coordinators on the brokers that respond.
pub(super) async fn coordinators(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<String> {
    let admin = prober(admin);
    let probes: Vec<_> = snapshot.responding().map(|one| coordinators_of(&admin, one.id)).collect();
    shortened(join_all(probes).await.concat())
}

async fn coordinators_of(admin: &Admin, id: NodeId) -> Vec<String> {
    let narrow_filter =
        TransactionFilter { states: vec!["PrepareAbort".into()], ..Default::default() };
    let (groups, transactions) =
        join(admin.list_groups_of(id), admin.list_transactions_of(id, &narrow_filter)).await;
    let errors = groups.err().into_iter().chain(transactions.err());
    errors.filter(is_problem).map(|error| error.to_string()).collect()
}

/// An old broker or a missing permission says nothing about health.
fn is_problem(error: &Error) -> bool {
    !matches!(error, Error::Unsupported { .. }) && error.kind() != Kind::Denied
}
