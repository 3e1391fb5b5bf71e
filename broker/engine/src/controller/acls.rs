//! Access control lists (KIP-140).

use protocol::ErrorCode;
use protocol::acl::{ANY, CLUSTER_NAME, PatternType, ResourceType, is_host};

use super::credentials::check_level;
use super::draft::Draft;
use super::{ApiError, Controller};
use crate::machine::fields::TEXT_BYTES_MAX;
use crate::metadata::codec::structs;
use crate::metadata::{AclEntry, AclFilter, AclRecord, ResourcePattern};

/// A request to create ACL entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAcls {
    /// The entries with their resource patterns.
    pub entries: Vec<(ResourcePattern, AclEntry)>,
}

/// A request to delete ACL entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAcls {
    /// The filters for the entries to delete.
    pub filters: Vec<AclFilter>,
}

structs! {
    CreateAcls { entries }
    DeleteAcls { filters }
}

impl Controller {
    pub(super) fn create_acls(
        &self,
        request: CreateAcls,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let create = |(pattern, entry)| create_one(pattern, entry, draft);
        request.entries.into_iter().map(create).collect()
    }

    /// Deletes the matching entries and returns them for each filter.
    pub(super) fn delete_acls(
        &self,
        request: DeleteAcls,
        draft: &mut Draft,
    ) -> Vec<Vec<(ResourcePattern, AclEntry)>> {
        let delete = |filter: AclFilter| {
            let found = draft.image().acls().matching(&filter);
            for (pattern, entry) in &found {
                let pattern = pattern.clone();
                let entry = entry.clone();
                draft.add(AclRecord { pattern, entry, is_present: false });
            }
            found
        };
        request.filters.into_iter().map(delete).collect()
    }
}

pub(super) fn create_one(
    pattern: ResourcePattern,
    entry: AclEntry,
    draft: &mut Draft,
) -> Result<(), ApiError> {
    check_level(draft, "access control lists")?;
    check(&pattern, &entry).map_err(|reason| ApiError::new(ErrorCode::InvalidRequest, reason))?;
    if !draft.image().acls().of(&pattern).is_some_and(|existing| existing.contains(&entry)) {
        draft.add(AclRecord { pattern, entry, is_present: true });
    }
    Ok(())
}

/// Checks an entry. As in Kafka, an entry may have a host name instead of an IP address, or an
/// operation that does not apply to the resource. Such an entry never matches.
fn check(pattern: &ResourcePattern, entry: &AclEntry) -> Result<(), String> {
    let ResourcePattern { resource, name, .. } = pattern;
    let AclEntry { principal, host, .. } = entry;
    if name.is_empty() {
        return Err(format!("the {resource} name is empty; use {ANY} for all"));
    }
    if [name, principal, host].iter().any(|text| text.len() > TEXT_BYTES_MAX) {
        return Err(format!(
            "the name, the principal and the host may have at most {TEXT_BYTES_MAX} bytes each"
        ));
    }
    let is_cluster = *pattern == ResourcePattern::literal(ResourceType::Cluster, CLUSTER_NAME);
    if *resource == ResourceType::Cluster && !is_cluster {
        return Err(format!("the cluster is named {CLUSTER_NAME:?} ({})", PatternType::Literal));
    }
    if !principal.split_once(':').is_some_and(|(kind, name)| !kind.is_empty() && !name.is_empty()) {
        return Err(format!(
            "invalid principal {principal:?}; examples: User:ada, or User:* for all users"
        ));
    }
    if !is_host(host) {
        return Err(format!("invalid host {host:?}; examples: 10.0.0.1, 10.0.0.0/8, or {ANY}"));
    }
    Ok(())
}
