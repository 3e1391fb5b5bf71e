//! The console has the permissions of its user, and no other site can use them.

use std::fs;
use std::net::SocketAddr;

use client::connection::{Connection, ConnectionOptions};
use client::platform::Tcp;
use protocol::ErrorCode;
use protocol::impersonation::Impersonation;
use protocol::messages::{ApiVersionsRequest, DescribeAclsRequest};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, free_port, wait};
use sapwood_tests::raw_client::RawClient;
use serde_json::Value;

use super::console_client::{ConsoleClient, LIMIT, assert_fails};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" \
                     password=\"theirs\" user_broker=\"theirs\" user_ada=\"hers\";";

/// Adds a listener with SASL, which the broker uses itself. Returns its address.
fn add_logins(properties: &mut Properties) -> SocketAddr {
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    for key in ["listeners", "advertised.listeners"] {
        let listeners = format!("{},SASL_PLAINTEXT://{address}", properties.get(key));
        properties.set(key, &listeners);
    }
    let map = properties.get("listener.security.protocol.map");
    properties
        .set("listener.security.protocol.map", &format!("{map},SASL_PLAINTEXT:SASL_PLAINTEXT"))
        .set("inter.broker.listener.name", "SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.sasl_plaintext.plain.sasl.jaas.config", PLAIN);
    address
}

/// Binds the plaintext listener to all addresses.
pub(super) fn listen_everywhere(properties: &mut Properties) {
    let listeners = properties.get("listeners").replacen("127.0.0.1", "0.0.0.0", 1);
    properties.set("listeners", &listeners);
}

/// A broker with ACLs and an audit log. Clients of its first listener may do everything.
pub(super) struct Secured {
    pub(super) broker: Sapwood,
    sasl: SocketAddr,
    pub(super) console: ConsoleClient,
    dir: tempfile::TempDir,
}

impl Secured {
    fn start() -> Self {
        Self::start_with(|_| ())
    }

    pub(super) fn start_with(configure: impl Fn(&mut Properties)) -> Self {
        let console = ConsoleClient::of_free_port();
        let dir = tempfile::tempdir().expect("a directory");
        let mut sasl = None;
        let broker = Sapwood::start_with(|properties| {
            sasl = Some(add_logins(properties));
            configure(properties);
            properties
                .set(
                    "authorizer.class.name",
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                )
                .set("super.users", "User:ANONYMOUS;User:broker")
                .set("audit.log.file", &dir.path().join("audit.log").display().to_string())
                .set("http.listener", &console.address.to_string());
        });
        Self { broker: broker.expect("a broker"), sasl: sasl.expect("a listener"), console, dir }
    }

    pub(super) fn run(&self, command: &str) {
        let address = self.broker.address().to_string();
        let arguments: Vec<&str> = ["-b", &address].into_iter().chain(command.split(' ')).collect();
        let output = CmdOutput::by_sapwood(&arguments).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
    }

    /// Waits for a line in the audit log, given as its principal, address, operation, name and
    /// result.
    fn audited(&self, wanted: &str) {
        let log = || fs::read_to_string(self.dir.path().join("audit.log")).unwrap_or_default();
        let is_wanted = |line: Value| {
            let parts = ["principal", "address", "operation", "name", "allowed"];
            parts.map(|part| line[part].to_string()).join(" ").replace('"', "") == wanted
        };
        let has_line = || log().lines().flat_map(serde_json::from_str).any(is_wanted).then_some(());
        wait::until(wanted, LIMIT, has_line).unwrap_or_else(|error| panic!("{error}: {}", log()));
    }
}

