//! Users with some permissions, who try to do more than they are allowed to.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::messages::*;
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::process::{CmdOutput, Sapwood, wait};
use sapwood_tests::raw_client::{RawClient, frame};
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(20);
const DENIED: i16 = ErrorCode::TopicAuthorizationFailed.code();

/// A broker with the topics `logs` and `secret`. The users `ada` and `bob` may do everything with
/// `logs` and with all groups.
struct Harness {
    broker: Sapwood,
    sasl_address: SocketAddr,
    dir: TempDir,
}

impl Harness {
    fn set() -> Self {
        let dir = TempDir::new().expect("a directory");
        let mut sasl_address = String::new();
        let broker = Sapwood::start_with(|properties| {
            sasl_address = add_logins(properties);
            properties
                .set("authorizer.class.name", AUTHORIZER)
                .set("super.users", "User:ANONYMOUS");
            properties.set("audit.log.file", &dir.path().join("audit.log").display().to_string());
            properties.set("audit.log.allowed", "ALL");
        });
        let harness = Self {
            broker: broker.expect("a broker"),
            sasl_address: sasl_address.parse().expect("an address"),
            dir,
        };
        for topic in ["logs", "secret"] {
            harness.run(&format!("topic create {topic} -p 3"));
        }
        for user in ["ada", "bob"] {
            harness.run(&format!("user create {user} --password known"));
            harness
                .run(&format!("acl create --allow {user} --operation all --topic logs --group *"));
        }
        harness
    }

    fn run(&self, command: &str) -> String {
        let address = self.broker.address().to_string();
        let words: Vec<_> = ["-b", &address].into_iter().chain(command.split(' ')).collect();
        let output = CmdOutput::by_sapwood(&words).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
        output.out
    }

    fn user(&self, name: &str) -> RawClient {
        RawClient::log_in(self.sasl_address, name, "known")
    }
}

fn name(topic: &'static str) -> TopicName {
    TopicName(topic.into())
}

/// A fetch of all partitions of these topics that asks for a session.
fn fetch(topics: &[&'static str]) -> FetchRequest {
    let partition = |index| fetch_request::FetchPartition::default().with_partition(index);
    let topic = |topic: &&'static str| {
        let partitions = (0..3).map(partition).collect();
        fetch_request::FetchTopic::default().with_topic(name(topic)).with_partitions(partitions)
    };
    FetchRequest::default().with_session_epoch(0).with_topics(topics.iter().map(topic).collect())
}

/// Previously, the broker authorized the topic given by id, but deleted the one given by name.
#[test]
fn the_id_of_one_topic_does_not_authorize_deleting_another() {
    let harness = Harness::set();
    let mut ada = harness.user("ada");
    let own = ada.call(12, &MetadataRequest::default().with_topics(None)).topics.remove(0);
    let mixed = delete_topics_request::DeleteTopicState::default()
        .with_name(Some(name("secret")))
        .with_topic_id(own.topic_id);
    let deleted = ada.call(6, &DeleteTopicsRequest::default().with_topics(vec![mixed]));
    assert_eq!(deleted.responses[0].error_code, DENIED);
    assert!(harness.run("topic list").contains("secret"));
}

#[test]
fn a_fetch_session_belongs_to_the_principal_that_created_it() {
    let harness = Harness::set();
    let mut ada = harness.user("ada");
    let mut bob = harness.user("bob");
    let ids = [(); 3].map(|()| ada.call(11, &fetch(&["logs"])).session_id);
    assert!(
        !ids.contains(&0) && ids[1].wrapping_sub(ids[0]) != ids[2].wrapping_sub(ids[1]),
        "{ids:?}"
    );
    let next = |epoch| fetch(&[]).with_session_id(ids[0]).with_session_epoch(epoch);
    assert_eq!(bob.call(11, &next(1)).error_code, ErrorCode::FetchSessionIdNotFound.code());
    bob.call(11, &next(-1));
    assert_eq!(ada.call(11, &next(1)).error_code, 0, "only the owner can end a session");
    let more = fetch(&["secret"]).with_session_id(ids[0]).with_session_epoch(2);
    assert_eq!(ada.call(11, &more).error_code, ErrorCode::FetchSessionIdNotFound.code());
    assert_eq!(ada.call(11, &fetch(&["secret"])).session_id, 0, "a denied fetch gets no session");
}

