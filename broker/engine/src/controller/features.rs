//! Features: the cluster's first record, and the feature levels that all nodes support (KIP-584).

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{NodeId, TopicName};

use super::draft::Draft;
use super::{AlterCredentials, ApiError, Controller, UserChange};
use crate::metadata::codec::structs;
use crate::metadata::{
    ClusterRecord, FeatureRecord, Image, KnownFeature, METADATA_VERSION, MetadataVersion,
    REGISTRY_VERSION, REMOTE_VERSION, ResourceKind, SHARE_VERSION,
};

/// The first request of a node that starts or rejoins a cluster. The reply is the cluster id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bootstrap {
    /// The expected cluster id; `None` accepts any.
    pub cluster_id: Option<Arc<str>>,
    /// A random id that a new cluster gets if `cluster_id` is `None`. The caller generates it
    /// because the controller is deterministic. This is the only place where a cluster id is
    /// created.
    pub fresh_cluster_id: Arc<str>,
    /// The first users of a new cluster, with their passwords. An existing cluster ignores them,
    /// since they may have been deleted.
    pub users: Vec<UserChange>,
}

/// A request to change feature levels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateFeatures {
    /// The features.
    pub updates: Vec<FeatureUpdate>,
    /// True to validate the request without applying it.
    pub validate_only: bool,
    /// The features that each node supports. Clients leave it empty; the host of the active
    /// controller fills it in.
    pub known: Vec<(NodeId, Vec<KnownFeature>)>,
}

/// A change to one feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpdate {
    /// Its name.
    pub name: Arc<str>,
    /// The new level; 0 removes the feature.
    pub level: i16,
    /// True if the change must be a downgrade, false if it must be an upgrade.
    pub allow_downgrade: bool,
}

structs! {
    Bootstrap { cluster_id, fresh_cluster_id, users }
    FeatureUpdate { name, level, allow_downgrade }
    UpdateFeatures { updates, validate_only, known }
}

impl Controller {
    pub(super) fn bootstrap(
        &self,
        request: Bootstrap,
        draft: &mut Draft,
    ) -> Result<Arc<str>, ApiError> {
        let Bootstrap { cluster_id: wanted, fresh_cluster_id, users } = request;
        match (draft.image().cluster_id(), wanted) {
            (Some(existing), Some(wanted)) if *existing != *wanted => Err(ApiError::new(
                ErrorCode::InconsistentClusterId,
                format!("the cluster id is {existing}, not {wanted}"),
            )),
            (Some(existing), _) => Ok(existing.into()),
            (None, wanted) => {
                let cluster_id = wanted.unwrap_or(fresh_cluster_id);
                draft.add(ClusterRecord { cluster_id: cluster_id.clone() });
                for feature in
                    self.options.features.iter().filter(|feature| !feature.is_on_demand())
                {
                    let mut chosen = self.options.first_levels.iter();
                    let chosen = chosen.find(|(name, _)| *name == feature.name);
                    let level = chosen.map_or(*feature.levels.end(), |(_, level)| *level);
                    if level > 0 {
                        draft.add(FeatureRecord { name: (&*feature.name).into(), level });
                    }
                }
                for outcome in self.alter_credentials(AlterCredentials { users }, draft) {
                    outcome?;
                }
                Ok(cluster_id)
            }
        }
    }

    pub(super) fn update_features(
        &self,
        request: UpdateFeatures,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let UpdateFeatures { updates, validate_only, known } = request;
        draft.attempt(validate_only, |draft| {
            for update in updates {
                let is_takeover = *update.name == *REGISTRY_VERSION;
                self.update_one(update, &known, draft)?;
                if is_takeover {
                    self.grow_system_topics(draft);
                }
            }
            Ok(())
        })
    }

