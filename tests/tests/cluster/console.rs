//! The console of a cluster: every broker that responds names the cause of a problem first, in a real browser.

use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::process::{Child, ChildStdout, Stdio};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::admin::NewTopic;
use protocol::ErrorCode;
use protocol::messages::DescribeLogDirsRequest;
use regex::Regex;
use sapwood_tests::peers::browser_script;
use sapwood_tests::process::{Cluster, Properties, free_port, http, signal, target_dir, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::{TestClient, partition};

use super::replicas::{nodes, write};
use super::succeeds_in_time;

const LIMIT: Duration = Duration::from_secs(60);
const HEALTHY: &str = "The cluster is healthy.";

/// Three brokers in three racks, each with a console.
struct Watched {
    cluster: Cluster,
    client: TestClient,
}

impl Watched {
    fn start(change: impl Fn(usize, &mut Properties)) -> Self {
        let cluster = Cluster::start_with(3, |id, properties| {
            properties.set("http.listener", &format!("127.0.0.1:{}", free_port()));
            properties.set("broker.rack", ["a", "b", "c"][id - 1]);
            change(id, properties);
        });
        let cluster = cluster.expect("three brokers");
        Self { client: TestClient::to(cluster.brokers[0].address()), cluster }
    }

    fn http(&self, id: usize) -> SocketAddr {
        self.cluster.brokers[id - 1].properties().get("http.listener").parse().expect("an address")
    }

    /// Runs `sapwood` with these arguments.
    fn run(&self, command: &str) {
        succeeds_in_time(&self.cluster, &command.split(' ').collect::<Vec<_>>());
    }

    /// Creates a topic whose partitions all have these replicas, and writes ten records to each.
    async fn create(&self, name: &str, partitions: usize, replicas: &[i32]) {
        let topic =
            NewTopic { assignment: vec![nodes(replicas); partitions], ..NewTopic::new(name) };
        let topic = self.client.create(topic).await.expect("a topic");
        write(&self.client, &topic, partitions as i32, 0..10 * partitions).await;
    }

    /// Waits until the text of a broker's page matches a pattern, and returns the text.
    fn shows(&self, id: usize, path: &str, pattern: &str) -> String {
        self.shows_to("", id, path, pattern)
    }

    /// Like [`Self::shows`], for a `user:password`.
    fn shows_to(&self, login: &str, id: usize, path: &str, pattern: &str) -> String {
        let header = match login {
            "" => String::new(),
            login => format!("authorization: Basic {}\r\n", STANDARD.encode(login)),
        };
        let [wanted, tags] = [pattern, "<[^>]*>"].map(|one| Regex::new(one).expect("a pattern"));
        let mut text = String::new();
        let shown = wait::until(pattern, LIMIT, || {
            let page = http::request_with(self.http(id), "GET", path, &header);
            text = plain(&tags.replace_all(&page.map(|page| page.body).unwrap_or_default(), " "));
            wanted.is_match(&text).then_some(()).or_else(|| {
                wait::pause(Duration::from_millis(100));
                None
            })
        });
        shown.unwrap_or_else(|late| panic!("{late} on broker {id}: {text}"));
        text
    }
}

/// Replaces all white space with single spaces.
fn plain(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A browser that reads pages on request. It exits when its input ends.
struct Browser {
    node: Child,
    output: BufReader<ChildStdout>,
    /// The pairs of a color scheme and a window size in which it opens each page.
    views: &'static [&'static str],
}

impl Browser {
    fn open(views: &'static [&'static str]) -> Self {
        let pictures = target_dir().join("console");
        std::fs::create_dir_all(&pictures).expect("a directory for pictures");
        let mut node = browser_script("console_reader.js").expect("a browser");
        let node = node.arg(pictures).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut node = node.expect("node runs");
        Self { output: BufReader::new(node.stdout.take().expect("its output")), node, views }
    }

    /// Checks that a page has no faults, and that its visible text matches a pattern. `name` is the name of its screenshot.
    fn sees(&mut self, name: &str, watched: &Watched, (id, path): (usize, &str), pattern: &str) {
        watched.shows(id, path, pattern);
        for view in self.views {
            let input = self.node.stdin.as_mut().expect("its input");
            writeln!(input, "{name} {view} http://{}{path}", watched.http(id)).expect("it reads");
            let mut line = String::new();
            self.output.read_line(&mut line).expect("it answers");
            let (text, faults): (String, Vec<String>) = serde_json::from_str(&line).expect("JSON");
            assert_eq!(faults, [""; 0], "{name}, {view}");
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

/// Returns a pattern for an overview that begins with this text.
fn first(pattern: &str) -> String {
    format!(r"as seen by node \d {pattern}")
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
    let mut watched = Watched::start(|_, _| ());
    watched.create("orders", 2, &[3, 1, 2]).await;
    watched.create("old-audit", 3, &[3]).await;
    watched.run("topic consume old-audit -g py -n 4");
    watched.shows(1, "/", "topics with a single replica are lost .*: old-audit");
    for id in 1..=3 {
        watched.shows(id, "/", &first(&format!("{HEALTHY} .* py Empty 0 26 ")));
        watched.shows(id, "/topics", r"old-audit healthy 3 1 30 .* orders healthy 2 3 20 ");
        watched.shows(id, "/groups/py", "State Empty Lag 26 ");
    }

    let address = watched.cluster.brokers[2].address();
    watched.cluster.brokers[2].kill();
    let dead = first(&format!(
        r"Broker 3 \({address}, rack c\) has been down since [\d :-]+ UTC\. 3 partitions are offline and reject reads and writes: old-audit-0, -1, -2\. 6 partitions are under-replicated, but accept writes: orders-0, -1, __consumer_offsets-0, -1, -2, -3\. Start broker 3\."
    ));
    watched.shows(2, "/", &dead);
    browser.sees("one-down", &watched, (1, "/"), &dead);
    let listed = r"Broker 3 .* has been down .* old-audit-2 offline .* orders-0 under-replicated .* __consumer_offsets-0";
    browser.sees("one-down-brokers", &watched, (2, "/brokers"), listed);
    let events = r"Broker 3 left the ISR of \d partitions: .*orders-0, -1.* Broker 3 was fenced\. .* Topic orders was created";
    browser.sees("one-down-events", &watched, (1, "/events"), events);

    watched.cluster.brokers[1].kill();
    let majority = r"2 of 3 brokers are down and there is no active controller\. Nothing can be written with acks=all\. .* Start broker 2 or 3\.";
    browser.sees("two-down", &watched, (1, "/"), &first(majority));
    watched.shows(1, "/brokers", r"Broker 1 \S+ rack a up .* Broker 2 \S+ rack b down");

    watched.cluster.brokers[0].kill();
    watched.cluster.brokers[0].restart_alone().expect("it starts");
    let waiting = r"waiting for a majority of the controllers\. .* Nodes 2 and 3 do not accept connections\. Start node 2 or 3\.";
    browser.sees("starting", &watched, (1, "/"), waiting);

    watched.cluster.brokers[1].restart().expect("a majority runs");
    watched.cluster.brokers[2].restart().expect("all brokers run");
    watched.shows(3, "/", &first(HEALTHY));
}

#[tokio::test]
#[ignore = "slow: waits for a disk check and a session timeout"]
async fn a_reassignment_a_full_disk_and_a_broker_that_is_cut_off_are_told_apart() {
    let mut browser = Browser::open(&["light desk", "dark phone"]);
    // Broker 2 has no HTTP port, but still reports to the others.
    let watched = Watched::start(|id, properties| {
        if id == 2 {
            properties.set("http.listener", "");
        }
    });
    watched.create("orders", 1, &[2]).await;
    let orders = protocol::ids::TopicName::new("orders").expect("a name");

    watched.run("cluster config set storage.min.free.bytes=1000000000000000000 --broker 2");
    let full = r"The log dir \S+ of broker 2 is full\. 1 partition rejects writes: orders-0\.";
    browser.sees("full", &watched, (1, "/"), &first(full));
    browser.sees(
        "full-broker",
        &watched,
        (3, "/brokers/2"),
        r"Log dirs .* full .* orders-0 disk full",
    );
    watched.run("cluster config set storage.min.free.bytes=1 --broker 2");
    watched.shows(1, "/", &first(HEALTHY));

    // The throttle makes the reassignment last.
    watched.run("cluster config set follower.replication.throttled.rate=1");
    watched.run("topic alter orders -c follower.replication.throttled.replicas=*");
    for round in 0..20 {
        let large = client::producer::Record::new(orders.clone(), vec![round; 500_000]);
        watched.client.write([large]).await.expect("a record");
    }
    let moves = [(partition(&orders, 0), nodes(&[2, 3]))];
    watched.client.admin().reassign(&moves).await.expect("it begins");
    let moving = format!(r"{HEALTHY} .* A reassignment is moving 1 partition: orders-0\.");
    browser.sees("moving", &watched, (1, "/"), &first(&moving));
    watched.shows(
        3,
        "/events?kind=reassignment",
        "The reassignment of 1 partition began: orders-0",
    );

    // Frozen processes are as silent as those behind a broken network.
    watched.cluster.brokers[1..].iter().for_each(|broker| signal::freeze(broker.pid()));
    let cut_off = r"No other node responds to this node \(1\)\. Either their machines are down, or";
    browser.sees("cut-off", &watched, (1, "/"), &first(cut_off));
    watched.shows(1, "/readyz", "^not ok controller: no controller responds");
}

#[tokio::test]
#[ignore = "slow: restarts three brokers, one at a time"]
async fn events_outlast_a_rolling_restart() {
    let mut watched = Watched::start(|_, _| ());
    watched.create("orders", 1, &[1, 2, 3]).await;
    for id in 1..=3 {
        watched.cluster.brokers[id - 1].kill();
        watched.shows(id % 3 + 1, "/events", &format!("Broker {id} left the ISR"));
        watched.cluster.brokers[id - 1].restart().expect("it starts");
        let events = format!(
            r"Broker {id} left the ISR of 1 partition: orders-0\. .* Topic orders was created .* copied the earlier"
        );
        let page = watched.shows(id, "/events", &events);
        assert_eq!(page.matches("was created").count(), 1, "{page}");
        watched.shows(id, "/", &first(HEALTHY));
    }
}

#[tokio::test]
async fn a_user_sees_who_changed_a_topic_but_no_topic_or_group_that_is_hidden() {
    let users = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let mut watched = Watched::start(|id, properties| {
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
    watched.run("user create ada --password hers");
    watched.run("acl create --allow ada --operation describe --cluster");
    watched.run("acl create --allow ada --operation describe --topic orders");
    watched.create("secret", 1, &[3]).await;
    watched.create("orders", 1, &[3]).await;
    watched.run("topic consume secret -g secret-readers -n 1");
    watched.run("topic alter orders -c retention.ms=7654321");
    watched.run("topic alter secret -c retention.ms=7654321");
    watched.cluster.brokers[2].kill();

    let events = r"The configuration of topic orders changed\..* Topic orders was created with 1 partition and replication factor 1\. Probably requested by User:ANONYMOUS\.";
    for (path, pattern) in [
        ("/", r"2 partitions are offline and reject reads and writes: orders-0 and 1 more\."),
        ("/topics?internal=1", "orders offline"),
        ("/brokers", "orders-0 offline"),
        ("/brokers/3", "orders-0 offline"),
        ("/events", events),
        ("/events?q=secre", "There are no events to show"),
    ] {
        let text = watched.shows_to("ada:hers", 1, path, pattern);
        assert!(!text.contains("secret") && !text.contains("7654321"), "{path}: {text}");
    }

    let question = [(10_100, r#""Report""#.into())].into();
    let request = DescribeLogDirsRequest::default().with_unknown_tagged_fields(question);
    let refused = RawClient::log_in(users, "ada", "hers").ask(4, &request);
    assert_eq!(refused.error_code, ErrorCode::ClusterAuthorizationFailed.code());
    assert!(refused.unknown_tagged_fields.is_empty());
    let allowed = RawClient::connect(watched.cluster.brokers[0].address()).ask(4, &request);
    assert_eq!(allowed.unknown_tagged_fields.len(), 1);
}
