//! The pages and forms of a cluster, used through a broker that has neither the partitions nor the
//! coordinators.

use client::admin::{Committed, CommittedOffset, NewTopic};
use client::producer::Record;
use protocol::ids::{NodeId, Offset, TopicName};
use sapwood_tests::member::Member;
use sapwood_tests::peers::browser_script;
use sapwood_tests::process::{signal, target_dir};
use sapwood_tests::test_client::{TestClient, partition};

use super::console_client::{ConsoleClient, assert_fails, between, cluster};

/// Creates `orders` with 10 records on broker 2 and 10 on broker 3. The group `py` has read 4 of
/// each.
async fn orders(client: &TestClient) -> TopicName {
    let assignment = vec![vec![NodeId(2)], vec![NodeId(3)]];
    let topic = NewTopic { assignment, ..NewTopic::new("orders") };
    let topic = client.create(topic.config("min.insync.replicas", "1")).await.expect("a topic");
    let record = |number: i32| {
        let value = format!(r#"{{"order":{number},"item":"oak plank","price":12.50,"paid":true}}"#);
        let record = Record::new(topic.clone(), value).key(format!("customer-{}", number % 3));
        record.header("source", "shop").partition(partition(&topic, number % 2).partition)
    };
    client.write((0..20).map(record)).await.expect("records are written");
    let read = |index| (partition(&topic, index), CommittedOffset::at(Offset(4)));
    let offsets = Committed::from([read(0), read(1)]);
    client.admin().commit_offsets("py", &offsets).await.expect("offsets are committed");
    topic
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_broker_shows_and_changes_the_whole_cluster() {
    let (mut cluster, console_clients) = cluster();
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = orders(&client).await;
    for console_client in &console_clients {
        console_client.sees("/groups/py", "State Empty Lag 12 Trend");
        console_client.sees("/groups/py", "Members 0");
        console_client.sees("/groups", "py Empty 0 orders");
        console_client.sees("/topics/orders", "Records 20 Size");
    }
    let console_client = &console_clients[0];
    console_client.sees("/topics/orders", "py Empty 0 orders");
    console_client.sees("/topics/orders/settings", "with the offsets of py.");
    change_a_topic(console_client);
    change_broker_settings(console_client);
    reset_and_delete_a_group(console_client, &client, &topic).await;

    let record = Record::new(topic.clone(), "a coin").partition(partition(&topic, 0).partition);
    let _open_transaction = client.leave_open("undecided", record).await.expect("a transaction");
    console_client.sees("/transactions", "orders-0 10 undecided");

    cluster.brokers[2].kill();
    let page = console_client.sees("/topics/orders/records", "10 shown of 10 scanned");
    assert!(page.contains("This page is incomplete. Broker 3 "), "{page}");
    let page = console_client.complete("/topics/orders/records?partition=0");
    assert!(page.contains("10 shown of 10 scanned"), "broker 3 has none of these: {page}");
    cluster.brokers[1].kill();
    console_client.sees("/topics/orders", "This page is incomplete. Broker 2 ");
    console_client.sees("/groups", "This page is incomplete. Broker 2 ");
}

fn change_a_topic(console_client: &ConsoleClient) {
    let typed = ("settings", "retention.ms=60000\r\n");
    assert_fails(
        console_client.submit("/new-topic", &[typed, ("retention.ms", "-1")]),
        "is set twice",
    );
    let new = [("name", "fresh"), ("partitions", "1"), ("cleanup.policy", "compact,delete"), typed];
    assert_eq!(console_client.submit("/new-topic", &new), Ok("Created topic fresh.".into()));
    assert_fails(console_client.submit("/new-topic", &new), "TOPIC_ALREADY_EXISTS");
    let settings = "/topics/fresh/settings";
    console_client.sees(
        settings,
        "Explicitly set cleanup.policy compact,delete topic Change retention.ms 60000 1 min topic",
    );
    let set = |value| console_client.submit(settings, &[("key", "retention.ms"), ("value", value)]);
    assert_fails(set("soon"), "INVALID_CONFIG");
    let long_key = "k".repeat(50_000);
    let fields = [("key", long_key.as_str()), ("value", "1")];
    assert_fails(
        console_client.submit(settings, &fields),
        "it has 50000 bytes, but the limit is 32767",
    );
    set("90000").expect("a change");
    console_client.sees(settings, "retention.ms 90000 1 min 30 s topic");
    console_client.submit(settings, &[("key", "retention.ms"), ("reset", "1")]).expect("a reset");
    console_client.sees(settings, "retention.ms 604800000 7 d");

    console_client
        .submit("/topics/fresh/partitions", &[("count", "2")])
        .expect("another partition");
    console_client.sees("/topics/fresh", "Partitions 2 Fully in sync 2");
    console_client.sees("/topics/fresh", "Cleanup policy compact, delete Retention 7 d");
    let lead =
        |id| console_client.submit("/topics/fresh/leader", &[("partition", "0"), ("leader", id)]);
    for id in ["2", "3"] {
        lead(id).expect("another leader");
        console_client.sees("/topics/fresh", &format!("Relative size 0 {id} {id} "));
    }
    assert_fails(lead("7"), "Broker 7 has no in-sync replica of fresh-0");

    let delete = |typed| console_client.submit("/topics/fresh/delete", &[("confirm", typed)]);
    assert_fails(delete("yes"), "Nothing was deleted");
    assert_eq!(delete("fresh"), Ok("Deleted topic fresh.".into()));
    assert_eq!(console_client.get("/topics/fresh").status, 404);
}

fn change_broker_settings(console_client: &ConsoleClient) {
    let set = |broker, value| {
        let fields = [("broker", broker), ("key", "log.retention.bytes"), ("value", value)];
        console_client.submit("/settings", &fields).expect("a change");
    };
    console_client.sees("/settings", "log.retention.bytes -1 unlimited default");
    set("", "5000000000");
    set("3", "7000000000");
    console_client.sees("/settings?broker=2", "log.retention.bytes 5000000000 4.7 GiB all brokers");
    console_client.sees("/settings?broker=3", "log.retention.bytes 7000000000 6.5 GiB broker");
}

async fn reset_and_delete_a_group(
    console_client: &ConsoleClient,
    client: &TestClient,
    topic: &TopicName,
) {
    let preview = |query: &str| {
        let page = console_client.complete(&format!("/groups/py/reset?{query}"));
        between(&page, "name=\"offsets\" value=\"", "\"").remove(0)
    };
    assert_eq!(preview("to=end&partition=1"), "orders:1:10");
    assert_eq!(preview("to=shift&number=-1"), "orders:0:3,orders:1:3");
    assert_eq!(preview("to=offset&number=99"), "orders:0:10,orders:1:10");
    assert_eq!(preview("to=time&time=2001-01-01T00:00"), "orders:0:0,orders:1:0");
    console_client.sees("/groups/py", "Lag 12 ");
    let offsets = preview("to=start");
    let reset = || console_client.submit("/groups/py/reset", &[("offsets", &offsets)]);
    reset().expect("a reset");
    console_client.sees("/groups/py", "Lag 20 ");

    let member = Member::join(client, topic, Member::options("py"));
    console_client.sees("/groups/py", "orders-0 orders-1");
    assert_fails(reset(), "The group has active members");
    let delete = || console_client.submit("/groups/py/delete", &[("confirm", "py")]);
    assert_fails(delete(), "NON_EMPTY_GROUP");
    member.close().await.expect("the member leaves");
    assert_eq!(delete(), Ok("Deleted group py.".into()));
    assert_eq!(console_client.get("/groups/py").status, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for a point of a chart"]
async fn a_topic_has_charts_on_a_broker_without_its_partitions() {
    let (mut cluster, [console_client, ..]) = cluster();
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = orders(&client).await;
    // A chart begins with the traffic after a topic's first sample.
    for _ in 0..60 {
        let more = Record::new(topic.clone(), "more").partition(partition(&topic, 0).partition);
        client.write([more]).await.expect("a record");
        if console_client.get("/topics/orders").body.contains("Traffic over the last") {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    }
    assert!(!console_client.sees("/topics/orders", "Traffic in").contains("leave out"));
    cluster.brokers[2].kill();
    console_client.sees("/topics/orders", "The charts leave out broker 3, which gave no report.");
}

/// A stopped process accepts connections but never responds, like a machine that has lost power.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for the time limits of pages and forms"]
async fn silent_brokers_give_partial_pages_and_failed_forms_instead_of_hanging() {
    let (cluster, [console_client, ..]) = cluster();
    orders(&TestClient::to(cluster.brokers[0].address())).await;
    console_client.complete("/topics/orders");
    for broker in cluster.brokers[1..].iter() {
        signal::freeze(broker.pid());
    }
    for path in ["/topics/orders", "/topics/orders/records", "/groups", "/transactions"] {
        console_client.sees(path, "This page is incomplete. Broker 2 does not answer");
    }
    assert_fails(console_client.submit("/new-topic", &[("name", "late")]), "may still take effect");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: checks twelve pages twice in a browser"]
async fn the_forms_work_in_a_browser() {
    let (cluster, [console_client, ..]) = cluster();
    let client = TestClient::to(cluster.brokers[0].address());
    orders(&client).await;
    let quota = [("producer_byte_rate".to_owned(), Some(1_048_576.0))];
    let user = vec![("user".to_owned(), Some("ada".to_owned()))];
    client.admin().alter_quotas(&user, &quota).await.expect("a quota");
    console_client.sees("/groups/py", "Lag over time");
    let screenshots = target_dir().join("console");
    std::fs::create_dir_all(&screenshots).expect("a directory for pictures");
    let mut node = browser_script("console_forms.js").expect("a browser");
    node.arg(format!("http://{}", console_client.address)).arg(screenshots);
    assert!(node.status().expect("node runs").success(), "see the output of the browser");
}
