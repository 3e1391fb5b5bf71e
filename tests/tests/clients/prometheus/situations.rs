//! Prometheus scrapes a cluster of three brokers. In each situation, exactly the expected alerts
//! are active.

use super::{dashboard, expressions};
use protocol::ids::{NodeId, TopicName};
use sapwood_tests::authority::{Authority, text};
use sapwood_tests::metrics::Samples;
use sapwood_tests::peers::prometheus::Prometheus;
use sapwood_tests::process::{
    Child, Cluster, Properties, free_port, run_sapwood, sapwood_command, signal, wait,
};
use sapwood_tests::test_client::{TestClient, partition};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::FileExt;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(90);

/// Three brokers, each with an HTTP port and with a TLS listener that no client uses.
struct Monitored {
    cluster: Cluster,
    http: [SocketAddr; 3],
    authority: Authority,
}

impl Monitored {
    fn start() -> Self {
        let http = [(); 3].map(|()| SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())));
        let authority = Authority::new("ours").expect("an authority");
        let key_store = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
        let settings = |id: usize, properties: &mut Properties| {
            let tls = format!("SSL://127.0.0.1:{}", free_port());
            for (key, more) in [
                ("listeners", tls.as_str()),
                ("advertised.listeners", tls.as_str()),
                ("listener.security.protocol.map", "SSL:SSL"),
            ] {
                let value = format!("{},{more}", properties.get(key));
                properties.set(key, &value);
            }
            properties
                .set("http.listener", &http[id - 1].to_string())
                .set("ssl.keystore.location", &text(&key_store))
                .set("metrics.recording.level", "DEBUG")
                .set("leader.imbalance.check.interval.seconds", "1")
                .set("log.segment.bytes", "1048576")
                .set("log.verify.interval.ms", "2000");
        };
        let cluster = Cluster::start_with(3, settings).expect("three brokers");
        Self { cluster, http, authority }
    }

    fn prometheus(&self) -> Prometheus {
        Prometheus::watching(&self.http).expect("a Prometheus")
    }

    /// Runs a command of `sapwood`, and repeats it while the cluster is not ready for it.
    fn run(&self, words: &str) {
        let run = || run_sapwood(&self.cluster.bootstrap(), words);
        wait::until(words, LIMIT, || run().ok()).unwrap_or_else(|_| panic!("{:?}", run()));
    }

    /// Waits until the samples of a metric add up to a value that `is_expected` accepts, and
    /// returns that value.
    fn await_sum(&self, metric: &str, is_expected: impl Fn(f64) -> bool) -> f64 {
        let pages = || self.http.iter().map(|http| Samples::of(*http).expect("the page"));
        let of_page = |page: Samples| page.of_metric(metric).map(|(_, value)| value).sum::<f64>();
        let sum = || pages().map(of_page).sum::<f64>();
        wait::until(metric, LIMIT, || Some(sum()).filter(|sum| is_expected(*sum)))
            .unwrap_or_else(|timeout| panic!("{timeout:?}: {}", sum()))
    }

    /// Begins to move a partition of 4 MB from broker 1 to broker 2, so slowly that the move does
    /// not end.
    async fn begin_slow_move(&self) {
        self.run("cluster config set follower.replication.throttled.rate=1000");
        let settings = "-c follower.replication.throttled.replicas=* -c min.insync.replicas=1";
        self.run(&format!("topic create moved --replica-assignment 1 {settings}"));
        self.run("bench produce -t moved --no-create -s 1000 -n 4000");
        let moved = partition(&TopicName::new("moved").expect("a name"), 0);
        let admin = TestClient::to(self.cluster.brokers[0].address()).admin();
        admin.reassign(&[(moved, vec![NodeId(2)])]).await.expect("the move begins");
    }

    /// Flips a byte in the first segment of a topic on broker 1.
    fn damage(&self, topic: &str) {
        let dir = self.cluster.brokers[0].properties().log_dir();
        let path = dir.join(format!("{topic}-0/00000000000000000000.log"));
        let byte = fs::read(&path).expect("the segment")[500_000];
        let file = fs::OpenOptions::new().write(true).open(&path).expect("the segment");
        file.write_all_at(&[!byte], 500_000).expect("overwrite a byte");
    }
}

