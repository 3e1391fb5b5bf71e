//! Logins, ACLs and the limit of a user.

use std::fs;

use protocol::extension::CallRegistry;
use sapwood_tests::fixtures::acls;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::process::{CmdOutput, Sapwood, http, wait};
use sapwood_tests::raw_client::RawClient;
use serde_json::{Value, json};

use super::{Api, LIMIT, enable, record, run};

/// Starts a broker on which `ada` may write to `orders`, and `eve` to `own`. Also returns the
/// address for their logins.
fn start() -> (Sapwood, String, [Api; 2]) {
    let mut logins = String::new();
    let broker = Sapwood::start_with(|properties| {
        logins = acls::enable_acls(properties);
        enable(properties);
        let audit = properties.dir().join("audit.log").display().to_string();
        properties
            .set("audit.log.file", &audit)
            .set("schema.registry.max.bytes.per.user", "1048576");
    });
    let broker = broker.expect("a broker");
    let apis = [("ada", "orders"), ("eve", "own")].map(|(user, topic)| {
        run(&broker, &format!("user create {user} --password hers"));
        run(&broker, &format!("acl create --allow {user} --topic {topic} --operation write"));
        Api::logged_in(&broker, &format!("{user}:hers@"))
    });
    (broker, logins, apis)
}

#[tokio::test]
async fn a_user_sees_only_the_schemas_of_its_topics_and_each_denial_is_audited() {
    let (broker, logins, [ada, eve]) = start();
    let id = ada.register("orders-value", &record("secret", "int")).await.expect("an id");
    assert!(ada.text(id).await.is_ok());
    assert_eq!(Api::of(&broker).text(id).await, Err(40101));
    assert_eq!(Api::logged_in(&broker, "ada:wrong@").text(id).await, Err(40101));
    assert_eq!(eve.text(id).await, eve.text(id + 1000).await, "a denial reveals no id");
    assert!(eve.text(id).await.is_err());
    for list in ["GET /subjects", "GET /schemas"] {
        assert_eq!(eve.ask(list).await, Ok(json!([])));
    }
    for request in [
        "GET /subjects/orders-value/versions/1",
        "GET /subjects/none/versions",
        "DELETE /subjects/own-value",
    ] {
        assert_eq!(eve.ask(request).await, Err(40301), "{request}");
    }
    assert_eq!(eve.register("orders-value", &record("b", "int")).await, Err(40301));
    let reference = json!({"schema": "[\"Order\"]", "references": [{"name": "Order", "subject": "orders-value", "version": 1}]});
    assert_eq!(eve.register("own-value", &reference).await, Err(40301));
    assert_eq!(ada.send("PUT /config", Some(&json!({"compatibility": "NONE"}))).await, Err(40301));

    let call = CallRegistry {
        method: "GET".into(),
        target: "/subjects/orders-value/versions".into(),
        ..CallRegistry::default()
    };
    let reply =
        RawClient::log_in(logins.parse().expect("an address"), "eve", "hers").call(0, &call);
    assert_eq!(reply.content.map(|it| it.status), Some(403));
    let is_audited = || {
        let log =
            fs::read_to_string(broker.properties().dir().join("audit.log")).unwrap_or_default();
        let mut lines = log.lines().flat_map(serde_json::from_str::<Value>);
        let denial = |it: &Value| {
            it["principal"] == "User:eve" && it["name"] == "orders" && it["allowed"] == false
        };
        lines.find(|it| denial(it) && it["api"] == "CallRegistry")
    };
    wait::until("the audit log", LIMIT, is_audited).expect("the denial is audited");
}

#[tokio::test]
async fn a_user_that_fills_its_share_stops_no_other_user_even_after_a_restart() {
    let (mut broker, _, [ada, eve]) = start();
    let large = |number: usize| {
        let schema = json!({"type": "record", "name": "A", "doc": number.to_string().repeat(300_000), "fields": []});
        json!({"schema": schema.to_string()})
    };
    for number in 0..3 {
        eve.register("own-value", &large(number)).await.expect("it fits");
    }
    broker.restart().expect("the broker restarts");
    assert!(eve.register("own-value", &large(3)).await.is_err_and(|code| code / 100 == 422));
    ada.register("orders-value", &large(3)).await.expect("ada has her own share");
}

/// Returns a request with a Protobuf file that has this body, and imports a version of another.
fn proto(body: &str, import: Option<(&str, i64)>) -> Value {
    let mut text = String::from("syntax = \"proto3\"; ");
    let mut references = Vec::new();
    if let Some((file, version)) = import {
        text += &format!("import \"{file}\"; ");
        references.push(json!({"name": file, "subject": file, "version": version}));
    }
    json!({"schemaType": "PROTOBUF", "schema": text + body, "references": references})
}

