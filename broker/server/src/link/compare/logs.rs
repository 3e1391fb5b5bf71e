//! Compares the logs of both clusters: their ends, and the last batch that both should have.

use std::collections::BTreeMap;

use client::admin::Admin;
use client::cluster::ClusterView;
use client::consumer::Peek;
use client::{Cluster, Error};
use engine::controller::linked_topics;
use engine::link::{Check, Obstacle, have_diverged};
use engine::metadata::{Image, LinkedTopic};
use futures::future::join_all;
use protocol::Isolation;
use protocol::ids::{Offset, TopicPartition};
use protocol::link::{LinkAction, LinkState};

use crate::Broker;
use crate::link::change::groups::CONCURRENT_MAX;
use crate::link::change::observe::ends;
use crate::link::change::scope::{Scope, own_client, partitions_of};
use crate::link::sources::LinkSource;

/// A partition that both clusters have.
struct Pair {
    of: TopicPartition,
    here: Offset,
    source: Offset,
    is_stopped: bool,
}

/// Returns the obstacles in the logs of a link that is about to change its state.
pub(super) async fn compare(scope: &Scope, view: &ClusterView) -> Result<Vec<Obstacle>, Error> {
    let (state, link) = (scope.transition.from, scope.change.link.as_str());
    let partitions = shared_partitions(link, &scope.broker.image(), view, |_| true);
    let pairs = pairs(&scope.here, &scope.there, state, &partitions).await?;
    let mut found = Box::pin(differences(&scope.here, &scope.there, state, &pairs)).await?;
    if scope.change.action == LinkAction::Finish && state.is_copy() {
        let behind = pairs.iter().filter(|it| it.here < it.source);
        let behind =
            behind.map(|it| format!("{} (offsets {} to {})", it.of, it.here, it.source.get() - 1));
        found.extend(Obstacle::of(Check::Logs, "records have not been copied", behind, ""));
    }
    if scope.change.action == LinkAction::SwitchBack {
        found.extend(Box::pin(deleted_at_source(scope, &partitions)).await?);
    }
    Ok(found)
}

/// Returns the obstacle that the records are which only this cluster still has, unless their retention is over. A copy deletes what its
/// source has deleted.
async fn deleted_at_source(
    scope: &Scope,
    partitions: &BTreeMap<TopicPartition, bool>,
) -> Result<Option<Obstacle>, Error> {
    let (ours, theirs) = (
        scope.here.extents(partitions.keys()).await?,
        scope.there.extents(partitions.keys()).await?,
    );
    let (broker, cluster, mut lost) = (&scope.broker, scope.here.cluster(), Vec::new());
    for (of, extent) in &ours {
        let starts = extent.start.zip(theirs.get(of).and_then(|it| it.start));
        let Some((first, start)) = starts.filter(|(ours, theirs)| ours < theirs) else { continue };
        let last = Offset(start.get() - 1);
        let header = Box::pin(cluster.retrying(|| Peek::batch_header(cluster, of, last))).await?;
        let age_ms =
            header.map_or(0, |it| broker.date().get().saturating_sub(it.max_timestamp.get()));
        // The clusters have different segments, so retention does not delete the same records at the same time.
        let config = broker.partitions.resolve_topic(&broker.image(), &of.topic);
        if config.retention_bytes < 0 && !(0..=age_ms).contains(&config.retention_ms) {
            lost.push(format!("{of} (offsets {first} to {last})"));
        }
    }
    let remedy = "If you do not need them, delete them here too with `sapwood topic trim`.";
    Ok(Obstacle::of(
        Check::CopyBack,
        "the source has deleted records that would be deleted here",
        lost,
        remedy,
    ))
}

/// Returns the obstacles in the logs of the switched topics that are no longer copied back.
pub(in crate::link) async fn of_stopped_topics(
    broker: &Broker,
    source: &LinkSource,
    view: &ClusterView,
) -> Result<Vec<Obstacle>, Error> {
    let partitions =
        shared_partitions(&source.spec.name, &broker.image(), view, |it| it.stopped.is_some());
    if partitions.is_empty() {
        return Ok(Vec::new());
    }
    let (here, there) = (own_client(broker), Admin::new(source.cluster.clone()));
    let pairs = pairs(&here, &there, LinkState::Switched, &partitions).await?;
    differences(&here, &there, LinkState::Switched, &pairs).await
}

