//! No id is assigned twice, whatever happens to the topic or its leader.

use std::collections::BTreeMap;

use futures::future::join_all;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::cluster::{short_timeouts, succeeds_in_time};
use sapwood_tests::fixtures::replicas;
use sapwood_tests::fixtures::restores::restore;
use sapwood_tests::fixtures::tiers::{TempStore, await_backup};
use sapwood_tests::process::{Cluster, Sapwood, signal, wait};
use sapwood_tests::test_client::TestClient;

use super::{Api, LIMIT, compact_away, enable, record, run, start};

/// Starts three brokers, and creates the topic with these options.
fn cluster_with(topic: &str) -> (Cluster, Vec<Api>) {
    let cluster = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        enable(properties);
        // Otherwise the brokers would add a third replica to a topic with two.
        properties.set("offsets.topic.replication.factor", "2");
    });
    let cluster = cluster.expect("three brokers");
    run(&cluster.brokers[0], &format!("topic create _schemas -c cleanup.policy=compact {topic}"));
    let apis = cluster.brokers.iter().map(Api::of).collect();
    (cluster, apis)
}

#[tokio::test]
async fn brokers_that_register_at_once_agree_on_all_ids_while_the_leader_is_killed() {
    let (mut cluster, apis) = cluster_with("--replica-assignment 1:2:3 -c min.insync.replicas=2");
    let register = async |writer: usize| {
        let mut ids = Vec::new();
        for number in 0..30 {
            let name = format!("s{writer}_{number}");
            // The clients of the killed broker move to another one.
            let schema = record(&name, "int");
            let id = match apis[writer % 3].register(&name, &schema).await {
                Err(0) => apis[1].register(&name, &schema).await,
                outcome => outcome,
            };
            ids.push((id.expect("a failover only delays a registration"), schema));
        }
        ids
    };
    let kill = async {
        let has_begun = async || apis[2].text(30).await.is_ok();
        wait::until_async("thirty schemas", LIMIT, has_begun).await.expect("in time");
        cluster.brokers[0].kill();
    };
    let (ids, ()) = tokio::join!(join_all((0..6).map(register)), kill);
    let ids = BTreeMap::from_iter(ids.into_iter().flatten());
    assert_eq!(ids.len(), 180, "each schema has an id of its own");
    cluster.brokers[0].restart().expect("the broker restarts");
    for (id, schema) in ids {
        for api in &apis {
            assert_eq!(api.text(id).await.as_ref(), Ok(&schema["schema"]));
        }
    }
}

#[tokio::test]
async fn one_of_two_versions_that_contradict_each_other_is_rejected() {
    let (_cluster, apis) = cluster_with("--replica-assignment 1:2:3");
    let number = record("a", "int");
    let text = record("a", "string");
    for round in 0..20 {
        let subject = format!("s{round}");
        let (first, second) =
            tokio::join!(apis[1].register(&subject, &number), apis[2].register(&subject, &text));
        assert_eq!([first.is_ok(), second.is_ok()].iter().filter(|it| **it).count(), 1);
        let versions = apis[0].ask(&format!("GET /subjects/{subject}/versions")).await;
        assert_eq!(versions, Ok(vec![1].into()), "the third broker sees it at once");
    }
}

#[tokio::test]
async fn the_schemas_of_a_single_broker_get_replicas_when_the_cluster_grows() {
    let mut cluster = Cluster::of_one().expect("a broker");
    cluster.brokers[0].restart_with(enable).expect("the broker restarts");
    Api::of(&cluster.brokers[0]).register("kept", &record("a", "int")).await.expect("an id");
    for _ in 0..2 {
        cluster.join("broker").expect("another broker");
    }
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = TopicName::new(TopicName::SCHEMAS).expect("a name");
    replicas::until(&client, &topic, |_, in_sync| in_sync.len() == 3).await;
}

#[tokio::test]
async fn the_newest_id_stays_used_after_its_deletion_a_compaction_and_a_restart() {
    let (mut broker, api) = start();
    api.register("kept", &record("kept", "int")).await.expect("an id");
    let deleted = api.register("gone", &record("secret", "int")).await.expect("an id");
    api.purge("gone").await;
    assert_eq!(api.text(deleted).await, Err(40403), "this broker knows its own deletion at once");
    compact_away(&broker, "secret");
    broker.restart().expect("the broker restarts");
    assert_eq!(api.text(deleted).await, Err(40403));
    assert!(api.register("new", &record("new", "int")).await.expect("an id") > deleted);
    assert_eq!(api.ask("GET /subjects?deleted=true").await, Ok(vec!["kept", "new"].into()));
}

