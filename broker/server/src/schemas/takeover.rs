//! The registry's first change creates `_schemas` or takes it over, and enables the feature that
//! keeps other writers out.

use engine::controller::{
    ApiError, FeatureUpdate, STILL_FORMING, UpdateFeatures, schemas_topic_problem,
};
use engine::group::DescribeGroup;
use engine::metadata::{Image, REGISTRY_VERSION};
use protocol::ErrorCode;
use protocol::extension::REGISTRY_GROUP;
use protocol::fields::text;
use protocol::ids::TopicName;
use protocol::messages::DescribeGroupsRequest;
use protocol::system_topics::SystemTopic;
use tokio::time::timeout;
use tracing::info;

use super::SchemaLog;
use super::SchemaLogError::{self, ReadOnly};
use super::leader::{CALL_TIMEOUT, controller_unavailable, unavailable};
use crate::auto_creation::TopicCreator;
use crate::coordinators::share_calls;

/// Reserves `_schemas` for the registry of the brokers, unless it is reserved already. Fails if the
/// registry must not write to it.
pub(super) async fn ensure(schema_log: &SchemaLog) -> Result<(), SchemaLogError> {
    if !schema_log.node.config().schemas.enable {
        let reason = "schema.registry.enable is false; set it to true on the brokers";
        return Err(ReadOnly(reason.into()));
    }
    if schema_log.node.image().topic(TopicName::SCHEMAS).is_none() {
        check_not_in_trash(&schema_log.node.image())?;
        check_no_link_copies_topic(schema_log).await?;
        create_topic(schema_log).await?;
    }
    let image = schema_log.node.image();
    if let Some(reason) = schemas_topic_problem(&image) {
        return Err(ReadOnly(reason));
    }
    if !image.is_registry_topic(TopicName::SCHEMAS) {
        check_no_other_registry(schema_log).await?;
        enable_feature(schema_log).await?;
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
async fn check_no_link_copies_topic(schema_log: &SchemaLog) -> Result<(), SchemaLogError> {
    let name = TopicName::new(TopicName::SCHEMAS).expect("the name is valid");
    let image = schema_log.node.image();
    for link in image.links().iter().map(|link| link.spec.name.as_str()) {
        if !image.links().state(link).is_copy() {
            continue;
        }
        let source = schema_log.links.source(link).map_err(read_only)?;
        if !source.topics.has(&name) {
            continue;
        }
        let found = timeout(CALL_TIMEOUT, source.cluster.require(std::slice::from_ref(&name)));
        let reason = match found.await.map(|found| found.map_err(|error| error.code())) {
            Ok(Err(Some(ErrorCode::UnknownTopicOrPartition))) => continue,
            Ok(Ok(_)) => "is about to copy",
            Ok(Err(_)) | Err(_) => "cannot find out whether its source has",
        };
        return Err(ReadOnly(format!(
            "link {link:?} {reason} topic {name}; switch the link first, or exclude the topic from it"
        )));
    }
    Ok(())
}

async fn create_topic(schema_log: &SchemaLog) -> Result<(), SchemaLogError> {
    let creator = TopicCreator::new(&schema_log.node, &schema_log.partitions);
    let outcomes =
        creator.create_system_topic(SystemTopic::Schemas).await.map_err(controller_unavailable)?;
    // Another broker may have been faster.
    let mut refusals = outcomes.into_iter().filter_map(Result::err);
    match refusals.find(|refusal| refusal.code != ErrorCode::TopicAlreadyExists) {
        Some(refusal) if refusal.code == STILL_FORMING => Err(unavailable(refusal.message)),
        Some(refusal) => Err(ReadOnly(format!(
            "topic {} cannot be created: {}",
            TopicName::SCHEMAS,
            refusal.message
        ))),
        None => Ok(()),
    }
}

/// Another registry could no longer write after the takeover, so it must be stopped first.
async fn check_no_other_registry(schema_log: &SchemaLog) -> Result<(), SchemaLogError> {
    let members = timeout(CALL_TIMEOUT, count_other_registries(schema_log)).await;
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

async fn count_other_registries(schema_log: &SchemaLog) -> Result<usize, ErrorCode> {
    let location = schema_log.node.image().coordinator(TopicName::CONSUMER_OFFSETS, REGISTRY_GROUP);
    let Some((_, coordinator)) = location else { return Ok(0) };
    let coordinator = coordinator.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    if coordinator == schema_log.node.id {
        let group = schema_log.groups.call(DescribeGroup { group: REGISTRY_GROUP.into() }).await;
        return share_calls::check(group.error.code()).map(|()| group.members.len());
    }
    let request = DescribeGroupsRequest::default().with_groups(vec![text(REGISTRY_GROUP).into()]);
    let response = schema_log.node.peers.call(coordinator, &request, 0).await?;
    let group = response.groups.first().ok_or(ErrorCode::UnknownServerError)?;
    share_calls::check(group.error_code).map(|()| group.members.len())
}

/// Fails while a node runs a release that would let clients write to the topic.
async fn enable_feature(schema_log: &SchemaLog) -> Result<(), SchemaLogError> {
    let update = FeatureUpdate { name: REGISTRY_VERSION.into(), level: 1, allow_downgrade: false };
    let enable = UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() };
    schema_log
        .node
        .controller
        .submit(enable)
        .await
        .map_err(controller_unavailable)?
        .map_err(read_only)?;
    info!(topic = TopicName::SCHEMAS, "the schema registry has taken over its topic");
    Ok(())
}

fn read_only(refusal: ApiError) -> SchemaLogError {
    ReadOnly(refusal.message)
}
