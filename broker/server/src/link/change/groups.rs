//! Reads the groups and transactional ids of either cluster.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use client::admin::{
    Admin, GroupDescription, ListedGroup, ListedTransaction, TransactionDescription,
    TransactionFilter,
};
use futures::future::join_all;
use protocol::ErrorCode;

use crate::link::sources::LinkSource;

/// The number of groups or transactional ids that are handled concurrently.
pub(in crate::link) const CONCURRENT_MAX: usize = 32;

/// Returns the link's groups of all types, by name.
pub(in crate::link) async fn listed_groups(
    admin: &Admin,
    source: &LinkSource,
) -> Result<BTreeMap<String, ListedGroup>, Error> {
    let listed =
        admin.list_groups().await?.into_iter().filter(|group| source.groups.has(&group.group));
    Ok(listed.map(|group| (group.group.clone(), group)).collect())
}

/// Returns the link's groups. Share groups are left out, because they have no committed offsets.
pub(in crate::link) async fn link_groups(
    admin: &Admin,
    source: &LinkSource,
) -> Result<BTreeSet<String>, Error> {
    let listed = listed_groups(admin, source).await?.into_values();
    Ok(listed.filter(|group| !group.is_share()).map(|group| group.group).collect())
}

/// Returns the link's groups that have members, and that `is_wanted` selects.
pub(in crate::link) async fn active_groups(
    admin: &Admin,
    source: &LinkSource,
    is_wanted: fn(&ListedGroup) -> bool,
) -> Result<Vec<GroupDescription>, Error> {
    let mut listed = Vec::from_iter(listed_groups(admin, source).await?.into_values());
    listed.retain(|group| is_wanted(group) && group.state.as_deref() != Some("Empty"));
    let mut groups = Vec::new();
    for listed in listed.chunks(CONCURRENT_MAX) {
        let describing: Vec<_> =
            listed.iter().map(|group| Box::pin(admin.describe_any_group(&group.group))).collect();
        for described in join_all(describing).await {
            groups.extend(existing(described, ErrorCode::GroupIdNotFound)?);
        }
    }
    groups.retain(|group| !group.members.is_empty());
    Ok(groups)
}

/// Lists the transactional ids in these states, or all of them. A cluster before Kafka 3.0 cannot
/// list any.
async fn list_transactions(
    admin: &Admin,
    states: &[&str],
) -> Result<Vec<ListedTransaction>, Error> {
    let states = states.iter().map(ToString::to_string).collect();
    let filter = TransactionFilter { states, ..TransactionFilter::default() };
    match admin.list_transactions(&filter).await {
        Err(Error::Unsupported { .. }) => Ok(Vec::new()),
        listed => listed,
    }
}

/// Describes the transactional ids that [`list_transactions`] returns.
pub(in crate::link) async fn transactions(
    admin: &Admin,
    states: &[&str],
) -> Result<Vec<(String, TransactionDescription)>, Error> {
    let listed = list_transactions(admin, states).await?;
    let mut all = Vec::new();
    for listed in listed.chunks(CONCURRENT_MAX) {
        let describing: Vec<_> =
            listed.iter().map(|transaction| admin.describe_transaction(&transaction.id)).collect();
        let described = join_all(describing).await;
        for (one, described) in listed.iter().zip(described) {
            let described = existing(described, ErrorCode::TransactionalIdNotFound)?;
            all.extend(described.map(|described| (one.id.clone(), described)));
        }
    }
    Ok(all)
}

/// Tolerates an item that was deleted after it was listed.
fn existing<T>(described: Result<T, Error>, missing: ErrorCode) -> Result<Option<T>, Error> {
    match described {
        Err(error) if error.code() == Some(missing) => Ok(None),
        described => described.map(Some),
    }
}
