//! Copies the start offsets of share groups, and the settings of share groups and streams groups.
//!
//! No API reveals which records above a start offset are finished, so this cluster delivers those
//! again. An offset is capped at the end of the copy. A group may therefore repeat records after a
//! move, but it skips none.
//!
//! A setting that makes the broker act for a user is not copied to a cluster with an authorizer. It
//! would act for the link's user there, and no API reveals who has set it
//! (docs/decisions/delegated-work.md).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::admin::{
    AclFilter, Admin, ConfigChange, ConfigEntry, ConfigResourceKind, ConfigSource, ListedGroup,
    Resource,
};
use client::error::{Error, Kind};
use config::DelegatingKey;
use engine::controller::linked_topics;
use engine::metadata::{Image, SHARE_VERSION};
use futures::future::join_all;
use protocol::acl::CLUSTER_NAME;
use protocol::ids::{Offset, TopicPartition};
use protocol::{ErrorCode, Isolation};
use tokio::time::sleep;

use super::LinkManager;
use super::change::context::{own_client, partitions_of};
use super::change::groups::{CONCURRENT_MAX, listed_groups};
use super::change::observe::ends;
use super::sources::LinkSource;

/// The pause between two syncs.
const INTERVAL: Duration = Duration::from_secs(5);
/// The start offset that lets `share.auto.offset.reset` decide.
const UNDECIDED: Offset = Offset(-1);

/// The start offsets of one share group.
pub(super) type StartOffsets = BTreeMap<TopicPartition, Option<Offset>>;

/// One pass over the link's groups.
pub(super) struct QueueCopier<'a> {
    /// The source.
    pub(super) source_admin: &'a Admin,
    /// This cluster.
    pub(super) target: &'a Admin,
    pub(super) source: &'a LinkSource,
    /// The link's partitions, sorted.
    pub(super) partitions: &'a [TopicPartition],
    pub(super) pass: Pass,
}

/// The purpose of a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pass {
    /// It changes nothing, and only finds the groups that this cluster would not accept.
    Check,
    /// It keeps the copies current.
    Follow,
    /// It is the last one, in a switch.
    Final,
}

/// The reason why a group was not copied.
#[derive(Debug, thiserror::Error)]
enum GroupCopyError {
    #[error(transparent)]
    Client(#[from] Error),
    #[error("this cluster has not enabled share groups (share.version)")]
    Disabled,
    #[error("this cluster does not have the setting {0}; delete it at the source first")]
    UnknownKey(String),
    #[error(
        "a link does not copy {0}, because dead letters would get its permissions; set that here, as the user whose permissions they should have, or delete it at the source"
    )]
    Delegating(String),
}

/// The settings of a group after a pass.
#[derive(Debug, Default)]
struct CopiedSettings {
    /// All entries of the original.
    entries: Vec<ConfigEntry>,
    /// The settings that a user must copy, as `key=value`.
    withheld: Vec<String>,
}

impl CopiedSettings {
    fn check_complete(&self) -> Result<(), GroupCopyError> {
        if self.withheld.is_empty() {
            Ok(())
        } else {
            Err(GroupCopyError::Delegating(self.withheld.join(" and ")))
        }
    }
}

/// Runs until it is aborted. The active broker with the lowest id does the work.
pub(super) async fn run(manager: Arc<LinkManager>, source: Arc<LinkSource>) {
    let mut images = manager.node.controller.subscribe();
    let is_due = |image: &Arc<Image>| {
        image.links().state(&source.spec.name).is_copy()
            && image.brokers().active().next().is_some_and(|broker| broker.id == manager.node.id)
    };
    loop {
        sleep(INTERVAL).await;
        // A switch waits for this lock, so that a sync cannot overwrite the offsets that it
        // transfers.
        let _guard = source.offsets.lock().await;
        let problems = tokio::select! {
            biased;
            () = async { drop(images.wait_for(|image| !is_due(image)).await) } => Vec::new(),
            problems = Box::pin(sync_once(&manager, &source)) => problems,
        };
        source.set_problems("share groups and streams groups", problems);
    }
}

async fn sync_once(manager: &LinkManager, source: &LinkSource) -> Vec<String> {
    // The task that copies the settings reports a source that is unreachable or has been replaced.
    if manager.check_source(source, &source.cluster.view()).is_err() {
        return Vec::new();
    }
    let image = manager.node.image();
    let running =
        linked_topics(&source.spec.name, &image).filter(|linked| linked.1.stopped.is_none());
    let mut partitions: Vec<_> = running.flat_map(|linked| partitions_of(linked.0)).collect();
    partitions.sort();
    let source_admin = &Admin::new(source.cluster.clone());
    let target = &own_client(manager);
    let copier =
        QueueCopier { source_admin, target, source, partitions: &partitions, pass: Pass::Follow };
    match copier.copy().await {
        Ok(failures) => {
            failures.iter().map(|reason| format!("cannot copy group {reason}")).collect()
        }
        Err(error) => vec![format!("cannot copy share groups and streams groups: {error}")],
    }
}

