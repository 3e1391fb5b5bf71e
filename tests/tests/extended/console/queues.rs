//! The console, the command line and the metrics show share groups and streams groups, and explain
//! why a queue does not advance.

use std::time::Duration;

use client::producer::Record;
use client::share::{AcknowledgeType, Delivery, ShareConsumer, ShareOptions};
use protocol::ids::TopicName;
use sapwood_tests::fixtures::cluster_console::plain;
use sapwood_tests::fixtures::doctor::doctor;
use sapwood_tests::fixtures::streams_member::StreamsMember;
use sapwood_tests::metrics::OF_QUEUES;
use sapwood_tests::process::{Sapwood, run_sapwood, wait};
use sapwood_tests::test_client::TestClient;
use server::telemetry::definitions;

use super::console_client::{ConsoleClient, assert_fails, cluster};

const LIMIT: Duration = Duration::from_secs(60);

/// Waits until the output of a command contains a text, and returns it with single spaces.
fn prints(bootstrap: &str, words: &str, wanted: &str) -> String {
    let mut printed = String::new();
    let seen = wait::until(wanted, LIMIT, || {
        printed = plain(&run_sapwood(bootstrap, words).unwrap_or_else(|error| error.to_string()));
        printed.contains(wanted).then_some(())
    });
    seen.unwrap_or_else(|timeout| panic!("{timeout}: {printed}"));
    printed
}

