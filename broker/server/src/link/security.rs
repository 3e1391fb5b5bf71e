//! Copies ACLs and quotas. The metadata records which of them a link has copied, so those that were
//! created here are left alone.
//!
//! Only the ACLs for the link's topics, groups and transactional ids are copied. Copying ends with
//! the switch: from then on this cluster is the one that operators manage, and the source may have
//! entries that only keep its former clients out.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use client::admin::{Acl, AclFilter, Admin, ListedGroup};
use client::cluster::ClusterView;
use engine::controller::{ApiError, CopyItems, ItemChange};
use engine::link::list;
use engine::metadata::{
    AclEntry, EntityName, Image, LinkedItem, Quota, QuotaEntity, QuotaKey, ResourcePattern,
};
use protocol::ErrorCode;
use protocol::acl::{Operation, Permission, ResourceType};
use protocol::link::LinkState;

use super::LinkManager;
use super::access::{ResourceNames, SourceAuthorizer, check_grant, grants_access};
use super::change::context::own_client;
use super::change::fence;
use super::change::groups::transactions;
use super::sources::{LinkSource, Selection};
use super::topics::is_selected;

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
    /// The source's items after the previous sync without problems. If one is the same now, any
    /// difference was made here.
    copied: Items,
    /// The entries that were last reported as not copied in full.
    reported: Vec<String>,
}

/// The ACLs and quotas of a source.
#[derive(Debug)]
pub(super) struct SourceSecurity {
    pub(super) authorizer: SourceAuthorizer,
    /// The names of the topics that a switch has fenced.
    pub(super) fenced: BTreeSet<String>,
    items: Items,
    /// True if `items` has all quotas. Otherwise none may be removed here.
    has_quotas: bool,
    /// The entries that were left out or narrowed, because they also apply outside the link.
    incomplete: Vec<String>,
    problems: Vec<String>,
}

impl SecurityCopier {
    /// Copies once. Returns the problems with single items, or the reason why the sync has failed.
    pub(super) async fn copy(
        &mut self,
        manager: &LinkManager,
        source: &LinkSource,
        found: &SourceSecurity,
    ) -> Result<Vec<String>, String> {
        let link = source.spec.name.as_str();
        let previous = std::mem::take(&mut self.copied);
        let changes = found.changes(link, &manager.node.image());
        let mut problems = found.problems.clone();
        for changes in changes.chunks(CHANGES_PER_REQUEST) {
            let request = CopyItems { link: link.into(), changes: changes.to_vec() };
            let copied = manager.node.controller.submit(request).await;
            let copied = copied.unwrap_or_else(|error| Err(ApiError::from(error)));
            problems
                .extend(copied.map_err(|reason| {
                    format!("cannot copy ACLs and quotas: {}", reason.message)
                })?);
        }
        let image = manager.node.image();
        for ItemChange { item, quota, is_present } in &changes {
            if local_value(item, &image) == is_present.then_some(*quota) {
                let operation = if *is_present { Operation::Alter } else { Operation::Delete };
                manager.access.record_copy(
                    link,
                    operation,
                    ResourceType::Cluster,
                    &item.to_string(),
                );
            }
            if *is_present && previous.get(item) == Some(quota) {
                source.report(format!(
                    "reverted a change to {item}; change it at the source instead"
                ));
            }
        }
        if self.reported != found.incomplete {
            self.reported.clone_from(&found.incomplete);
            if let Some(entries) = list(found.incomplete.iter().cloned()) {
                source.report(format!(
                    "these ACLs apply here only to the link's topics and groups, if at all: {entries}. Create what else you need"
                ));
            }
        }
        self.copied = found.items.clone();
        self.copied.retain(|item, quota| local_value(item, &image) == Some(*quota));
        Ok(problems)
    }
}

/// Reads the ACLs and quotas of a source. Fails if it does not say whether it has an authorizer.
pub(super) async fn read(
    manager: &LinkManager,
    source: &LinkSource,
    view: &ClusterView,
) -> Result<SourceSecurity, Error> {
    let admin = Admin::new(source.cluster.clone());
    let all = AclFilter::default();
    let described = source.cluster.retrying(|| admin.describe_acls(&all)).await;
    // A link that copies no ACLs can still fence its source.
    let fenced = described.as_deref().map(fence::fenced_topics).unwrap_or_default();
    let (authorizer, acls) = match described {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
            (SourceAuthorizer::Absent, Vec::new())
        }
        Err(error) if error.is_retriable() => return Err(error),
        Err(error) => (SourceAuthorizer::Unknown(error.to_string()), Vec::new()),
        Ok(_) if source.spec.skip_acls => {
            (SourceAuthorizer::Unknown("the link has --skip-acls".into()), Vec::new())
        }
        Ok(acls) => (SourceAuthorizer::Copied, acls),
    };
    let mut found = SourceSecurity {
        authorizer,
        fenced,
        items: Items::new(),
        has_quotas: false,
        incomplete: Vec::new(),
        problems: Vec::new(),
    };
    if let SourceAuthorizer::Unknown(reason) = &found.authorizer
        && !source.spec.skip_acls
    {
        found.problems.push(format!("ACLs are not copied: {reason}"));
    }
    Box::pin(found.add_acls(manager, source, view, acls)).await?;
    if !source.spec.skip_quotas {
        match admin.describe_quotas(&[]).await {
            Ok(entities) => {
                for (parts, values) in entities.iter() {
                    found.add_quotas(parts, values);
                }
                found.has_quotas = true;
            }
            Err(Error::Unsupported { .. }) => found.problems.push(NO_QUOTA_API.into()),
            Err(error) => found.problems.push(format!("quotas are not copied: {error}")),
        }
    }
    Ok(found)
}

