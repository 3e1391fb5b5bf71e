//! The requests about topics, their configurations and their replicas.

use protocol::ApiKey;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::*;
use uuid::Uuid;

use super::session::{Session, TIMEOUT_MS, text, topic, when};

/// The id of no topic.
pub(crate) const UNKNOWN_ID: Uuid = Uuid::from_u128(7 << 64);
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;

pub(crate) fn all(session: &mut Session) {
    create(session, "logs");
    metadata(session);
    configs(session);
    replicas(session);
    life_cycle(session);
}

/// Creates a topic with two partitions that keeps its records, and returns its id.
pub(crate) fn create(session: &mut Session, name: &str) -> Uuid {
    let id = session.prepare(7, &creation(name)).topics[0].topic_id;
    session.settle();
    id
}

pub(crate) fn creation(name: &str) -> CreateTopicsRequest {
    let config = new!(CreatableTopicConfig { name: text("retention.ms"), value: Some(text("-1")) });
    let name = topic(name);
    let configs = vec![config];
    let one = new!(CreatableTopic { name, num_partitions: 2, replication_factor: 1, configs });
    new!(CreateTopicsRequest { topics: vec![one] })
}

fn life_cycle(session: &mut Session) {
    session.every("", |version| creation(&format!("new-{version}")));
    session.every("exists", |_| creation("logs"));
    session.every("validation", |version| creation("valid").with_validate_only(version >= 1));
    let grow = |name, count| {
        use create_partitions_request::CreatePartitionsTopic;
        let one = new!(CreatePartitionsTopic { name: topic(name), count, assignments: None });
        new!(CreatePartitionsRequest { topics: vec![one], timeout_ms: TIMEOUT_MS })
    };
    create(session, "growing");
    session.every("", |version| grow("growing", 3 + i32::from(version)));
    session.every("unknown topic", |_| grow("unknown", 3));
    for version in session.versions(ApiKey::DeleteTopics) {
        let topic_id = create(session, "old");
        let by_name = new!(delete_topics_request::DeleteTopicState { name: Some(topic("old")) });
        let mut delete = new!(DeleteTopicsRequest {
            topic_names: when(version < 6, vec![topic("old")]),
            topics: when(version >= 6, vec![by_name]),
            timeout_ms: TIMEOUT_MS,
        });
        session.check("", version, &delete);
        session.check("unknown topic", version, &delete);
        if let [one] = &mut delete.topics[..] {
            (one.name, one.topic_id) = (None, topic_id);
            session.check("unknown id", version, &delete);
            delete.topics[0].topic_id = create(session, "old");
            session.check("by id", version, &delete);
        }
    }
}

fn metadata(session: &mut Session) {
    let about = |name| vec![new!(MetadataRequestTopic { name: Some(topic(name)) })];
    session.every("", |version| {
        new!(MetadataRequest {
            topics: Some(about("logs")),
            include_cluster_authorized_operations: (8..=10).contains(&version),
            include_topic_authorized_operations: version >= 8,
        })
    });
    session.every("empty list", |_| new!(MetadataRequest { topics: Some(Vec::new()) }));
    session.every("unknown topic", |_| new!(MetadataRequest { topics: Some(about("unknown")) }));
    session.every("illegal name", |_| new!(MetadataRequest { topics: Some(about("?")) }));
    for version in session.versions(ApiKey::Metadata).filter(|version| *version >= 10) {
        let topics = Some(vec![new!(MetadataRequestTopic { name: None, topic_id: UNKNOWN_ID })]);
        session.check("unknown id", version, &new!(MetadataRequest { topics }));
    }
    let partitions = |name, response_partition_limit| {
        let one = new!(describe_topic_partitions_request::TopicRequest { name: topic(name) });
        new!(DescribeTopicPartitionsRequest { topics: vec![one], response_partition_limit })
    };
    session.every("", |_| partitions("logs", 10));
    session.every("first page", |_| partitions("logs", 1));
    session.every("unknown topic", |_| partitions("unknown", 10));
}

fn configs(session: &mut Session) {
    let describe = |version, resource_type, name, keys: &[&str]| {
        let one = new!(describe_configs_request::DescribeConfigsResource {
            resource_type,
            resource_name: text(name),
            configuration_keys: when(
                !keys.is_empty(),
                Some(keys.iter().map(|it| text(it)).collect())
            ),
        });
        let include_synonyms = version >= 1 && !keys.is_empty();
        new!(DescribeConfigsRequest { resources: vec![one], include_synonyms })
    };
    session.every("", |version| describe(version, TOPIC, "logs", &[]));
    session.every("synonyms", |version| {
        let request = describe(version, TOPIC, "logs", &["retention.ms", "cleanup.policy"]);
        request.with_include_documentation(version >= 3)
    });
    let keys = ["num.partitions", "message.max.bytes", "delegation.token.secret.key"];
    session.every("broker", |version| describe(version, BROKER, "1", &keys));
    for version in session.versions(ApiKey::DescribeConfigs).filter(|version| *version >= 1) {
        let request = describe(version, GROUP, "g", &["consumer.session.timeout.ms"]);
        session.check("group", version, &request);
    }
    session.every("unknown topic", |version| describe(version, TOPIC, "unknown", &[]));
    session.every("", |version| {
        new!(ListConfigResourcesRequest { resource_types: when(version >= 1, vec![TOPIC, BROKER]) })
    });
    let name = text("retention.ms");
    let value = Some(text("-1"));
    for (case, resource) in [("", "logs"), ("unknown topic", "unknown")] {
        session.every(case, |_| {
            use alter_configs_request::{AlterConfigsResource, AlterableConfig};
            let configs = vec![new!(AlterableConfig { name: name.clone(), value: value.clone() })];
            let one = new!(AlterConfigsResource { resource_type: TOPIC, configs });
            new!(AlterConfigsRequest { resources: vec![one.with_resource_name(text(resource))] })
        });
        session.every(case, |_| {
            use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
            let configs = vec![new!(AlterableConfig { name: name.clone(), value: value.clone() })];
            let one = new!(AlterConfigsResource { resource_type: TOPIC, configs });
            let resources = vec![one.with_resource_name(text(resource))];
            new!(IncrementalAlterConfigsRequest { resources })
        });
    }
}

fn replicas(session: &mut Session) {
    let logs = || topic("logs");
    session.every("", |_| new!(ElectLeadersRequest { topic_partitions: None }));
    session.every("not needed", |_| {
        let one =
            new!(elect_leaders_request::TopicPartitions { topic: logs(), partitions: vec![0] });
        new!(ElectLeadersRequest { topic_partitions: Some(vec![one]) })
    });
    for (case, replicas) in [("", Some(vec![BrokerId(1)])), ("nothing to cancel", None)] {
        session.every(case, |_| {
            use alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
            let partitions = vec![new!(ReassignablePartition { replicas: replicas.clone() })];
            let topics = vec![new!(ReassignableTopic { name: logs(), partitions })];
            new!(AlterPartitionReassignmentsRequest { topics })
        });
    }
    session.every("", |_| new!(ListPartitionReassignmentsRequest { topics: None }));
    let path = session.properties.log_dir().display().to_string();
    for (case, path) in [("", path.as_str()), ("unknown directory", "/unknown")] {
        session.every(case, |_| {
            use alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
            let topics = vec![new!(AlterReplicaLogDirTopic { name: logs(), partitions: vec![0] })];
            let dirs = vec![new!(AlterReplicaLogDir { path: text(path), topics })];
            new!(AlterReplicaLogDirsRequest { dirs })
        });
    }
}