    fn update_one(
        &self,
        update: FeatureUpdate,
        known: &[(NodeId, Vec<KnownFeature>)],
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let image = draft.image();
        let existing = image.features().level(&update.name);
        let FeatureUpdate { name, level, allow_downgrade } = update;
        check_known("the active controller", &self.options.features, &name, level)?;
        for (node, features) in known {
            check_known(&format!("node {node}"), features, &name, level)?;
        }
        if level < existing && !allow_downgrade {
            let message = format!(
                "feature {name} is at level {existing}; lowering it requires an explicit downgrade"
            );
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        if level > existing && allow_downgrade {
            let message =
                format!("feature {name} is at level {existing}; {level} is not a downgrade");
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        let is_before_security =
            *name == *METADATA_VERSION && level < MetadataVersion::SECURITY.level();
        if is_before_security && image.has_security() {
            let message = format!(
                "feature {name} cannot be set to level {level} while the cluster has users, access control lists or quotas"
            );
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        if is_before_security && !image.links().is_empty() {
            let message = format!(
                "feature {name} cannot be set to level {level} while the cluster has links; finish them first"
            );
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        if *name == *REMOTE_VERSION && level == 0 && !image.remote().is_empty() {
            let message = format!(
                "feature {name} cannot be set to level 0, because the cluster has used an object store"
            );
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        if *name == *REGISTRY_VERSION && level > existing {
            super::schemas::check_takeover(image)?;
        }
        if *name == *SHARE_VERSION {
            check_share_version(image, existing, level)?;
        }
        if level != existing {
            draft.add(FeatureRecord { name, level });
        }
        Ok(())
    }
}

/// Returns whether `__share_group_state` exists with settings under which it would lose states. A
/// client may have created it.
pub fn has_foreign_state_topic(image: &Image) -> bool {
    image.topic(TopicName::SHARE_GROUP_STATE).is_some_and(|topic| {
        let value = |key| Some(image.configs().of_topic(&topic.name)?.get(key)?.trim());
        value("cleanup.policy") != Some("delete")
            || value("retention.ms") != Some("-1")
            || value("retention.bytes").is_some_and(|bytes| bytes != "-1")
    })
}

/// Refuses a change of `share.version` that would lose the progress of share groups, or their
/// dead-letter records.
fn check_share_version(image: &Image, existing: i16, level: i16) -> Result<(), ApiError> {
    const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";
    let dead_letter_group = image.configs().iter().find(|(resource, values)| {
        resource.kind == ResourceKind::Group
            && values.get(DEAD_LETTERS).is_some_and(|topic| !topic.is_empty())
    });
    let reason = match dead_letter_group {
        _ if existing == 0 && level > 0 && has_foreign_state_topic(image) => format!(
            "topic {} exists without cleanup.policy=delete and unlimited retention; delete it first",
            TopicName::SHARE_GROUP_STATE
        ),
        Some((group, _)) if level < existing && image.features().has_dead_letters() => {
            format!("group {:?} has {DEAD_LETTERS}; delete that setting first", group.name)
        }
        _ => return Ok(()),
    };
    let message = format!("feature {SHARE_VERSION} cannot be set to level {level}: {reason}");
    Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
}

/// Checks that a node supports the level, since it could not run otherwise.
fn check_known(node: &str, known: &[KnownFeature], name: &str, level: i16) -> Result<(), ApiError> {
    let refuse = |message| Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
    match known.iter().find(|known| known.name == name) {
        Some(known) if known.levels.contains(&level) => Ok(()),
        Some(KnownFeature { levels, .. }) => refuse(format!(
            "feature {name} cannot be set to level {level}: {node} supports levels {} to {}",
            levels.start(),
            levels.end()
        )),
        // Level 0 means that the feature is off, which even an old node supports.
        None if level == 0 => Ok(()),
        None => {
            let names: Vec<&str> = known.iter().map(|known| &*known.name).collect();
            let names = names.join(", ");
            refuse(format!(
                "feature {name} cannot be set to level {level}: {node} supports only {names}"
            ))
        }
    }
}
