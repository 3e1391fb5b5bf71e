//! The part of the reconciler that applies changed settings: cluster-wide, per-broker and topic
//! settings.

use std::sync::Arc;

use config::{BrokerConfig, TopicConfig};
use engine::metadata::{ConfigValues, Image};
use protocol::ids::TopicName;
use tracing::warn;

use super::reconciler::{Reconciler, lock};
use crate::logs::topic::{LogSettings, local_retention, log_config};

impl Reconciler {
    /// Applies the dynamic broker settings, and passes changed defaults on to the topics. Topics
    /// without overrides are reconfigured only if the settings of their logs change.
    pub(super) fn configure_broker(
        &mut self,
        image: &Image,
        all: &Arc<ConfigValues>,
        own: &Arc<ConfigValues>,
    ) -> Result<(), String> {
        let before = Arc::clone(self.broker.settings().broker());
        for problem in self.broker.set_dynamic_config(all, own) {
            warn!("{problem}");
        }
        self.broker.queues.wake_all();
        let new = Arc::new(self.broker.settings().topic(&ConfigValues::new()));
        let old = self.broker.partitions.registry.swap_defaults(Arc::clone(&new));
        if may_advance_maintenance(&old, &new)
            || differs_beyond_retention(&before, self.broker.settings().broker())
        {
            self.broker.partitions.force_all_dirty();
        }
        if may_delete_more(&old, &new) {
            self.broker.partitions.want_retention();
        }
        let topics: Vec<TopicName> =
            if self.is_partly_configured || LogSettings::of(&old) != LogSettings::of(&new) {
                self.local.topics.keys().cloned().collect()
            } else if old != new {
                image.configs().iter().filter_map(|(resource, _)| resource.as_topic()).collect()
            } else {
                Vec::new()
            };
        let mut configured = Ok(());
        for topic in topics {
            let values = image.configs().of_topic(&topic).cloned().unwrap_or_default();
            configured = self.configure_topic(image, &topic, &values).and(configured);
        }
        self.is_partly_configured = configured.is_err();
        configured?;
        self.local.all_brokers_config = Arc::clone(all);
        self.local.broker_config = Arc::clone(own);
        Ok(())
    }

    pub(super) fn configure_topic(
        &mut self,
        image: &Image,
        name: &TopicName,
        values: &Arc<ConfigValues>,
    ) -> Result<(), String> {
        let topic = self.broker.partitions.registry.topics().by_name(name).cloned();
        if let Some(topic) = topic {
            let config = Arc::new(self.broker.settings().topic(&**values));
            let own = (!values.is_empty()).then(|| Arc::clone(&config));
            let previous = Arc::clone(&topic.config());
            self.broker.partitions.registry.configure(&topic, own);
            if may_advance_maintenance(&previous, &config) {
                for hosted in topic.partitions.iter().flatten() {
                    hosted.force_dirty();
                }
            }
            if may_delete_more(&previous, &config) || is_just_undeleted(image, name) {
                self.broker.partitions.want_retention();
            }
            let mut configured = Ok(());
            for hosted in topic.partitions.iter().flatten() {
                match lock(hosted) {
                    Ok(mut partition) => {
                        let old = partition.log().config();
                        let new = log_config(&config, &hosted.id, image);
                        if (old.write_caching && !new.write_caching)
                            || (!old.wants_flushes() && new.wants_flushes())
                        {
                            // Earlier appends now need a sync that they have not requested.
                            self.broker.partitions.flush_queue.enqueue_lazy(hosted);
                        }
                        if *old != new {
                            partition.log_mut().set_config(new);
                        }
                    }
                    Err(reason) if !hosted.is_poisoned() && !hosted.is_retired() => {
                        configured = Err(reason)
                    }
                    // The partition is out of service.
                    Err(_) => {}
                }
            }
            configured?;
        }
        if let Some(local) = self.local.topics.get_mut(name) {
            local.config = Arc::clone(values);
        }
        Ok(())
    }
}

/// Returns whether a periodic task may be due earlier under the `new` configuration. Only a longer
/// retention is known to be harmless.
fn may_advance_maintenance(old: &TopicConfig, new: &TopicConfig) -> bool {
    let mut rest = new.clone();
    rest.retention_ms = old.retention_ms;
    rest.retention_bytes = old.retention_bytes;
    rest != *old || may_delete_more(old, new)
}

/// Returns whether a topic has just left the trash. Even a longer `retention.ms` then deletes more,
/// because retention is paused until the owner of the topic sets that key.
fn is_just_undeleted(image: &Image, name: &TopicName) -> bool {
    let history = image.topic(name).and_then(|topic| image.trash().history(topic.id));
    history.is_some_and(|history| history.state.is_undelete_unfinished())
}

/// Returns whether any setting differs, other than the limits of retention that topics inherit.
fn differs_beyond_retention(old: &BrokerConfig, new: &BrokerConfig) -> bool {
    let mut rest = new.clone();
    rest.log.retention_ms = old.log.retention_ms;
    rest.log.retention_bytes = old.log.retention_bytes;
    rest != *old
}

/// Returns whether retention may delete records under the `new` configuration that it has kept
/// under the `old` one.
fn may_delete_more(old: &TopicConfig, new: &TopicConfig) -> bool {
    let limit = |value: i64| u64::try_from(value).unwrap_or(u64::MAX);
    limit(new.retention_ms) < limit(old.retention_ms)
        || limit(new.retention_bytes) < limit(old.retention_bytes)
        || new.retention_topic_bytes != old.retention_topic_bytes
        || new.retention_min_ms != old.retention_min_ms
        || new.cleanup_policy.delete != old.cleanup_policy.delete
        || local_retention(new) != local_retention(old)
        // The next pass of retention also removes the remote log of a topic that has left the
        // store.
        || new.remote_backup_enable != old.remote_backup_enable
        || new.cleanup_policy.compact != old.cleanup_policy.compact
}
