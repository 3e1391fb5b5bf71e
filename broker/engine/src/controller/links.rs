//! Links: their definitions and their states. [`crate::link`] has the preconditions that brokers
//! check.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};
use protocol::link::{LinkSpec, LinkState};

use super::ApiError;
use super::credentials::check_level;
use super::draft::Draft;
use crate::machine::Now;
use crate::metadata::codec::structs;
use crate::metadata::{
    Image, LeaderChange, Link, LinkRecord, LinkedTopic, LinkedTopicRecord, PartitionChangeRecord,
    Topic,
};

/// The maximum number of links. Each has its own tasks and connections on every broker.
const LINKS_MAX: usize = 16;

/// The highest epoch that a source may impose. The rest of the range is left for later changes of
/// the leader.
const EPOCH_MAX: LeaderEpoch = LeaderEpoch(1 << 30);

/// A reason for a stop that ends when the link selects the topic again.
pub const NOT_SELECTED: &str = "the link no longer selects the topic";

/// A reason for a stop that ends when the link's problem with access is resolved.
pub const NOT_ENFORCED: &str = "this cluster cannot enforce the permissions of the source";

/// A request to create a link, or to replace its definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutLink {
    /// The definition, which the broker has validated.
    pub spec: Arc<LinkSpec>,
    /// The id of the cluster that the broker has reached with this definition.
    pub source_cluster_id: Arc<str>,
    /// True if the link must not exist, false if it must.
    pub is_new: bool,
}

/// A request to switch a link: its copies begin to accept records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SwitchLink {
    /// The link as the broker has checked it.
    pub link: LinkVersion,
    /// For each of [`LinkVersion::topics`], the offsets at which both clusters' partitions end.
    pub ends: Vec<Vec<Offset>>,
}

/// A request to end a link. Its topics, ACLs and quotas stay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinishLink {
    /// The link as the broker has checked it.
    pub link: LinkVersion,
}

/// The version of a link on which a change is based. The change fails if the link has another one
/// by then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkVersion {
    /// The definition.
    pub spec: Arc<LinkSpec>,
    /// All topics, sorted by id, each with its [`LinkedTopic::since`].
    pub topics: Vec<(TopicId, TimestampMs)>,
}

impl LinkVersion {
    /// Returns the current version of a link.
    pub fn of(name: &str, image: &Image) -> Result<Self, ApiError> {
        let spec = Arc::new(find_link(name, image)?.spec.clone());
        let topics = image.links().topics_of(name).map(|(id, topic)| (id, topic.since));
        Ok(Self { spec, topics: topics.collect() })
    }

    fn check_current(&self, image: &Image) -> Result<(), ApiError> {
        if Self::of(&self.spec.name, image)? == *self {
            return Ok(());
        }
        let state = image.links().state(&self.spec.name);
        let message = format!("the link has changed during its checks, and is {state}; try again");
        Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
    }
}

/// A request to stop copying a topic. The stop is permanent, unless its reason is [`NOT_SELECTED`]
/// or [`NOT_ENFORCED`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StopLinkedTopic {
    /// The topic.
    pub topic: TopicId,
    /// The reason, for operators.
    pub reason: Arc<str>,
}

/// A request to keep the leader epochs of copied partitions above those of the source, or to raise
/// that of the schema registry's topic after a loss of records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaiseLeaderEpochs {
    /// The partitions, each with an epoch that its leader epoch must exceed. Ordinary partitions
    /// are skipped.
    pub partitions: Vec<((TopicId, PartitionIndex), LeaderEpoch)>,
}

structs! {
    PutLink { spec, source_cluster_id, is_new }
    SwitchLink { link, ends }
    FinishLink { link }
    LinkVersion { spec, topics }
    StopLinkedTopic { topic, reason }
    RaiseLeaderEpochs { partitions }
}