/// Regression test: replication counted as bytes sent to consumers, a move as an under-replicated
/// partition, and its end as an unclean election.
#[tokio::test]
async fn replication_and_reassignments_have_their_own_metrics() {
    let brokers = Monitored::start();
    brokers.run("topic create copied --replica-assignment 1:2:3");
    brokers.run("bench produce -t copied --no-create -s 1000 -n 100");
    let written = brokers.await_sum("sapwood_topic_bytes_in_total", |bytes| bytes > 100_000.0);
    brokers.await_sum("sapwood_replication_bytes_in_total", |bytes| bytes == 2.0 * written);
    brokers.await_sum("sapwood_replication_bytes_out_total", |bytes| bytes >= 2.0 * written);
    let assert_zero = |metrics: &[&str]| {
        for metric in metrics {
            assert_eq!(brokers.await_sum(metric, |_| true), 0.0, "{metric}");
        }
    };
    assert_zero(&["sapwood_reassignment_bytes_in_total", "sapwood_reassignment_bytes_out_total"]);

    brokers.begin_slow_move().await;
    brokers.await_sum("sapwood_reassigning_partitions", |count| count == 1.0);
    brokers.await_sum("sapwood_reassignment_bytes_out_total", |bytes| bytes > 0.0);
    assert_zero(&[
        "sapwood_under_replicated_partitions",
        "sapwood_partition_under_replicated",
        "sapwood_follower_lag_records",
    ]);
    brokers.run("cluster config unset follower.replication.throttled.rate");
    brokers.await_sum("sapwood_reassignment_bytes_in_total", |bytes| bytes > 4_000_000.0);
    brokers.await_sum("sapwood_reassigning_partitions", |count| count == 0.0);
    brokers.run("topic offsets moved");
    assert_zero(&["sapwood_unclean_elections_total", "sapwood_topic_bytes_out_total"]);
}

/// Regression test: the lag omitted the partitions of which the group's coordinator had no replica.
#[test]
fn the_lag_covers_partitions_on_all_brokers_and_has_no_total_while_one_is_unknown() {
    let mut brokers = Monitored::start();
    brokers.run("topic create orders --replica-assignment 1,2,3 -c min.insync.replicas=1");
    brokers.run("group seek billing --topics orders --to start --execute");
    brokers.run("bench produce -t orders --no-create -s 1000 -n 300");
    for metric in ["sapwood_group_lag", "sapwood_group_topic_lag", "kafka_consumergroup_lag_sum"] {
        brokers.await_sum(metric, |lag| lag == 300.0);
    }
    let counts = |http: SocketAddr| {
        let page = Samples::of(http).expect("the page");
        ["sapwood_group_lag", "sapwood_group_topic_lag"].map(|name| page.of_metric(name).count())
    };
    let coordinator = brokers.http.iter().position(|http| counts(*http) == [3, 1]);
    let coordinator = coordinator.expect("one broker reports all three partitions");
    brokers.cluster.brokers[(coordinator + 1) % 3].kill();
    let is_partial = || (counts(brokers.http[coordinator]) == [2, 0]).then_some(());
    wait::until("the total to disappear", LIMIT, is_partial).expect("in time");
}

#[tokio::test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
async fn traffic_an_idle_group_and_a_reassignment_raise_no_alert() {
    let brokers = Monitored::start();
    let prometheus = brokers.prometheus();
    brokers.run("topic create orders -p 3");
    brokers.run("bench produce -t orders --no-create -r 300 -n 900");
    brokers.run("topic consume orders -g idle -o start -n 900");
    prometheus.assert_alerts("sum(sapwood_topic_bytes_out_total) > 0", &[]);
    // These counters have no series until the event has occurred.
    let is_rare = |query: &str| query.contains("_refused_") || query.contains("_errors_");
    for query in expressions(&dashboard()) {
        let values = prometheus.query(&query).unwrap_or_else(|error| panic!("{query}: {error:#}"));
        assert!(!values.is_empty() || is_rare(&query), "no data: {query}");
    }
    brokers.run("bench produce -t orders --no-create -n 3000");
    prometheus.assert_alerts("sum(min_over_time(sapwood_group_topic_lag[8s])) >= 3000", &[]);
    brokers.begin_slow_move().await;
    prometheus.assert_alerts("sapwood_reassigning_partitions == 1", &[]);
}

#[test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
fn dead_brokers_raise_alerts_for_causes_but_not_for_symptoms() {
    let mut brokers = Monitored::start();
    let prometheus = brokers.prometheus();
    brokers.run("topic create orders -p 6");
    brokers.cluster.brokers[2].kill();
    prometheus.assert_alerts("sum(sapwood_under_replicated_partitions) == 6", &["SapwoodDown"]);
    brokers.cluster.brokers[1].kill();
    let expected = ["SapwoodDown", "SapwoodDown", "SapwoodNoController"];
    prometheus.assert_alerts("sum(up) == 1", &expected);
    let rules = prometheus.rules().expect("the rules");
    let down = rules.iter().find(|rule| rule["name"] == "SapwoodDown").expect("the rule");
    let link = format!("http://{}/runbooks#sapwooddown", brokers.http[0]);
    assert_eq!(down["alerts"][0]["annotations"]["runbook_url"], link, "the node that is up");
    brokers.cluster.brokers[0].kill();
    prometheus.assert_alerts("sum(up) == 0", &["SapwoodClusterDown"]);
    std::thread::scope(|scope| {
        for broker in &mut brokers.cluster.brokers {
            scope.spawn(|| broker.restart().expect("the broker restarts"));
        }
    });
    prometheus.assert_alerts("sum(up) == 3", &[]);
}

