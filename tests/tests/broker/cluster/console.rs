//! The console of a cluster, over plain HTTP.

use std::net::SocketAddr;

use protocol::ErrorCode;
use protocol::extension::{CommittedOffsets, DescribeUnreadRecords, QueryConsole};
use sapwood_tests::fixtures::cluster_console::{ConsoleCluster, HEALTHY, first};
use sapwood_tests::process::{Sapwood, free_port};
use sapwood_tests::raw_client::RawClient;

#[tokio::test]
#[ignore = "slow: restarts three brokers, one at a time"]
async fn events_outlast_a_rolling_restart() {
    let mut fixture = ConsoleCluster::start(|_, _| ());
    fixture.create("orders", 1, &[1, 2, 3]).await;
    for id in 1..=3 {
        fixture.cluster.brokers[id - 1].kill();
        fixture.shows(id % 3 + 1, "/events", &format!("Broker {id} left the ISR"));
        fixture.cluster.brokers[id - 1].restart().expect("it starts");
        let events = format!(
            r"Broker {id} left the ISR of 1 partition: orders-0\. .* Topic orders was created .* copied the earlier"
        );
        let page = fixture.shows(id, "/events", &events);
        assert_eq!(page.matches("was created").count(), 1, "{page}");
        fixture.shows(id, "/", &first(HEALTHY));
    }
}

#[tokio::test]
async fn a_user_sees_who_changed_a_topic_but_no_topic_or_group_that_is_hidden() {
    let users = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let mut fixture = ConsoleCluster::start(|id, properties| {
        properties
            .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            .set("super.users", "User:ANONYMOUS");
        if id == 1 {
            for key in ["listeners", "advertised.listeners"] {
                let all = format!("{},SASL_PLAINTEXT://{users}", properties.get(key));
                properties.set(key, &all);
            }
            let protocols =
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT";
            properties.set("listener.security.protocol.map", protocols);
            properties.set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256");
        }
    });
    fixture.run("user create ada --password hers");
    fixture.run("acl create --allow ada --operation describe --cluster");
    fixture.run("acl create --allow ada --operation describe --topic orders");
    fixture.run("user create eve --password hers");
    fixture.run("acl create --allow eve --operation read --topic orders");
    fixture.create("secret", 1, &[3]).await;
    fixture.create("orders", 1, &[3]).await;
    fixture.run("topic consume secret -g secret-readers -n 1");
    fixture.run("topic alter orders -c retention.ms=7654321");
    fixture.run("topic alter secret -c retention.ms=7654321");
    fixture.cluster.brokers[2].kill();

    let events = r"The configuration of topic orders changed\..* Topic orders was created with 1 partition and replication factor 1\. Probably requested by User:ANONYMOUS\.";
    for (path, pattern) in [
        ("/", r"2 partitions are offline and reject reads and writes: orders-0 and 1 more\."),
        ("/topics?internal=1", "orders offline"),
        ("/brokers", "orders-0 offline"),
        ("/brokers/3", "orders-0 offline"),
        ("/events", events),
        ("/events?q=secre", "There are no events to show"),
    ] {
        let text = fixture.shows_to("ada:hers", 1, path, pattern);
        assert!(!text.contains("secret") && !text.contains("7654321"), "{path}: {text}");
    }

    let text = fixture.shows_to("eve:hers", 1, "/topics/orders/records", "cannot be read");
    assert!(!text.to_lowercase().contains("broker") && !text.contains("offline"), "{text}");

    let request = QueryConsole { query: r#""Report""#.into() };
    let refused = RawClient::log_in(users, "ada", "hers").call(0, &request);
    assert_eq!(refused.error_code, ErrorCode::ClusterAuthorizationFailed.code());
    assert!(refused.content.is_none());
    let allowed = RawClient::connect(fixture.cluster.brokers[0].address()).call(0, &request);
    assert!(allowed.content.flatten().is_some());
}

/// Regression: the usual limit of four megabytes applied, so the lag of very many groups was
/// unknown.
#[test]
fn a_coordinator_may_ask_for_the_unread_records_after_a_million_offsets() {
    let broker = Sapwood::start().expect("a broker");
    let offsets = (0..1_000_000).collect();
    let partitions = vec![CommittedOffsets { topic: "unknown".into(), partition: 0, offsets }];
    let response =
        RawClient::connect(broker.address()).call(0, &DescribeUnreadRecords { partitions });
    assert_eq!(response.error_code, 0, "{:?}", response.error_message);
}
