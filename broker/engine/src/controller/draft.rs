//! A draft: an image that includes decisions that are not in the log yet.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};

use super::{ConfigRules, TopicRules};
use crate::metadata::{ConfigValues, Image, Record};

/// The future image, and the records that lead to it.
#[derive(Clone, Debug)]
pub(super) struct Draft {
    image: Image,
    records: Vec<Record>,
    rules: Arc<dyn ConfigRules>,
    live: BTreeSet<NodeId>,
    unproven: BTreeSet<(TopicId, PartitionIndex)>,
}

impl Draft {
    /// `local` is the broker in the controller's own process.
    pub(super) fn new(image: &Image, rules: Arc<dyn ConfigRules>, local: Option<NodeId>) -> Self {
        let (live, unproven) = (local.into_iter().collect(), BTreeSet::new());
        Self { image: image.clone(), records: Vec::new(), rules, live, unproven }
    }

    /// Notes that this broker is alive, because a message from it has just arrived.
    pub(super) fn heard_of(&mut self, id: NodeId) {
        self.live.insert(id);
    }

    /// Returns whether the broker is known to be alive now. A valid session is not enough, since it outlasts a crash by seconds.
    pub(super) fn is_live(&self, id: NodeId) -> bool {
        self.live.contains(&id)
    }

    /// Postpones the end of a reassignment until one of its new replicas proves that it is alive.
    pub(super) fn postpone(&mut self, topic: TopicId, partition: PartitionIndex) {
        self.unproven.insert((topic, partition));
    }

    /// Returns the settings of a topic that decide which replicas may lead.
    pub(super) fn topic_rules(&self, topic: &TopicName) -> TopicRules {
        let nothing = ConfigValues::new();
        self.rules.topic(self.image.configs().of_topic(topic).map_or(&nothing, |values| values))
    }

    /// Returns the image with all decisions so far.
    pub(super) fn image(&self) -> &Image {
        &self.image
    }

    /// Adds a record and applies it to the image.
    pub(super) fn add(&mut self, record: impl Into<Record>) {
        let record = record.into();
        self.image.fold(&record);
        self.records.push(record);
    }

    /// Runs `decide`. Rolls back its records if it fails or if `validate_only` is set.
    pub(super) fn attempt<T, E>(
        &mut self,
        validate_only: bool,
        decide: impl FnOnce(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let (image, length) = (self.image.clone(), self.records.len());
        let outcome = decide(self);
        if validate_only || outcome.is_err() {
            self.image = image;
            self.records.truncate(length);
        }
        outcome
    }

    /// Returns the records, and the reassignments that were [postponed](Self::postpone).
    pub(super) fn into_parts(self) -> (Vec<Record>, BTreeSet<(TopicId, PartitionIndex)>) {
        (self.records, self.unproven)
    }
}
