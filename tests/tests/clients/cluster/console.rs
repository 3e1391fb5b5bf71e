//! The console of a cluster: every broker that responds names the cause of a problem first, in a
//! real browser.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};

use regex::Regex;
use sapwood_tests::fixtures::cluster_console::{ConsoleCluster, HEALTHY, first, plain};
use sapwood_tests::fixtures::replicas::nodes;
use sapwood_tests::peers::browser_script;
use sapwood_tests::process::{signal, target_dir};
use sapwood_tests::test_client::partition;

/// A browser that reads pages on request. It exits when its input ends.
struct Browser {
    node: Child,
    output: BufReader<ChildStdout>,
    /// The pairs of a color scheme and a window size in which it opens each page.
    views: &'static [&'static str],
}

impl Browser {
    fn open(views: &'static [&'static str]) -> Self {
        let screenshots = target_dir().join("console");
        std::fs::create_dir_all(&screenshots).expect("a directory for pictures");
        let mut node = browser_script("console_reader.js").expect("a browser");
        let node = node.arg(screenshots).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut node = node.expect("node runs");
        Self { output: BufReader::new(node.stdout.take().expect("its output")), node, views }
    }

    /// Checks that a page has no defects, and that its visible text matches a pattern. `name` is
    /// the name of its screenshot.
    fn sees(
        &mut self,
        name: &str,
        fixture: &ConsoleCluster,
        (id, path): (usize, &str),
        pattern: &str,
    ) {
        fixture.shows(id, path, pattern);
        for view in self.views {
            let input = self.node.stdin.as_mut().expect("its input");
            writeln!(input, "{name} {view} http://{}{path}", fixture.http(id)).expect("it reads");
            let mut line = String::new();
            self.output.read_line(&mut line).expect("it answers");
            let (text, defects): (String, Vec<String>) = serde_json::from_str(&line).expect("JSON");
            assert_eq!(defects, [""; 0], "{name}, {view}");
            let is_seen = Regex::new(pattern).expect("a pattern").is_match(&plain(&text));
            assert!(is_seen, "{name}, {view}: no {pattern} in {text}");
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        drop(self.node.stdin.take());
        let _ = self.node.wait();
    }
}

#[tokio::test]
async fn every_broker_names_the_cause_of_an_outage_first() {
    outages(Browser::open(&["light desk"])).await;
}

#[tokio::test]
#[ignore = "slow: opens every page of the outages twice more"]
async fn the_pages_of_an_outage_work_in_the_dark_and_on_a_phone() {
    outages(Browser::open(&["dark desk", "light phone"])).await;
}

