//! Links: their definitions, and the states of their topics. [`LinkState`] lists the legal transitions.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName};
use protocol::link::{LinkSpec, LinkState};

use super::credentials::check_level;
use super::draft::Draft;
use super::{ApiError, topics};
use crate::machine::Now;
use crate::metadata::codec::structs;
use crate::metadata::{
    Image, LINK_VERSION, LeaderChange, Link, LinkRecord, LinkedTopic, LinkedTopicRecord,
    PartitionChangeRecord, ProducerIdsRecord, Topic, TopicRef,
};

/// The maximum number of links. Each has its own tasks and connections on every broker.
const LINKS_MAX: usize = 16;

/// The highest epoch that a source may impose. The rest of the range is left for later changes of the leader.
const EPOCH_MAX: LeaderEpoch = LeaderEpoch(1 << 30);

/// The only reason for a stop that an operator can undo, by selecting the topic again.
pub const NOT_SELECTED: &str = "the link no longer selects the topic";

/// The lowest producer id that a cluster assigns once it has a link. A copied log knows the source's producers, and would mistake a local
/// producer with the same id for one of them. A switch raises the limit further, but a link may also end without one.
pub(super) const LINKED_PRODUCER_IDS_FROM: ProducerId = ProducerId(1 << 39);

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

/// A request to change the state of linked topics. Either all of them change, or none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeLinkState {
    /// The name of the link.
    pub link: Arc<str>,
    /// The topics, each with the [`LinkedTopic::since`] on which the request is based. The request fails if a topic has changed since.
    pub topics: Vec<(TopicId, TimestampMs)>,
    /// The new state.
    pub to: LinkState,
    /// The lowest producer id that the cluster may assign from now on.
    pub producer_ids_from: Option<ProducerId>,
    /// True if the request assumes that other topics of the link are joined, false if it assumes that none are. This determines
    /// whether groups move with the topics. A request that only ends a hold assumes nothing.
    pub others_are_joined: Option<bool>,
}

/// A request to end a link. Its topics, ACLs and quotas stay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinishLink {
    /// The name of the link.
    pub link: Arc<str>,
    /// True to end it even if some topics have not been switched.
    pub force: bool,
    /// True to validate the request without applying it.
    pub validate_only: bool,
}

/// A request to stop copying a topic. The stop is permanent, unless its reason is [`NOT_SELECTED`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StopLinkedTopic {
    /// The topic.
    pub topic: TopicId,
    /// The reason, for operators.
    pub reason: Arc<str>,
}

/// A request to keep the leader epochs of copied partitions above those of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaiseLeaderEpochs {
    /// The partitions, each with an epoch that its leader epoch must exceed. Ordinary partitions are skipped.
    pub partitions: Vec<((TopicId, PartitionIndex), LeaderEpoch)>,
}

structs! {
    PutLink { spec, source_cluster_id, is_new }
    ChangeLinkState { link, topics, to, producer_ids_from, others_are_joined }
    FinishLink { link, force, validate_only }
    StopLinkedTopic { topic, reason }
    RaiseLeaderEpochs { partitions }
}

