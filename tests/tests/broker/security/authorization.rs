//! Authorization, with our own client.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protocol::ErrorCode;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::{
    AddPartitionsToTxnRequest, ConsumerGroupDescribeRequest, DescribeTransactionsRequest, GroupId,
    TopicName, TransactionalId,
};
use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls::{AUTHORIZER, enable_acls, operator, start};
use sapwood_tests::fixtures::listeners::{list, start_with_tls};
use sapwood_tests::process::{Sapwood, free_port, http};
use sapwood_tests::raw_client::{RawClient, member};
use sapwood_tests::raw_producer::RawProducer;

/// Opens a connection that is authenticated as `ada`.
fn raw(address: &str) -> RawClient {
    RawClient::log_in(address.parse().expect("an address"), "ada", "hers")
}

/// The coordinator knows all topics, but must not reveal forbidden ones to a member (KAFKA-18813).
#[test]
fn a_member_of_the_consumer_protocol_sees_only_authorized_topics() {
    let (broker, open, address) = start();
    for topic in ["logs", "secret"] {
        operator(&open, &["topic", "create", topic]);
    }
    let allowed = ["--consumer", "--topic", "logs", "--group", "*"];
    operator(&open, &[&["acl", "create", "--allow", "ada"][..], &allowed].concat());
    let mut ada = raw(&address);

    let found = |client: &mut RawClient, group| {
        let joined = client.join(&member(group));
        joined.assignment.map(|assignment| assignment.topic_partitions.len())
    };
    assert_eq!(found(&mut ada, "hers"), Some(1), "the pattern must find only authorized topics");
    let secret = vec![TopicName("secret".into())];
    let named = member("named").with_subscribed_topic_names(Some(secret));
    assert_eq!(ada.join(&named).error_code, ErrorCode::TopicAuthorizationFailed.code());

    assert_eq!(found(&mut RawClient::connect(broker.address()), "all"), Some(2));
    let groups = ["hers", "all"].map(|group| GroupId(group.into()));
    let describe = ConsumerGroupDescribeRequest::default().with_group_ids(groups.into());
    let response = ada.call(1, &describe).groups;
    let response =
        response.iter().map(|group| (&*group.group_id.0, group.error_code, group.members.len()));
    let refused = ErrorCode::TopicAuthorizationFailed.code();
    assert_eq!(response.collect::<Vec<_>>(), [("hers", 0, 1), ("all", refused, 0)]);
}

/// Previously, the response listed only the first topic and marked it as forbidden, so the client
/// blamed a topic that was allowed.
#[test]
fn the_unauthorized_topics_of_a_transaction_are_named() {
    let (_broker, open, address) = start();
    let allowed = ["--producer", "--topic", "logs", "--transactional-id", "bank"];
    operator(&open, &[&["acl", "create", "--allow", "ada"][..], &allowed].concat());
    let topics = ["logs", "secret"].map(|name| {
        AddPartitionsToTxnTopic::default()
            .with_name(TopicName(name.into()))
            .with_partitions(vec![0, 1])
    });
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(TransactionalId("bank".into()))
        .with_v3_and_below_topics(topics.into());
    let response = raw(&address).call(3, &request).results_by_topic_v3_and_below;
    let response = response.iter().flat_map(|topic| {
        let partitions = topic.results_by_partition.iter();
        partitions.map(|one| (&*topic.name.0, one.partition_index, one.partition_error_code))
    });
    let not_attempted = ErrorCode::OperationNotAttempted;
    let refused = ErrorCode::TopicAuthorizationFailed;
    let not_attempted = not_attempted.code();
    let refused = refused.code();
    let expected = [
        ("logs", 0, not_attempted),
        ("logs", 1, not_attempted),
        ("secret", 0, refused),
        ("secret", 1, refused),
    ];
    assert_eq!(response.collect::<Vec<_>>(), expected);
}

