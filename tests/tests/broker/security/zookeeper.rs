//! The ZooKeeper service gives its clients the permissions of `User:ANONYMOUS`, and no more.

use client::admin::AclFilter;
use client::producer::Record;
use protocol::ErrorCode;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::listeners::{MODULE, add};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, free_port, run_sapwood, wait};
use sapwood_tests::test_client::TestClient;
use sapwood_tests::zookeeper::{LIMIT, ZkClient, enable};
use tempfile::TempDir;

const NO_AUTH: i32 = -102;

/// Starts a broker on which anonymous clients may use every resource that has no ACL.
fn broker() -> Sapwood {
    let jaas = format!("{MODULE} username=\"node\" password=\"its\" user_node=\"its\";");
    Sapwood::start_with(|properties| {
        add(properties, "SASL_PLAINTEXT");
        properties
            .set("inter.broker.listener.name", "SASL_PLAINTEXT")
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
            .set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &jaas)
            .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            .set("super.users", "User:node");
        enable(properties.set("allow.everyone.if.no.acl.found", "true"));
    })
    .expect("a broker")
}

#[tokio::test]
async fn acls_apply_to_zookeeper_clients_and_protect_the_log() {
    let broker = broker();
    // The service denies access to its log, and does so again if that ACL is deleted.
    let anonymous = TestClient::to(broker.address());
    let admin = anonymous.admin();
    let log = TopicName::new("__zookeeper").expect("a name");
    let on_log = [AclFilter { name: Some(log.to_string()), ..AclFilter::default() }];
    let exists = async || admin.describe_acls(&on_log[0]).await.is_ok_and(|acls| acls.len() == 1);
    wait::until_async("the ACL", LIMIT, &exists).await.expect("the service creates it");
    assert_eq!(admin.delete_acls(&on_log).await.expect("the cluster has no ACLs").len(), 1);
    wait::until_async("the ACL", LIMIT, &exists).await.expect("the service restores it");

    for words in [
        "topic create open --partitions 1",
        "topic create secret",
        "acl create --allow ada --operation all --topic secret",
        "acl create --allow ada --operation all --group private",
        "acl create --allow ada --operation all --group /storm",
        "acl create --allow ANONYMOUS --operation describe --topic open",
        // Until now, this client was allowed to delete any topic, because the cluster had no ACL.
        "acl create --allow ada --operation all --cluster",
    ] {
        run_sapwood(&broker.address().to_string(), words).expect(words);
    }
    let mut client = ZkClient::to(&broker);
    assert_eq!(client.children("/brokers/topics", false), Ok("open".into()));
    assert_eq!(client.get("/brokers/topics/secret", false), Err(NO_AUTH));
    assert_eq!(client.get("/config/topics/open", false), Err(NO_AUTH));
    assert_eq!(client.create("/admin/delete_topics/open", "", 0), Err(NO_AUTH));
    assert_eq!(
        client.set("/config/topics/open", r#"{"config":{"flush.ms":"1"}}"#, -1),
        Err(NO_AUTH)
    );
    let grown = r#"{"partitions":{"0":[1],"1":[1]}}"#;
    assert_eq!(client.set("/brokers/topics/open", grown, -1), Err(NO_AUTH));
    assert_eq!(client.set("/consumers/public/offsets/secret/9", "1", -1), Err(NO_AUTH));
    assert_eq!(client.set("/consumers/public/offsets/open/0", "1", -1), Err(NO_AUTH));
    let plan = r#"{"partitions":[{"topic":"open","partition":0,"replicas":[1]}]}"#;
    assert_eq!(client.create("/admin/reassign_partitions", plan, 0), Err(NO_AUTH));
    assert_eq!(client.create("/admin/preferred_replica_election", plan, 0), Err(NO_AUTH));
    assert_eq!(client.create("/consumers/private", "", 0), Err(NO_AUTH));
    assert_eq!(client.create("/storm", "", 0), Err(NO_AUTH));
    assert_eq!(client.create("/consumers/public", "", 0), Ok("/consumers/public".into()));

    // Requests to Kafka's APIs succeed where the ACLs allow them.
    client.create("/config/topics/new", r#"{"config":{}}"#, 0).expect("the settings");
    client.create("/brokers/topics/new", r#"{"partitions":{"0":[1]}}"#, 0).expect("a topic");
    assert_eq!(client.set("/consumers/public/offsets/new/0", "1", -1), Ok(()));

    // Without its own ACL, the log would be open to this client, like the new topic.
    let forged = anonymous.write([Record::new(log.clone(), "{}")]).await;
    let error = format!("{:#}", forged.expect_err("the record is refused"));
    assert!(error.contains("TOPIC_AUTHORIZATION_FAILED"), "{error}");
    let (_, deleted) =
        admin.delete_topics(std::slice::from_ref(&log)).await.expect("a response").remove(0);
    assert_eq!(deleted.expect_err("refused").code(), Some(ErrorCode::TopicAuthorizationFailed));
}

#[test]
fn the_service_may_not_be_more_exposed_than_a_plaintext_listener() {
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    properties.set("zookeeper.listener", &format!("0.0.0.0:{}", free_port()));
    let file = properties.write().expect("a file").display().to_string();
    let printed = CmdOutput::by_sapwood(&["server", "check-config", &file]);
    let printed = printed.expect("the command runs");
    let text = format!("{}{}", printed.out, printed.err);
    assert!(printed.code != Some(0) && text.contains("no PLAINTEXT listener accepts"), "{text}");
}
