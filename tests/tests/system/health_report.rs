//! The health report names each broken pipeline, and clears when it is repaired. The rules wait for
//! up to a minute, so the test takes three.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::consumer::ConsumerOptions;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::cluster_console::HEALTHY;
use sapwood_tests::fixtures::doctor::doctor;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::member::Member;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{
    Sapwood, Terminal, free_port, http, run_sapwood, sapwood_command, wait,
};
use sapwood_tests::raw_client::{RawClient, one_record};
use sapwood_tests::test_client::TestClient;

/// The guarantee is two minutes. The rest is for a loaded machine.
const LIMIT: Duration = Duration::from_secs(240);
/// The number of seconds after which a writer is steady, and a group more than an experiment.
const WARM_UP_SECONDS: usize = 60;

const OLD_PASSWORD: &str =
    r#"Client "logstash" at 127.0.0.1 (user "web") cannot log in: wrong password"#;
const MISSING_ACL: &str =
    r#"Client "logstash" at 127.0.0.1 (user "mail") may not use topic "mail"."#;
const SILENT: &str = r#"Topic "firewall" has gone silent"#;
const HANGING: &str = r#"Group "indexer" has never committed"#;
const LOSS: &str = r#"Group "archiver" has lost 50 records of topic "audit""#;

/// A secured broker, and the shippers that write to it while the test waits.
struct Deployment {
    broker: Sapwood,
    http: SocketAddr,
    firewall: RawClient,
    is_firewall_on: bool,
    seconds: usize,
}

impl Deployment {
    fn start() -> Self {
        let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let broker = Sapwood::start_with(|properties| {
            properties.enable_scram_and_acls();
            properties.set("super.users", "User:ANONYMOUS;User:ops");
            properties.set("http.listener", &http.to_string()).set("num.partitions", "1");
        });
        let broker = broker.expect("a broker");
        let firewall = RawClient::connect(broker.address());
        let deployment = Self { broker, http, firewall, is_firewall_on: true, seconds: 0 };
        // The records of the firewall are dated 1970.
        deployment.run("topic create web mail firewall audit notes -c retention.ms=-1");
        deployment.run("user create web --password rotated");
        for user in ["mail", "ops", "guest"] {
            deployment.run(&format!("user create {user} --password secret"));
        }
        deployment.run("acl create --allow web --producer --topic web");
        deployment.run("acl create --allow guest --operation describe --cluster");
        deployment
    }

    fn at(&self) -> String {
        self.broker.address().to_string()
    }

    fn run(&self, words: &str) {
        run_sapwood(&self.at(), words).expect(words);
    }

    fn write(&self, topic: &str, count: usize) {
        let file = self.broker.properties().dir().join("lines");
        std::fs::write(&file, "an event\n".repeat(count)).expect("a file");
        self.run(&format!("topic produce {topic} --file {}", file.display()));
    }

    fn join(&self, topic: &str, options: ConsumerOptions) -> Member {
        let topic = TopicName::new(topic).expect("a valid name");
        Member::join(&TestClient::to(self.broker.address()), &topic, options)
    }

    /// Lets a second pass, in which the shippers try to write.
    fn tick(&mut self) {
        if self.is_firewall_on {
            self.firewall.call(9, &one_record("firewall", 30_000));
        }
        if self.seconds.is_multiple_of(4) {
            self.ship("web");
            self.ship("mail");
        }
        self.seconds += 1;
        wait::pause(Duration::from_secs(1));
    }

    /// Writes a record to the topic that has the name of this user.
    fn ship(&self, user: &str) {
        let file = self.broker.properties().dir().join("line");
        std::fs::write(&file, "an event\n").expect("a file");
        let mut settings =
            login(self.broker.properties().scram_address(), "SCRAM-SHA-256", user, "secret");
        settings.push("client.id=logstash".into());
        with(&settings, &["topic", "produce", user, "--file", &file.display().to_string()]);
    }

    fn page(&self, user: &str, path: &str) -> String {
        let header =
            format!("authorization: Basic {}\r\n", STANDARD.encode(format!("{user}:secret")));
        let page = http::request_with(self.http, "GET", path, &header).expect("a page");
        page.body.replace("&quot;", "\"")
    }