#[test]
fn describing_a_transaction_hides_unauthorized_topics() {
    let (broker, open, address) = start();
    operator(&open, &["topic", "create", "secret"]);
    let mut bank = RawProducer::connect(broker.address(), "bank", "logs");
    let producer = bank.init(60_000);
    for topic in ["logs", "secret"] {
        assert_eq!(bank.add_partition_of(producer, topic), ErrorCode::None);
    }
    let allowed = ["--operation", "describe", "--topic", "logs", "--transactional-id", "bank"];
    operator(&open, &[&["acl", "create", "--allow", "ada"][..], &allowed].concat());
    let ids = ["bank", "another"].map(|id| TransactionalId(id.into()));
    let request = DescribeTransactionsRequest::default().with_transactional_ids(ids.into());
    let response = raw(&address).call(0, &request).transaction_states;
    let response = response.iter().map(|one| {
        let topics = one.topics.iter().map(|topic| &*topic.topic.0);
        (&*one.transactional_id.0, one.error_code, topics.collect::<Vec<_>>())
    });
    let refused = ErrorCode::TransactionalIdAuthorizationFailed.code();
    let expected = [("bank", 0, vec!["logs"]), ("another", refused, vec![])];
    assert_eq!(response.collect::<Vec<_>>(), expected);
}

#[test]
fn a_client_certificate_identifies_its_user() {
    let authority = Authority::new("ours").expect("an authority");
    let ca = authority.certificate();
    let (broker, address) = start_with_tls(&authority, |properties| {
        properties
            .set("authorizer.class.name", AUTHORIZER)
            .set("super.users", "User:ANONYMOUS")
            .set("ssl.client.auth", "required")
            .set("ssl.truststore.location", &text(&ca))
            .set("ssl.principal.mapping.rules", "RULE:CN=(.*?)-client/$1/L,DEFAULT");
    });
    let open = broker.address().to_string();
    operator(&open, &["topic", "create", "logs"]);
    operator(&open, &["acl", "create", "--allow", "ada", "--operation", "read", "--topic", "logs"]);
    for (name, is_allowed) in [("Ada-client", true), ("Bob-client", false), ("Ada", false)] {
        let certificate = authority.sign(name, &[]).expect("a certificate");
        let keys = [("ssl.ca.location", &*ca), ("ssl.keystore.location", &*certificate)];
        let listed = list(&address, &keys);
        assert_eq!(
            (listed.code, listed.out.contains("logs")),
            (Some(0), is_allowed),
            "{name}: {listed:?}"
        );
    }
}

#[test]
fn the_console_and_metrics_require_describe_on_the_cluster() {
    let port = free_port();
    let broker = Sapwood::start_with(|properties| {
        enable_acls(properties);
        properties.set("http.listener", &format!("127.0.0.1:{port}"));
    });
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let page = ([127, 0, 0, 1], port).into();
    for (user, topic) in [("ada", "logs"), ("bob", "secret")] {
        operator(&open, &["user", "create", user, "--password", "known"]);
        operator(&open, &["topic", "create", topic]);
    }
    operator(&open, &["acl", "create", "--allow", "ada", "--operation", "describe", "--cluster"]);
    operator(&open, &["acl", "create", "--allow", "ada", "--operation", "read", "--topic", "logs"]);
    let status = |path: &str, login: &str| {
        let login = match login {
            "" => String::new(),
            login => format!("authorization: Basic {}\r\n", STANDARD.encode(login)),
        };
        http::request_with(page, "GET", path, &login).expect("an answer").status
    };
    for path in ["/", "/metrics", "/topics/logs"] {
        let found = ["", "ada:known", "ada:other", "bob:known"].map(|login| status(path, login));
        assert_eq!(found, [401, 200, 401, 401], "{path}");
    }
    assert_eq!(status("/topics/secret", "ada:known"), 403);
    // A user who may read all topics but one must not reach the denied topic by spelling the path
    // differently.
    operator(&open, &["acl", "create", "--allow", "ada", "--operation", "read", "--topic", "*"]);
    operator(
        &open,
        &["acl", "create", "--deny", "ada", "--operation", "read", "--topic", "secret"],
    );
    let encodings = ["/topics/secret/records", "/topics/%73ecret/records", "/topics/%73ecret/tail"];
    assert_eq!(encodings.map(|path| status(path, "ada:known")), [403; 3]);
    assert_eq!((status("/healthz", ""), status("/readyz", "")), (200, 200));
}
