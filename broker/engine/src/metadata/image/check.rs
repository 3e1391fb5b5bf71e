//! The invariants that hold for every image.

use std::collections::BTreeSet;

use super::{Image, Partition, PartitionStateIndex, Topic};

impl Image {
    /// Checks the invariants between the parts of an image. The error names the one that is
    /// violated.
    ///
    /// - Topic ids and names refer to each other, and every topic has a partition.
    /// - A partition's replicas are distinct, and include its ISR. The ISR is empty only if its
    ///   last member has lost its disks.
    /// - Eligible replicas are replicas, too, but not in the ISR.
    /// - A leader is in the ISR, and its broker is alive.
    /// - The successor in a handover is a follower of a leader.
    /// - No broker epoch is higher than the last one that was assigned.
    /// - A remote log belongs to a partition that exists or is in the trash. Its epoch ranges
    ///   ascend, and end after its start.
    /// - The state index, and the partitions that count toward quotas, agree with a scan.
    pub fn check(&self) -> Result<(), String> {
        self.check_indexes()?;
        self.check_remote_logs()?;
        for topic in self.topics.iter() {
            self.check_topic(topic)?;
        }
        let ahead = self.brokers.iter().find(|broker| broker.epoch > self.brokers.last_epoch());
        match ahead {
            Some(broker) => Err(format!("broker {} has an unassigned epoch", broker.id)),
            None => Ok(()),
        }
    }

    fn check_indexes(&self) -> Result<(), String> {
        let mut state_index = PartitionStateIndex::default();
        for topic in self.topics.iter() {
            for (index, it) in topic.numbered() {
                state_index.add(&topic.name, index, it);
            }
        }
        if state_index != *self.topics.state_index() {
            return Err("the state index differs from the partitions".into());
        }
        match self.quotas.miscounted(&self.topics) {
            Some(prefix) => Err(format!("the partitions of the prefix {prefix:?} are miscounted")),
            None => Ok(()),
        }
    }

    fn check_remote_logs(&self) -> Result<(), String> {
        for (&(topic, index), log) in self.remote.logs() {
            let exists =
                self.partition_count(topic).is_some_and(|count| index.get() < count as i32);
            let ascends = log.epoch_ranges.is_sorted_by(|one, next| one.end <= next.first);
            if !exists
                || !ascends
                || log.epoch_ranges.iter().any(|epoch_range| epoch_range.end <= log.start)
            {
                return Err(format!("the remote log of {topic}-{index} is invalid: {log:?}"));
            }
        }
        Ok(())
    }

    fn check_topic(&self, topic: &Topic) -> Result<(), String> {
        let by_id = self.topics.by_id(topic.id).map(|found| &found.name);
        if by_id != Some(&topic.name) {
            return Err(format!("the id of topic {} maps to {by_id:?}", topic.name));
        }
        if topic.partitions.is_empty() {
            return Err(format!("topic {} has no partitions", topic.name));
        }
        topic.numbered().try_for_each(|(index, partition)| {
            let violation = self.violation(partition);
            violation.map_or(Ok(()), |what| {
                Err(format!("{}-{index}: {what}: {partition:?}", topic.name))
            })
        })
    }

    fn violation(&self, partition: &Partition) -> Option<&'static str> {
        let distinct: BTreeSet<_> = partition.replicas.iter().collect();
        if distinct.len() != partition.replicas.len() || distinct.is_empty() {
            return Some("replicas are missing or duplicated");
        }
        if !partition.isr.iter().all(|id| distinct.contains(id)) {
            return Some("the ISR contains a broker that is not a replica");
        }
        let is_out_of_sync_replica = |id| distinct.contains(id) && !partition.isr.contains(id);
        if !partition.eligible.iter().all(is_out_of_sync_replica) {
            return Some("an eligible leader replica is in sync or not a replica");
        }
        let follows =
            |id| distinct.contains(&id) && partition.leader.is_some_and(|leader| leader != id);
        if !partition.successor.is_none_or(follows) {
            return Some("the successor is not a follower");
        }
        let leader = partition.leader?;
        if !partition.isr.contains(&leader) {
            return Some("the leader is not in the ISR");
        }
        let alive = self.brokers.get(leader).is_some_and(|broker| broker.may_lead());
        (!alive).then_some("the leader is not alive")
    }
}