#[tokio::test]
async fn an_idle_broker_notices_a_deletion_whose_tombstone_is_gone() {
    let (cluster, apis) = cluster_with("--replica-assignment 1:2:3");
    apis[0].register("gone", &record("a", "int")).await.expect("an id");
    assert_eq!(apis[2].ask("GET /subjects").await, Ok(vec!["gone"].into()));
    apis[0].purge("gone").await;
    apis[0].register("new", &record("b", "int")).await.expect("an id");
    compact_away(&cluster.brokers[0], r#""gone""#);
    assert_eq!(apis[2].ask("GET /subjects?deleted=true").await, Ok(vec!["new"].into()));
}

#[tokio::test]
async fn known_schemas_are_served_without_a_leader_and_an_unclean_election_skips_ids() {
    let (mut cluster, apis) = cluster_with("--replica-assignment 1:2 -c min.insync.replicas=1");
    let kept = record("kept", "int");
    let api = &apis[2];
    let kept_id = api.register("kept", &kept).await.expect("an id");
    cluster.brokers[1].kill();
    let lost = api.register("lost", &record("lost", "int")).await.expect("an id");
    api.text(lost).await.expect("this broker has seen it");
    cluster.brokers[0].kill();
    cluster.brokers[1].restart().expect("the broker restarts");

    assert_eq!(api.text(kept_id).await.as_ref(), Ok(&kept["schema"]));
    assert_eq!(api.register("kept", &kept).await, Ok(kept_id));
    let has_no_leader = || {
        run(&cluster.brokers[2], "topic elect _schemas --unclean --dry-run")
            .contains("_schemas")
            .then_some(())
    };
    wait::until_slowly("the loss of the leader", LIMIT, has_no_leader).expect("in time");
    succeeds_in_time(&cluster, &["topic", "elect", "_schemas", "--unclean", "--yes"]);
    assert!(api.register("new", &record("new", "int")).await.expect("an id") > 100_000);
    assert_eq!(api.ask("GET /subjects").await, Ok(vec!["kept", "new"].into()));
}

/// A broker that was removed from the replicas while it was down still has its log.
#[tokio::test]
async fn an_election_skips_an_id_even_if_the_topic_has_one_replica() {
    let cluster = Cluster::start_with(3, |_, properties| {
        enable(properties);
        properties.set("offsets.topic.replication.factor", "1");
    });
    let mut cluster = cluster.expect("three brokers");
    run(
        &cluster.brokers[0],
        "topic create _schemas -c cleanup.policy=compact --replica-assignment 2",
    );
    let api = Api::of(&cluster.brokers[0]);
    let before = api.register("a", &record("a", "int")).await.expect("an id");
    cluster.brokers[1].restart().expect("the broker restarts");
    let after = api.register("b", &record("b", "int")).await.expect("an id");
    assert!(after > before + 1, "{before}, {after}");
}

/// The first attempt leaves an unacknowledged record, which later ones must not take for a conflict.
#[tokio::test]
async fn a_registration_without_enough_replicas_finds_the_topic_unavailable() {
    let (cluster, apis) = cluster_with("--replica-assignment 1:2 -c min.insync.replicas=2");
    apis[0].register("a", &record("a", "int")).await.expect("an id");
    signal::freeze(cluster.brokers[1].pid());
    let refused = apis[0].register("b", &record("b", "int")).await;
    signal::thaw(cluster.brokers[1].pid());
    assert_eq!(refused, Err(50004));
}

#[tokio::test]
async fn a_restored_cluster_has_the_schemas_of_its_backup_and_skips_ids_once() {
    let folder = TempStore::create();
    let schema = record("kept", "int");
    let broker = Sapwood::start_with(|properties| {
        folder.configure(properties);
        enable(properties);
    });
    let broker = broker.expect("a broker");
    let kept = Api::of(&broker).register("kept", &schema).await.expect("an id");
    await_backup(broker.address());
    drop(broker);

    let restored = Sapwood::start_with(|properties| {
        folder.configure(properties);
        enable(properties);
        restore(properties, "");
    });
    let mut restored = restored.expect("a broker");
    let api = Api::of(&restored);
    assert_eq!(api.text(kept).await.as_ref(), Ok(&schema["schema"]));
    let first = api.register("a", &record("a", "int")).await.expect("an id");
    restored.restart().expect("the broker restarts");
    let second = api.register("b", &record("b", "int")).await.expect("an id");
    assert!(first > 100_000 && second < first + 10, "{first}, {second}");
}