    /// Waits until the overview, and then `doctor`, show all these texts. Returns the rows of
    /// `doctor`.
    fn await_health_report(&mut self, in_overview: &[&str], in_doctor: &[&str]) -> Vec<String> {
        let has_all = |text: &str, parts: &[&str]| parts.iter().all(|part| text.contains(part));
        let rows = wait::until("the health report", LIMIT, || {
            self.tick();
            self.tick();
            has_all(&self.page("ops", "/"), in_overview)
                .then(|| doctor(&self.at()))
                .filter(|rows| has_all(&rows.join("\n"), in_doctor))
        });
        rows.unwrap_or_else(|timeout| {
            panic!("{timeout}: {in_overview:?} {:#?}", doctor(&self.at()))
        })
    }

    /// Runs the first command that `doctor` suggests for a finding, with more arguments.
    fn follow_advice(&self, rows: &[String], finding: &str, more: &str) {
        let row = rows.iter().find(|row| row.contains(finding)).expect(finding);
        let command = row.split('`').nth(1).and_then(|it| it.strip_prefix("sapwood "));
        self.run(&format!("{}{more}", command.expect("a command")));
    }

    fn problems(&self) -> f64 {
        let samples = Samples::parse(&self.page("ops", "/metrics")).expect("the metrics");
        samples.of_metric("sapwood_pipeline_problems").map(|(_, count)| count).sum()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_broken_pipeline_is_named_until_it_is_repaired() {
    let mut deployment = Deployment::start();
    let indexer = deployment
        .join("firewall", ConsumerOptions { auto_commit: None, ..Member::options("indexer") });
    deployment.write("audit", 10);
    let archiver = deployment.join("audit", Member::options("archiver"));
    // A developer's experiment is not a pipeline.
    deployment.write("notes", 2);
    deployment.run("topic consume notes -g experiment -o start -n 1");

    while deployment.seconds < WARM_UP_SECONDS {
        deployment.tick();
    }
    let refused = [OLD_PASSWORD, MISSING_ACL];
    let rows = deployment.await_health_report(&refused, &refused);
    deployment.follow_advice(&rows, MISSING_ACL, "");

    deployment.is_firewall_on = false;
    archiver.close().await.expect("it stops");
    deployment.write("audit", 50);
    deployment.run("topic trim audit --offset 60 -y");
    let broken = [OLD_PASSWORD, LOSS, SILENT, HANGING];
    let rows = deployment.await_health_report(&broken, &broken);
    assert!(rows.iter().any(|row| row.starts_with("deleted unread | error")), "{rows:#?}");
    assert!(rows.iter().any(|row| row.starts_with("stopped group | ok | Group \"experiment\"")));
    assert!(!deployment.page("ops", "/").contains(HEALTHY));
    assert!(
        deployment.page("ops", "/brokers").contains(OLD_PASSWORD),
        "the banner has the worst problem"
    );
    assert!(deployment.problems() >= 4.0);
    let restricted = deployment.page("guest", "/");
    assert!(restricted.contains(OLD_PASSWORD), "{restricted}");
    for hidden in ["firewall", "indexer", "archiver"] {
        assert!(!restricted.contains(hidden), "{hidden} is in {restricted}");
    }

    let mut command = sapwood_command().expect("the binary");
    command.args(["doctor", "-b", &deployment.at()]);
    let mut terminal = Terminal::start(command, 80, 100).expect("a terminal");
    assert_eq!(terminal.wait().expect("it ends").code(), Some(10));
    let screen = terminal.text();
    assert!(screen.starts_with("Something is broken."), "{screen}");
    assert!(screen.lines().all(|line| line.chars().count() <= 80), "{screen}");

    deployment.follow_advice(&rows, OLD_PASSWORD, " --password secret");
    deployment.follow_advice(&rows, LOSS, "");
    deployment.is_firewall_on = true;
    indexer.close().await.expect("it stops");
    let _indexer = deployment.join("firewall", Member::options("indexer"));
    let remembered = r#"Group "archiver" lost 50 records"#;
    deployment.await_health_report(&[HEALTHY, remembered], &["pipelines | ok | Clients write to"]);
    assert_eq!(deployment.problems(), 0.0);
}
