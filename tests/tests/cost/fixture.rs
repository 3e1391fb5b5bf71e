//! Sets up the broker that receives the test requests: its users, topics, group and transactional
//! id.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use protocol::StrBytes;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::*;
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::raw_client::RawClient;
use uuid::Uuid;

/// A user without any permission.
pub(crate) const USER: &str = "eve";
pub(crate) const PASSWORD: &str = "secret";

/// Enables the authorizer, and adds a listener on which [`USER`] can log in. Clients of the usual
/// listener are super users.
pub(crate) fn enable_acls(properties: &mut Properties, address: SocketAddr) {
    for key in ["listeners", "advertised.listeners"] {
        properties.set(key, &format!("{},USERS://{address}", properties.get(key)));
    }
    let map = format!("{},USERS:SASL_PLAINTEXT", properties.get("listener.security.protocol.map"));
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    properties
        .set("listener.security.protocol.map", &map)
        .set("listener.name.users.sasl.enabled.mechanisms", "PLAIN")
        .set(
            "listener.name.users.plain.sasl.jaas.config",
            &format!("{module} user_{USER}=\"{PASSWORD}\";"),
        )
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS");
}

/// Creates the topics `t0`, `t1` and so on, a group `t0` with an offset for every partition, and a
/// transactional id `t0`. Returns the ids of the topics.
pub(crate) fn populate(
    client: &mut RawClient,
    topics: usize,
    partitions: i32,
) -> BTreeMap<String, Uuid> {
    let names = || (0..topics).map(|number| TopicName(StrBytes::from_string(format!("t{number}"))));
    let topic = |name| {
        CreatableTopic::default()
            .with_name(name)
            .with_num_partitions(partitions)
            .with_replication_factor(1)
    };
    let create = CreateTopicsRequest::default().with_topics(names().map(topic).collect());
    let created = client.call(5, &create.with_timeout_ms(60_000));
    assert!(created.topics.iter().all(|topic| topic.error_code == 0));

    let partition = |index| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_offset(1)
            .with_committed_metadata(Some(StrBytes::from_string("m".repeat(100))))
    };
    let topic = |name| {
        let partitions = (0..partitions).map(partition).collect();
        OffsetCommitRequestTopic::default().with_name(name).with_partitions(partitions)
    };
    let commit = OffsetCommitRequest::default()
        .with_group_id(GroupId("t0".into()))
        .with_topics(names().map(topic).collect());
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(TransactionalId("t0".into())))
        .with_transaction_timeout_ms(60_000);
    // The broker may have to open a thousand partitions first, which takes a while on a busy disk.
    let ready = wait::until("the coordinators", Duration::from_secs(120), || {
        for key_type in [0, 1] {
            client.call(
                1,
                &FindCoordinatorRequest::default().with_key("t0".into()).with_key_type(key_type),
            );
        }
        let answer = client.call(5, &commit);
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let is_committed = partitions.all(|partition| partition.error_code == 0);
        (is_committed && client.call(2, &init).error_code == 0).then_some(())
    });
    ready.expect("the group commits, and the producer is initialized");

    let all = client.call(12, &MetadataRequest::default().with_topics(None));
    let id = |topic: MetadataResponseTopic| Some((topic.name?.to_string(), topic.topic_id));
    all.topics.into_iter().filter_map(id).collect()
}
