//! Reads the groups and transactional ids of either cluster.

use std::collections::BTreeSet;

use client::Error;
use client::admin::{
    Admin, GroupDescription, ListedTransaction, TransactionDescription, TransactionFilter,
};
use futures::future::join_all;
use protocol::ErrorCode;

use crate::node::links::LinkSource;

/// The number of groups or transactional ids that are handled concurrently.
pub(in crate::link) const CONCURRENT_MAX: usize = 32;

/// Returns the link's groups. Share groups are left out, because they have no committed offsets.
pub(in crate::link) async fn link_groups(
    admin: &Admin,
    source: &LinkSource,
) -> Result<BTreeSet<String>, Error> {
    let listed = admin.list_groups().await?.into_iter();
    let names = listed.filter(|it| it.group_type.as_deref() != Some("share")).map(|it| it.group);
    Ok(names.filter(|name| source.groups.has(name)).collect())
}

/// Returns the link's groups that have members.
pub(in crate::link) async fn active_groups(
    admin: &Admin,
    source: &LinkSource,
) -> Result<Vec<GroupDescription>, Error> {
    let mut listed = admin.list_groups().await?;
    listed.retain(|it| source.groups.has(&it.group) && it.state.as_deref() != Some("Empty"));
    let names: Vec<[&str; 1]> = listed.iter().map(|it| [it.group.as_str()]).collect();
    let mut groups = Vec::new();
    for names in names.chunks(CONCURRENT_MAX) {
        let describing: Vec<_> = names.iter().map(|name| admin.describe_groups(name)).collect();
        for described in join_all(describing).await {
            for (_, group) in described? {
                groups.extend(existing(group, ErrorCode::GroupIdNotFound)?);
            }
        }
    }
    groups.retain(|group| !group.members.is_empty());
    Ok(groups)
}

/// Lists the transactional ids in these states, or all of them. A cluster before Kafka 3.0 cannot list any.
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
    let (listed, mut all) = (list_transactions(admin, states).await?, Vec::new());
    for listed in listed.chunks(CONCURRENT_MAX) {
        let describing: Vec<_> =
            listed.iter().map(|it| admin.describe_transaction(&it.id)).collect();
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
