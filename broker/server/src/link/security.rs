//! Copies ACLs and quotas. The metadata records which of them a link has copied, so those that were created here are left alone.
//!
//! Copying ends when the first topic begins to switch: from then on this cluster is the one that operators manage, and the source may have
//! entries that only keep its former clients out.

use std::collections::BTreeMap;

use client::Error;
use client::admin::{Acl, AclFilter, Admin};
use engine::controller::{ApiError, CopyItems, ItemChange};
use engine::metadata::{
    AclEntry, EntityName, Image, LinkedItem, Quota, QuotaEntity, QuotaKey, ResourcePattern,
};
use protocol::ErrorCode;
use protocol::acl::Permission;
use protocol::link::LinkState;

use crate::node::Broker;
use crate::node::links::LinkSource;

/// The number of changes in one request to the controller.
const CHANGES_PER_REQUEST: usize = 1_000;
/// The problem that a link reports if its source has no DescribeClientQuotas.
const NO_QUOTA_API: &str = "quotas are not copied: the source cannot describe them (Kafka 2.6 or later can); \
    set them here, and run `sapwood link update` with --skip-quotas";

/// ACL entries and quotas, the latter with their values.
type Items = BTreeMap<LinkedItem, Option<Quota>>;

/// Copies the ACLs and quotas of a link's source to this cluster.
#[derive(Debug, Default)]
pub(super) struct SecurityCopier {
    /// The source's items after the previous round without problems. If one is the same now, any difference was made here.
    copied: Items,
}

/// The items of the source.
#[derive(Debug, Default)]
struct Found {
    items: Items,
    /// True if `items` has all ACL entries. Otherwise none may be removed here.
    has_acls: bool,
    /// The same for quotas.
    has_quotas: bool,
    problems: Vec<String>,
}

impl SecurityCopier {
    /// Copies once, and returns the problems.
    pub(super) async fn copy(&mut self, broker: &Broker, source: &LinkSource) -> Vec<String> {
        let (link, previous) = (source.spec.name.as_str(), std::mem::take(&mut self.copied));
        let before = broker.image();
        if has_switched(link, &before) {
            return Vec::new();
        }
        let mut found = read(source).await;
        let has_acls = found.items.keys().any(|item| matches!(item, LinkedItem::Acl(_)));
        if has_acls && broker.access.authorizer.is_none() {
            let problem = "the source has ACLs, but this cluster does not enforce them; set authorizer.class.name on all nodes";
            found.problems.push(problem.into());
        }
        let image = broker.image();
        // A switch may have begun, or even begun and failed, while the source was read.
        if before.links().topics_of(link).ne(image.links().topics_of(link)) {
            return found.problems;
        }
        let changes = changes(link, &found, &image);
        for changes in changes.chunks(CHANGES_PER_REQUEST) {
            let request = CopyItems { link: link.into(), changes: changes.to_vec() };
            let copied = broker.controller.submit(request).await;
            match copied.unwrap_or_else(|error| Err(ApiError::from(error))) {
                Ok(problems) => found.problems.extend(problems),
                Err(refusal) => {
                    return vec![format!("cannot copy ACLs and quotas: {}", refusal.message)];
                }
            }
        }
        for ItemChange { item, quota, .. } in changes.iter().filter(|change| change.is_present) {
            if previous.get(item) == Some(quota) {
                source.report(format!(
                    "reverted a change to {item}; change it at the source instead"
                ));
            }
        }
        let image = broker.image();
        found.items.retain(|item, quota| held(item, &image) == Some(*quota));
        self.copied = found.items;
        found.problems
    }
}

fn has_switched(link: &str, image: &Image) -> bool {
    let mut topics = image.links().topics_of(link);
    topics.any(|(_, topic)| !matches!(topic.state, LinkState::Copying | LinkState::Joined))
}

async fn read(source: &LinkSource) -> Found {
    let (admin, mut found) = (Admin::new(source.cluster.clone()), Found::default());
    if !source.spec.skip_acls {
        match admin.describe_acls(&AclFilter::default()).await {
            Ok(mut acls) => {
                super::change::fence::leave_out(&mut acls);
                found.items.extend(acls.into_iter().map(|acl| (acl_item(acl), None)));
                found.has_acls = true;
            }
            // A source without an authorizer has no ACLs.
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {}
            Err(error) => found.problems.push(format!("ACLs are not copied: {error}")),
        }
    }
    if !source.spec.skip_quotas {
        match admin.describe_quotas(&[]).await {
            Ok(entities) => {
                entities.iter().for_each(|(parts, values)| found.add_quotas(parts, values));
                found.has_quotas = true;
            }
            Err(Error::Unsupported { .. }) => found.problems.push(NO_QUOTA_API.into()),
            Err(error) => found.problems.push(format!("quotas are not copied: {error}")),
        }
    }
    found
}

fn acl_item(acl: Acl) -> LinkedItem {
    let Acl { resource, name, pattern, principal, host, operation, permission } = acl;
    let entry = AclEntry { principal: principal.into(), host: host.into(), operation, permission };
    LinkedItem::Acl((ResourcePattern { resource, pattern, name: name.into() }, entry))
}

impl Found {
    fn add_quotas(&mut self, parts: &[(String, Option<String>)], values: &[(String, f64)]) {
        let named = |name: &Option<String>| {
            name.as_deref().map_or(EntityName::Default, |name| EntityName::Name(name.into()))
        };
        let entity =
            QuotaEntity::from_parts(parts.iter().map(|(kind, name)| (kind.as_str(), named(name))));
        for (key, value) in values {
            let known = QuotaKey::from_name(key);
            match (&entity, known) {
                (Ok(entity), Some(known)) if known.is_for(entity) => {
                    self.items.insert(
                        LinkedItem::Quota((entity.clone(), known)),
                        Some(Quota::new(*value)),
                    );
                }
                (Ok(_), _) => {
                    self.problems.push(format!("quota {key} is not copied: it is not supported"))
                }
                (Err(why), _) => self.problems.push(format!("quota {key} is not copied: {why}")),
            }
        }
    }
}

/// Returns the value of an item here, or `None` if it does not exist.
fn held(item: &LinkedItem, image: &Image) -> Option<Option<Quota>> {
    match item {
        LinkedItem::Acl((pattern, entry)) => {
            image.acls().of(pattern)?.contains(entry).then_some(None)
        }
        LinkedItem::Quota((entity, key)) => {
            image.quotas().of(entity)?.get(key).map(|quota| Some(*quota))
        }
    }
}

/// Returns the changes that make the items here match the source's. Those that restrict access come before those that widen it.
fn changes(link: &str, found: &Found, image: &Image) -> Vec<ItemChange> {
    let differing = found.items.iter().filter(|(item, quota)| held(item, image) != Some(**quota));
    let differing = differing.map(|(item, quota)| ItemChange {
        item: item.clone(),
        is_present: true,
        quota: *quota,
    });
    let is_gone = |item: &&LinkedItem| {
        let is_known =
            if matches!(item, LinkedItem::Acl(_)) { found.has_acls } else { found.has_quotas };
        is_known && !found.items.contains_key(*item)
    };
    let gone = image.links().items_of(link).filter(is_gone);
    let gone = gone.map(|item| ItemChange { item: item.clone(), is_present: false, quota: None });
    let mut changes: Vec<ItemChange> = differing.chain(gone).collect();
    changes.sort_by_key(|change| match &change.item {
        LinkedItem::Acl((_, entry)) => (entry.permission == Permission::Allow) == change.is_present,
        LinkedItem::Quota(_) => true,
    });
    changes
}
