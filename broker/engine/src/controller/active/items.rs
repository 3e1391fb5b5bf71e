//! Items: the measure of a request's work, which is known before the work starts.

use crate::controller::{Controller, NewTopic, Request};
use crate::metadata::Anomaly;

/// The number of items after which a proposal accepts no further request. Raft and the heartbeats
/// of brokers wait meanwhile.
pub(super) const ITEMS_MAX: usize = 10_000;

/// Returns the number of topics, partitions, keys or entries that the controller processes for a
/// client's request.
pub(super) fn count(request: &Request, controller: &Controller) -> usize {
    let all_partitions = controller.image.topics().partition_count();
    // A change of settings may affect these partitions.
    let affected_partitions = || {
        let state_index = controller.image.topics().state_index();
        let all =
            state_index.with(Anomaly::HasEligible).chain(state_index.with(Anomaly::Reassigning));
        all.take(ITEMS_MAX).count()
    };
    match request {
        Request::CreateTopics(request) => {
            let default = controller.options.partitions_default;
            let items = |topic: &NewTopic| topic.partitions_wanted(default) + topic.configs.len();
            sum(&request.topics, items)
        }
        Request::CreatePartitions(request) => {
            sum(&request.topics, |topic| usize::try_from(topic.count).unwrap_or(0))
        }
        Request::DeleteTopics(request) => request.topics.len(),
        Request::TrashTopics(request) => request.topics.len(),
        Request::AlterConfigs(request) => {
            sum(&request.resources, |(_, keys)| keys.len()).saturating_add(affected_partitions())
        }
        Request::IncrementalAlterConfigs(request) => {
            sum(&request.resources, |(_, keys)| keys.len()).saturating_add(affected_partitions())
        }
        Request::RestoreTopic(request) => {
            controller.image.partition_count(request.id).unwrap_or(1) + affected_partitions()
        }
        Request::UpdateRemoteLogs(request) => request.proposals.len(),
        Request::CompleteHandovers(request) => request.partitions.len(),
        Request::AlterPartition(request) => request.partitions.len(),
        Request::ElectLeaders(request) => {
            request.partitions.as_ref().map_or(all_partitions, Vec::len)
        }
        Request::AlterReassignments(request) => request.partitions.len(),
        Request::AlterQuotas(request) => request.entities.len(),
        Request::AlterCredentials(request) => request.users.len(),
        Request::CreateAcls(request) => request.entries.len(),
        // A filter without a name may scan all entries.
        Request::DeleteAcls(request) => {
            sum(&request.filters, |filter| if filter.name.is_some() { 1 } else { ITEMS_MAX })
        }
        _ => 1,
    }
}

/// Adds up the items of a list's elements, each of which counts at least once.
fn sum<T>(list: &[T], items: impl Fn(&T) -> usize) -> usize {
    list.iter().map(|element| items(element).max(1)).fold(0, usize::saturating_add)
}