#[test]
fn a_user_sees_and_changes_only_what_the_acls_allow() {
    let secured = Secured::start();
    let root = secured.console.logged_in("broker:theirs");
    let ada = secured.console.logged_in("ada:hers");
    for topic in ["logs", "listed", "secret"] {
        root.submit("/new-topic", &[("name", topic)]).expect("a topic");
        let value = format!("a record of {topic}");
        root.submit(&format!("/topics/{topic}/send"), &[("value", &value)]).expect("a record");
    }
    for group in ["ours", "theirs"] {
        let offsets = [("offsets", "logs:0:0,secret:0:0")];
        root.submit(&format!("/groups/{group}/reset"), &offsets).expect("a group");
    }
    for permission in [
        "describe --cluster",
        "read --topic logs",
        "describe --topic listed",
        "describe --group ours",
        "create --topic hers",
    ] {
        secured.run(&format!("acl create --allow ada --operation {permission}"));
    }
    secured.run("user create bob --password his");

    ada.sees("/topics/logs", "a record of logs");
    assert!(!ada.sees("/topics/listed", "needs the permission READ").contains("a record of"));
    for path in
        ["/topics/secret", "/topics/listed/records/0/0", "/topics/listed/tail", "/groups/theirs"]
    {
        assert_eq!(ada.get(path).status, 403, "{path}");
    }
    assert!(!ada.sees("/groups", "ours Empty 0 logs").contains("theirs"));
    assert!(!ada.sees("/topics/logs/acls", "User:ada ALLOW READ TOPIC logs").contains("listed"));
    assert_eq!(ada.get("/topics/secret/acls").status, 403);
    assert!(!ada.sees("/topics/logs", "Replication factor").contains("Retention"));
    assert_eq!(
        [&root, &ada].map(|user| user.get("/new-topic").body.contains("default: ")),
        [true, false]
    );
    let access = ada.sees("/access", "User:ada ALLOW READ TOPIC logs");
    assert!(access.contains("bob SCRAM") && access.contains("Cannot list the quotas"), "{access}");

    assert_eq!(ada.submit("/new-topic", &[("name", "hers")]), Ok("Created topic hers.".into()));
    for (path, fields) in [
        ("/new-topic", [("name", "his"), ("", "")]),
        ("/topics/logs/delete", [("confirm", "logs"), ("", "")]),
        ("/topics/logs/send", [("value", "forged"), ("", "")]),
        ("/topics/logs/partitions", [("count", "9"), ("", "")]),
        ("/topics/logs/leader", [("partition", "0"), ("leader", "1")]),
        ("/topics/logs/settings", [("key", "retention.ms"), ("value", "1")]),
        ("/settings", [("key", "log.retention.ms"), ("value", "1")]),
        ("/groups/ours/reset", [("offsets", "logs:0:1"), ("", "")]),
        ("/groups/ours/replay", [("group", "ours"), ("", "")]),
        ("/groups/ours/delete", [("confirm", "ours"), ("", "")]),
    ] {
        assert_fails(ada.submit(path, &fields), "AUTHORIZATION_FAILED");
    }
    secured.audited("User:broker 127.0.0.1 IMPERSONATE User:ada from 127.0.0.1 true");
    secured.audited("User:ada 127.0.0.1 CREATE hers true");
    secured.audited("User:ada 127.0.0.1 DELETE logs false");
    secured.audited("User:broker 127.0.0.1 SUBMIT /topics/logs/send true");

    forged_forms_are_refused(&root, &ada.token());
    secured.audited("User:broker 127.0.0.1 SUBMIT /topics/logs/delete false");
}

