//! The part of the reconciler that applies changed settings: cluster-wide, per-broker and topic settings.

use std::sync::Arc;

use engine::metadata::ConfigValues;
use protocol::ids::TopicName;
use tracing::warn;

use super::reconciler::{Reconciler, lock};
use crate::logs::topic::log_config;

impl Reconciler {
    pub(super) fn configure_broker(
        &mut self,
        all: &Arc<ConfigValues>,
        own: &Arc<ConfigValues>,
    ) -> Result<(), String> {
        for problem in self.broker.set_dynamic_config(all, own) {
            warn!("{problem}");
        }
        let image = self.broker.image();
        let topics: Vec<_> = self.local.topics.keys().cloned().collect();
        let mut configured = Ok(());
        for topic in topics {
            let values = image.configs().of_topic(&topic).cloned().unwrap_or_default();
            configured = self.configure_topic(&topic, &values).and(configured);
        }
        configured?;
        self.local.all_brokers_config = Arc::clone(all);
        self.local.broker_config = Arc::clone(own);
        Ok(())
    }

    pub(super) fn configure_topic(
        &mut self,
        name: &TopicName,
        values: &Arc<ConfigValues>,
    ) -> Result<(), String> {
        let config = Arc::new(self.broker.settings().topic(&**values));
        let image = self.broker.image();
        let topic = self.broker.partitions.registry.topics().by_name(name).cloned();
        if let Some(topic) = topic {
            self.broker.partitions.registry.configure(topic.id, &config);
            let [old, new] =
                [&topic.config, &config].map(|it| self.broker.partitions.policy(name, it));
            if old != new {
                self.broker.partitions.want_retention();
            }
            let mut configured = Ok(());
            for hosted in topic.partitions.iter().flatten() {
                match lock(hosted) {
                    Ok(mut partition) => {
                        let (old, new) =
                            (partition.log().config(), log_config(&config, &hosted.id, &image));
                        if old.write_caching && !new.write_caching {
                            // Pending acknowledgements now wait for a sync that they have not requested.
                            self.broker.partitions.flush_queue.note(hosted);
                        }
                        partition.log_mut().set_config(new);
                    }
                    Err(why) if !hosted.is_poisoned() && !hosted.is_retired() => {
                        configured = Err(why)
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
