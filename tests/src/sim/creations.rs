//! New topics: each has a replica on every broker, up to three. That includes the internal ones.

use std::collections::BTreeSet;

use engine::metadata::Image;
use protocol::ids::{NodeId, TopicId};

use super::alternating_leaders;
use super::shape::Shape;

/// The check of new topics.
#[derive(Default)]
pub(super) struct Creations {
    checked: BTreeSet<TopicId>,
    /// The brokers that the operator has unregistered at some time.
    unregistered: BTreeSet<NodeId>,
}

impl Creations {
    /// Stops counting a broker, because it may be unregistered when a topic is created.
    pub(super) fn discount(&mut self, id: NodeId) {
        self.unregistered.insert(id);
    }

    /// Describes a partition that has been created with too few replicas since the last call.
    pub(super) fn find_violation(&mut self, shape: &Shape, image: &Image) -> Option<String> {
        let required = shape.replicas().min(shape.brokers().len() - self.unregistered.len());
        for topic in image.topics().iter() {
            if !self.checked.insert(topic.id) || &*topic.name == alternating_leaders::NAME {
                continue;
            }
            for (index, partition) in topic.numbered() {
                // In a later epoch, the operator may have removed replicas.
                if partition.partition_epoch == 0 && partition.replicas.len() < required {
                    return Some(format!(
                        "{}-{index} is created with fewer than {required} replicas: {partition:?}",
                        topic.name
                    ));
                }
            }
        }
        None
    }
}
