//! The background work of joined and switched links. It only runs while a link exists.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::admin::Admin;
use engine::controller::{ChangeLinkState, LinkVersion, linked_topics};
use engine::link::Transition;
use engine::switch::HOLD_MAX;
use protocol::ids::TopicName;
use protocol::link::LinkState;
use tokio::time::{Instant, sleep};

use super::change::fence;
use super::change::handover::{EqualOffsets, Mode, copy_offsets, has_members};
use super::change::scope::{own_client, partitions_of};
use super::copy_back;
use crate::Broker;

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval at which group offsets are copied back.
const OFFSETS_INTERVAL: Duration = Duration::from_secs(5);
/// The age at which a hold has been abandoned, because the broker that ran the switch has stopped.
const HOLD_EXPIRY: Duration = HOLD_MAX.saturating_add(Duration::from_secs(5));

/// Runs until it is aborted.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut images = broker.controller.subscribe();
    while images.wait_for(|image| !image.links().is_empty()).await.is_ok() {
        let ended = async { images.wait_for(|image| image.links().is_empty()).await.is_err() };
        tokio::select! {
            biased;
            // The last image of a failed node still has the link, so the loop would spin.
            has_failed = ended => if has_failed { return },
            () = expire_holds(&broker) => {}
            () = Box::pin(remove_stale_fences(&broker)) => {}
            () = Box::pin(learn_versions(&broker)) => {}
            () = Box::pin(copy_back::run(&broker)) => {}
            () = Box::pin(copy_offsets_back(&broker)) => {}
        }
        broker.links.switching.ledgers.lock().clear();
        broker.links.switching.stale_fences.lock().clear();
    }
}

/// Ends abandoned holds. Every broker tries, and the controller accepts the first request.
async fn expire_holds(broker: &Broker) {
    let mut first_seen: Option<(LinkVersion, Instant)> = None;
    loop {
        sleep(INTERVAL).await;
        let image = broker.image();
        let held = image.links().moved().and_then(|(link, state)| {
            Some((LinkVersion::of(link, &image).ok()?, Transition::holding_in(state)?.from))
        });
        let Some((version, before)) = held else { continue };
        first_seen.take_if(|(seen, _)| *seen != version);
        if first_seen.get_or_insert_with(|| (version.clone(), Instant::now())).1.elapsed()
            < HOLD_EXPIRY
        {
            continue;
        }
        let link = version.spec.name.clone();
        if matches!(
            broker.controller.submit(ChangeLinkState { link: version, to: before }).await,
            Ok(Ok(()))
        ) && let Ok(source) = broker.link_source(&link)
        {
            source.report(format!("a switch was abandoned; the link is {before} again"));
        }
        if before == LinkState::Joined {
            let names = linked_topics(&link, &image).map(|(topic, _)| topic.name.clone());
            broker.links.switching.stale_fences.lock().extend(names);
        }
    }
}

/// Removes the fences that switches have left behind. A topic that is in a hold waits for its outcome.
async fn remove_stale_fences(broker: &Broker) {
    loop {
        sleep(INTERVAL).await;
        let links: Vec<_> = broker.image().links().iter().map(|it| it.spec.name.clone()).collect();
        for link in links {
            let Ok(source) = broker.link_source(&link) else { continue };
            let (image, mut due) = (broker.image(), BTreeSet::<TopicName>::new());
            broker.links.switching.stale_fences.lock().retain(|name| {
                let linked = image.topic(name).and_then(|topic| image.links().topic(topic.id));
                let Some(linked) = linked else { return false };
                if *linked.link == *link && linked.state.follows_source() {
                    due.insert(name.clone());
                }
                linked.state != LinkState::Switched
            });
            let problem = match due.is_empty() {
                true => None,
                false => Box::pin(fence::remove(broker, &source, &due)).await.err(),
            };
            source.set_problems("removing the fence", problem.into_iter().collect());
        }
    }
}

/// Learns the API versions of a joined source before the first client needs them.
async fn learn_versions(broker: &Broker) {
    let mut images = broker.controller.subscribe();
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        let joined =
            broker.links.switching.coordination(&image).filter(|it| it.state.is_forwarded());
        // With a single link, the versions are known by the time it is joined.
        let first = || image.links().iter().next().map(|it| Arc::from(it.spec.name.as_str()));
        let link: Option<Arc<str>> = joined.map(|it| it.link).or_else(first);
        if let Some(Ok(source)) = link.map(|link| broker.link_source(&link))
            && let Ok(connection) = source.cluster.any().await
        {
            *broker.links.switching.source_versions.lock() = Some(connection.versions().clone());
        }
        if let Ok(Err(_)) = tokio::time::timeout(OFFSETS_INTERVAL, images.changed()).await {
            return;
        }
    }
}

/// Copies the group offsets of switched topics to the source. The active broker with the lowest id does this.
async fn copy_offsets_back(broker: &Broker) {
    // Only one link at a time is switched.
    let (mut here, equal) = (None, EqualOffsets::default());
    loop {
        sleep(OFFSETS_INTERVAL).await;
        let image = broker.image();
        let is_first = image.brokers().active().next().is_some_and(|it| it.id == broker.node_id);
        let links: Vec<String> = image.links().iter().map(|it| it.spec.name.clone()).collect();
        if !is_first || links.iter().all(|link| image.links().state(link) != LinkState::Switched) {
            equal.lock().clear();
        }
        for link in links {
            let Ok(source) = broker.link_source(&link) else { continue };
            // A switch back waits for this lock, so that this round cannot overwrite the offsets that it hands over.
            let _round = source.offsets.lock().await;
            let (image, mut failures) = (broker.image(), Vec::new());
            if is_first && image.links().state(&link) == LinkState::Switched {
                let partitions: Vec<_> =
                    linked_topics(&link, &image).flat_map(|it| partitions_of(it.0)).collect();
                let here: &Admin = here.get_or_insert_with(|| own_client(broker));
                let there = Admin::new(source.cluster.clone());
                let copying =
                    copy_offsets(here, &there, &source, &partitions, &there, Mode::Follow(&equal));
                failures = Box::pin(copying).await;
            }
            // The members from before the switch stay in the source's groups until their sessions expire.
            failures.retain(|error| !has_members(error));
            let problems =
                failures.iter().map(|error| format!("cannot copy offsets back: {error}"));
            source.set_problems("copying offsets back", problems.collect());
        }
    }
}