impl QueueCopier<'_> {
    /// Makes the pass. Returns the groups that have failed, each with the reason.
    pub(super) async fn copy(&self) -> Result<Vec<String>, Error> {
        let theirs = listed_groups(self.source_admin, self.source).await?;
        let mut names = self.configured().await?;
        let is_copied = |group: &ListedGroup| group.is_share() || group.is_streams();
        if self.pass == Pass::Follow && names.is_empty() && !theirs.values().any(is_copied) {
            return Ok(Vec::new());
        }
        let ours = listed_groups(self.target, self.source).await?;
        // Settings may precede their group, and decide where it starts.
        names.retain(|name| !theirs.contains_key(name) && !ours.contains_key(name));
        // No broker lists a group whose coordinator is down, so those that were copied before are
        // asked for too.
        let known =
            ours.values().filter(|group| group.is_share() && !theirs.contains_key(&group.group));
        let listed = theirs.values().filter(|group| is_copied(group));
        names.extend(listed.chain(known).map(|group| group.group.clone()));
        let names = Vec::from_iter(names);
        let mut failures = Vec::new();
        for names in names.chunks(CONCURRENT_MAX) {
            let copying = Vec::from_iter(
                names
                    .iter()
                    .map(|name| Box::pin(self.copy_group(name, theirs.get(name), ours.get(name)))),
            );
            for (name, copied) in names.iter().zip(join_all(copying).await) {
                failures.extend(copied.err().map(|reason| format!("\"{name}\" ({reason})")));
            }
        }
        Ok(failures)
    }

    /// Returns the link's groups that have settings, as far as the cluster tells.
    async fn configured(&self) -> Result<BTreeSet<String>, Error> {
        let list = || self.source_admin.config_resources(ConfigResourceKind::Group);
        match self.source_admin.cluster().retrying(list).await {
            Err(Error::Unsupported { .. }) => Ok(BTreeSet::new()),
            Err(error) if error.kind() == Kind::Denied => Ok(BTreeSet::new()),
            names => Ok(names?.into_iter().filter(|name| self.source.groups.has(name)).collect()),
        }
    }

    /// Copies one group. `original` and `copy` are its entries in the lists of the two clusters.
    async fn copy_group(
        &self,
        group: &str,
        original: Option<&ListedGroup>,
        copy: Option<&ListedGroup>,
    ) -> Result<(), GroupCopyError> {
        if !original.or(copy).is_some_and(ListedGroup::is_share) {
            return self.copy_settings(group).await?.check_complete();
        }
        let existing = match copy.filter(|group| group.is_share()) {
            Some(_) => starts(self.target, group, self.partitions).await?,
            None => StartOffsets::new(),
        };
        if original.is_none() && existing.is_empty() {
            return Ok(());
        }
        let wanted = starts(self.source_admin, group, self.partitions).await?;
        let mut settings = CopiedSettings::default();
        // The link does not concern a group that only reads other topics.
        if !wanted.is_empty() {
            if self.target.cluster().any().await?.versions().level(SHARE_VERSION) == 0 {
                return Err(GroupCopyError::Disabled);
            }
            settings = self.copy_settings(group).await?;
            if self.pass != Pass::Check {
                self.copy_starts(group, &wanted, &existing, &settings.entries).await?;
            }
        }
        if self.pass != Pass::Check && original.is_some() {
            let topics = |offsets: &StartOffsets| {
                offsets.keys().map(|partition| partition.topic.clone()).collect()
            };
            let existing: BTreeSet<_> = topics(&existing);
            let wanted = topics(&wanted);
            let stale: Vec<_> = existing.difference(&wanted).map(|topic| topic.as_str()).collect();
            if !stale.is_empty() {
                let deleted = self.target.delete_share_offsets(group, &stale).await?;
                deleted.into_iter().try_for_each(|(_, deleted)| deleted)?;
            }
        }
        settings.check_complete()
    }

    async fn copy_starts(
        &self,
        group: &str,
        wanted: &StartOffsets,
        existing: &StartOffsets,
        settings: &[ConfigEntry],
    ) -> Result<(), Error> {
        let partitions = Vec::from_iter(wanted.keys().cloned());
        let copied = ends(self.target, &partitions, Isolation::ReadUncommitted).await?;
        // Kafka does not store the offset that `latest` has chosen until a record is delivered. It
        // would be chosen again after the move, and skip the records that were written while the
        // members were stopped. So the copy gets the end of the log, once.
        let is_latest = settings.iter().any(|entry| {
            entry.name == "share.auto.offset.reset" && entry.value.as_deref() == Some("latest")
        });
        let idle = wanted.iter().filter(|(_, start)| is_latest && start.is_none());
        let idle = Vec::from_iter(idle.map(|(topic_partition, _)| topic_partition.clone()));
        let latest = ends(self.source_admin, &idle, Isolation::ReadUncommitted).await?;
        let changes = wanted.iter().filter_map(|(topic_partition, start)| {
            let end = copied.get(topic_partition).copied().unwrap_or(Offset::ZERO);
            let old = existing.get(topic_partition);
            let chosen = latest.get(topic_partition).and_then(|latest| {
                old.copied().flatten().or_else(|| (*latest <= end).then_some(*latest))
            });
            let new = start.or(chosen).map(|start| start.min(end));
            (old != Some(&new)).then(|| (topic_partition.clone(), new.unwrap_or(UNDECIDED)))
        });
        let changes: BTreeMap<_, _> = changes.collect();
        if changes.is_empty() {
            return Ok(());
        }
        self.target
            .alter_share_offsets(group, &changes)
            .await?
            .into_iter()
            .try_for_each(|result| result.1)
    }

    /// Copies the settings of a group, and returns them. A key that only this cluster has stays as
    /// it is.
    async fn copy_settings(&self, group: &str) -> Result<CopiedSettings, GroupCopyError> {
        let resource = Resource::Group(group.to_owned());
        let wanted = settings(self.source_admin, &resource).await?;
        let existing = settings(self.target, &resource).await?;
        let mut changes = Vec::new();
        let own = |entry: &ConfigEntry| {
            entry.value.clone().filter(|_| entry.source == ConfigSource::Group)
        };
        for entry in &wanted {
            match (own(entry), existing.iter().find(|other| other.name == entry.name).map(own)) {
                (Some(_), None) => return Err(GroupCopyError::UnknownKey(entry.name.clone())),
                (new, Some(old)) if new != old => {
                    let change = new.map_or(ConfigChange::Delete, ConfigChange::Set);
                    changes.push((entry.name.clone(), change));
                }
                _ => {}
            }
        }
        let mut withheld = Vec::new();
        if changes.iter().any(|change| delegation(change).is_some())
            && has_authorizer(self.target).await
        {
            withheld.extend(changes.iter().filter_map(delegation));
            changes.retain(|change| delegation(change).is_none());
        }
        if !changes.is_empty() {
            self.target.alter_configs(&resource, &changes, self.pass == Pass::Check).await?;
        }
        Ok(CopiedSettings { entries: wanted, withheld })
    }
}

