//! Totals over the partitions and topics of a link, for `link list` and `link describe`.

use client::admin::{LinkDescription, LinkedTopicDescription};

use crate::output::shortened;

/// Returns the total lag of the topics, or `None` if there are none or the lag of one is unknown.
pub(super) fn link_lag(link: &LinkDescription) -> Option<i64> {
    total(link.topics.iter().map(topic_lag))
}

/// Returns the total lag of the partitions, or `None` unless that is known for every partition.
pub(super) fn topic_lag(topic: &LinkedTopicDescription) -> Option<i64> {
    let is_current = topic.stopped.is_none() && unreported(topic) == 0;
    total(topic.partitions.iter().map(|partition| partition.lag().filter(|_| is_current)))
}

/// Returns the reason why a topic, or a part of it, is not being copied.
pub(super) fn topic_problem(topic: &LinkedTopicDescription) -> Option<String> {
    let mut problems =
        topic.partitions.iter().filter_map(|one| Some((one.index, one.problem.as_ref()?)));
    let of_partitions = problems.next().map(|(first, problem)| {
        let alike = problems.filter(|(_, other)| *other == problem).map(|(index, _)| index);
        let indexes = [first].into_iter().chain(alike).map(|index| index.to_string());
        format!("partition {}: {problem}", shortened(indexes.collect()).join(", "))
    });
    let waiting_for_leaders = Some(unreported(topic)).filter(|count| *count > 0).map(|count| {
        format!("waiting for the leaders of {count} of {} partitions", topic.partition_count)
    });
    topic.stopped.clone().or(of_partitions).or(waiting_for_leaders)
}

fn unreported(topic: &LinkedTopicDescription) -> usize {
    usize::try_from(topic.partition_count).unwrap_or(0).saturating_sub(topic.partitions.len())
}

fn total(lags: impl Iterator<Item = Option<i64>>) -> Option<i64> {
    lags.reduce(|sum, lag| Some(sum?.saturating_add(lag?))).flatten()
}

#[cfg(test)]
mod tests {
    use client::admin::LinkedPartitionDescription;

    use super::*;

    #[test]
    fn the_lag_is_unknown_while_a_partition_is_not_reported() {
        let partition = |index| LinkedPartitionDescription {
            index,
            high_watermark: 7,
            source_high_watermark: Some(10),
            problem: None,
        };
        let mut topic = LinkedTopicDescription {
            partition_count: 2,
            partitions: vec![partition(0)],
            ..LinkedTopicDescription::default()
        };
        assert_eq!(topic_lag(&topic), None);
        assert!(topic_problem(&topic).is_some());
        topic.partitions.push(partition(1));
        assert_eq!((topic_lag(&topic), topic_problem(&topic)), (Some(6), None));
    }
}