#[test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
fn a_stuck_group_raises_one_alert_even_if_its_partitions_are_on_other_brokers() {
    let brokers = Monitored::start();
    let prometheus = brokers.prometheus();
    brokers.run("topic create orders -p 3 -r 1 -c min.insync.replicas=1");
    brokers.run("bench produce -t orders --no-create -s 1000 -n 3000");
    let mut consume = sapwood_command().expect("the binary");
    consume.args("topic consume orders -g stuck -o start -f %o\\n".split(' '));
    consume.args(["-X", "session.timeout.ms=300000", "-b", &brokers.cluster.bootstrap()]);
    let log = brokers.cluster.brokers[0].properties().dir().join("consumer.log");
    let consumer = Child::start("consumer", &mut consume, &log).expect("a consumer");
    prometheus.assert_alerts("sum(sapwood_group_committed_offset) == 3000", &[]);
    signal::freeze(consumer.pid());
    brokers.run("bench produce -t orders --no-create -s 1000 -n 3000");
    prometheus.assert_alerts("sapwood_group_members == 1", &["SapwoodGroupStuck"]);
    let is_lag = |query: &String| query.starts_with("sum by (group) (max");
    let lag = expressions(&dashboard()).into_iter().find(is_lag).expect("the panel of the lag");
    prometheus.assert_alerts(&format!("{lag} == 3000"), &["SapwoodGroupStuck"]);
    signal::thaw(consumer.pid());
    prometheus.assert_alerts("sum(sapwood_group_committed_offset) == 6000", &[]);
}

/// Regression test: the metric kept the expiry of the previous certificate until a client connected
/// to the listener.
#[test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
fn an_expiring_certificate_raises_one_alert_until_it_is_renewed() {
    let brokers = Monitored::start();
    let prometheus = brokers.prometheus();
    for (days, expected) in [
        (10, &["SapwoodCertificateExpiresSoon"][..]),
        (1, &["SapwoodCertificateExpiresNow"]),
        (90, &[]),
    ] {
        brokers.authority.sign_for_days("broker", &["127.0.0.1"], days).expect("a certificate");
        let left = "round((sapwood_certificate_expiry_timestamp_seconds - time()) / 86400)";
        prometheus.assert_alerts(&format!("count({left} == {days}) == 3"), expected);
    }
}

/// Regression test: the election of an eligible leader replica (KIP-966) counted as unclean.
#[test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
fn only_an_election_that_may_lose_records_raises_an_alert() {
    let mut brokers = Monitored::start();
    let prometheus = brokers.prometheus();
    brokers.run("topic create eligible --replica-assignment 1:2 -c min.insync.replicas=2");
    brokers.run("topic create lossy --replica-assignment 1:2 -c min.insync.replicas=1");
    brokers.cluster.brokers[1].kill();
    let shrunk = "sum(sapwood_under_replicated_partitions) == 2";
    prometheus.assert_alerts(shrunk, &["SapwoodDown", "SapwoodUnderMinIsr"]);
    brokers.cluster.brokers[0].kill();
    brokers.cluster.brokers[1].restart().expect("the broker restarts");
    let expected = ["SapwoodDown", "SapwoodOfflinePartitions", "SapwoodUnderMinIsr"];
    prometheus.assert_alerts("sapwood_partition_leader{topic=\"eligible\"} == 2", &expected);
    brokers.run("topic elect lossy --unclean --yes");
    brokers.cluster.brokers[0].restart().expect("the broker restarts");
    let elected = "sum(sapwood_unclean_elections_total) == 1";
    prometheus.assert_alerts(elected, &["SapwoodUncleanElection"]);
}

#[test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
fn a_damaged_segment_pages_only_if_it_cannot_be_repaired() {
    let brokers = Monitored::start();
    let prometheus = brokers.prometheus();
    for (topic, replicas, evidence, alert) in [
        ("copied", "1:2:3", "sapwood_repaired_segments_total > 0", "SapwoodSegmentDamaged"),
        ("single", "1", "sapwood_failed_segment_repairs_total > 0", "SapwoodSegmentRepairFailed"),
    ] {
        brokers.run(&format!("topic create {topic} --replica-assignment {replicas}"));
        brokers.run(&format!("bench produce -t {topic} --no-create -s 1000 -n 4000"));
        brokers.damage(topic);
        prometheus.assert_alerts(evidence, &[alert]);
    }
}