pub(super) fn put(request: PutLink, draft: &mut Draft) -> Result<(), ApiError> {
    let PutLink { spec, source_cluster_id, is_new } = request;
    let image = draft.image();
    let name = Arc::<str>::from(spec.name.as_str());
    check_level(draft, "links")?;
    if is_new {
        check_new(&name, image)?;
    } else {
        let existing = find_link(&name, image)?;
        if existing.source_cluster_id != source_cluster_id {
            return Err(invalid(format!(
                "link {name:?} copies from cluster {}, not from {source_cluster_id}; create another link for that cluster",
                existing.source_cluster_id
            )));
        }
    }
    let link = Link { spec: Arc::unwrap_or_clone(spec), source_cluster_id };
    draft.add(LinkRecord { name, link: Some(Arc::new(link)) });
    Ok(())
}

fn check_new(name: &str, image: &Image) -> Result<(), ApiError> {
    if image.links().get(name).is_some() {
        let message = format!("link {name:?} already exists");
        return Err(ApiError::new(ErrorCode::DuplicateResource, message));
    }
    if image.links().iter().count() >= LINKS_MAX {
        let message = format!("a cluster may have at most {LINKS_MAX} links; finish one first");
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    Ok(())
}

pub(super) fn switch(now: Now, request: &SwitchLink, draft: &mut Draft) -> Result<(), ApiError> {
    let image = draft.image().clone();
    let name = request.link.spec.name.as_str();
    request.link.check_current(&image)?;
    check_can_switch(name, &image)?;
    let topics = Vec::from_iter(linked_topics(name, &image));
    let counts = topics.iter().map(|(topic, _)| topic.partitions.len());
    if !counts.eq(request.ends.iter().map(Vec::len)) {
        let message = "the link has copied new partitions during its checks; try again";
        return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
    }
    for (topic, copy) in &topics {
        if let Some(reason) = &copy.stopped {
            return Err(invalid(format!("topic {} has stopped: {reason}", topic.name)));
        }
    }
    for ((topic, copy), ends) in topics.iter().zip(&request.ends) {
        // The time identifies the state, so it must increase even if the clock has gone back.
        let since = now.wall.max(TimestampMs(copy.since.get().saturating_add(1)));
        let state = LinkState::Switched;
        let switched =
            LinkedTopic { state, since, switch_offsets: ends.clone(), ..(*copy).clone() };
        draft.add(LinkedTopicRecord { topic_id: topic.id, topic: switched });
    }
    // The partition changes come last, because a log entry may be split before any of them.
    for (topic, _) in topics {
        bump_leader_epochs(topic, draft);
    }
    Ok(())
}

/// Checks that a link is still copying, and has topics, which store its state.
pub fn check_can_switch(name: &str, image: &Image) -> Result<(), ApiError> {
    if image.links().topics_of(name).next().is_none() {
        return Err(invalid("the link has no topics yet".into()));
    }
    if !image.links().state(name).is_copy() {
        return Err(invalid("the link is switched already; it can only finish".into()));
    }
    Ok(())
}

pub(super) fn finish(request: &FinishLink, draft: &mut Draft) -> Result<(), ApiError> {
    let image = draft.image().clone();
    let name = request.link.spec.name.as_str();
    request.link.check_current(&image)?;
    draft.add(LinkRecord { name: name.into(), link: None });
    let copies = linked_topics(name, &image).filter(|(_, linked)| linked.state.is_copy());
    for (topic, _) in copies {
        bump_leader_epochs(topic, draft);
        if *topic.name == *TopicName::SCHEMAS {
            // The source may have assigned schema ids that the copy lacks. The jump of the leader
            // epoch makes the registry skip them.
            for (index, partition) in topic.numbered() {
                raise_epoch(topic.id, index, partition.unused_epoch(), draft);
            }
        }
    }
    Ok(())
}

/// Returns the topics of a link, sorted by id.
pub fn linked_topics<'a>(
    link: &'a str,
    image: &'a Image,
) -> impl Iterator<Item = (&'a Arc<Topic>, &'a LinkedTopic)> {
    let linked = image.links().topics_of(link);
    linked.filter_map(|(id, linked)| Some((image.topics().by_id(id)?, linked)))
}

