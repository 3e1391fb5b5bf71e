//! The evictable topics: those that may lose records early, because they have a budget or
//! `retention.min.ms`, or local copies, because they are tiered.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::TopicConfig;
use engine::metadata::{ConfigValues, Configs, Image, Topic};
use engine::partition::RetentionPolicy;
use protocol::ids::TopicName;

use crate::logs::Partitions;
use crate::logs::topic::local_retention;

/// The evictable topics among those with overrides.
#[derive(Debug, Default)]
pub(in crate::logs) struct EvictableTopics {
    /// The overrides that `topics` reflects.
    configs: Configs,
    topics: BTreeMap<TopicName, RetentionPolicy>,
}

impl EvictableTopics {
    /// Moves on to `configs`, and resolves only the topics whose overrides have changed.
    fn follow(&mut self, configs: &Configs, resolve: impl Fn(&ConfigValues) -> TopicConfig) {
        for name in configs.topics_changed_since(&self.configs) {
            let limits = configs.of_topic(&name).map(|values| early_limits(&resolve(values)));
            let is_limited = |policy: &RetentionPolicy| {
                policy.budget_bytes.is_some()
                    || policy.min_ms.is_some()
                    || policy.local_retention.is_some()
            };
            match limits.filter(is_limited) {
                Some(limits) => self.topics.insert(name, limits),
                None => self.topics.remove(&name),
            };
        }
        self.configs = configs.clone();
    }
}

impl Partitions {
    /// Returns the topics that may have the wanted kind of limit. The caller checks the
    /// [policy](Self::policy) of each. Blocks.
    pub(super) fn evictable_topics<'a>(
        &self,
        image: &'a Image,
        is_wanted: impl Fn(RetentionPolicy) -> bool,
    ) -> Vec<&'a Arc<Topic>> {
        let settings = self.node.settings.load_full();
        if is_wanted(early_limits(&settings.topic(&ConfigValues::new()))) {
            return image.topics().iter().collect();
        }
        let mut evictable = self.evictable.lock();
        evictable.follow(image.configs(), |values| settings.topic(values));
        let wanted = evictable.topics.iter().filter(|(_, limits)| is_wanted(**limits));
        wanted.filter_map(|(name, _)| image.topic(name)).collect()
    }
}

/// Returns the limits that delete records early, as if the topic's name and cleanup policy allowed
/// them.
fn early_limits(config: &TopicConfig) -> RetentionPolicy {
    let set = |value: i64| (value >= 0).then_some(value);
    RetentionPolicy {
        deletes: true,
        retention_ms: None,
        retention_bytes: None,
        budget_bytes: set(config.retention_topic_bytes),
        min_ms: set(config.retention_min_ms),
        local_retention: local_retention(config),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use engine::metadata::{ConfigRecord, ConfigResource};

    use super::*;

    fn set_budget(image: &mut Image, topic: usize, value: Option<&str>) {
        let name = TopicName::new(&format!("t{topic}")).expect("a legal name");
        let resource = ConfigResource::topic(&name);
        let key = "retention.topic.bytes".into();
        image.fold(&ConfigRecord { resource, key, value: value.map(Arc::from) }.into());
    }

    #[test]
    fn only_the_topics_with_new_overrides_are_resolved() {
        let mut image = Image::default();
        let mut evictable = EvictableTopics::default();
        let mut follow = |image: &Image| {
            let resolved = Cell::new(0);
            evictable.follow(image.configs(), |_| {
                resolved.set(resolved.get() + 1);
                TopicConfig { retention_topic_bytes: 1, ..TopicConfig::default() }
            });
            (resolved.get(), evictable.topics.len())
        };
        for topic in 0..1000 {
            set_budget(&mut image, topic, Some("1"));
        }
        assert_eq!(follow(&image), (1000, 1000));
        set_budget(&mut image, 1000, Some("1"));
        assert_eq!(follow(&image), (1, 1001));
        set_budget(&mut image, 7, None);
        assert_eq!(follow(&image), (0, 1000));
    }
}
