//! Newly created partitions that are not in the registry yet.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::TopicConfig;

use crate::node::Broker;
use crate::node::partitions::hosted::{HostedPartition, Registry};

pub(super) struct Created {
    hosted: Vec<(Arc<HostedPartition>, Arc<TopicConfig>)>,
    /// The number of partitions in each log dir, including these.
    used: BTreeMap<usize, usize>,
}

impl Created {
    /// Returns an empty list, with counts initialized from the partitions that the broker already has.
    pub(super) fn beside(broker: &Broker) -> Self {
        let mut used = BTreeMap::new();
        let hosted = broker.partitions.registry.partitions();
        let open = hosted.iter().map(|hosted| hosted.log_dir());
        for log_dir in open.chain(broker.partitions.logs.unopened_dirs()) {
            *used.entry(log_dir).or_insert(0) += 1;
        }
        Self { hosted: Vec::new(), used }
    }

    /// Returns the number of partitions in a log dir.
    pub(super) fn in_dir(&self, number: usize) -> usize {
        self.used.get(&number).copied().unwrap_or(0)
    }

    pub(super) fn push(&mut self, hosted: Arc<HostedPartition>, config: Arc<TopicConfig>) {
        *self.used.entry(hosted.log_dir()).or_insert(0) += 1;
        self.hosted.push((hosted, config));
    }

    pub(super) fn publish(&mut self, registry: &Registry) {
        if !self.hosted.is_empty() {
            registry.add(&std::mem::take(&mut self.hosted));
        }
    }
}
