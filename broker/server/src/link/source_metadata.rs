//! The topics, settings, ACLs and quotas of a source at one moment. The link copies them, and
//! compares this cluster with them.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::cluster::{ClusterView, TopicSelection};
use engine::controller::{SourceTopic, linked_topics};
use engine::link::{Check, FailedPrecondition};
use engine::metadata::Image;

use super::LinkManager;
use super::change::fence;
use super::security::{self, SourceSecurity};
use super::sources::LinkSource;
use super::topics;

const WIDER_ACCESS: &str = "Change that, or set link.allow.wider.access=true on all brokers.";
const CHANGED: &str = "Before the switch, wait until the link has noticed that. Afterwards, only `finish --force` ends the link.";
const NOT_COPIED: &str = "Before the switch, wait until the link has copied them. Otherwise, exclude them from the link.";

/// The metadata of a source.
#[derive(Debug)]
pub(super) struct SourceMetadata {
    pub(super) view: Arc<ClusterView>,
    /// The topics that the link selects, sorted by name.
    pub(super) topics: Vec<SourceTopic>,
    /// The selected topics whose configuration is not readable, each with the error.
    unreadable: Vec<String>,
    pub(super) security: SourceSecurity,
}

impl SourceMetadata {
    /// Reads the source. The error says why that has failed.
    pub(super) async fn read(manager: &LinkManager, source: &LinkSource) -> Result<Self, String> {
        let view = source.cluster.refresh(TopicSelection::All).await;
        let view = view.map_err(|error| format!("cannot read the source's metadata: {error}"))?;
        // A link that is being created has no source yet to compare with.
        if manager.node.image().links().get(&source.spec.name).is_some() {
            manager.check_source(source, &view)?;
        }
        let result = Box::pin(topics::read(manager, source, &view)).await;
        let (topics, unreadable) =
            result.map_err(|error| format!("cannot read the source's topics: {error}"))?;
        let security = Box::pin(security::read(manager, source, &view)).await;
        let security =
            security.map_err(|error| format!("cannot read the source's ACLs: {error}"))?;
        Ok(Self { view, topics, unreadable, security })
    }

    /// Returns the differences between the source and this cluster.
    pub(super) fn failed_preconditions(
        &self,
        manager: &LinkManager,
        source: &LinkSource,
    ) -> Vec<FailedPrecondition> {
        let image = manager.node.image();
        let link = source.spec.name.as_str();
        let unenforced = self.security.authorizer.why_unenforced(&manager.node.config());
        let unenforced =
            unenforced.map(|reason| FailedPrecondition::new(Check::Access, reason, WIDER_ACCESS));
        let names = self.topics.iter().map(|topic| topic.name.as_str());
        let grants = self.security.local_grants(manager, source, &names);
        let grants = FailedPrecondition::of(
            Check::Access,
            "this cluster allows what the source does not",
            grants.iter().map(ToString::to_string),
            "Delete these ACLs, create them at the source too, or set link.allow.wider.access=true on all brokers.",
        );
        let found = [unenforced, grants].into_iter().chain(self.topic_differences(link, &image));
        found
            .chain(self.setting_differences(link, &image))
            .chain([stopped(link, &image), self.stale_fence(link, &image)])
            .flatten()
            .collect()
    }

    /// Finds the topics that an interrupted switch has left fenced.
    fn stale_fence(&self, link: &str, image: &Image) -> Option<FailedPrecondition> {
        let mut fenced = Vec::new();
        for (topic, linked) in linked_topics(link, image) {
            if linked.state.is_copy() && self.security.fenced.contains(topic.name.as_str()) {
                fenced.push(topic.name.to_string());
            }
        }
        let problem = "the fence of an unfinished switch denies writes at the source";
        FailedPrecondition::of(Check::Switched, problem, fenced, fence::REMOVAL)
    }

    fn topic_differences(&self, link: &str, image: &Image) -> [Option<FailedPrecondition>; 4] {
        let mut ours: BTreeMap<_, _> = linked_topics(link, image)
            .map(|(topic, linked)| (&topic.name, (topic, linked)))
            .collect();
        let mut missing = self.unreadable.clone();
        let mut taken = Vec::new();
        let mut changed = Vec::new();
        for SourceTopic { name, source_id, partitions, .. } in &self.topics {
            match ours.remove(name) {
                None if image.topic(name).is_some() => taken.push(name.to_string()),
                None => missing.push(name.to_string()),
                Some((_, linked)) if linked.stopped.is_some() => {}
                Some((_, linked)) if linked.is_recreated_as(*source_id) => {
                    changed.push(format!("{name} (recreated)"));
                }
                Some((topic, _)) if usize::try_from(*partitions) != Ok(topic.partitions.len()) => {
                    changed.push(format!("{name} ({partitions} partitions)"));
                }
                Some(_) => {}
            }
        }
        // After the switch, this cluster loses nothing if the source deletes a topic.
        ours.retain(|name, (_, linked)| {
            let is_copied = linked.state.is_copy() && linked.stopped.is_none();
            is_copied && !self.view.topics.contains_key(*name)
        });
        [
            FailedPrecondition::of(
                Check::Topics,
                "topics of the source have no copy",
                missing,
                NOT_COPIED,
            ),
            FailedPrecondition::of(
                Check::Topics,
                "topics of the source are not copied, because other topics here have their names",
                taken,
                "Delete the topics here, or exclude them from the link.",
            ),
            FailedPrecondition::of(
                Check::Topics,
                "topics have changed at the source",
                changed,
                CHANGED,
            ),
            FailedPrecondition::of(
                Check::Topics,
                "the source does not list topics",
                ours.keys().map(ToString::to_string),
                "",
            ),
        ]
    }

    fn setting_differences(&self, link: &str, image: &Image) -> [Option<FailedPrecondition>; 2] {
        let is_running = |topic: &&SourceTopic| {
            let linked = image.topic(&topic.name).and_then(|target| image.links().topic(target.id));
            linked.is_some_and(|linked| *linked.link == *link && linked.stopped.is_none())
        };
        let running = self.topics.iter().filter(is_running);
        let settings = running.flat_map(|topic| topics::differing_keys(topic, image));
        let remedy = "Wait until the link has copied them.";
        let items = self.security.differing_items(link, image);
        [
            FailedPrecondition::of(Check::Settings, "settings differ", settings, remedy),
            FailedPrecondition::of(
                Check::Settings,
                "ACLs or quotas differ",
                items.map(|item| item.to_string()),
                remedy,
            ),
        ]
    }
}

/// Returns a failed precondition that lists the stopped topics of a link, if it has any.
pub(super) fn stopped(link: &str, image: &Image) -> Option<FailedPrecondition> {
    let topics = linked_topics(link, image).filter_map(|(topic, linked)| {
        Some(format!("{} ({})", topic.name, linked.stopped.as_ref()?))
    });
    let remedy = "Remove the cause, or delete these copies.";
    FailedPrecondition::of(Check::Topics, "copies have stopped", topics, remedy)
}
