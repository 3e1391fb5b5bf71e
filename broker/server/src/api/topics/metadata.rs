//! Metadata (key 3): returns the brokers, the topics, and the leader of each partition.
//!
//! A topic that does not exist is created if the client and `auto.create.topics.enable` allow it.
//! The response then waits until the new topic accepts writes, so that the client need not retry.

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::controller::{ApiError, STILL_FORMING};
use engine::metadata::{Image, Partition, Topic};
use protocol::acl::CLUSTER_NAME;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use protocol::messages::{self, BrokerId, MetadataRequest, MetadataResponse};
use protocol::zookeeper::LOG_TOPIC;
use tokio::time::timeout;

use super::unlisted;
use crate::Broker;
use crate::access::clients::Activity;
use crate::access::permissions::Permissions;
use crate::access::refusals::NAMED_MAX;
use crate::api::meter::QuotaMeter;
use crate::api::operations::{self, Operations};
use crate::api::prelude::*;
use crate::api::shape::{keep_first, push};
use crate::peers::lease::Redirect;
use crate::peers::recently_failed::SUSPECTED_FOR;

/// The first version that may name a topic by its id. Versions 10 and 11 have the field, but their
/// responses need a name.
const IDS_SINCE: i16 = 12;

/// A requested topic.
enum RequestedTopic {
    Name(StrBytes),
    Id(TopicId),
    /// A missing topic that the client may not create.
    Denied(StrBytes),
}