/// Returns the linked partitions that the source still has, each with true if its topic has stopped.
fn shared_partitions(
    link: &str,
    image: &Image,
    view: &ClusterView,
    is_wanted: impl Fn(&LinkedTopic) -> bool,
) -> BTreeMap<TopicPartition, bool> {
    let shared = linked_topics(link, image).filter(|(topic, linked)| {
        is_wanted(linked)
            && view.topics.get(&topic.name).is_some_and(|it| !linked.is_recreated_as(it.id))
    });
    let partitions = shared.flat_map(|(topic, linked)| {
        partitions_of(topic).into_iter().map(move |of| (of, linked.stopped.is_some()))
    });
    partitions.filter(|(of, _)| view.partition(of).is_some()).collect()
}

/// Reads the ends of the copy before those of the original, so that new records cannot make the copy appear longer.
async fn pairs(
    here: &Admin,
    there: &Admin,
    state: LinkState,
    partitions: &BTreeMap<TopicPartition, bool>,
) -> Result<Vec<Pair>, Error> {
    let names = Vec::from_iter(partitions.keys().cloned());
    let (copy, original) = if state.is_copy() { (here, there) } else { (there, here) };
    let copied = ends(copy, &names, Isolation::ReadUncommitted).await?;
    let written = ends(original, &names, Isolation::ReadUncommitted).await?;
    let (ours, theirs) = if state.is_copy() { (copied, written) } else { (written, copied) };
    let pair = |(of, is_stopped): (&TopicPartition, &bool)| {
        Some(Pair {
            of: of.clone(),
            here: *ours.get(of)?,
            source: *theirs.get(of)?,
            is_stopped: *is_stopped,
        })
    };
    Ok(partitions.iter().filter_map(pair).collect())
}

async fn differences(
    here: &Admin,
    there: &Admin,
    state: LinkState,
    pairs: &[Pair],
) -> Result<Vec<Obstacle>, Error> {
    let (ours, theirs) = (here.cluster(), there.cluster().with_own_lanes());
    let (mut diverged, mut unknown) = (Vec::new(), Vec::new());
    for pairs in pairs.chunks(CONCURRENT_MAX) {
        let comparing: Vec<_> =
            pairs.iter().map(|it| it.has_diverged(ours, &theirs, state)).collect();
        for (pair, outcome) in pairs.iter().zip(join_all(comparing).await) {
            let described = format!(
                "{} (it ends at {} here, and at {} at the source)",
                pair.of, pair.here, pair.source
            );
            match outcome? {
                Some(true) => diverged.push(described),
                None => unknown.push(described),
                Some(false) => {}
            }
        }
    }
    let (problem, remedy) = match state.is_copy() {
        true => (
            "the source has lost records that the copy has",
            "Wait until the copy is truncated or stopped.",
        ),
        false => (
            "another producer has written to the source",
            "Move it here, and copy its records if you need them.",
        ),
    };
    let doubt = "the last records of the source may be missing here, or were deleted since";
    let found = [
        Obstacle::of(Check::Logs, problem, diverged, remedy),
        Obstacle::of(
            Check::Logs,
            doubt,
            unknown,
            "Check that no producer has written there since the switch.",
        ),
    ];
    Ok(found.into_iter().flatten().collect())
}

impl Pair {
    /// Returns whether the copy has records that the original lacks, or `None` if nothing rules that out.
    async fn has_diverged(
        &self,
        ours: &Cluster,
        theirs: &Cluster,
        state: LinkState,
    ) -> Result<Option<bool>, Error> {
        let (copy, original) =
            if state.is_copy() { (self.here, self.source) } else { (self.source, self.here) };
        // A stopped copy is an obstacle in any case, and may not be readable.
        if copy > original || copy == Offset::ZERO || (self.is_stopped && state.is_copy()) {
            return Ok(Some(copy > original));
        }
        let last = Offset(copy.get() - 1);
        let header = async |cluster: &Cluster| {
            cluster.retrying(|| Peek::batch_header(cluster, &self.of, last)).await
        };
        let (ours, theirs) = (Box::pin(header(ours)).await?, Box::pin(header(theirs)).await?);
        // While a partition is copied, its leader checks the offset of every batch.
        let is_watched = !self.is_stopped || theirs.is_none();
        Ok(have_diverged(last, ours, theirs).or(is_watched.then_some(false)))
    }
}
