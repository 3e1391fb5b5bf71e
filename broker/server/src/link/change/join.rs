//! Join and leave: start and stop forwarding clients to the source.

use std::collections::BTreeSet;
use std::time::Duration;

use client::Error;
use client::admin::{ConfigEntry, ListedTransaction, Resource};
use config::selects_old_format;
use engine::controller::{ApiError, ChangeLinkState};
use engine::switch::list;
use protocol::ErrorCode;
use protocol::ids::TopicPartition;
use protocol::link::{LinkCheck, LinkState};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::check;
use super::groups::{active_groups, list_transactions};
use super::scope::{Scope, linked_partitions};
use crate::link::peer::{PeerRequest, Report};
use crate::link::topics::TOPICS_PER_REQUEST;
use crate::node::links::switching::RELAY_PREFIX;

/// The maximum time to wait until all brokers have seen a change.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(20);
const PROPAGATION_BACKOFF: Duration = Duration::from_millis(500);

pub(super) async fn join(scope: Scope) -> Result<Vec<LinkCheck>, ApiError> {
    let producer_ids_from = scope.producer_ids_from().await.map_err(unavailable)?;
    let mut checks = vec![source_formats(&scope).await.map_err(unavailable)?];
    if scope.moves_coordinators() {
        checks.extend(local_clients(&scope).await.map_err(unavailable)?);
    }
    let request = scope.request(scope.versions(|_| true), LinkState::Joined);
    apply(&scope, ChangeLinkState { producer_ids_from, ..request }, checks).await
}

pub(super) async fn leave(scope: Scope) -> Result<Vec<LinkCheck>, ApiError> {
    let mut checks = Vec::new();
    if scope.moves_coordinators() && !scope.change.force {
        let groups = active_groups(&scope.there, &scope.source).await.map_err(unavailable)?;
        let members = groups.iter().flat_map(|group| {
            let ids = group.members.iter().filter_map(|it| it.client_id.strip_prefix(RELAY_PREFIX));
            ids.map(move |id| format!("client \"{id}\" in group \"{}\"", group.group))
        });
        let problem = list(members).map(|members| {
            format!("these members would form a second group here: {members}. Move them back to the source first.")
        });
        checks.push(check("no group member is connected through this cluster", problem));
    }
    apply(&scope, scope.request(scope.versions(|_| true), LinkState::Copying), checks).await
}

/// Checks that the source stores forwarded batches unchanged. With an old format, it would reject idempotent producers and headers, and a
/// switch could not tell forwarded records from those of a direct writer.
async fn source_formats(scope: &Scope) -> Result<LinkCheck, Error> {
    let is_old = |entry: &ConfigEntry| {
        entry.value.as_deref().is_some_and(|value| selects_old_format(&entry.name, value))
    };
    let mut old = Vec::new();
    for topics in scope.topics.chunks(TOPICS_PER_REQUEST) {
        let resources: Vec<Resource> =
            topics.iter().map(|(topic, _)| Resource::Topic(topic.name.to_string())).collect();
        let describe = || scope.there.describe_configs(&resources);
        for (resource, entries) in scope.source.cluster.retrying(describe).await? {
            if entries?.iter().any(is_old) {
                old.push(resource.to_string());
            }
        }
    }
    let problem = list(old.into_iter()).map(|topics| {
        format!("message.format.version is below 0.11 for {topics}. Raise it at the source, or join only the other topics with --topic.")
    });
    Ok(check("the source writes message format 2", problem))
}

/// Checks that joining takes no group or transactional id away from clients that use this cluster already.
async fn local_clients(scope: &Scope) -> Result<Vec<LinkCheck>, Error> {
    let groups = active_groups(&scope.here, &scope.source).await?;
    let groups = list(groups.iter().map(|it| format!("\"{}\"", it.group))).map(|groups| {
        format!("the source would coordinate these groups: {groups}. Stop their members, or exclude them from the link.")
    });
    let known = list_transactions(&scope.there, &[]).await?;
    let ids = local_transactions(scope, known).await?;
    Ok(vec![check("none of the link's groups has members here", groups), ids])
}

/// Checks that a switch back takes no group or transactional id away from topics that stay here.
pub(super) async fn check_switch_back(scope: &Scope) -> Result<Vec<LinkCheck>, ApiError> {
    let switched =
        linked_partitions(&scope.broker, &scope.change.link, |it| it == LinkState::Switched);
    let known = match switched.len() > scope.partitions().len() {
        // Any id may write to the topics that stay.
        true => Vec::new(),
        false => list_transactions(&scope.there, &[]).await.map_err(unavailable)?,
    };
    let ids = local_transactions(scope, known).await.map_err(unavailable)?;
    let groups = active_groups(&scope.here, &scope.source).await.map_err(unavailable)?;
    let image = scope.broker.image();
    let is_outside = |of: &TopicPartition| {
        let linked = image.topic(&of.topic).and_then(|topic| image.links().topic(topic.id));
        linked.is_none_or(|linked| *linked.link != *scope.change.link)
    };
    let groups = groups.iter().filter(|group| {
        group.members.iter().any(|member| member.assignment.iter().any(is_outside))
    });
    let groups = list(groups.map(|it| format!("\"{}\"", it.group))).map(|groups| {
        format!("the source would coordinate these groups: {groups}. Stop their members, or exclude them from the link.")
    });
    Ok(vec![check("none of the link's groups reads a topic outside the link", groups), ids])
}

/// Checks that this cluster has no transactional ids but the `known` ones.
async fn local_transactions(
    scope: &Scope,
    known: Vec<ListedTransaction>,
) -> Result<LinkCheck, Error> {
    let ours = list_transactions(&scope.here, &[]).await?;
    let known: BTreeSet<String> = known.into_iter().map(|it| it.id).collect();
    let ours = ours.iter().filter(|it| !known.contains(&it.id));
    let problem = list(ours.map(|it| format!("\"{}\"", it.id))).map(|ids| {
        format!("the source would coordinate these ids, which could then only write to joined topics: {ids}")
    });
    Ok(check("no transactional id depends on this cluster", problem))
}

async fn apply(
    scope: &Scope,
    request: ChangeLinkState,
    checks: Vec<LinkCheck>,
) -> Result<Vec<LinkCheck>, ApiError> {
    if !scope.change.dry_run && checks.iter().all(|check| check.passed) {
        let (topics, state) = (request.topics.len(), request.to);
        scope.broker.controller.submit(request).await??;
        info!(link = scope.change.link.as_str(), topics, %state, "changed the state of linked topics");
        Box::pin(await_brokers(scope)).await;
    }
    Ok(checks)
}

/// Waits until every active broker has seen the change. One that has not seen a join rejects records with an error that is not retried.
async fn await_brokers(scope: &Scope) {
    let (image, mut topics) = (scope.broker.image(), Vec::new());
    for (topic, _) in &scope.topics {
        topics.extend(image.links().topic(topic.id).map(|linked| (topic.id, linked.since)));
    }
    let request = PeerRequest::Report(Report { topics, drains: false });
    let confirming = async {
        while scope.call_all(&request).await.is_err() {
            sleep(PROPAGATION_BACKOFF).await;
        }
    };
    if timeout(PROPAGATION_TIMEOUT, confirming).await.is_err() {
        warn!(
            link = scope.change.link.as_str(),
            "some brokers have not confirmed the new state of linked topics"
        );
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn unavailable(error: Error) -> ApiError {
    ApiError::new(ErrorCode::BrokerNotAvailable, format!("cannot run the checks: {error}"))
}
