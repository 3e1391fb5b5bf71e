//! Sapwood's own requests: their permissions, their limits, and their names in metrics and the
//! audit log.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protocol::extension::*;
use protocol::messages::MetadataRequest;
use protocol::{ApiKey, ErrorCode};
use sapwood_tests::fixtures::acls::{self, AUTHORIZER};
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Sapwood, free_port, http, run_sapwood, wait, write_numbers};
use sapwood_tests::raw_client::RawClient;
use serde_json::{Value, json};

use super::LIMIT;

/// Sends the default request of an extension, and returns the error code.
type Probe = fn(&mut RawClient) -> i16;

macro_rules! probes {
    ($($request:ident = $tag:literal => $response:ty;)+) => {
        const PROBES: &[(ApiKey, Probe)] =
            &[$((ApiKey::$request, |client| client.call(0, &$request::default()).error_code),)+];
    };
}
protocol::with_extensions!(probes);

/// A broker with the topic `logs` in its trash, and connections of a super user and of a user
/// without permissions.
struct Secured {
    broker: Sapwood,
    http: SocketAddr,
    root: RawClient,
    eve: RawClient,
}

impl Secured {
    fn start() -> Self {
        let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let mut logins = String::new();
        let broker = Sapwood::start_with(|properties| {
            logins = add_logins(properties);
            let audit = properties.dir().join("audit.log").display().to_string();
            properties
                .set("authorizer.class.name", AUTHORIZER)
                .set("super.users", "User:ANONYMOUS;User:ada");
            properties.set("audit.log.file", &audit).set("http.listener", &http.to_string());
        });
        let broker = broker.expect("a broker");
        for words in
            ["user create eve --password hers", "topic create logs", "topic delete logs -y"]
        {
            run_sapwood(&broker.address().to_string(), words).expect(words);
        }
        let eve = RawClient::log_in(logins.parse().expect("an address"), "eve", "hers");
        Self { root: RawClient::connect(broker.address()), eve, http, broker }
    }

    /// Waits for two lines about this API and the topic `logs` in the audit log, and returns their
    /// principals, operations and results.
    fn two_attempts(&self, api: &str) -> Vec<Value> {
        let file = self.broker.properties().dir().join("audit.log");
        let attempts = wait::until("the audit log", LIMIT, || {
            let log = fs::read_to_string(&file).unwrap_or_default();
            let lines = log.lines().flat_map(serde_json::from_str::<Value>);
            let found = lines.filter(|it| it["api"] == api && it["name"] == "logs");
            let found = found.map(|it| json!([it["principal"], it["operation"], it["allowed"]]));
            Some(found.collect::<Vec<_>>()).filter(|found| found.len() >= 2)
        });
        attempts.expect("both attempts are logged")
    }

    /// Checks that the super user gets a list with items, and the other user an empty one.
    fn assert_hides<T, E: Extension<Response = Vec<T>>>(&mut self, request: &E) {
        let count = |client: &mut RawClient| client.call(0, request).content.map(|all| all.len());
        let listed = wait::until("an item", LIMIT, || count(&mut self.root).filter(|it| *it > 0));
        assert!(listed.is_ok(), "{:?}", E::API);
        assert_eq!(count(&mut self.eve), Some(0), "{:?}", E::API);
    }
}

#[test]
fn each_extension_is_refused_without_its_permission_and_is_counted_under_its_own_name() {
    let mut secured = Secured::start();
    let address = secured.broker.address().to_string();
    run_sapwood(&address, "user create ada --password hers").expect("a user");
    let login = format!("authorization: Basic {}\r\n", STANDARD.encode("ada:hers"));
    let count = |api: ApiKey| {
        let page = http::request_with(secured.http, "GET", "/metrics", &login).expect("a response");
        let samples = Samples::parse(&page.body).expect("the metrics");
        samples.get(&format!("sapwood_requests_total{{api=\"{api:?}\"}}")).unwrap_or(0.0)
    };
    let described = count(ApiKey::DescribeCluster);
    for &(api, probe) in PROBES {
        let expected = match api {
            // These check each resource that they find. The next two tests cover them.
            ApiKey::ListClients
            | ApiKey::DescribeBacklogs
            | ApiKey::DescribePipelines
            | ApiKey::DescribeUploads
            | ApiKey::ListDeletedTopics
            | ApiKey::PurgeDeletedTopics
            | ApiKey::PredictTrim => 0,
            // Its refusals are HTTP statuses in the content.
            ApiKey::CallRegistry => 0,
            ApiKey::DescribeQueues => ErrorCode::GroupAuthorizationFailed.code(),
            _ => ErrorCode::ClusterAuthorizationFailed.code(),
        };
        let before = count(api);
        assert_eq!(probe(&mut secured.eve), expected, "{api:?}");
        assert_eq!(count(api), before + 1.0, "{api:?}");
    }
    assert_eq!(count(ApiKey::DescribeCluster), described);
}