impl Api for MetadataRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=13;
    const NEEDS: &str =
        "Describe on each Topic; to auto-create a topic, Create on that Topic or on Cluster";

    errors!(topics.error_code, topics.partitions.error_code);

    fn deduplicate(&mut self) {
        for topics in self.topics.iter_mut() {
            keep_first(topics, |topic| (topic.name.clone(), topic.topic_id));
        }
    }

    fn refuse_items(self, rejection: &Rejection, response: &mut MetadataResponse) {
        for topic in rejection.among(self.topics.unwrap_or_default()) {
            let result = push(&mut response.topics);
            let name =
                topic.name.or_else(|| (rejection.version < IDS_SINCE).then(Default::default));
            (result.name, result.topic_id, result.error_code) =
                (name, topic.topic_id, rejection.code.code());
        }
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        if has_unsupported_ids(self, authorization.version) {
            // The handler refuses the whole request.
            return Ok(());
        }
        let lists_all = named(self, authorization.version).is_none();
        if !lists_all {
            authorization.each(
                self,
                |request| request.topics.get_or_insert_default(),
                |permissions, topic| {
                    permissions.require_topic(
                        Operation::Describe,
                        name(&topic.name),
                        topic.topic_id,
                    )
                },
            );
        }
        // In version 0, the handler would interpret an empty list as all topics.
        let are_all_denied = !lists_all && named(self, authorization.version).is_none();
        authorization.redact(move |permissions, response| {
            let may_see =
                |topic: &str| permissions.may_see(Operation::Describe, ResourceType::Topic, topic);
            response
                .topics
                .retain(|topic| !are_all_denied && (!lists_all || may_see(name(&topic.name))));
            for topic in &mut response.topics {
                permissions.mask_operations(
                    &mut topic.topic_authorized_operations,
                    ResourceType::Topic,
                    name(&topic.name),
                );
            }
            permissions.mask_operations(
                &mut response.cluster_authorized_operations,
                ResourceType::Cluster,
                CLUSTER_NAME,
            );
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<MetadataResponse> {
        let is_wanted = wants_creation(&request, call.version());
        let stage = respond(&call, request);
        let Some(activity) = call.peer.activity() else { return stage };
        let broker = Arc::clone(call.broker);
        stage.map(move |response| {
            record_missing(&broker, &activity, is_wanted, &response);
            response
        })
    }
}

fn respond(call: &Call<'_>, request: MetadataRequest) -> Stage<MetadataResponse> {
    let version = call.version();
    let mut requested = requested(&request, version);
    let image = call.broker.image();
    if has_unsupported_ids(&request, version) {
        return request.refuse(&Rejection::new(version, ErrorCode::InvalidRequest, &""));
    }
    let may_create =
        wants_creation(&request, version) && call.broker.config().topics.auto_create_topics_enable;
    let creatable = requested.iter_mut().flatten().filter(|_| may_create);
    let missing: Vec<_> = creatable
        .filter_map(|topic| to_create(&image, &call.permissions, topic))
        .filter(|_| is_within_quota(call))
        .collect();
    let broker = Arc::clone(call.broker);
    let listener = Arc::clone(&call.peer.listener);
    let allowed = Allowed {
        cluster: operations::CLUSTER.if_requested(request.include_cluster_authorized_operations),
        topic: operations::TOPIC.if_requested(request.include_topic_authorized_operations),
    };
    if missing.is_empty() {
        let suspected =
            broker.node.peers.recently_failed.suspected(broker.node.platform.clock.instant());
        if suspected.is_empty() {
            return Stage::Ready(to_response(
                &broker, &image, &listener, version, requested, allowed,
            ));
        }
        return Stage::waiting(async move {
            await_successors(&broker, &suspected).await;
            to_response(&broker, &broker.image(), &listener, version, requested, allowed)
        });
    }
    let activity = call.peer.activity();
    Stage::running(async move {
        let refused = broker.topic_creator().auto_create(missing).await;
        // The response has only an error code, so the health report has to tell the cause.
        if let Some(activity) = activity {
            let now = broker.node.platform.clock.instant();
            for (topic, error) in refused.iter().take(NAMED_MAX) {
                broker.access.refusals.record_failed_creation(
                    &activity.name,
                    topic,
                    &error.message,
                    now,
                );
            }
        }
        let mut response =
            to_response(&broker, &broker.image(), &listener, version, requested, allowed);
        mark_postponed(&mut response, &refused);
        response
    })
}

/// Reports the topics that wait for the cluster to form as leaderless. librdkafka gives up on the
/// records of a topic that stays unknown.
fn mark_postponed(response: &mut MetadataResponse, refused: &[(String, ApiError)]) {
    let postponed = refused.iter().filter(|(_, error)| error.code == STILL_FORMING);
    let postponed: BTreeSet<&str> = postponed.map(|(topic, _)| topic.as_str()).collect();
    for topic in &mut response.topics {
        let is_unknown = topic.error_code == ErrorCode::UnknownTopicOrPartition.code();
        if is_unknown && postponed.contains(name(&topic.name)) {
            topic.error_code = ErrorCode::LeaderNotAvailable.code();
        }
    }
}

/// Charges a new topic to the client's quota. Beyond the quota the topic stays missing, and the
/// client asks again.
fn is_within_quota(call: &Call<'_>) -> bool {
    let partitions = call.broker.config().topics.num_partitions.unsigned_abs() as usize;
    QuotaMeter::admit_mutations(QuotaMeter::of(call).as_ref(), partitions, true).is_ok()
}

/// Returns whether the client asks for the creation of missing topics. It cannot disable that
/// before version 4.
fn wants_creation(request: &MetadataRequest, version: i16) -> bool {
    version < 4 || request.allow_auto_topic_creation
}

/// Records the missing topics for the health report, because a producer sends no records until it
/// knows a leader. A tool that only checks whether a topic exists is not recorded: it has not
/// written to the topic, and does not ask for its creation.
fn record_missing(
    broker: &Broker,
    activity: &Activity,
    wants_creation: bool,
    response: &MetadataResponse,
) {
    let codes = [ErrorCode::UnknownTopicOrPartition, ErrorCode::InvalidTopicException];
    let missing = response.topics.iter().filter_map(|topic| {
        let code = codes.into_iter().find(|code| code.code() == topic.error_code)?;
        Some((name(&topic.name), code))
    });
    for (topic, code) in missing.take(NAMED_MAX) {
        if wants_creation || activity.has_written(topic) {
            let now = broker.node.platform.clock.instant();
            let error = (protocol::ApiKey::Metadata, code);
            broker.access.refusals.record_missing_topic(&activity.name, error, topic, now);
        }
    }
}

/// Waits until the brokers that are suspected to have failed no longer lead any partition, or until
/// `SUSPECTED_FOR` has elapsed.
async fn await_successors(broker: &Broker, suspected: &[NodeId]) {
    let mut images = broker.node.controller.subscribe();
    let is_settled = |image: &Arc<Image>| {
        !suspected.iter().any(|id| image.topics().state_index().leads_any(*id))
    };
    drop(timeout(SUSPECTED_FOR, images.wait_for(is_settled)).await);
}

/// The operations that the client may perform, if it has asked for them (KIP-430).
#[derive(Clone, Copy)]
struct Allowed {
    cluster: Operations,
    topic: Operations,
}

/// Returns the topics that a request names; `None` means all topics, for which version 0 uses an
/// empty list.
fn named(request: &MetadataRequest, version: i16) -> Option<&Vec<MetadataRequestTopic>> {
    request.topics.as_ref().filter(|topics| version > 0 || !topics.is_empty())
}

/// Returns whether the request names a topic by its id, although its version does not allow that.
fn has_unsupported_ids(request: &MetadataRequest, version: i16) -> bool {
    let is_id = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_nil();
    version < IDS_SINCE && request.topics.iter().flatten().any(is_id)
}

fn name(name: &Option<messages::TopicName>) -> &str {
    name.as_ref().map_or("", |name| name.as_str())
}

fn requested(request: &MetadataRequest, version: i16) -> Option<Vec<RequestedTopic>> {
    let topics = named(request, version)?;
    let requested = topics.iter().map(|topic| match &topic.name {
        Some(name) if topic.topic_id.is_nil() => RequestedTopic::Name(name.0.clone()),
        _ => RequestedTopic::Id(TopicId(topic.topic_id)),
    });
    Some(requested.collect())
}

/// Returns the name of a topic if it is missing and the client may create it. Marks it as denied if
/// the client may not.
fn to_create(
    image: &Image,
    permissions: &Permissions,
    requested: &mut RequestedTopic,
) -> Option<TopicName> {
    let RequestedTopic::Name(name) = requested else { return None };
    let missing = image.topic(name).is_none().then(|| TopicName::new(name).ok()).flatten()?;
    if missing.as_str() == LOG_TOPIC {
        // The ZooKeeper service creates its log itself. The default replication factor may be too
        // low for it.
        return None;
    }
    let allowed = permissions.require_or_cluster(
        Operation::Create,
        ResourceType::Topic,
        name,
        Operation::Create,
    );
    if allowed.is_err() {
        *requested = RequestedTopic::Denied(name.clone());
    }
    allowed.is_ok().then_some(missing)
}

fn to_response(
    broker: &Broker,
    image: &Image,
    listener: &str,
    version: i16,
    requested: Option<Vec<RequestedTopic>>,
    allowed: Allowed,
) -> MetadataResponse {
    let topics = match requested {
        None => image.topics().iter().map(|known| topic(image, known, allowed.topic)).collect(),
        Some(requested) => {
            requested.into_iter().map(|topic| one_topic(image, topic, allowed.topic)).collect()
        }
    };
    let mut response = MetadataResponse::default()
        .with_brokers(brokers(
            image,
            listener,
            &broker.node.peers.recently_failed.listed(image, broker.node.platform.clock.instant()),
        ))
        .with_cluster_id(Some(wire(&broker.node.cluster_id)))
        .with_controller_id(BrokerId(broker.node.id.get()))
        .with_cluster_authorized_operations(allowed.cluster.bits())
        .with_topics(topics);
    unlisted::hide_leaders(image, listener, version, &mut response);
    if let Some(redirect) = broker.node.peers.lease.redirect() {
        redirect_clients(&redirect, image, &mut response);
    }
    if version == 0 {
        unlisted::hide_replicas(&mut response);
    }
    response
}

/// Omits the leaders that may have been replaced, and the brokers on this side of the network
/// partition, so that the client asks the other side. It names no new leader, because it does not
/// know that one's epoch.
fn redirect_clients(redirect: &Redirect, image: &Image, response: &mut MetadataResponse) {
    let mut has_replaced = false;
    let mut leaders = BTreeSet::new();
    for topic in &mut response.topics {
        let Some(known) = image.topics().by_id(TopicId(topic.topic_id)) else { continue };
        for listed in &mut topic.partitions {
            let partition = known.partition(PartitionIndex(listed.partition_index));
            if partition.is_some_and(|partition| redirect.may_be_replaced(partition)) {
                listed.error_code = ErrorCode::LeaderNotAvailable.code();
                listed.leader_id = BrokerId(-1);
                has_replaced = true;
            }
            leaders.insert(listed.leader_id);
        }
    }
    let stays = |broker: &MetadataResponseBroker| {
        leaders.contains(&broker.node_id) || !redirect.is_on_this_side(NodeId(broker.node_id.0))
    };
    // Clients ignore a response without brokers.
    if (has_replaced || redirect.is_minority()) && response.brokers.iter().any(stays) {
        response.brokers.retain(stays);
    }
}

/// Returns the live brokers and the brokers in `recently_failed`, with the addresses that they advertise
/// on the client's listener.
fn brokers(
    image: &Image,
    listener: &str,
    recently_failed: &[NodeId],
) -> Vec<MetadataResponseBroker> {
    let is_listed = |id: NodeId| image.brokers().is_active(id) || recently_failed.contains(&id);
    let listed = image.brokers().iter().filter(|broker| is_listed(broker.id));
    let reachable = listed.filter_map(|broker| Some((broker, broker.endpoint(listener)?)));
    let brokers = reachable.map(|(broker, endpoint)| {
        MetadataResponseBroker::default()
            .with_node_id(BrokerId(broker.id.get()))
            .with_host(wire(&endpoint.host))
            .with_port(i32::from(endpoint.port))
            .with_rack(broker.rack.as_deref().map(wire))
    });
    brokers.collect()
}

fn one_topic(
    image: &Image,
    requested: RequestedTopic,
    allowed: Operations,
) -> MetadataResponseTopic {
    let unknown = MetadataResponseTopic::default();
    match requested {
        RequestedTopic::Name(name) => match image.topic(&name) {
            Some(known) => topic(image, known, allowed),
            None => unknown
                .with_error_code(missing_topic_error(&name).code())
                .with_name(Some(messages::TopicName(name)))
                .with_topic_authorized_operations(allowed.bits()),
        },
        RequestedTopic::Denied(name) => unknown
            .with_error_code(ErrorCode::TopicAuthorizationFailed.code())
            .with_name(Some(messages::TopicName(name))),
        RequestedTopic::Id(id) => match image.topics().by_id(id) {
            Some(known) => topic(image, known, allowed),
            None => unknown
                .with_error_code(ErrorCode::UnknownTopicId.code())
                .with_topic_id(id.0)
                .with_name(None),
        },
    }
}

/// Fills in the fields that a partition has in the responses of both Metadata and
/// DescribeTopicPartitions.
macro_rules! describe_partition {
    ($result:ident, $image:expr, $index:expr, $partition:expr) => {{
        let leader = $partition.leader;
        let code = if leader.is_some() { ErrorCode::None } else { ErrorCode::LeaderNotAvailable };
        $result::default()
            .with_error_code(code.code())
            .with_partition_index($index.get())
            .with_leader_id(BrokerId(leader.map_or(-1, NodeId::get)))
            .with_leader_epoch($partition.leader_epoch.get())
            .with_replica_nodes(node_ids(&$partition.replicas))
            .with_isr_nodes(node_ids(&$partition.isr))
            .with_offline_replicas(offline($image, $partition))
    }};
}
pub(super) use describe_partition;

fn topic(image: &Image, topic: &Topic, allowed: Operations) -> MetadataResponseTopic {
    let partitions = topic
        .numbered()
        .map(|(index, known)| describe_partition!(MetadataResponsePartition, image, index, known));
    MetadataResponseTopic::default()
        .with_name(Some(messages::TopicName(wire(&topic.name))))
        .with_topic_id(topic.id.0)
        .with_is_internal(topic.name.is_internal())
        .with_partitions(partitions.collect())
        .with_topic_authorized_operations(allowed.bits())
}

/// Returns the error for a topic that does not exist.
pub(super) fn missing_topic_error(name: &str) -> ErrorCode {
    match TopicName::new(name) {
        Ok(_) => ErrorCode::UnknownTopicOrPartition,
        Err(_) => ErrorCode::InvalidTopicException,
    }
}

pub(super) fn node_ids(nodes: &[NodeId]) -> Vec<BrokerId> {
    nodes.iter().map(|node| BrokerId(node.get())).collect()
}

/// Returns the replicas whose brokers are not active.
pub(super) fn offline(image: &Image, partition: &Partition) -> Vec<BrokerId> {
    let offline = partition.replicas.iter().filter(|node| !image.brokers().is_active(**node));
    offline.map(|node| BrokerId(node.get())).collect()
}