#[test]
fn a_user_who_may_only_read_a_topic_searches_it_and_learns_nothing_else() {
    let secured = Secured::start();
    let root = secured.console.logged_in("broker:theirs");
    let ada = secured.console.logged_in("ada:hers");
    for topic in ["logs", "secret"] {
        root.submit("/new-topic", &[("name", topic), ("partitions", "1")]).expect("a topic");
        root.submit(&format!("/topics/{topic}/send"), &[("value", "a record")]).expect("a record");
    }
    assert_eq!(ada.get("/topics/logs/records").status, 401);
    secured.run("acl create --allow ada --operation read --topic logs");

    assert!(!ada.sees("/records", "logs").contains("secret"));
    for path in ["records", "records/0/0", "search", "download"] {
        let page = ada.sees(&format!("/topics/logs/{path}"), "a record");
        assert!(!page.contains("Brokers") && !page.contains("ACLs"), "{page}");
        for hidden in ["secret", "missing"] {
            assert_eq!(ada.get(&format!("/topics/{hidden}/{path}")).status, 403, "{hidden} {path}");
        }
    }
    secured.run("acl create --allow ada --operation describe --topic secret");
    for hidden in ["secret", "missing"] {
        for path in ["search", "values", "tail", "download"] {
            let page = ada.get(&format!("/topics/logs/{path}?top=a&topics={hidden}"));
            assert_eq!(page.status, 403, "{hidden} {path}");
        }
    }
    let page = ada.sees("/topics/logs/records?topics=secret", "READ on the topic secret");
    assert!(!page.contains("a record"), "{page}");
    ada.sees("/topics/logs/values?top=a", "1 without this field");
    assert_eq!(ada.get("/times.js").status, 200);
    for (path, target) in
        [("/", "/records"), ("/topics", "/records"), ("/topics/logs", "/topics/logs/records")]
    {
        assert_eq!(ada.get(path).header("location"), Some(target));
    }
    let others = "/metrics /brokers /brokers/1 /clients /events /groups /groups/g /transactions \
                  /access /settings /new-topic /deleted-topics /topics/logs/settings \
                  /topics/logs/acls /topics/logs/send /topics/logs/records/../../../metrics";
    for path in others.split(' ') {
        assert_eq!(ada.get(path).status, 403, "{path}");
    }
    assert_eq!(ada.post("/topics/logs/delete", "", &[("confirm", "logs")]).status, 403);
    assert_eq!(ada.get("/records.js").status, 200);
    assert!(!ada.sees("/schemas", "not enabled").contains("Brokers"));
}

fn forged_forms_are_refused(root: &ConsoleClient, other_token: &str) {
    let path = "/topics/logs/delete";
    let token = root.token();
    let status = |console_client: &ConsoleClient, token| {
        console_client.post(path, token, &[("confirm", "logs")]).status
    };
    assert_eq!([status(root, ""), status(root, other_token)], [403, 403]);
    for header in [
        "sec-fetch-site: cross-site",
        "sec-fetch-site: same-site",
        "origin: http://127.0.0.1:1",
        "origin: null",
    ] {
        assert_eq!(status(&root.with_header(header), &token), 403, "{header}");
    }
    assert_eq!(root.get(&format!("{path}?token={token}&confirm=logs")).status, 405);
    assert_eq!(root.post(path, &"x".repeat(1 << 20), &[]).status, 413);
    root.sees("/topics/logs", "a record of logs");
    assert_eq!(status(&root.with_header(&format!("origin: http://{}", root.address)), &token), 303);
    assert_eq!(root.get("/topics/logs").status, 404);
}

/// Asks to continue as a user from 10.1.2.3. Returns whether the broker has confirmed it.
fn impersonates(client: &mut RawClient, principal: &str) -> bool {
    let user = Impersonation { principal: principal.into(), address: [10, 1, 2, 3].into() };
    let request = ApiVersionsRequest::default().with_unknown_tagged_fields(user.to_fields());
    let request =
        request.with_client_software_name("t".into()).with_client_software_version("1".into());
    let response = client.call(4, &request);
    let is_confirmed = Impersonation::of(&response.unknown_tagged_fields) == Some(user);
    assert_eq!(is_confirmed, response.error_code == 0);
    is_confirmed
}

#[test]
fn only_a_super_user_can_switch_a_connection_to_another_user_and_only_once() {
    let secured = Secured::start();
    let is_denied = |client: &mut RawClient| {
        let any =
            DescribeAclsRequest::default().with_resource_type_filter(1).with_pattern_type_filter(1);
        let response = client.call(3, &any.with_operation(1).with_permission_type(1));
        response.error_code == ErrorCode::ClusterAuthorizationFailed.code()
    };
    let mut ada = RawClient::log_in(secured.sasl, "ada", "hers");
    assert!(!impersonates(&mut ada, "User:broker") && is_denied(&mut ada));
    secured.audited("User:ada 127.0.0.1 IMPERSONATE User:broker from 10.1.2.3 false");
    // The anonymous principal is a super user here, and a client has that principal until it logs
    // in.
    assert!(!impersonates(&mut RawClient::connect(secured.sasl), "User:broker"));

    let mut root = RawClient::log_in(secured.sasl, "broker", "theirs");
    assert!(!is_denied(&mut root));
    assert!(impersonates(&mut root, "User:ada") && is_denied(&mut root));
    assert!(!impersonates(&mut root, "User:broker") && is_denied(&mut root));
    secured.audited("User:ada 10.1.2.3 DESCRIBE kafka-cluster false");
}