async fn outages(mut browser: Browser) {
    let mut fixture = ConsoleCluster::start(|_, _| ());
    fixture.create("orders", 2, &[3, 1, 2]).await;
    fixture.create("old-audit", 3, &[3]).await;
    fixture.run("topic consume old-audit -g py -n 4");
    fixture.shows(1, "/", "topics with a single replica are lost .*: old-audit");
    for id in 1..=3 {
        fixture.shows(id, "/", &first(&format!(r"{HEALTHY} .* py Empty 0 \d+ \w+ 26 ")));
        fixture.shows(id, "/topics", r"old-audit healthy 3 1 30 .* orders healthy 2 3 20 ");
        fixture.shows(id, "/groups/py", "State Empty Lag 26 ");
    }

    // A group that stays behind would be a finding of its own after the outages.
    fixture.run("topic consume old-audit -g py -e");

    let address = fixture.cluster.brokers[2].address();
    fixture.cluster.brokers[2].kill();
    let dead = first(&format!(
        r"Broker 3 \({address}, rack c\) has been down since [\d :-]+ UTC\. 3 partitions are offline and reject reads and writes: old-audit-0, -1, -2\. 6 partitions are under-replicated, but accept writes: orders-0, -1, __consumer_offsets-0, -1, -2, -3\. Start broker 3\."
    ));
    fixture.shows(2, "/", &dead);
    browser.sees("one-down", &fixture, (1, "/"), &dead);
    let listed = r"Broker 3 .* has been down .* old-audit-2 offline .* orders-0 under-replicated .* __consumer_offsets-0";
    browser.sees("one-down-brokers", &fixture, (2, "/brokers"), listed);
    let events = r"Broker 3 left the ISR of \d partitions: .*orders-0, -1.* Broker 3 was fenced\. .* Topic orders was created";
    browser.sees("one-down-events", &fixture, (1, "/events"), events);

    fixture.cluster.brokers[1].kill();
    let majority = r"2 of 3 brokers are down and there is no active controller\. No write can be acknowledged\. .* Start broker 2 or 3\.";
    browser.sees("two-down", &fixture, (1, "/"), &first(majority));
    fixture.shows(1, "/brokers", r"Broker 1 \S+ rack a up .* Broker 2 \S+ rack b down");

    fixture.cluster.brokers[0].kill();
    fixture.cluster.brokers[0].restart_without_waiting().expect("it starts");
    let waiting = r"waiting for a majority of the controllers\. .* Nodes 2 and 3 do not accept connections\. Start node 2 or 3\.";
    browser.sees("starting", &fixture, (1, "/"), waiting);

    fixture.cluster.brokers[1].restart().expect("a majority runs");
    fixture.cluster.brokers[2].restart().expect("all brokers run");
    fixture.shows(3, "/", &first(HEALTHY));
}

#[tokio::test]
#[ignore = "slow: waits for a disk check and a session timeout"]
async fn a_reassignment_a_full_disk_and_a_broker_that_is_cut_off_are_told_apart() {
    let mut browser = Browser::open(&["light desk", "dark phone"]);
    // Broker 2 has no HTTP port, but still reports to the others.
    let fixture = ConsoleCluster::start(|id, properties| {
        if id == 2 {
            properties.set("http.listener", "");
        }
    });
    fixture.create("orders", 1, &[2]).await;
    let orders = protocol::ids::TopicName::new("orders").expect("a name");

    fixture.run("cluster config set storage.min.free.bytes=1000000000000000000 --broker 2");
    let full = r"The log dir \S+ of broker 2 is full\. 1 partition rejects writes: orders-0\.";
    browser.sees("full", &fixture, (1, "/"), &first(full));
    browser.sees(
        "full-broker",
        &fixture,
        (3, "/brokers/2"),
        r"Log dirs .* full .* orders-0 disk full",
    );
    fixture.run("cluster config set storage.min.free.bytes=1 --broker 2");
    fixture.shows(1, "/", &first(HEALTHY));

    // The throttle makes the reassignment last.
    fixture.run("cluster config set follower.replication.throttled.rate=1");
    fixture.run("topic alter orders -c follower.replication.throttled.replicas=*");
    for round in 0..20 {
        let large = client::producer::Record::new(orders.clone(), vec![round; 500_000]);
        fixture.client.write([large]).await.expect("a record");
    }
    let moves = [(partition(&orders, 0), nodes(&[2, 3]))];
    fixture.client.admin().reassign(&moves).await.expect("it begins");
    let moving = format!(r"{HEALTHY} .* A reassignment is moving 1 partition: orders-0\.");
    browser.sees("moving", &fixture, (1, "/"), &first(&moving));
    fixture.shows(
        3,
        "/events?kind=reassignment",
        "The reassignment of 1 partition began: orders-0",
    );

    // Frozen processes are as silent as those behind a broken network.
    for broker in fixture.cluster.brokers[1..].iter() {
        signal::freeze(broker.pid());
    }
    let cut_off = r"No other node responds to this node \(1\)\. Either their machines are down, or";
    browser.sees("cut-off", &fixture, (1, "/"), &first(cut_off));
    fixture.shows(1, "/readyz", "^not ok controller: no controller responds");
}
