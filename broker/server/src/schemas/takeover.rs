//! The registry's first change creates `_schemas` or takes it over, and enables the feature that
//! keeps other writers out.

use engine::controller::{
    ApiError, CreateTopics, FeatureUpdate, UpdateFeatures, schemas_topic_problem,
};
use engine::group::DescribeGroup;
use engine::metadata::{Image, REGISTRY_VERSION};
use protocol::ErrorCode;
use protocol::extension::REGISTRY_GROUP;
use protocol::fields::text;
use protocol::ids::TopicName;
use protocol::messages::DescribeGroupsRequest;
use tokio::time::timeout;
use tracing::info;

use super::SchemaLogError::{self, ReadOnly};
use super::leader::{CALL_WAIT_MAX, unanswered, unavailable};
use crate::Broker;
use crate::coordinators::share_calls;

/// Makes `_schemas` the brokers' own, unless it is already. Fails if the registry must not write to
/// it.
pub(super) async fn ensure(broker: &Broker) -> Result<(), SchemaLogError> {
    if !broker.config().schemas.enable {
        let why = "schema.registry.enable is false; set it to true on the brokers";
        return Err(ReadOnly(why.into()));
    }
    if broker.image().topic(TopicName::SCHEMAS).is_none() {
        check_not_in_trash(&broker.image())?;
        check_no_link_brings_it(broker).await?;
        create_topic(broker).await?;
    }
    let image = broker.image();
    if let Some(why) = schemas_topic_problem(&image) {
        return Err(ReadOnly(why));
    }
    if !image.is_registry_topic(TopicName::SCHEMAS) {
        check_no_other_registry(broker).await?;
        enable_feature(broker).await?;
    }
    Ok(())
}

/// A new topic would assign the ids of the deleted one again.
fn check_not_in_trash(image: &Image) -> Result<(), SchemaLogError> {
    let name = TopicName::SCHEMAS;
    if image.trash().oldest_first().iter().any(|trashed| *trashed.topic.name == *name) {
        return Err(ReadOnly(format!(
            "topic {name} is in the trash; undelete it to keep its schemas, or purge it to start again at id 1"
        )));
    }
    Ok(())
}

/// A topic of that name would keep a link from copying the schemas that the copied records need.
async fn check_no_link_brings_it(broker: &Broker) -> Result<(), SchemaLogError> {
    let name = TopicName::new(TopicName::SCHEMAS).expect("the name is valid");
    let image = broker.image();
    for link in image.links().iter().map(|link| link.spec.name.as_str()) {
        if !image.links().state(link).is_copy() {
            continue;
        }
        let source = broker.link_source(link).map_err(read_only)?;
        if !source.topics.has(&name) {
            continue;
        }
        let found = timeout(CALL_WAIT_MAX, source.cluster.require(std::slice::from_ref(&name)));
        let why = match found.await.map(|found| found.map_err(|error| error.code())) {
            Ok(Err(Some(ErrorCode::UnknownTopicOrPartition))) => continue,
            Ok(Ok(_)) => "is about to copy",
            Ok(Err(_)) | Err(_) => "cannot find out whether its source has",
        };
        return Err(ReadOnly(format!(
            "link {link:?} {why} topic {name}; switch the link first, or exclude the topic from it"
        )));
    }
    Ok(())
}

async fn create_topic(broker: &Broker) -> Result<(), SchemaLogError> {
    let request =
        CreateTopics { topics: vec![broker.topic_creator().schemas_topic()], validate_only: false };
    let outcomes = broker.node.controller.submit(request).await.map_err(unanswered)?;
    // Another broker may have been faster.
    let mut refusals = outcomes.into_iter().filter_map(Result::err);
    match refusals.find(|refusal| refusal.code != ErrorCode::TopicAlreadyExists) {
        Some(refusal) => Err(ReadOnly(format!(
            "topic {} cannot be created: {}",
            TopicName::SCHEMAS,
            refusal.message
        ))),
        None => Ok(()),
    }
}

/// Another registry could no longer write after the takeover, so it must be stopped first.
async fn check_no_other_registry(broker: &Broker) -> Result<(), SchemaLogError> {
    let members = timeout(CALL_WAIT_MAX, count_other_registries(broker)).await;
    match members.unwrap_or(Err(ErrorCode::RequestTimedOut)) {
        Ok(0) | Err(ErrorCode::GroupIdNotFound) => Ok(()),
        Ok(members) => Err(ReadOnly(format!(
            "another registry is running: group {REGISTRY_GROUP:?} has {members} member(s); stop them"
        ))),
        Err(code) => {
            Err(unavailable(format!("group {REGISTRY_GROUP:?} cannot be described: {code}")))
        }
    }
}

async fn count_other_registries(broker: &Broker) -> Result<usize, ErrorCode> {
    let place = broker.image().coordinator(TopicName::CONSUMER_OFFSETS, REGISTRY_GROUP);
    let Some((_, coordinator)) = place else { return Ok(0) };
    let coordinator = coordinator.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    if coordinator == broker.node.id {
        let group = broker.groups().call(DescribeGroup { group: REGISTRY_GROUP.into() }).await;
        return share_calls::check(group.error.code()).map(|()| group.members.len());
    }
    let request = DescribeGroupsRequest::default().with_groups(vec![text(REGISTRY_GROUP).into()]);
    let response = broker.node.peers.call(coordinator, &request, 0).await?;
    let group = response.groups.first().ok_or(ErrorCode::UnknownServerError)?;
    share_calls::check(group.error_code).map(|()| group.members.len())
}

/// Fails while a node runs a release that would let clients write to the topic.
async fn enable_feature(broker: &Broker) -> Result<(), SchemaLogError> {
    let update = FeatureUpdate { name: REGISTRY_VERSION.into(), level: 1, allow_downgrade: false };
    let enable = UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() };
    broker.node.controller.submit(enable).await.map_err(unanswered)?.map_err(read_only)?;
    info!(topic = TopicName::SCHEMAS, "the schema registry has taken over its topic");
    Ok(())
}

fn read_only(refusal: ApiError) -> SchemaLogError {
    ReadOnly(refusal.message)
}