/// The broker ignores a field of this size, as Kafka ignores every such field.
#[tokio::test]
async fn a_client_gives_up_a_connection_whose_switch_is_not_confirmed() {
    let broker = Sapwood::start().expect("a broker");
    let user = Impersonation { principal: "x".repeat(2000), address: [10, 1, 2, 3].into() };
    let options = ConnectionOptions { impersonation: Some(user), ..ConnectionOptions::default() };
    let address = broker.address().to_string().parse().expect("an address");
    let error = Connection::connect(&Tcp, &address, &options).await.expect_err("no confirmation");
    assert!(error.to_string().contains("cannot act on behalf of another user"), "{error}");
}

#[test]
fn without_a_login_an_open_port_makes_no_changes_and_bypasses_no_listener() {
    let start = |host: &str, mode: &str, has_sasl: bool| {
        let console_client = ConsoleClient::of_free_port();
        let broker = Sapwood::start_with(|properties| {
            properties.set("http.listener", &format!("{host}:{}", console_client.address.port()));
            properties.set("http.console.mode", mode);
            has_sasl.then(|| add_logins(properties));
            (host == "0.0.0.0").then(|| listen_everywhere(properties));
        });
        (broker.expect("a broker"), console_client)
    };
    for (host, mode, has_sasl) in
        [("0.0.0.0", "auto", false), ("127.0.0.1", "auto", true), ("127.0.0.1", "read-only", false)]
    {
        let (_broker, console_client) = start(host, mode, has_sasl);
        console_client.sees("/new-topic", "This console is read-only");
        let answer = console_client.post("/new-topic", "", &[("name", "t")]);
        assert!(answer.status == 403 && answer.body.contains("read-only"), "{answer:?}");
    }
    let (broker, console_client) = start("0.0.0.0", "read-write", false);
    console_client.submit("/new-topic", &[("name", "t")]).expect("a topic");
    for user in ["User:ada", "User:ANONYMOUS"] {
        assert!(!impersonates(&mut RawClient::connect(broker.address()), user));
    }

    let (broker, console_client) = start("0.0.0.0", "read-write", true);
    assert!(!impersonates(&mut RawClient::connect(broker.address()), "User:ANONYMOUS"));
    for path in [
        "/",
        "/events",
        "/brokers",
        "/topics/t",
        "/topics/t/records",
        "/topics/t/tail",
        "/new-topic",
        "/access",
    ] {
        console_client.sees(path, "would bypass the TLS, the SASL");
    }
    assert!(console_client.post("/new-topic", "", &[]).body.contains("would bypass"));
    assert_eq!(console_client.get("/metrics").status, 200);
}

#[test]
fn only_the_user_whose_streams_fill_its_memory_pool_is_refused() {
    let secured = Secured::start_with(|properties| {
        properties.set("client.memory.max.bytes", "16777216");
    });
    secured.run("topic create logs -p 1");
    secured.run("acl create --allow ada --operation read --topic logs");
    let [root, ada] = ["broker:theirs", "ada:hers"].map(|it| secured.console.logged_in(it));
    let follow = |user: &ConsoleClient| {
        let open = || Some(user.open("/topics/logs/tail")).filter(|(_, it)| it.contains("200"));
        wait::until("a stream to begin", LIMIT, open).expect("a stream").0
    };
    let mut streams = Vec::new();
    let is_refused = || {
        streams.push(ada.open("/topics/logs/tail").0);
        let page = ada.get("/topics/logs/download");
        (page.status == 429).then_some(page.body)
    };
    let page = wait::until("a refusal", LIMIT, is_refused).expect("the memory pool is limited");
    assert!(page.contains("client.memory.max.bytes"), "{page}");
    follow(&root);
    assert_eq!(root.get("/metrics").status, 200);
    assert_eq!(ada.get("/healthz").status, 200);
    streams.clear();
    follow(&ada);
}