#[test]
fn a_fetch_is_audited_once_for_each_topic_and_a_repeated_denial_is_logged_once() {
    let mut harness = Harness::set();
    let mut ada = harness.user("ada");
    ada.call_at_once(3, 11, &fetch(&["logs", "secret"]));
    let login = SaslAuthenticateRequest::default().with_auth_bytes("\0bob\0guessed".into());
    let mut guesser = RawClient::connect(harness.sasl_address);
    guesser.call(1, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into()));
    assert_ne!(guesser.call(2, &login).error_code, 0);

    let audit = wait::until("the failed login in the audit log", TIMEOUT, || {
        let lines = fs::read_to_string(harness.dir.path().join("audit.log")).ok()?;
        lines.contains(r#""name":"SASL_PLAINTEXT","allowed":false"#).then_some(lines)
    });
    let audit = audit.expect("the audit log is written");
    let reads = |result: &str| {
        audit
            .matches(&format!(r#""api":"Fetch","operation":"READ","resource":"TOPIC",{result}"#))
            .count()
    };
    assert_eq!(
        [r#""name":"logs","allowed":true"#, r#""name":"secret","allowed":false"#].map(reads),
        [3, 3]
    );

    let log = wait::until("the failed login in the broker's log", TIMEOUT, || {
        Some(harness.broker.child().output()).filter(|log| log.contains("failed to authenticate"))
    });
    let log = log.expect("the login is logged");
    for (message, fields) in [
        (
            "refused an unauthorized request",
            &["User:ada", "READ", "TOPIC", "secret", "127.0.0.1"][..],
        ),
        ("a client failed to authenticate", &["bob", "PLAIN", "127.0.0.1"]),
    ] {
        let lines: Vec<_> = log.lines().filter(|line| line.contains(message)).collect();
        assert!(
            matches!(lines[..], [line] if fields.iter().all(|field| line.contains(field))),
            "{lines:?}"
        );
    }
    assert!(!log.contains("guessed"), "{log}");
}

/// Previously, fetching all of a group's offsets revealed the names of topics that the user was not
/// allowed to describe.
#[test]
fn the_offsets_of_a_group_do_not_reveal_its_other_topics() {
    let harness = Harness::set();
    let topic = |topic| {
        let topic =
            offset_commit_request::OffsetCommitRequestTopic::default().with_name(name(topic));
        topic.with_partitions(vec![Default::default()])
    };
    let group = || GroupId("shared".into());
    let commit = OffsetCommitRequest::default()
        .with_group_id(group())
        .with_topics(["logs", "secret"].map(topic).into());
    let mut operator = RawClient::connect(harness.broker.address());
    let committed = wait::until("a commit", TIMEOUT, || {
        operator.call(3, &FindCoordinatorRequest::default().with_key(group().0));
        (operator.call(8, &commit).topics[0].partitions[0].error_code == 0).then_some(())
    });
    committed.expect("the group has a coordinator");

    let mut ada = harness.user("ada");
    let single =
        ada.call(7, &OffsetFetchRequest::default().with_group_id(group()).with_topics(None));
    assert_eq!(
        single.topics.into_iter().map(|topic| topic.name).collect::<Vec<_>>(),
        [name("logs")]
    );
    let all = offset_fetch_request::OffsetFetchRequestGroup::default()
        .with_group_id(group())
        .with_topics(None);
    for version in 8..=10 {
        let batch =
            ada.call(version, &OffsetFetchRequest::default().with_groups(vec![all.clone()]));
        assert_eq!(batch.groups[0].topics.len(), 1, "version {version}");
    }
}

/// Previously, the cursor of a page revealed that a denied topic exists, and how many partitions it
/// has.
#[test]
fn a_denied_topic_does_not_count_towards_a_page() {
    let harness = Harness::set();
    let topic =
        |topic| describe_topic_partitions_request::TopicRequest::default().with_name(name(topic));
    let describe = DescribeTopicPartitionsRequest::default()
        .with_topics(["logs", "secret"].map(topic).into())
        .with_response_partition_limit(4);
    let page = harness.user("ada").call(0, &describe);
    assert_eq!(page.topics.iter().map(|topic| topic.error_code).collect::<Vec<_>>(), [0, DENIED]);
    assert_eq!(page.next_cursor, None);
}

#[test]
fn creating_a_topic_and_seeing_its_configuration_need_their_own_permissions() {
    let harness = Harness::set();
    harness.run("acl create --allow ada --operation create --topic new");
    harness.run("acl create --allow ada --operation describe --topic missing");
    let mut ada = harness.user("ada");
    let new = create_topics_request::CreatableTopic::default()
        .with_name(name("new"))
        .with_num_partitions(-1)
        .with_replication_factor(-1);
    let created =
        ada.call(7, &CreateTopicsRequest::default().with_topics(vec![new])).topics.remove(0);
    assert_eq!((created.error_code, created.topic_config_error_code), (0, DENIED));
    assert_eq!((created.num_partitions, created.configs), (-1, Some(Vec::new())));

    let missing =
        metadata_request::MetadataRequestTopic::default().with_name(Some(name("missing")));
    let described = ada.call(12, &MetadataRequest::default().with_topics(Some(vec![missing])));
    assert_eq!(described.topics[0].error_code, DENIED, "ada may not create it");
}

/// Old versions cannot encode a string of more than 32,767 bytes. Previously, the broker closed the
/// connection if a response needed one.
#[test]
fn long_names_do_not_break_the_responses_of_old_versions() {
    let harness = Harness::set();
    let mut operator = RawClient::connect(harness.broker.address());
    let long = |bytes| StrBytes::from_string("x".repeat(bytes));
    let missing = describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(protocol::ConfigResourceKind::Broker.code())
        .with_resource_name(long(32_760));
    let described =
        operator.call(1, &DescribeConfigsRequest::default().with_resources(vec![missing]));
    assert_eq!(described.results[0].error_code, ErrorCode::InvalidRequest.code());

    let acl = create_acls_request::AclCreation::default()
        .with_resource_type(ResourceType::Group.code())
        .with_resource_pattern_type(PatternType::Literal.code())
        .with_resource_name(long(40_000))
        .with_principal("User:ada".into())
        .with_host("*".into())
        .with_operation(Operation::Read.code())
        .with_permission_type(Permission::Allow.code());
    // As in Kafka, the decoder refuses such a name, so it is never stored.
    let response = |frame: Vec<u8>| RawClient::connect(harness.broker.address()).try_send(&frame);
    assert_eq!(response(frame(3, &CreateAclsRequest::default().with_creations(vec![acl]))), None);

    let user = alter_client_quotas_request::EntityData::default()
        .with_entity_type("user".into())
        .with_entity_name(Some(long(40_000)));
    let entry = alter_client_quotas_request::EntryData::default().with_entity(vec![user]);
    assert_eq!(
        response(frame(1, &AlterClientQuotasRequest::default().with_entries(vec![entry]))),
        None
    );
}

#[test]
fn describing_the_controllers_needs_alter_on_the_cluster() {
    let harness = Harness::set();
    let mut ada = harness.user("ada");
    let mut describe =
        |kind| ada.call(1, &DescribeClusterRequest::default().with_endpoint_type(kind)).error_code;
    assert_eq!([describe(1), describe(2)], [0, ErrorCode::ClusterAuthorizationFailed.code()]);
}