/// Writes records with the keys a, a, b and c, and lets a member take the three that key order
/// permits.
async fn take_jobs(client: &TestClient) -> (ShareConsumer, Vec<Delivery>) {
    let jobs = TopicName::new("jobs").expect("a name");
    let records = ["a", "a", "b", "c"]
        .map(|key| Record { key: Some(key.into()), ..Record::new(jobs.clone(), "job") });
    client.write(records).await.expect("the records");
    let mut member =
        ShareConsumer::new(&client.cluster(), ShareOptions::in_group("workers"), vec![jobs]);
    let mut deliveries = Vec::new();
    while deliveries.len() < 3 {
        let more = member.poll(LIMIT).await.expect("records");
        assert!(!more.is_empty(), "{deliveries:?}");
        deliveries.extend(more);
    }
    (member, deliveries)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_tool_explains_why_a_queue_is_stuck() {
    let (cluster, console_clients) = cluster();
    let at = cluster.bootstrap();
    let client = TestClient::to(cluster.brokers[0].address());
    let prints = |words: &str, wanted: &str| prints(&at, words, wanted);
    prints("topic create jobs -p 1 -c retention.ms=3600000", "jobs");
    prints("group seek workers --share --topics jobs --to start --execute", "jobs 0 - 0");
    let settings = "share.key.order=true share.record.lock.duration.ms=60000 share.redelivery.backoff.ms=600000";
    prints(
        &format!("group config set workers {settings} errors.deadletterqueue.topic.name=dlq.jobs"),
        "set share.key.order",
    );
    prints("group config list workers --own", "share.key.order true");
    let (mut member, deliveries) = take_jobs(&client).await;
    member.acknowledge(&deliveries[1], AcknowledgeType::Release);
    member.acknowledge(&deliveries[2], AcknowledgeType::Reject);
    member.commit().await.expect("the acknowledgements are stored");

    let reasons = [
        "Dead letters cannot be written",
        "holds the first unfinished record, offset 0, in delivery 1.",
        "1 record waits for the dead letter topic.",
        "1 record waits for the end of a retry backoff",
        "1 record waits for an earlier record with the same key",
    ];
    for reason in reasons {
        assert!(prints("group describe workers", reason).contains("jobs 0 0 4 1 1 1 1 1"));
        for console_client in console_clients.iter() {
            drop(console_client.sees("/groups/workers", reason));
        }
    }
    console_clients[0].sees("/groups", "workers share");
    prints("group list --types share", "workers Stable share");
    prints("group lag", "workers Stable 1 1 4");
    assert_one_record_in_each_state(&metrics(&console_clients));
    prints("group config set workers share.delivery.time.header=due", "set ");
    let findings = doctor(&at).join("\n");
    for finding in [
        "Dead letters cannot be written",
        "\"dlq.jobs\" does not exist",
        "keeps them for only 3600000 ms",
    ] {
        assert!(findings.contains(finding), "{findings}");
    }
    prints("group seek workers --to end --execute", "it has 1 member");

    prints("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true", "dlq.jobs");
    prints("group lag workers", "workers Stable 1 1 3");
    member.close().await.expect("the member leaves");
    assert_managed_without_members(&at, &console_clients);
}

fn metrics(console_clients: &[ConsoleClient]) -> String {
    console_clients.iter().map(|console_client| console_client.get("/metrics").body).collect()
}

fn assert_one_record_in_each_state(page: &str) {
    for state in ["acquired", "waiting", "blocked", "archiving"] {
        let sample =
            format!("sapwood_share_{state}_records{{group=\"workers\",topic=\"jobs\"}} 1\n");
        assert!(page.contains(&sample), "{sample}");
    }
    for definition in definitions::all().filter(|definition| definition.name.starts_with(OF_QUEUES))
    {
        assert!(
            page.contains(&format!("\n{}", definition.name)),
            "{} has no value",
            definition.name
        );
    }
}

/// Checks that the group still shows its lag of three records, and can be moved and deleted.
fn assert_managed_without_members(at: &str, console_clients: &[ConsoleClient]) {
    let prints = |words: &str, wanted: &str| prints(at, words, wanted);
    prints("group describe workers", "The group has no members");
    let has_lag = || {
        metrics(console_clients)
            .contains("sapwood_group_topic_lag{group=\"workers\",topic=\"jobs\"} 3\n")
            .then_some(())
    };
    wait::until("the lag of a group without members", LIMIT, has_lag).expect("the metric");
    assert!(
        metrics(console_clients)
            .contains("sapwood_group_lag_seconds{group=\"workers\",topic=\"jobs\"}")
    );
    assert!(metrics(console_clients).contains("sapwood_groups_by_type{type=\"share\"} 1\n"));
    prints("topic delete jobs --dry-run", "workers");
    console_clients[1]
        .submit("/groups/workers/reset", &[("offsets", "jobs:0:3")])
        .expect("a reset");
    prints("group describe workers", "jobs 0 3 1 0");
    console_clients[2].sees("/topics/__share_group_state/records", "startOffset");
    prints(
        "group delete-offsets workers --topics jobs -y",
        "deleted the offsets of topic \"jobs\"",
    );
    prints("group delete workers -y", "deleted group \"workers\"");
}

#[test]
fn a_streams_group_is_shown_with_its_topics_and_tasks() {
    let console_client = ConsoleClient::of_free_port();
    let broker = Sapwood::start_with(|properties| {
        properties
            .set("http.listener", &console_client.address.to_string())
            .set("group.streams.initial.rebalance.delay.ms", "0");
    });
    let broker = broker.expect("a broker");
    let prints = |words: &str, wanted: &str| prints(&broker.address().to_string(), words, wanted);
    prints("topic create words -p 2", "words");
    let member = StreamsMember::join(broker.address(), "app", "words").expect("a member");
    prints("group describe app", "type streams state Stable");
    prints("group describe app --members", "0_0,0_1,1_0,1_1");
    prints("group lag", "app Stable 1 4 0");
    console_client.sees("/groups", "app streams");
    assert!(console_client.sees("/groups/app", "0_0 0_1 1_0 1_1").contains("app-counts-changelog"));
    assert!(
        console_client.get("/metrics").body.contains("sapwood_group_members{group=\"app\"} 1\n")
    );
    console_client.sees("/topics/__consumer_offsets/records", "subtopologies");
    member.leave().expect("the member leaves");
    prints("group seek app --topics words --to start --execute", "words 1 - 0");
    prints("group delete app --dry-run", "with the offsets of 2 partitions");
}

#[test]
fn a_cluster_file_creates_a_dead_letter_topic_before_a_group_names_it() {
    let broker = Sapwood::start().expect("a broker");
    let file = tempfile::NamedTempFile::new().expect("a file");
    let groups =
        "groups:\n  - name: workers\n    config: { errors.deadletterqueue.topic.name: dlq.jobs }\n";
    let topics =
        "topics:\n  - name: dlq.jobs\n    config: { errors.deadletterqueue.group.enable: true }\n";
    std::fs::write(&file, format!("{groups}{topics}")).expect("write the file");
    let at = broker.address().to_string();
    let applied = run_sapwood(&at, &format!("cluster apply {} -y", file.path().display()))
        .expect("the file is applied");
    assert!(applied.find("dlq.jobs") < applied.find("workers"), "{applied}");
    prints(&at, "group config get workers errors.deadletterqueue.topic.name", "dlq.jobs");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_button_replays_the_dead_letters_that_the_page_counts() {
    let (cluster, [console_client, ..]) = cluster();
    let at = cluster.bootstrap();
    let client = TestClient::to(cluster.brokers[0].address());
    run_sapwood(&at, "queue create jobs --group workers --key-order").expect("a queue");
    let (mut member, deliveries) = take_jobs(&client).await;
    for job in deliveries[1..].iter() {
        member.acknowledge(job, AcknowledgeType::Reject);
    }
    member.commit().await.expect("the acknowledgements are stored");
    let page = console_client.sees("/groups/workers", "Not replayed yet: 2 in dlq.jobs");
    assert!(page.contains("Replay dead letters"), "{page}");

    let path = "/groups/workers/replay";
    assert_eq!(console_client.post(path, "forged", &[("group", "workers")]).status, 403);
    assert_fails(console_client.submit(path, &[("group", "other")]), "to confirm");
    let replay = || console_client.submit(path, &[("group", "workers")]);
    assert_eq!(replay(), Ok("Replayed 2 dead letters.".into()));
    assert_eq!(replay(), Ok("Replayed 0 dead letters.".into()));
    console_client.sees("/groups/workers", "Not replayed yet: 0 in dlq.jobs");
    prints(&at, "queue replay workers", "replayed 0");
    prints(&at, "topic consume jobs -o 4 -e -f %k", "bc");

    let dead_letter = Record::new(TopicName::new("dlq.jobs").expect("a name"), "job")
        .header("__dlq.errors.topic", "gone")
        .header("__dlq.errors.partition", "0")
        .header("__dlq.errors.offset", "0")
        .header("__dlq.errors.group", "workers");
    client.write([dead_letter]).await.expect("a dead letter");
    assert_fails(replay(), "Still to replay: 1");
    assert_fails(
        console_client.submit(path, &[("group", "workers"), ("skip", "1")]),
        "permanently",
    );
    assert_eq!(replay(), Ok("Replayed 0 dead letters.".into()));
}
