//! The resources that an entry applies to.

use clap::Args;
use client::admin::{AclFilter, PatternFilter};
use protocol::acl::{CLUSTER_NAME, PatternType, ResourceType};

/// The flags that select resources.
#[derive(Clone, Debug, Args)]
pub(super) struct ResourceArgs {
    /// Topic; * for all topics
    #[arg(long, value_name = "TOPIC")]
    pub(super) topic: Vec<String>,
    /// Group; * for all groups
    #[arg(long, value_name = "GROUP")]
    pub(super) group: Vec<String>,
    /// Transactional id; * for all ids
    #[arg(long, value_name = "ID")]
    pub(super) transactional_id: Vec<String>,
    /// The cluster itself
    #[arg(long)]
    pub(super) cluster: bool,
    /// Treat the names as prefixes
    #[arg(long)]
    prefixed: bool,
}

impl ResourceArgs {
    /// Returns each resource with its kind.
    pub(super) fn named(&self) -> Vec<(ResourceType, String)> {
        let resources_of = |kind, names: &[String]| {
            names.iter().map(move |name| (kind, name.clone())).collect::<Vec<_>>()
        };
        let mut all = resources_of(ResourceType::Topic, &self.topic);
        all.extend(resources_of(ResourceType::Group, &self.group));
        all.extend(resources_of(ResourceType::TransactionalId, &self.transactional_id));
        if self.cluster {
            all.push((ResourceType::Cluster, CLUSTER_NAME.to_owned()));
        }
        all
    }

    /// Returns one copy of the filter `all` per resource, restricted to that resource. Returns just
    /// `all` if there are no resources.
    pub(super) fn filters(
        &self,
        all: AclFilter,
        pattern: impl Fn(ResourceType) -> PatternFilter,
    ) -> Vec<AclFilter> {
        let filters = self.named().into_iter().map(|(resource, name)| AclFilter {
            resource: Some(resource),
            name: Some(name),
            pattern: pattern(resource),
            ..all.clone()
        });
        let filters: Vec<AclFilter> = filters.collect();
        if filters.is_empty() { vec![all] } else { filters }
    }

    /// Returns the pattern type for a kind of resource. The cluster resource has a fixed name, so
    /// it is never prefixed.
    pub(super) fn pattern(&self, kind: ResourceType) -> PatternType {
        if self.prefixed && kind != ResourceType::Cluster {
            PatternType::Prefixed
        } else {
            PatternType::Literal
        }
    }
}