pub(super) fn put(request: PutLink, draft: &mut Draft) -> Result<(), ApiError> {
    let PutLink { spec, source_cluster_id, is_new } = request;
    let (image, name) = (draft.image(), Arc::<str>::from(spec.name.as_str()));
    check_level(draft, "links")?;
    if image.features().level(LINK_VERSION) == 0 {
        return Err(invalid(format!("feature {LINK_VERSION} is disabled")));
    }
    let producer_ids_from = if is_new {
        check_new(&name, image)?;
        LINKED_PRODUCER_IDS_FROM
    } else {
        let held = find_link(&name, image)?;
        if held.source_cluster_id != source_cluster_id {
            return Err(invalid(format!(
                "link {name:?} copies from cluster {}, not from {source_cluster_id}; create another link for that cluster",
                held.source_cluster_id
            )));
        }
        held.producer_ids_from
    };
    let link = Link { spec: Arc::unwrap_or_clone(spec), source_cluster_id, producer_ids_from };
    reserve_producer_ids(&link, producer_ids_from, draft);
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

pub(super) fn change_state(
    now: Now,
    request: &ChangeLinkState,
    draft: &mut Draft,
) -> Result<(), ApiError> {
    let link = Arc::clone(find_link(&request.link, draft.image())?);
    check_others(request, draft.image())?;
    draft.attempt(false, |draft| {
        if let Some(first) = request.producer_ids_from {
            reserve_producer_ids(&link, first, draft);
        }
        let mut reversed = Vec::new();
        for (id, since) in &request.topics {
            let topic = Arc::clone(topics::find(&TopicRef::Id(*id), draft)?);
            let was = check_transition(request, &topic, *since, draft.image())?;
            let is_reversed = was.state.is_copy() != request.to.is_copy();
            let epoch_shift = match is_reversed && request.to.is_copy() {
                true => highest_epoch(&topic).get().saturating_add(1),
                false => was.epoch_shift,
            };
            let since = now.wall.max(TimestampMs(was.since.get().saturating_add(1)));
            let linked = LinkedTopic { state: request.to, since, epoch_shift, ..was };
            draft.add(LinkedTopicRecord { topic_id: *id, topic: linked });
            reversed.extend(is_reversed.then_some(topic));
        }
        // The partition changes come last, because a log entry may be split before any of them.
        reversed.iter().for_each(|topic| renew_leaders(topic, draft));
        Ok(())
    })
}

/// Rejects a request that another command has overtaken. Two partial switches could otherwise each leave the groups to the other.
fn check_others(request: &ChangeLinkState, image: &Image) -> Result<(), ApiError> {
    let Some(are_joined) = request.others_are_joined else { return Ok(()) };
    let named: BTreeSet<TopicId> = request.topics.iter().map(|(id, _)| *id).collect();
    let others = image.links().topics_of(&request.link).filter(|(id, _)| !named.contains(id));
    let states: BTreeSet<LinkState> = others.map(|(_, linked)| linked.state).collect();
    let is_held =
        states.contains(&LinkState::Switching) || states.contains(&LinkState::SwitchingBack);
    if is_held || states.contains(&LinkState::Joined) != are_joined {
        let message = "another command is changing other topics of the link; try again";
        return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
    }
    Ok(())
}

/// Returns the current state of a topic, if the request may change it.
fn check_transition(
    request: &ChangeLinkState,
    topic: &Topic,
    since: TimestampMs,
    image: &Image,
) -> Result<LinkedTopic, ApiError> {
    let (ChangeLinkState { link, to, .. }, name) = (request, &topic.name);
    let Some(was) = image.links().topic(topic.id).filter(|was| was.link == *link) else {
        return Err(invalid(format!("topic {name} does not belong to link {link:?}")));
    };
    let state = was.state;
    if was.since != since {
        let message = format!("another command has changed topic {name}; it is now {state}");
        return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
    }
    if !state.may_become(*to) {
        return Err(invalid(format!("topic {name} cannot go from {state} to {to}")));
    }
    // A stopped topic may only go back toward the first state.
    let goes_back =
        *to == LinkState::Copying || (state, *to) == (LinkState::Switching, LinkState::Joined);
    match &was.stopped {
        Some(reason) if !goes_back => {
            Err(invalid(format!("the copy of topic {name} has stopped: {reason}")))
        }
        _ => Ok(was.clone()),
    }
}

fn reserve_producer_ids(link: &Link, first: ProducerId, draft: &mut Draft) {
    if first > draft.image().producer_ids().next {
        draft.add(ProducerIdsRecord { next: first });
    }
    if first > link.producer_ids_from {
        let raised = Link { producer_ids_from: first, ..link.clone() };
        draft
            .add(LinkRecord { name: link.spec.name.as_str().into(), link: Some(Arc::new(raised)) });
    }
}

pub(super) fn finish(request: &FinishLink, draft: &mut Draft) -> Result<(), ApiError> {
    let image = draft.image().clone();
    find_link(&request.link, &image)?;
    let linked = image.links().topics_of(&request.link);
    let unswitched = linked.filter(|(_, linked)| linked.state != LinkState::Switched);
    let unswitched: Vec<_> = unswitched.filter_map(|(id, _)| image.topics().by_id(id)).collect();
    if let Some(first) = unswitched.first().filter(|_| !request.force) {
        return Err(invalid(format!(
            "{} of the link's topics are not switched, such as {}; switch them first, or use --force to give up \
             the records that have not been copied",
            unswitched.len(),
            first.name
        )));
    }
    draft.attempt(request.validate_only, |draft| {
        draft.add(LinkRecord { name: request.link.clone(), link: None });
        unswitched.iter().for_each(|topic| renew_leaders(topic, draft));
        Ok(())
    })
}

pub(super) fn stop_topic(request: StopLinkedTopic, draft: &mut Draft) -> bool {
    let held = draft.image().links().topic(request.topic);
    let Some(held) = held.filter(|held| held.state.is_copy() && held.stopped.is_none()) else {
        return false;
    };
    let topic = LinkedTopic { stopped: Some(request.reason), ..held.clone() };
    draft.add(LinkedTopicRecord { topic_id: request.topic, topic });
    true
}

pub(super) fn raise_epochs(request: &RaiseLeaderEpochs, draft: &mut Draft) -> Result<(), ApiError> {
    let mut outcome = Ok(());
    for ((id, index), above) in &request.partitions {
        if *above > EPOCH_MAX {
            outcome =
                Err(invalid(format!("leader epoch {above} exceeds the maximum of {EPOCH_MAX}")));
        } else if follows_source(*id, draft.image()) {
            raise_epoch(*id, *index, *above, draft);
        }
    }
    outcome
}

/// Returns whether a topic's epochs must exceed the source's. Those of `__transaction_state` are the coordinator epochs, and a partition
/// rejects a transaction marker whose coordinator epoch is below that of a marker that was copied.
fn follows_source(id: TopicId, image: &Image) -> bool {
    let transactions = image.topic(TopicName::TRANSACTION_STATE);
    image.links().is_copy(id) || transactions.is_some_and(|topic| topic.id == id)
}

/// Starts a new leader epoch in every partition, so that its leader takes the role that the topic's new state requires.
fn renew_leaders(topic: &Topic, draft: &mut Draft) {
    for (index, partition) in topic.numbered() {
        raise_epoch(topic.id, index, partition.leader_epoch, draft);
    }
}

/// Makes the leader epoch of a partition exceed `above`. The leader stays the same.
fn raise_epoch(id: TopicId, index: PartitionIndex, above: LeaderEpoch, draft: &mut Draft) {
    let partition = draft.image().topics().by_id(id).and_then(|topic| topic.partition(index));
    if let Some(partition) = partition.filter(|partition| partition.leader_epoch <= above) {
        let epoch = LeaderEpoch(above.get().saturating_add(1));
        let leader = Some(LeaderChange { leader: partition.leader, epoch });
        let change = PartitionChangeRecord { leader, ..partition.next_change(id, index) };
        draft.add(change);
    }
}

fn highest_epoch(topic: &Topic) -> LeaderEpoch {
    topic.partitions.iter().map(|partition| partition.leader_epoch).max().unwrap_or_default()
}

/// Returns the link with this name.
pub fn find_link<'a>(name: &str, image: &'a Image) -> Result<&'a Arc<Link>, ApiError> {
    image.links().get(name).ok_or_else(|| {
        ApiError::new(ErrorCode::ResourceNotFound, format!("link {name:?} does not exist"))
    })
}

/// Rejects a local change to a topic that a link manages. `what` names the change, as in "add partitions", and `remedy` names
/// the command that allows it.
pub fn check_unlinked(
    topic: &Topic,
    what: &str,
    remedy: &str,
    image: &Image,
) -> Result<(), ApiError> {
    let Some(linked) = image.links().topic(topic.id) else { return Ok(()) };
    let source = image.links().get(&linked.link).map_or("", |link| link.spec.bootstrap.as_str());
    let advice = match linked.state.is_copy() {
        true => format!("{what} at its source ({source}), or {remedy} the link first"),
        false => format!("finish the link before you {what}"),
    };
    Err(refuse_local_change(topic, &advice, image))
}

/// Returns the error for a local change to a linked topic.
pub(super) fn refuse_local_change(topic: &Topic, advice: &str, image: &Image) -> ApiError {
    let link = image.links().topic(topic.id).map_or("", |linked| &*linked.link);
    let message = format!("topic {} belongs to link {link:?}: {advice}", topic.name);
    ApiError::new(ErrorCode::PolicyViolation, message)
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
