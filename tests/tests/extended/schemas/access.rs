//! Logins, ACLs and the limit of a user.

use std::fs;

use protocol::extension::CallRegistry;
use sapwood_tests::fixtures::acls;
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::raw_client::RawClient;
use serde_json::{Value, json};

use super::{Api, LIMIT, enable, record, run};

/// Starts a broker on which `ada` may write to `orders`, and `eve` to `own`. Also returns the address for their logins.
fn start() -> (Sapwood, String, [Api; 2]) {
    let mut logins = String::new();
    let broker = Sapwood::start_with(|properties| {
        logins = acls::guard(properties);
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
async fn a_user_that_fills_its_share_stops_nobody_else_even_after_a_restart() {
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

#[test]
fn certificates_for_a_port_without_tls_are_refused() {
    let started = Sapwood::start_with(|properties| {
        enable(properties);
        properties.set("listener.name.registry.ssl.client.auth", "required");
    });
    assert!(started.is_err_and(|error| format!("{error:#}").contains("https://")));
}
