//! The settings, topics and ACLs of a broker with a hostile tenant.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::extension::CallRegistry;
use protocol::fields::text;
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::{
    CreateAclsRequest, CreateTopicsRequest, FindCoordinatorRequest, GroupId, InitProducerIdRequest,
    OffsetCommitRequest, TopicName, TransactionalId,
};
use serde_json::json;
use uuid::Uuid;

use super::{EMPTY_TOPIC, USER};
use crate::fixtures::acls;
use crate::process::{Properties, free_port, wait};
use crate::raw_client::{RawClient, one_record};

/// Kafka's codes for resources, patterns, operations and permissions.
const TOPIC: i8 = 2;
const GROUP: i8 = 3;
const CLUSTER: i8 = 4;
const TRANSACTIONAL_ID: i8 = 5;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const ALL: i8 = 2;
const DESCRIBE: i8 = 8;
const ALLOW: i8 = 3;

/// The time limit for a new topic to open on a busy machine.
const LIMIT: Duration = Duration::from_secs(120);

/// The addresses of a broker that enforces ACLs.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    /// The listener without authentication, whose clients may do everything.
    pub open: SocketAddr,
    /// The listener for users, with SASL/PLAIN.
    pub logins: SocketAddr,
    /// The HTTP port.
    pub http: SocketAddr,
}

impl Ports {
    /// Enables ACLs and the schema registry, and adds the listener for users and the HTTP port.
    pub fn configure(properties: &mut Properties) -> Self {
        let logins = acls::enable_acls(properties).parse().expect("an address");
        let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        properties.set("http.listener", &http.to_string());
        properties.set("schema.registry.enable", "true");
        Self { open: properties.address(), logins, http }
    }

    /// Creates a user.
    pub fn add_user(&self, user: &str, password: &str) {
        acls::operator(&self.open.to_string(), &["user", "create", user, "--password", password]);
    }

    /// Creates a topic with ten partitions, on which this user may do everything. Returns its id.
    pub fn add_topic(&self, name: &str, user: &str) -> Uuid {
        let forever = CreatableTopicConfig::default()
            .with_name(text("retention.ms"))
            .with_value(Some(text("-1")));
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(name)))
            .with_num_partitions(10)
            .with_replication_factor(1)
            .with_configs(vec![forever]);
        let create = CreateTopicsRequest::default().with_topics(vec![topic]);
        let created = RawClient::connect(self.open).call(7, &create.with_timeout_ms(60_000));
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        self.allow(user, ALL, TOPIC, LITERAL, name);
        created.topics[0].topic_id
    }

    /// Gives the hostile tenant its permissions, the topics `t0` to `t9`, and the group and
    /// transactional id `t0`. Returns the topics' ids.
    pub(super) fn create_resources(&self) -> Vec<Uuid> {
        for resource in [TOPIC, GROUP, TRANSACTIONAL_ID] {
            self.allow(USER, ALL, resource, PREFIXED, "t");
        }
        self.allow(USER, DESCRIBE, CLUSTER, LITERAL, "kafka-cluster");
        let topics = (0..10).map(|number| self.add_topic(&format!("t{number}"), USER)).collect();
        self.add_topic(EMPTY_TOPIC, USER);
        self.fill_first_topic();
        self.await_coordinators();
        self.add_group();
        self.add_subject();
        self.add_transactional_id();
        topics
    }

    fn allow(&self, user: &str, operation: i8, resource: i8, pattern: i8, name: &str) {
        let entry = AclCreation::default()
            .with_resource_type(resource)
            .with_resource_name(text(name))
            .with_resource_pattern_type(pattern)
            .with_principal(text(&format!("User:{user}")))
            .with_host(text("*"))
            .with_operation(operation)
            .with_permission_type(ALLOW);
        let create = CreateAclsRequest::default().with_creations(vec![entry]);
        let created = RawClient::connect(self.open).call(2, &create);
        assert_eq!(created.results[0].error_code, 0, "{created:?}");
    }

    /// Writes 4 MB to `t0`, so that fetches and the console's pages have large responses.
    fn fill_first_topic(&self) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        let value = vec![b'x'; 5000];
        for _ in 0..100 {
            batch.append(TimestampMs(wait::wall_ms()), None, Some(value.as_slice()), &[]);
        }
        let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
        let mut request = one_record("t0", 30_000);
        request.topic_data[0].partition_data[0].records = Some(batch);
        let mut client = RawClient::connect(self.open);
        for _ in 0..8 {
            let write = || {
                let response = client.call(9, &request);
                (response.responses[0].partition_responses[0].error_code == 0).then_some(())
            };
            wait::until("a write", LIMIT, write).expect("the topic accepts records");
        }
    }

    /// Makes the broker create the topics of the group and transaction coordinators.
    fn await_coordinators(&self) {
        let mut client = RawClient::connect(self.open);
        for key_type in [0, 1] {
            let find = FindCoordinatorRequest::default().with_key(text("t0"));
            let find = find.with_key_type(key_type);
            let found = || (client.call(1, &find).error_code == 0).then_some(());
            wait::until("a coordinator", LIMIT, found).expect("the coordinator exists");
        }
    }

    /// Commits offsets with long metadata, so that each mention of the group has a large response.
    fn add_group(&self) {
        let partition = |index| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(index)
                .with_committed_metadata(Some(text(&"m".repeat(4000))))
        };
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text("t0")))
            .with_partitions((0..10).map(partition).collect());
        let commit = OffsetCommitRequest::default().with_group_id(GroupId(text("t0")));
        let commit = commit.with_topics(vec![topic]);
        let mut client = RawClient::connect(self.open);
        let committed = || {
            let response = client.call(5, &commit);
            response.topics[0]
                .partitions
                .iter()
                .all(|partition| partition.error_code == 0)
                .then_some(())
        };
        wait::until("a commit", LIMIT, committed).expect("the group commits");
    }

    /// Registers a long schema for the values of `t0`, so that its page is large.
    fn add_subject(&self) {
        let symbols: Vec<String> = (0..2000).map(|number| format!("S{number}")).collect();
        let schema = json!({"type": "enum", "name": "Long", "symbols": symbols});
        let register = CallRegistry {
            method: "POST".into(),
            target: "/subjects/t0-value/versions".into(),
            body: json!({"schema": schema.to_string()}).to_string().into(),
        };
        let mut client = RawClient::connect(self.open);
        let registered = || client.call(0, &register).content.filter(|reply| reply.status == 200);
        wait::until("a subject", LIMIT, registered).expect("the schema is registered");
    }

    fn add_transactional_id(&self) {
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(text("t0"))))
            .with_transaction_timeout_ms(60_000);
        let mut client = RawClient::connect(self.open);
        let known = || (client.call(2, &init).error_code == 0).then_some(());
        wait::until("a producer id", LIMIT, known).expect("the producer is initialized");
    }
}
