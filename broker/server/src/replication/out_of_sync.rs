//! The replicas of this broker that are not in their partition's ISR.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::{Diff, Image, Topic, TopicDiff};
use protocol::ids::{NodeId, TopicName};

use crate::logs::hosted::Key;

/// The replicas of one broker that are out of sync, according to an image. An update visits only
/// the topics that have changed.
pub(super) struct OutOfSync {
    me: NodeId,
    image: Arc<Image>,
    by_topic: BTreeMap<TopicName, Vec<Key>>,
}

impl OutOfSync {
    pub(super) fn new(me: NodeId) -> Self {
        Self { me, image: Arc::default(), by_topic: BTreeMap::new() }
    }

    /// Moves on to a later image.
    pub(super) fn update(&mut self, image: Arc<Image>) {
        let me = self.me;
        for change in Diff::between(&self.image, &image).topics {
            let (TopicDiff::Added { name, .. }
            | TopicDiff::Removed { name, .. }
            | TopicDiff::Changed { name, .. }) = change;
            let keys = image.topic(&name).map(|topic| keys_in(topic, me));
            match keys.filter(|keys| !keys.is_empty()) {
                Some(keys) => self.by_topic.insert(name, keys),
                None => self.by_topic.remove(&name),
            };
        }
        debug_assert!(
            self.keys().eq(image.topics().iter().flat_map(|topic| keys_in(topic, me))),
            "the changes lead to the same replicas as a scan"
        );
        self.image = image;
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = Key> {
        self.by_topic.values().flatten().copied()
    }
}

fn keys_in(topic: &Topic, me: NodeId) -> Vec<Key> {
    let mut keys = Vec::new();
    for (index, partition) in topic.numbered() {
        if partition.replicas.contains(&me) && !partition.isr.contains(&me) {
            keys.push((topic.id, index));
        }
    }
    keys
}