fn topic_names<'a>(source: &'a LinkSource, view: &ClusterView, image: &Image) -> ResourceNames<'a> {
    let (selected, others): (Vec<_>, Vec<_>) =
        view.topics.values().partition(|topic| is_selected(source, topic));
    let local = image.topics().iter().filter(|topic| {
        image.links().topic(topic.id).is_none_or(|linked| *linked.link != *source.spec.name)
    });
    let outside = others.iter().map(|topic| &topic.name).chain(local.map(|topic| &topic.name));
    let outside: BTreeSet<String> =
        outside.filter(|name| !name.starts_with("__")).map(ToString::to_string).collect();
    let inside = selected.iter().map(|topic| topic.name.to_string());
    let inside = inside.filter(|name| !outside.contains(name)).collect();
    ResourceNames { selection: &source.topics, inside, outside }
}

async fn group_names<'a>(
    manager: &LinkManager,
    source: &'a LinkSource,
) -> Result<ResourceNames<'a>, Error> {
    let target = own_client(manager);
    let image = manager.node.image();
    let names =
        |listed: Vec<ListedGroup>| BTreeSet::from_iter(listed.into_iter().map(|group| group.group));
    let theirs = names(Admin::new(source.cluster.clone()).list_groups().await?);
    let ours = names(target.list_groups().await?);
    let (mut inside, mut outside): (BTreeSet<_>, BTreeSet<_>) =
        theirs.union(&ours).cloned().partition(|name| source.groups.has(name));
    // A group that reads this cluster's own topics is not the link's, even if its name is selected.
    if image.links().state(&source.spec.name) == LinkState::Copying {
        for group in ours.difference(&theirs).filter(|name| source.groups.has(name)) {
            let offsets = target.committed_offsets(group).await?;
            let mut topics =
                offsets.keys().filter_map(|topic_partition| image.topic(&topic_partition.topic));
            if topics.any(|topic| image.links().topic(topic.id).is_none()) {
                outside.extend(inside.take(group));
            }
        }
    }
    Ok(ResourceNames { selection: &source.groups, inside, outside })
}

/// Returns the transactional ids. Until the switch, those that this cluster knows are its own.
async fn transactional_ids(
    manager: &LinkManager,
    source: &LinkSource,
) -> Result<ResourceNames<'static>, Error> {
    let ids = async |admin: Admin| {
        Ok::<_, Error>(BTreeSet::from_iter(
            transactions(&admin, &[]).await?.into_iter().map(|transaction| transaction.0),
        ))
    };
    let is_copying = manager.node.image().links().state(&source.spec.name) == LinkState::Copying;
    let outside = if is_copying { ids(own_client(manager)).await? } else { BTreeSet::new() };
    let theirs = if outside.is_empty() {
        BTreeSet::new()
    } else {
        ids(Admin::new(source.cluster.clone())).await?
    };
    Ok(ResourceNames { selection: Selection::ALL, inside: &theirs - &outside, outside })
}

fn acl_parts(acl: Acl) -> (ResourcePattern, AclEntry) {
    let Acl { resource, name, pattern, principal, host, operation, permission } = acl;
    let entry = AclEntry { principal: principal.into(), host: host.into(), operation, permission };
    (ResourcePattern { resource, pattern, name: name.into() }, entry)
}