/// Returns a change as `key=value` if it would make the broker act for the link's user.
fn delegation((name, change): &(String, ConfigChange)) -> Option<String> {
    let ConfigChange::Set(value) = change else { return None };
    let key = DelegatingKey::ALL.into_iter().find(|key| key.name == name.as_str())?;
    key.is_active(value).then(|| format!("{name}={value}"))
}

/// Returns true unless the cluster says that it has no authorizer.
async fn has_authorizer(admin: &Admin) -> bool {
    // Only the error matters, so the filter matches few entries.
    let filter = AclFilter { name: Some(CLUSTER_NAME.into()), ..AclFilter::default() };
    let acls = admin.cluster().retrying(|| admin.describe_acls(&filter)).await;
    !acls.is_err_and(|error| error.code() == Some(ErrorCode::SecurityDisabled))
}

/// Returns the start offsets of a group in these partitions, which are sorted. There are none
/// unless it is a share group.
pub(super) async fn starts(
    admin: &Admin,
    group: &str,
    partitions: &[TopicPartition],
) -> Result<StartOffsets, Error> {
    let absent = [ErrorCode::GroupIdNotFound, ErrorCode::UnsupportedVersion];
    let all = match admin.share_offsets(group).await {
        Err(Error::Unsupported { .. }) => BTreeMap::new(),
        Err(error) if error.code().is_some_and(|code| absent.contains(&code)) => BTreeMap::new(),
        all => all?,
    };
    let linked = all
        .into_iter()
        .filter(|(topic_partition, _)| partitions.binary_search(topic_partition).is_ok());
    Ok(linked.map(|(topic_partition, offsets)| (topic_partition, offsets.start)).collect())
}

/// Returns all keys that a cluster has for groups, with their values. Kafka before 4.0 has none.
async fn settings(admin: &Admin, group: &Resource) -> Result<Vec<ConfigEntry>, Error> {
    let describe = || admin.describe_configs(std::slice::from_ref(group));
    match admin.cluster().retrying(describe).await?.pop() {
        Some((_, Err(error))) if error.code() == Some(ErrorCode::InvalidRequest) => Ok(Vec::new()),
        described => described.map_or(Ok(Vec::new()), |(_, entries)| entries),
    }
}
