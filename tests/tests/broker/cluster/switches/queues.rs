//! Share groups and streams groups move with a switch, but only while they have no members.

use std::net::SocketAddr;

use client::admin::LinkAction::{Finish, Switch};
use client::admin::{Committed, CommittedOffset, NewTopic};
use client::share::AcknowledgeType::Release;
use client::share::{ShareConsumer, ShareOptions};
use protocol::ids::{Offset, TopicName};
use sapwood_tests::peers::KafkaRelease;
use sapwood_tests::process::{Child, Cluster, Properties, Sapwood, is_serving, run_sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};
use tempfile::TempDir;

use super::fence::{administer, login};
use super::{LIMIT, Linked};
use crate::moving_groups::{Counter, EARLIEST, WORKERS, Worker, prepare, set, setting, write};

const LIMIT_KEY: &str = "share.delivery.count.limit";

/// A link, and the addresses of the source and of the broker with the link.
type Pair = (Linked, [SocketAddr; 2]);

async fn from_sapwood() -> Pair {
    let [old, new] = [(); 2].map(|()| Sapwood::start_with(prepare).expect("a broker"));
    let addresses = [old.address(), new.address()];
    (Linked::of(old, new).await, addresses)
}

async fn from_kafka(release: &str) -> (Pair, Child, TempDir) {
    let kafka = KafkaRelease::install(release).expect("jars");
    let dir = TempDir::new().expect("a dir");
    let mut node = Properties::alone(dir.path());
    prepare(&mut node);
    kafka.format(&node, &["--standalone"]).expect("Kafka formats the node");
    let child = kafka.launch(&node).expect("Java");
    let new = Sapwood::start().expect("a broker");
    let serves = || is_serving(node.address()).then_some(());
    wait::until_slowly("Kafka to serve", 3 * LIMIT, serves).expect("in time");
    let addresses = [node.address(), new.address()];
    ((Linked::between(addresses, vec![new]).await, addresses), child, dir)
}

impl Linked {
    async fn start_offset(&self, client: &TestClient, group: &str) -> Option<i64> {
        let offsets = client.admin().share_offsets(group).await.ok()?;
        Some(offsets.get(&partition(&self.topic, 0))?.start?.get())
    }

    async fn await_start_offset(&self, group: &str, offset: i64) {
        let is_copied = async || self.start_offset(&self.target, group).await == Some(offset);
        wait::until_async("the start offset", LIMIT, is_copied).await.expect("in time");
    }

    async fn set_start_offset(&self, client: &TestClient, group: &str, offset: i64) {
        let offsets = [(partition(&self.topic, 0), Offset(offset))].into();
        let results = client.admin().alter_share_offsets(group, &offsets).await.expect("a group");
        assert!(results.iter().all(|(_, result)| result.is_ok()), "{results:?}");
    }
}

/// Switches both groups. The share group has finished offsets 0 and 1, and the streams group has
/// committed 3.
async fn switch((link, [source, _]): &Pair) {
    set(&link.source, WORKERS, EARLIEST).await;
    set(&link.source, WORKERS, (LIMIT_KEY, "9")).await;
    set(&link.source, "unborn", EARLIEST).await;
    write(&link.source, &link.topic, 4).await;
    let worker = Worker::acquire(&link.source, &link.topic, &[0, 1, 2, 3]).await;
    let counter = Counter::join(*source, &link.topic);
    for group in [r#"in group "counter""#, r#"in group "workers""#] {
        link.assert_refuses(Switch, group).await;
    }
    let plan = run_sapwood(&source.to_string(), "migrate --method link").expect("a plan");
    assert!(plan.contains("1 share group (workers)"), "{plan}");
    let options = ShareOptions::in_group(WORKERS);
    let topics = vec![link.topic.clone()];
    let early = ShareConsumer::new(&link.target.cluster(), options, topics).poll(LIMIT).await;
    assert!(early.expect_err("a copy").to_string().contains("is the copy of a link"));

    worker.leave(Release, &[2]).await;
    counter.leave_at(3);
    link.change(Switch).await;
    assert_eq!(Counter::offset(&link.target, &link.topic).await, Some(3));
    assert_eq!(setting(&link.target, WORKERS, LIMIT_KEY).await.as_deref(), Some("9"));
    assert_eq!(setting(&link.target, "unborn", EARLIEST.0).await.as_deref(), Some(EARLIEST.1));
    let start = link.start_offset(&link.source, WORKERS).await.expect("a start offset");
    assert!(start <= 2 && link.start_offset(&link.target, WORKERS).await == Some(start), "{start}");
    write(&link.target, &link.topic, 1).await;
    Worker::acquire(&link.target, &link.topic, &Vec::from_iter(start..5))
        .await
        .leave(Release, &[])
        .await;
}

