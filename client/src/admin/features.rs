//! Features: the levels that brokers support and that the cluster has finalized (KIP-584).

use std::ops::RangeInclusive;

use protocol::ids::NodeId;
use protocol::messages::UpdateFeaturesRequest;
use protocol::messages::update_features_request::FeatureUpdateKey;

use super::{Admin, text};
use crate::boxed;
use crate::cluster::ConnectionType;
use crate::connection::api_versions_request;
use crate::error::Error;

/// A feature, as reported by one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feature {
    /// Its name, such as `metadata.version`.
    pub name: String,
    /// The levels that the node supports.
    pub supported: RangeInclusive<i16>,
    /// The level that the cluster has finalized; 0 if the feature is disabled.
    pub level: i16,
}

/// The features that a node supports, with their finalized levels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Features {
    /// The features, ordered by name.
    pub known: Vec<Feature>,
    /// The epoch of the finalized levels; `None` if the node does not know them yet.
    pub epoch: Option<i64>,
}

/// A new level for a feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureChange {
    /// Its name.
    pub name: String,
    /// The new level; 0 disables the feature.
    pub level: i16,
}

/// The direction in which levels may change (KIP-778).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeType {
    /// Allows upgrades only.
    Upgrade,
    /// Also allows downgrades that lose no metadata.
    SafeDowngrade,
    /// Also allows downgrades that lose metadata.
    UnsafeDowngrade,
}

impl Admin {
    /// Returns the features of a node, or of any broker if `None`.
    #[boxed]
    pub async fn features(&self, node: Option<NodeId>) -> Result<Features, Error> {
        let connection = match node {
            Some(node) => self.cluster.node(node, ConnectionType::Ordinary).await?,
            None => self.cluster.any().await?,
        };
        let response = connection.call(&api_versions_request()).await?;
        let operation = || format!("get the features of {}", connection.address());
        Error::check(response.error_code, None, operation)?;
        let level = |name: &str| {
            let finalized =
                response.finalized_features.iter().find(|one| one.name.as_str() == name);
            finalized.map_or(0, |one| one.max_version_level)
        };
        let known = response.supported_features.iter().map(|known| Feature {
            name: known.name.to_string(),
            supported: known.min_version..=known.max_version,
            level: level(&known.name),
        });
        let mut known: Vec<Feature> = known.collect();
        known.sort_by(|one, other| one.name.cmp(&other.name));
        let epoch = Some(response.finalized_features_epoch).filter(|epoch| *epoch >= 0);
        Ok(Features { known, epoch })
    }

    /// Changes feature levels atomically. Every node must support the new levels.
    #[boxed]
    pub async fn update_features(
        &self,
        changes: &[FeatureChange],
        upgrade_type: UpgradeType,
        validate_only: bool,
    ) -> Result<(), Error> {
        let update = |change: &FeatureChange| {
            FeatureUpdateKey::default()
                .with_feature(text(&change.name))
                .with_max_version_level(change.level)
                .with_upgrade_type(upgrade_type.code())
        };
        let request = &UpdateFeaturesRequest::default()
            .with_timeout_ms(self.change_timeout_ms())
            .with_feature_updates(changes.iter().map(update).collect())
            .with_validate_only(validate_only);
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "update the features of the cluster".to_owned();
            Error::check(response.error_code, response.error_message.as_deref(), operation)?;
            response.results.iter().try_for_each(|one| {
                let operation = || format!("update {}", one.feature.as_str());
                Error::check(one.error_code, one.error_message.as_deref(), operation)
            })
        })
        .await
    }
}

impl UpgradeType {
    /// Kafka's code for it.
    const fn code(self) -> i8 {
        match self {
            Self::Upgrade => 1,
            Self::SafeDowngrade => 2,
            Self::UnsafeDowngrade => 3,
        }
    }
}
