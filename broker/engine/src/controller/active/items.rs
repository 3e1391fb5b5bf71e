//! Items: the measure of a request's work, which is known before the work starts.

use crate::controller::{Controller, NewTopic, Request};
use crate::metadata::Anomaly;

/// The number of items after which a proposal takes no further request. Raft and the heartbeats of
/// brokers wait meanwhile.
pub(super) const ITEMS_MAX: usize = 10_000;

/// Returns the number of topics, partitions, keys or entries that the controller visits for a
/// client's request.
pub(super) fn count(request: &Request, controller: &Controller) -> usize {
    let all_partitions = controller.image.topics().partition_count();
    // A change of settings may affect these partitions.
    let after_config_change = || {
        let state_index = controller.image.topics().state_index();
        let all =
            state_index.with(Anomaly::HasEligible).chain(state_index.with(Anomaly::Reassigning));
        all.take(ITEMS_MAX).count()
    };
    match request {
        Request::CreateTopics(it) => {
            let default = controller.options.partitions_default;
            let items = |topic: &NewTopic| topic.partitions_wanted(default) + topic.configs.len();
            sum(&it.topics, items)
        }
        Request::CreatePartitions(it) => {
            sum(&it.topics, |topic| usize::try_from(topic.count).unwrap_or(0))
        }
        Request::DeleteTopics(it) => it.topics.len(),
        Request::TrashTopics(it) => it.topics.len(),
        Request::AlterConfigs(it) => {
            sum(&it.resources, |(_, keys)| keys.len()).saturating_add(after_config_change())
        }
        Request::IncrementalAlterConfigs(it) => {
            sum(&it.resources, |(_, keys)| keys.len()).saturating_add(after_config_change())
        }
        Request::RestoreTopic(it) => {
            controller.image.partition_count(it.id).unwrap_or(1) + after_config_change()
        }
        Request::UpdateRemoteLogs(it) => it.proposals.len(),
        Request::CompleteHandovers(it) => it.partitions.len(),
        Request::AlterPartition(it) => it.partitions.len(),
        Request::ElectLeaders(it) => it.partitions.as_ref().map_or(all_partitions, Vec::len),
        Request::AlterReassignments(it) => it.partitions.len(),
        Request::AlterQuotas(it) => it.entities.len(),
        Request::AlterCredentials(it) => it.users.len(),
        Request::CreateAcls(it) => it.entries.len(),
        // A filter without a name may visit all entries.
        Request::DeleteAcls(it) => {
            sum(&it.filters, |filter| if filter.name.is_some() { 1 } else { ITEMS_MAX })
        }
        _ => 1,
    }
}

/// Adds up the items of a list's elements, each of which counts at least once.
fn sum<T>(list: &[T], items: impl Fn(&T) -> usize) -> usize {
    list.iter().map(|one| items(one).max(1)).fold(0, usize::saturating_add)
}