impl SourceSecurity {
    /// Returns the entries of this cluster that grant access to these topics, unlike the source.
    pub(super) fn local_grants<'a>(
        &self,
        manager: &LinkManager,
        source: &LinkSource,
        topics: &(impl Iterator<Item = &'a str> + Clone),
    ) -> Vec<LinkedItem> {
        if self.authorizer != SourceAuthorizer::Copied
            || manager.node.config().links.link_allow_wider_access
        {
            return Vec::new();
        }
        let image = manager.node.image();
        let all = image
            .acls()
            .iter()
            .flat_map(|(pattern, existing)| existing.iter().map(move |entry| (pattern, entry)));
        let grants = all.filter(|acl| grants_access(*acl, topics.clone()));
        let grants =
            grants.map(|(pattern, entry)| LinkedItem::Acl((pattern.clone(), entry.clone())));
        let is_copied = |item: &LinkedItem| {
            self.items.contains_key(item)
                || image.links().owner(item) == Some(source.spec.name.as_str())
        };
        grants.filter(|item| !is_copied(item)).collect()
    }

    /// Returns the items that the link would have to change here.
    pub(super) fn differing_items(
        &self,
        link: &str,
        image: &Image,
    ) -> impl Iterator<Item = LinkedItem> {
        let changes = self.changes(link, image).into_iter();
        let differing = changes.filter(|change| {
            local_value(&change.item, image) != change.is_present.then_some(change.quota)
        });
        Vec::from_iter(differing.map(|change| change.item)).into_iter()
    }

    /// Returns the changes that make the items here match the source's. Those that restrict access
    /// come before those that widen it.
    fn changes(&self, link: &str, image: &Image) -> Vec<ItemChange> {
        // The link takes over an entry that both clusters have, so that it is revoked here too.
        let is_unowned = |item: &LinkedItem| {
            matches!(item, LinkedItem::Acl(_)) && image.links().owner(item).is_none()
        };
        let differing = self
            .items
            .iter()
            .filter(|(item, quota)| local_value(item, image) != Some(**quota) || is_unowned(item));
        let differing = differing.map(|(item, quota)| ItemChange {
            item: item.clone(),
            is_present: true,
            quota: *quota,
        });
        let is_gone = |item: &&LinkedItem| {
            let is_known = match item {
                LinkedItem::Acl(_) => self.authorizer == SourceAuthorizer::Copied,
                LinkedItem::Quota(_) => self.has_quotas,
            };
            is_known && !self.items.contains_key(*item)
        };
        let gone = image.links().items_of(link).filter(is_gone);
        let gone =
            gone.map(|item| ItemChange { item: item.clone(), is_present: false, quota: None });
        let mut changes: Vec<ItemChange> = differing.chain(gone).collect();
        changes.sort_by_key(|change| match &change.item {
            LinkedItem::Acl((_, entry)) => {
                (entry.permission == Permission::Allow) == change.is_present
            }
            LinkedItem::Quota(_) => true,
        });
        changes
    }

    async fn add_acls(
        &mut self,
        manager: &LinkManager,
        source: &LinkSource,
        view: &ClusterView,
        mut acls: Vec<Acl>,
    ) -> Result<(), Error> {
        if acls.is_empty() {
            return Ok(());
        }
        fence::remove_fence_entries(&mut acls);
        let groups = Box::pin(group_names(manager, source)).await?;
        let ids = Box::pin(transactional_ids(manager, source)).await?;
        let image = manager.node.image();
        let link = source.spec.name.as_str();
        let topics = topic_names(source, view, &image);
        let is_final = !image.links().state(link).is_copy();
        for (pattern, entry) in acls.into_iter().map(acl_parts) {
            let original = LinkedItem::Acl((pattern.clone(), entry.clone()));
            let mut patterns = match pattern.resource {
                // Topics that were created after the switch do not narrow an entry.
                _ if is_final && image.links().owner(&original) == Some(link) => {
                    vec![pattern.clone()]
                }
                ResourceType::Topic => topics.narrowed(&pattern),
                ResourceType::Group => groups.narrowed(&pattern),
                ResourceType::TransactionalId => ids.narrowed(&pattern),
                _ => Vec::new(),
            };
            // The administrators of this source must not grant access to the topics of another
            // link.
            patterns.retain(|pattern| {
                check_grant(manager, &(pattern.clone(), entry.clone()), Some(link)).is_ok()
            });
            if patterns != [pattern] {
                self.incomplete.push(original.to_string());
            }
            let items =
                patterns.into_iter().map(|pattern| LinkedItem::Acl((pattern, entry.clone())));
            self.items.extend(items.map(|item| (item, None)));
        }
        Ok(())
    }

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
                (Err(reason), _) => {
                    self.problems.push(format!("quota {key} is not copied: {reason}"))
                }
            }
        }
    }
}

/// Returns the value of an item here, or `None` if it does not exist.
fn local_value(item: &LinkedItem, image: &Image) -> Option<Option<Quota>> {
    match item {
        LinkedItem::Acl((pattern, entry)) => {
            image.acls().of(pattern)?.contains(entry).then_some(None)
        }
        LinkedItem::Quota((entity, key)) => {
            image.quotas().of(entity)?.get(key).map(|quota| Some(*quota))
        }
    }
}