/// Returns whether the topic was a running copy, and is now stopped.
pub(super) fn stop_topic(request: StopLinkedTopic, draft: &mut Draft) -> bool {
    let Some(existing) = draft.image().links().topic(request.topic) else { return false };
    if !existing.state.is_copy() || existing.stopped.is_some() {
        return false;
    }
    let topic = LinkedTopic { stopped: Some(request.reason), ..existing.clone() };
    draft.add(LinkedTopicRecord { topic_id: request.topic, topic });
    true
}

/// Rejects the deletion of a linked topic, unless it is a stopped copy. If the source still has the
/// topic, the link then copies it again.
pub(super) fn check_deletable(topic: &Topic, image: &Image) -> Result<(), ApiError> {
    let Some(linked) = image.links().topic(topic.id) else { return Ok(()) };
    let advice = match linked.state {
        LinkState::Copying if linked.stopped.is_some() => return Ok(()),
        LinkState::Copying => {
            "exclude the topic from the link, or finish the link, before you delete it"
        }
        LinkState::Switched => "finish the link before you delete it",
    };
    Err(refuse_local_change(topic, advice, image))
}

pub(super) fn raise_epochs(request: &RaiseLeaderEpochs, draft: &mut Draft) -> Result<(), ApiError> {
    let mut outcome = Ok(());
    for ((id, index), above) in &request.partitions {
        if *above > EPOCH_MAX {
            outcome =
                Err(invalid(format!("leader epoch {above} exceeds the maximum of {EPOCH_MAX}")));
        } else if draft.image().links().is_copy(*id) || is_registry_partition(*id, draft.image()) {
            raise_epoch(*id, *index, *above, draft);
        }
    }
    outcome
}

fn is_registry_partition(id: TopicId, image: &Image) -> bool {
    image.topics().by_id(id).is_some_and(|topic| image.is_registry_topic(&topic.name))
}

/// Starts a new leader epoch in every partition, so that its leader takes the role that the topic's
/// new state requires.
fn bump_leader_epochs(topic: &Topic, draft: &mut Draft) {
    for (index, partition) in topic.numbered() {
        raise_epoch(topic.id, index, partition.leader_epoch, draft);
    }
}

/// Makes the leader epoch of a partition exceed `above`. The leader stays the same.
pub(super) fn raise_epoch(
    id: TopicId,
    index: PartitionIndex,
    above: LeaderEpoch,
    draft: &mut Draft,
) {
    let partition = draft.image().topics().by_id(id).and_then(|topic| topic.partition(index));
    if let Some(partition) = partition.filter(|partition| partition.leader_epoch <= above) {
        let epoch = LeaderEpoch(above.get().saturating_add(1));
        let leader = Some(LeaderChange { leader: partition.leader, epoch });
        let change = PartitionChangeRecord { leader, ..partition.next_change(id, index) };
        draft.add(change);
    }
}

/// Returns the link with this name.
pub fn find_link<'a>(name: &str, image: &'a Image) -> Result<&'a Arc<Link>, ApiError> {
    image.links().get(name).ok_or_else(|| {
        ApiError::new(ErrorCode::ResourceNotFound, format!("link {name:?} does not exist"))
    })
}

/// Rejects a local change to a topic that a link manages. `what` names the change, as in "add
/// partitions", and `remedy` names the command that allows it.
pub fn check_unlinked(
    topic: &Topic,
    what: &str,
    remedy: &str,
    image: &Image,
) -> Result<(), ApiError> {
    let Some(linked) = image.links().topic(topic.id) else { return Ok(()) };
    let source = image.links().get(&linked.link).map_or("", |link| link.spec.bootstrap.as_str());
    let advice = if linked.state.is_copy() {
        format!("{what} at its source ({source}), or {remedy} the link first")
    } else {
        format!("finish the link before you {what}")
    };
    Err(refuse_local_change(topic, &advice, image))
}

/// Returns the error for a local change to a linked topic.
fn refuse_local_change(topic: &Topic, advice: &str, image: &Image) -> ApiError {
    let link = image.links().topic(topic.id).map_or("", |linked| &*linked.link);
    let message = format!("topic {} belongs to link {link:?}: {advice}", topic.name);
    ApiError::new(ErrorCode::PolicyViolation, message)
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
