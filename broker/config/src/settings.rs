//! The settings of a running broker: its static values, and the dynamic changes applied on top of
//! them.
//!
//! Settings are immutable: a change creates new ones, and the broker swaps them in. Changes are
//! stored in the metadata log; a broker receives both dynamic layers (the cluster-wide defaults and
//! its own values) whenever they change.

use std::sync::Arc;

use super::alter;
use super::broker::BrokerConfig;
use super::layers::{Layers, Overrides};
use super::problem::Problem;
use super::topic::TopicConfig;

/// The settings of a running broker.
#[derive(Clone, Debug)]
pub struct Settings {
    layers: Layers,
    broker: Arc<BrokerConfig>,
}

impl Settings {
    /// Creates settings from a configuration that has been checked.
    pub(crate) fn new(layers: Layers, broker: Arc<BrokerConfig>) -> Self {
        Self { layers, broker }
    }

    /// Returns the current typed values.
    pub fn broker(&self) -> &Arc<BrokerConfig> {
        &self.broker
    }

    /// Returns the layers.
    pub fn layers(&self) -> &Layers {
        &self.layers
    }

    /// Returns the configuration of a topic with these overrides.
    pub fn topic(&self, overrides: &impl Overrides) -> TopicConfig {
        TopicConfig::of(&self.broker, overrides)
    }

    /// Returns these settings with new dynamic layers: the cluster-wide defaults, and the values
    /// for this broker.
    ///
    /// The layers were validated when they were altered, but possibly by another release. Values
    /// that are invalid in this release are left out and reported. If the remaining values
    /// contradict each other, the settings stay unchanged.
    pub fn with_dynamic(
        &self,
        default: &impl Overrides,
        broker: &impl Overrides,
    ) -> (Self, Vec<Problem>) {
        let mut problems = Vec::new();
        let default = alter::valid_overrides(default, &mut problems);
        let own = alter::valid_overrides(broker, &mut problems);
        let layers = self.layers.with_dynamic(&default, &own);
        match BrokerConfig::resolve(&layers) {
            Ok(config) => (Self { layers, broker: Arc::new(config) }, problems),
            Err(error) => {
                problems.extend(error.problems);
                (self.clone(), problems)
            }
        }
    }
}

impl Default for Settings {
    /// Returns the settings of a broker without any configuration. For tests.
    fn default() -> Self {
        Self::new(Layers::default(), Arc::new(BrokerConfig::default()))
    }
}
