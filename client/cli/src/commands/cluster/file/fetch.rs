//! Fetches the state of a cluster, with requests that Apache Kafka also supports.

use std::collections::{BTreeMap, BTreeSet};

use client::admin::{Acl, AclFilter, Admin, ConfigResourceKind, QuotaEntity, Resource};
use client::cluster::TopicSelection;
use client::error::{Error, Kind};
use client::sasl::scram::ScramHash;
use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::state::{Scope, Section, State, Topic, User, Values};
use crate::commands::configs;
use crate::terminal::print_note;

/// The number of items in a request. Brokers reject requests that are too large.
pub(super) const ITEMS_MAX: usize = 500;

/// Fetches these sections. The groups of `wanted` are fetched even if the cluster cannot list its
/// groups.
pub(super) async fn state(
    admin: &Admin,
    sections: &[Section],
    wanted: &State,
) -> Result<State, Error> {
    let mut state = State::default();
    for section in sections {
        match section {
            Section::Brokers => state.brokers = Some(brokers(admin).await?),
            Section::Topics => state.topics = Some(topics(admin).await?),
            Section::Groups => state.groups = groups(admin, wanted.groups.as_ref()).await?,
            Section::Users => state.users = Some(users(admin).await?),
            Section::Acls => state.acls = acls(admin).await?,
            Section::Quotas => state.quotas = Some(quotas(admin).await?),
        }
    }
    Ok(state)
}

/// Returns the settings that were set on each resource itself. Leaves out a topic that has just
/// been deleted.
async fn settings<K: Ord>(
    admin: &Admin,
    keys: impl IntoIterator<Item = K>,
    resource: impl Fn(&K) -> Resource,
) -> Result<BTreeMap<K, Values>, Error> {
    let mut keys: BTreeMap<Resource, K> =
        keys.into_iter().map(|key| (resource(&key), key)).collect();
    let resources: Vec<Resource> = keys.keys().cloned().collect();
    let mut all = BTreeMap::new();
    for resources in resources.chunks(ITEMS_MAX) {
        for (resource, entries) in admin.describe_configs(resources).await? {
            let entries = match entries {
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
                entries => entries?,
            };
            let own = entries.into_iter().filter(|entry| configs::is_set_on(&resource, entry));
            let values: Values = own.map(|entry| (entry.name, entry.value)).collect();
            all.extend(keys.remove(&resource).map(|key| (key, values)));
        }
    }
    Ok(all)
}

async fn brokers(admin: &Admin) -> Result<BTreeMap<Scope, Values>, Error> {
    let mut scopes = vec![None];
    for broker in admin.describe_cluster().await?.brokers {
        if broker.fenced {
            print_note(format!(
                "warning: broker {} is down, so its own settings are unknown",
                broker.id
            ))
        } else {
            scopes.push(Some(broker.id))
        }
    }
    settings(admin, scopes, |scope| Resource::Broker(*scope)).await
}

async fn topics(admin: &Admin) -> Result<BTreeMap<TopicName, Topic>, Error> {
    let moving = match admin.reassignments().await {
        // A user who manages only topics need not have permissions on the cluster.
        Err(error) if error.kind() == Kind::Denied => BTreeMap::new(),
        moving => moving?,
    };
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    let configs = settings(admin, view.topics.keys(), |name| Resource::Topic(name.to_string()));
    let topics = configs.await?.into_iter().map(|(name, config)| {
        let topic = &view.topics[name];
        // A partition that is moving has both its old and its new replicas. Only the new ones
        // count.
        let counts = topic.topic_partitions().zip(&topic.partitions).map(|(id, partition)| {
            let target =
                moving.get(&id).map(|to| to.replicas.len().saturating_sub(to.removing.len()));
            target.unwrap_or(partition.replicas.len())
        });
        let counts: BTreeSet<usize> = counts.collect();
        let replicas = counts.first().filter(|_| counts.len() == 1);
        let topic = Topic {
            partitions: topic.partitions.len().try_into().ok(),
            replicas: replicas.and_then(|count| (*count).try_into().ok()),
            config,
            is_internal: topic.internal,
        };
        (name.clone(), topic)
    });
    Ok(topics.collect())
}

async fn groups(
    admin: &Admin,
    wanted: Option<&BTreeMap<String, Values>>,
) -> Result<Option<BTreeMap<String, Values>>, Error> {
    let mut names: BTreeSet<String> =
        wanted.into_iter().flat_map(BTreeMap::keys).cloned().collect();
    match admin.config_resources(ConfigResourceKind::Group).await {
        Err(Error::Unsupported { .. }) if wanted.is_some() => {}
        Err(Error::Unsupported { .. }) => {
            print_note(
                "warning: the settings of groups are not exported, because the cluster cannot list them",
            );
            return Ok(None);
        }
        listed => names.extend(listed?),
    }
    settings(admin, names, |name| Resource::Group(name.clone())).await.map(Some)
}

async fn users(admin: &Admin) -> Result<BTreeMap<String, User>, Error> {
    let mut users = BTreeMap::new();
    for (name, credentials) in admin.describe_users(&[]).await? {
        let credentials = credentials?;
        let is_held = |hash: &ScramHash| credentials.iter().any(|(held, _)| held == hash);
        let mechanisms = ScramHash::ALL.into_iter().filter(is_held).collect();
        users.insert(name, User { mechanisms: Some(mechanisms), password: None });
    }
    Ok(users)
}

/// Returns all ACLs, or `None` if the cluster has no authorizer.
async fn acls(admin: &Admin) -> Result<Option<BTreeSet<Acl>>, Error> {
    match admin.describe_acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
        acls => Ok(Some(acls?.into_iter().collect())),
    }
}

async fn quotas(admin: &Admin) -> Result<BTreeMap<QuotaEntity, Values>, Error> {
    let quotas = admin.describe_quotas(&[]).await?.into_iter().map(|(mut entity, limits)| {
        entity.sort();
        (entity, limits.into_iter().map(|(key, limit)| (key, Some(limit.to_string()))).collect())
    });
    Ok(quotas.collect())
}