#[test]
fn the_extensions_that_list_resources_leave_out_those_without_permission() {
    let mut secured = Secured::start();
    let address = secured.broker.address().to_string();
    run_sapwood(&address, "topic create orders").expect("a topic");
    write_numbers(&address, "orders", 0..3).expect("records");
    run_sapwood(&address, "group seek readers -t orders --to end --execute").expect("a group");
    let topics = secured.root.call(12, &MetadataRequest::default().with_topics(None)).topics;
    let trim = |topic_id| PlannedTrim { topic_id, partition: 0, start: 1 };
    let partitions = topics.iter().map(|topic| trim(topic.topic_id)).collect();
    secured.assert_hides(&PredictTrim { partitions });
    secured.assert_hides(&DescribeBacklogs::default());
    secured.assert_hides(&ListDeletedTopics {});
    let clients = secured.eve.call(0, &ListClients {}).content.expect("the clients");
    assert!(clients.iter().all(|client| client.principal == "User:eve"), "{clients:?}");
    let topics = |client: &mut RawClient| {
        let facts = client
            .call(0, &DescribePipelines::default())
            .content
            .expect("the response has content");
        (facts.topics.len(), facts.is_restricted)
    };
    assert_eq!([topics(&mut secured.root), topics(&mut secured.eve)], [(1, false), (0, true)]);
}

#[test]
fn a_purge_is_audited_as_a_purge() {
    let mut secured = Secured::start();
    let deleted = secured.root.call(0, &ListDeletedTopics {}).content.expect("the trash");
    let purge = PurgeDeletedTopics { ids: vec![deleted[0].id] };
    assert_eq!(secured.eve.call(0, &purge).error_code, ErrorCode::TopicAuthorizationFailed.code());
    assert_eq!(secured.root.call(0, &purge).content, Some(purge.ids));

    let expected =
        [json!(["User:eve", "DELETE", false]), json!(["User:ANONYMOUS", "DELETE", true])];
    assert_eq!(secured.two_attempts("PurgeDeletedTopics"), expected);

    // The listing came first, and has changed nothing.
    let file = secured.broker.properties().dir().join("audit.log");
    let log = fs::read_to_string(file).expect("the audit log");
    assert!(!log.contains("ListDeletedTopics"), "{log}");
}

#[test]
fn an_undelete_is_audited_with_its_topic() {
    let mut secured = Secured::start();
    let deleted = secured.root.call(0, &ListDeletedTopics {}).content.expect("the trash");
    let undelete = UndeleteTopic { id: deleted[0].id, name: "logs".into() };
    assert_eq!(
        secured.eve.call(0, &undelete).error_code,
        ErrorCode::ClusterAuthorizationFailed.code()
    );
    assert_eq!(secured.root.call(0, &undelete).error_code, 0);
    let expected = [json!(["User:eve", "ALTER", false]), json!(["User:ANONYMOUS", "ALTER", true])];
    assert_eq!(secured.two_attempts("UndeleteTopic"), expected);
}

#[test]
fn a_request_for_the_writes_to_some_topics_gets_no_others() {
    let broker = Sapwood::start().expect("a broker");
    let address = broker.address().to_string();
    for topic in ["orders", "logs"] {
        run_sapwood(&address, &format!("topic create {topic}")).expect("a topic");
        write_numbers(&address, topic, 0..3).expect("records");
    }
    let request =
        DescribePipelines { topics: ["logs", "missing", "logs"].map(String::from).into() };
    let facts = RawClient::connect(broker.address())
        .call(0, &request)
        .content
        .expect("the response has content");
    assert_eq!(Vec::from_iter(facts.topics.iter().map(|topic| topic.topic.as_str())), ["logs"]);
}

#[test]
fn an_extension_beyond_its_limit_is_refused() {
    let broker = Sapwood::start().expect("a broker");
    let request = DescribeLinks { name: Some("x".repeat(1 << 20)) };
    let refused = RawClient::connect(broker.address()).call(0, &request);
    assert_eq!(refused.error_code, ErrorCode::InvalidRequest.code());
    assert!(
        refused.error_message.is_some_and(|reason| reason.as_str().contains("at most 1048576"))
    );

    let request = DescribeBacklogs { groups: vec![String::new(); 120_001] };
    let refused = RawClient::connect(broker.address()).call(0, &request);
    assert_eq!(refused.error_code, ErrorCode::PolicyViolation.code());
}

#[test]
fn the_documented_permissions_are_enough() {
    let (_broker, open, address) = acls::start();
    let operator = |words: &str| run_sapwood(&open, words).expect(words);
    operator("acl create --allow ada --cluster --operation cluster-action");
    let mut ada = RawClient::log_in(address.parse().expect("an address"), "ada", "hers");
    assert_eq!(ada.call(0, &QueryConsole::default()).error_code, 0);

    operator("acl create --allow ada --cluster --operation alter");
    operator("topic create logs");
    operator("topic delete logs -y");
    let ada = login(&address, "SCRAM-SHA-256", "ada", "hers");
    let undeleted = with(&ada, &["topic", "undelete", "logs"]);
    assert_eq!(undeleted.code, Some(0), "{undeleted:?}");
}