#[tokio::test]
async fn a_switch_waits_until_share_and_streams_groups_are_empty_and_moves_their_progress() {
    let pair = from_sapwood().await;
    Box::pin(switch(&pair)).await;
    assert_eq!(pair.0.start_offset(&pair.0.source, WORKERS).await, Some(2));
}

/// The link's user has only the permissions that docs/migrating/moving-in.md lists.
#[tokio::test]
#[ignore = "slow: switches between clusters of three brokers"]
async fn share_and_streams_groups_move_between_clusters_with_acls() {
    let secure = |_, node: &mut Properties| {
        node.set("group.streams.initial.rebalance.delay.ms", "0").enable_scram_and_acls();
    };
    let [old, new] = [(); 2].map(|()| Cluster::start_with(3, secure).expect("a cluster"));
    for words in [
        "topic create orders -p 1",
        "user create link --password a-long-secret",
        "acl create --allow link --topic * --operation read,describe-configs",
        "acl create --allow link --group * --operation describe,describe-configs",
        "acl create --allow link --transactional-id * --operation describe",
        "acl create --allow link --cluster --operation describe,describe-configs",
    ] {
        administer(&old.brokers[0], words);
    }
    let (source, settings) =
        (old.brokers[0].properties().scram_address(), login("--source-setting", "link"));
    administer(&new.brokers[0], &format!("link create old --source {source} {settings}"));
    let addresses = [&old, &new].map(|cluster| cluster.brokers[2].address());
    let [source, target] = addresses.map(TestClient::to);
    let topic = TopicName::new("orders").expect("a valid name");
    let link = Linked { source, target, topic, brokers: Vec::new() };
    link.await_ends(0).await;
    Box::pin(switch(&(link, addresses))).await;
}

#[tokio::test]
#[ignore = "slow: starts Apache Kafka"]
async fn share_and_streams_groups_move_from_kafka() {
    let (pair, _kafka, _dir) = from_kafka("4.4.0").await;
    Box::pin(switch(&pair)).await;
}

#[tokio::test]
#[ignore = "slow: waits until offsets have been copied several times"]
async fn start_offsets_follow_the_source_and_groups_that_would_lose_them_are_named() {
    let (link, _) = from_sapwood().await;
    write(&link.source, &link.topic, 3).await;
    link.await_ends(3).await;
    for (group, offset) in [("ahead", 100), ("idle", -1), (WORKERS, 2)] {
        link.set_start_offset(&link.source, group, offset).await;
    }
    for (group, offset) in [("ahead", 3), ("idle", 3), (WORKERS, 2)] {
        link.await_start_offset(group, offset).await;
    }
    link.set_start_offset(&link.source, WORKERS, 1).await;
    link.await_start_offset(WORKERS, 1).await;

    // A group that only reads other topics does not block the switch, unless its id has another
    // type at the source.
    let other = link.target.create(NewTopic::new("__other").partitions(1)).await.expect("a topic");
    let local = [(partition(&other, 0), Offset(0))].into();
    link.target.admin().alter_share_offsets("both", &local).await.expect("a group");
    let offsets = Committed::from([(partition(&link.topic, 0), CommittedOffset::at(Offset(1)))]);
    link.source.admin().commit_offsets("both", &offsets).await.expect("a commit");
    link.assert_refuses(Switch, r#"in one cluster, but not in the other: "both""#).await;
    link.source.admin().delete_groups(&["both"]).await.expect("a response");
    write(&link.target, &other, 1).await;
    link.target.admin().alter_share_offsets(WORKERS, &local).await.expect("a start offset");
    let worker = Worker::acquire(&link.target, &other, &[0]).await;
    link.assert_refuses(Switch, r#"members here: share group "workers""#).await;
    worker.leave(Release, &[]).await;
    write(&link.source, &link.topic, 1).await;
    link.change(Switch).await;
    assert_eq!(link.start_offset(&link.target, "idle").await, Some(3), "the record is not skipped");

    link.set_start_offset(&link.source, "late", 0).await;
    link.set_start_offset(&link.source, WORKERS, 2).await;
    let further =
        r#"at the source: "ahead" in orders-0, "late" in orders-0, "workers" in orders-0"#;
    link.assert_refuses(Finish, further).await;
}
