//! Kafka clients cannot damage the topic `__zookeeper` by accident, even without an authorizer.

use client::admin::{ConfigChange, Resource};
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::codec::encode_request;
use protocol::ids::{Offset, TimestampMs, TopicName};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{self, MetadataRequest, ProduceRequest};
use sapwood_tests::process::{Sapwood, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use sapwood_tests::test_client::{TestClient, partition};
use sapwood_tests::zookeeper::{LIMIT, ZkClient};

use super::{NO_NODE, broker};

const LOG: &str = "__zookeeper";

/// Writes a record to the log with this client id, and returns the error code.
fn write(broker: &Sapwood, client_id: &str, value: &str) -> i16 {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(TimestampMs(0), None, Some(value.as_bytes()), &[]);
    let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
    let mut request = one_record(LOG, 60_000);
    request.topic_data[0].partition_data[0].records = Some(batch);
    let frame = encode_request(9, 7, Some(client_id), &request).expect("a frame").into_bytes();
    let payload = RawClient::connect(broker.address()).send(&frame);
    RawClient::decode::<ProduceRequest>(9, payload).responses[0].partition_responses[0].error_code
}

#[tokio::test]
async fn clients_cannot_create_write_shorten_or_reconfigure_the_log_by_accident() {
    let broker = broker();
    let named = MetadataRequestTopic::default().with_name(Some(messages::TopicName(LOG.into())));
    let request = MetadataRequest::default().with_topics(Some(vec![named]));
    let response = RawClient::connect(broker.address()).call(1, &request);
    assert_eq!(response.topics[0].error_code, ErrorCode::UnknownTopicOrPartition.code());

    ZkClient::to(&broker).create("/a", "kept", 0).expect("a node");
    assert_eq!(write(&broker, "other", "garbage"), ErrorCode::InvalidTopicException.code());
    let admin = TestClient::to(broker.address()).admin();
    let all = [(partition(&TopicName::new(LOG).expect("a name"), 0), None)].into();
    let (_, deleted) = admin.delete_records(&all).await.expect("a response").remove(0);
    assert_eq!(deleted.expect_err("refused").code(), Some(ErrorCode::InvalidTopicException));

    let topic = [Resource::Topic(LOG.to_owned())];
    let changes = [("retention.ms".to_owned(), ConfigChange::Delete)];
    admin.alter_configs(&topic[0], &changes, false).await.expect("a change");
    let is_restored = async || {
        let (_, entries) = admin.describe_configs(&topic).await.expect("a response").remove(0);
        let mut entries = entries.expect("the settings").into_iter();
        entries.any(|entry| entry.name == "retention.ms" && entry.value.as_deref() == Some("-1"))
    };
    wait::until_async("the retention", LIMIT, is_restored).await.expect("the service restores it");
}

#[test]
fn the_service_skips_garbage_in_its_log_and_recovers_from_its_deletion() {
    let mut broker = broker();
    let mut client = ZkClient::to(&broker);
    client.create("/a", "first", 0).expect("a node");
    let stray = r#"{"entry":{"id":1,"time_ms":0,"command":{"change":
        {"session":-1,"connection":0,"change":{"delete":{"path":"/a","version":-1}}}}}}"#;
    for garbage in ["", "text", r#"{"snapshot":{}}"#, "[".repeat(100_000).as_str(), stray] {
        assert_eq!(write(&broker, "sapwood-zookeeper", garbage), 0);
    }
    client.set("/a", "second", 0).expect("a change after the garbage");
    broker.kill();
    broker.restart().expect("the broker returns");
    let mut client = ZkClient::attach(&broker, &client.session, 40_000).expect("the session");
    assert_eq!(client.get("/a", false), Ok("second".into()));

    run_sapwood(&broker.address().to_string(), "topic delete __zookeeper --yes").expect("deleted");
    let has_warned = || broker.child().output().contains("__zookeeper was deleted").then_some(());
    wait::until("a warning", LIMIT, has_warned).expect("the service notices the deletion");
    assert!(ZkClient::attach(&broker, &client.session, 40_000).is_none(), "the session has ended");
    let mut client = ZkClient::to(&broker);
    assert_eq!(client.exists("/a", false), Err(NO_NODE));
    client.create("/a", "third", 0).expect("a node in the new log");
}