/// The requests are those of Confluent's serializers, which register each import under its file
/// name.
#[tokio::test]
async fn imported_files_need_no_acl_and_stay_hidden_from_others() {
    const FILE: &str = "otel/common.proto";
    const SUBJECT: &str = "otel%2Fcommon.proto";
    let (broker, _, [ada, eve]) = start();
    let common = proto("message Common { string name = 1; }", None);
    let register = async |api: &Api, topic: &str| {
        let id = api.register(SUBJECT, &common).await.expect("the import is registered");
        let found = api.send(&format!("POST /subjects/{SUBJECT}"), Some(&common)).await;
        let version = found.expect("it is found")["version"].as_i64().expect("a number");
        let logs = proto("message Logs { Common common = 1; }", Some((FILE, version)));
        api.register(&format!("{topic}-value"), &logs).await.expect("the schema is registered");
        api.ask(&format!("GET /subjects/{SUBJECT}/versions/{version}")).await.expect("a reader");
        id
    };
    let id = register(&ada, "orders").await;

    assert!(eve.text(id).await.is_err());
    assert_eq!(eve.ask(&format!("GET /subjects/{SUBJECT}/versions/1")).await, Err(40301));
    let unauthorized_import = proto("message Thief { Common common = 1; }", Some((FILE, 1)));
    assert_eq!(eve.register("own-value", &unauthorized_import).await, Err(40301));
    assert_eq!(eve.ask(&format!("DELETE /subjects/{SUBJECT}")).await, Err(40301));

    assert_eq!(register(&eve, "own").await, id, "another tenant may use the same file");

    let newer = |more: &str| proto(&format!("message Common {{ string name = 1; }} {more}"), None);
    eve.register(SUBJECT, &newer("message Junk {}")).await.expect("eve has her own versions");
    let upgraded = ada.register(SUBJECT, &newer("message More {}")).await.expect("so has ada");
    eve.register(SUBJECT, &newer("message Junk {} message Last {}")).await.expect("an id");
    let latest = ada.ask(&format!("GET /subjects/{SUBJECT}/versions/latest")).await;
    assert_eq!(latest.expect("her latest version")["id"], upgraded);

    run(&broker, "acl create --allow ada --owner ada.");
    run(&broker, "acl create --deny eve --operation all --topic denied.proto");
    for name in ["ada.events.proto", "denied.proto"] {
        assert_eq!(eve.register(name, &common).await, Err(40301), "{name}");
    }
    let file = broker.properties().dir().join("lib.proto");
    fs::write(&file, common["schema"].as_str().expect("a text")).expect("a file");
    run(&broker, &format!("schema register lib.proto {}", file.display()));
    eve.register("lib.proto", &common).await.expect("she may copy the file of an administrator");
    assert_eq!(eve.register("lib.proto", &newer("message Junk {}")).await, Err(40301));
}

#[test]
fn a_filter_fails_if_its_reader_may_not_see_the_schema() {
    let (broker, logins, _) = start();
    let file = broker.properties().dir().join("input");
    let schema = record("city", "string");
    fs::write(&file, schema["schema"].as_str().expect("a text")).expect("a file");
    run(&broker, &format!("schema register secret-value {} --type avro", file.display()));
    fs::write(&file, "{\"city\":\"Reykjavik\"}\n").expect("a file");
    run(&broker, "topic create own");
    run(&broker, &format!("topic produce own --schema secret-value --file {}", file.display()));
    run(&broker, "acl create --allow eve --topic own --operation read");
    let search = ["topic", "consume", "own", "-e", "--where", "city=Reykjavik"];
    let CmdOutput { code, err, .. } = with(&login(&logins, "PLAIN", "eve", "hers"), &search);
    assert!(code == Some(1) && err.contains("could not look at 1 record"), "{code:?}: {err}");
}

#[test]
fn a_program_may_use_any_host_name_but_a_browser_may_not() {
    let mut broker = Sapwood::start_with(enable).expect("a broker");
    let port = broker.properties().get("schema.registry.listener").parse().expect("an address");
    let get = |agent: &str| {
        let headers = format!("host: schema-registry.kafka:8081\r\nuser-agent: {agent}\r\n");
        http::request_with(port, "GET", "/subjects", &headers).expect("a response")
    };
    assert_eq!(get("Java/21.0.4").status, 200);
    let refused = get("Mozilla/5.0");
    assert!(refused.status == 421 && refused.body.contains("schema-registry.kafka"), "{refused:?}");
    let is_logged = || broker.child().output().contains("schema-registry.kafka").then_some(());
    wait::until("the warning", LIMIT, is_logged).expect("the log names the host");
}

#[test]
fn certificates_for_a_port_without_tls_are_refused() {
    let started = Sapwood::start_with(|properties| {
        enable(properties);
        properties.set("listener.name.registry.ssl.client.auth", "required");
    });
    assert!(started.is_err_and(|error| format!("{error:#}").contains("https://")));
}
