//! `sapwood top` in a terminal.

use std::process::Command;

use protocol::extension::DescribeTraffic;
use sapwood_tests::fixtures::acls::enable_acls;
use sapwood_tests::fixtures::logins::login;
use sapwood_tests::process::{
    Cluster, Properties, Terminal, binary, free_port, run_sapwood, sapwood_command, signal, wait,
};
use sapwood_tests::raw_client::RawClient;

use super::{LIMIT, Pipeline, assert_has};

const ENTER: &str = "\r";
const ESCAPE: &str = "\x1b";
const DOWN: &str = "\x1b[B";
const END: &str = "\x1b[F";

/// The command in a terminal of 80 by 24.
struct Top(Terminal);

impl Top {
    fn command(bootstrap: impl std::fmt::Display) -> Command {
        let mut command = sapwood_command().expect("the binary");
        command.args(["top", "--interval", "500ms", "-b", &bootstrap.to_string()]);
        command
    }

    fn start(command: Command) -> Self {
        Self(Terminal::start(command, 80, 24).expect("a terminal"))
    }

    /// Starts it, and waits for the first figures.
    fn of(pipeline: &Pipeline) -> Self {
        let top = Self::start(Self::command(pipeline.0.address()));
        top.sees("1 broker");
        top
    }

    fn press(&mut self, keys: &str) -> &mut Self {
        self.0.press(keys).expect("the terminal is open");
        self
    }

    fn sees(&self, part: &str) -> String {
        self.0.wait_for(part, |text| text.contains(part)).expect(part)
    }

    fn await_absent(&self, part: &str) {
        self.0.wait_for(part, |text| !text.contains(part)).expect("the text disappears");
    }

    /// Waits for a line that has all these words.
    fn sees_row(&self, words: &[&str]) {
        let has_all = |line: &str| words.iter().all(|it| line.split(' ').any(|word| word == *it));
        self.0.wait_for(&words.join(" "), |text| text.lines().any(has_all)).expect("the row");
    }

    /// Waits until the list has exactly these names, in this order.
    fn lists(&self, names: &[&str]) {
        let is_listed = |text: &str| {
            let rows = text.lines().skip_while(|line| !line.starts_with("╭ 1 ")).skip(2);
            let first_words = rows.filter_map(|row| row.strip_prefix("│ ")?.split(' ').next());
            first_words.filter(|name| !name.is_empty()).eq(names.iter().copied())
        };
        self.0.wait_for(&names.join(", "), is_listed).expect("the list");
    }

    fn assert_restored(&self) {
        let screen = self.0.screen();
        assert!(self.0.is_cooked().expect("the terminal's modes"), "it is still in raw mode");
        assert!(!screen.alternate_screen() && !screen.hide_cursor(), "{:?}", self.0);
    }

    fn assert_ends_with(&mut self, code: i32) {
        assert_eq!(self.0.wait().expect("it ends").code(), Some(code), "{:?}", self.0);
        self.assert_restored();
    }

    fn has_colors(&self) -> bool {
        let screen = self.0.screen();
        let mut cells = (0..24).flat_map(|row| (0..80).map(move |column| (row, column)));
        cells.any(|(row, column)| {
            screen.cell(row, column).is_some_and(|it| it.fgcolor() != vt100::Color::Default)
        })
    }
}

#[test]
fn the_lists_lead_from_a_topic_to_its_partitions_clients_and_groups() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -p 2");
    pipeline.produce("logs -p 1 -X client.id=shipper", b"a\nb\n");
    pipeline.run("topic consume logs -g indexer -o start -e");
    pipeline.produce("logs -p 1 -X client.id=shipper", b"c\nd\ne\nf\ng\nh\ni\n");
    let mut top = Top::of(&pipeline);
    top.lists(&["logs"]);
    top.press("2").sees_row(&["logs-1", "sync", "1/1"]);
    top.press("3").sees_row(&["shipper", "ANONYMOUS"]);
    top.press("\t").sees_row(&["indexer", "7"]);

    top.press(ENTER).sees("Group indexer");
    top.sees("Lag 7");
    top.sees_row(&["logs-1", "7", "2", "9"]);
    top.press("2").lists(&["logs"]);
    top.press(ENTER).sees("Topic logs");
    top.press("2").sees_row(&["shipper"]);
    top.press("3").lists(&["indexer"]);
    top.press(ESCAPE).sees("Group indexer");
    top.press(ESCAPE).sees("4 Groups");

    top.press("1i").sees("__consumer_offsets");
    top.press("?").sees("Pause and resume");
    top.press("v").sees("╭ Findings");
}

#[test]
fn the_charts_begin_with_the_traffic_that_the_broker_remembers() {
    let mut address = String::new();
    let pipeline = Pipeline::start_with(|properties| address = enable_acls(properties));
    pipeline.run("topic create logs secret");
    let topics = vec!["logs".to_owned(), "secret".to_owned()];
    let histories = |client: &mut RawClient| {
        let reply = client.call(0, &DescribeTraffic { topics: topics.clone() });
        let mut histories = reply.content.expect("a response");
        histories.retain(|history| history.periods.iter().any(|period| period.bytes_in > 0));
        Vec::from_iter(histories.into_iter().map(|history| history.topic))
    };
    let mut operator = RawClient::connect(pipeline.0.address());
    let is_recorded = || {
        for topic in &topics {
            pipeline.produce(topic, &[b'x'; 100_000]);
        }
        (histories(&mut operator) == ["", "logs", "secret"]).then_some(())
    };
    wait::until_slowly("the history", LIMIT, is_recorded).expect("the broker has one");

    pipeline.run("user create ada --password hers");
    pipeline.run("acl create --allow ada --operation describe --topic logs --cluster");
    let mut ada = RawClient::log_in(address.parse().expect("an address"), "ada", "hers");
    assert_eq!(histories(&mut ada), ["", "logs"]);

    // Once the current rate is zero, only the broker's history can give a chart a peak.
    let is_idle = || pipeline.run("top --once").contains(": 0 B/s in").then_some(());
    wait::until_slowly("the end of the traffic", LIMIT, is_idle).expect("it ends");
    let mut command = sapwood_command().expect("the binary");
    command.args(["top", "-b", &pipeline.0.address().to_string()]);
    let mut top = Top::start(command);
    top.sees("KiB/s ╮");
    top.lists(&["logs", "secret"]);
    top.press(ENTER).sees("Topic logs");
    top.sees("KiB/s ╮");
}

#[test]
fn the_hot_partition_comes_first_and_has_a_history() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -p 3");
    let mut top = Top::of(&pipeline);
    top.press("2").lists(&["logs-0", "logs-1", "logs-2"]);
    top.sees_row(&["logs-2", "0"]);
    let is_hot = || {
        pipeline.produce("logs -p 2", &[b'x'; 10_000]);
        top.0.text().lines().any(|row| row.contains("logs-2") && row.contains('▆')).then_some(())
    };
    wait::until_slowly("a sparkline", LIMIT, is_hot).unwrap_or_else(|_| panic!("{:?}", top.0));
    top.lists(&["logs-2", "logs-0", "logs-1"]);
}

#[test]
fn the_selection_follows_its_item_through_sorting_filtering_and_updates() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create audit queue web");
    let mut top = Top::of(&pipeline);
    top.press("SS").sees("by topic ▲");
    top.lists(&["audit", "queue", "web"]);
    top.press("r").lists(&["web", "queue", "audit"]);
    top.press("/Q").lists(&["queue"]);
    top.press("\x7f!q").lists(&["web", "audit"]);
    top.press(ESCAPE).lists(&["web", "queue", "audit"]);

    top.press(DOWN).sees("2 of 3");
    pipeline.run("topic create zone");
    top.sees("3 of 4");
    top.press("p").sees("PAUSED");
    pipeline.run("topic delete queue -y");
    top.press(ENTER).sees("Topic queue");
    top.sees("partitions 1");
    top.press("p").sees("do not list it any more");
}

#[test]
fn the_screen_scrolls_and_follows_the_size_of_the_window() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -p 30");
    let mut top = Top::of(&pipeline);
    assert!(!top.press("2").sees("1 of 30").contains("logs-29"));
    top.press(END).sees("logs-29");
    top.0.resize(160, 60).expect("a wide window");
    top.sees("AVG OUT/s");
    top.sees("logs-0 ");
    top.0.resize(30, 5).expect("a tiny window");
    top.sees("too small");
    top.0.resize(40, 8).expect("the smallest window");
    top.sees("logs-29");
    top.press(ENTER).sees("1 Topics");
    top.press("?").sees("╭ Help");
    top.press("q").assert_ends_with(0);
}

#[test]
fn every_exit_restores_the_terminal() {
    let pipeline = Pipeline::start();
    for keys in ["q", "\x03", "/\x03", "\x1c"] {
        Top::of(&pipeline).press(keys).assert_ends_with(0);
    }
    for send in [signal::terminate, signal::interrupt, signal::hang_up, signal::quit] {
        let mut top = Top::of(&pipeline);
        assert!(top.0.screen().alternate_screen() && !top.0.is_cooked().expect("the modes"));
        send(top.0.pid());
        top.assert_ends_with(0);
    }
    let mut top = Top::start(Top::command(format!("127.0.0.1:{}", free_port())));
    top.assert_ends_with(5);
    top.sees("error: cannot reach");
}

#[test]
fn ctrl_z_returns_the_terminal_to_the_shell_until_it_continues() {
    let pipeline = Pipeline::start();
    let mut shell = Command::new("sh");
    shell.args(["-mc", r#""$0" top -b "$1"; echo in the shell; read line; fg"#]);
    shell.arg(binary().expect("the binary")).arg(pipeline.0.address().to_string());
    let mut top = Top::start(shell);
    top.sees("1 broker");
    top.press("\x1a").sees("in the shell");
    top.assert_restored();
    top.press(ENTER).sees("1 broker");
    top.press("q").assert_ends_with(0);
}

#[test]
fn the_keys_work_while_the_broker_hangs_and_the_figures_resume_when_it_recovers() {
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let mut top = Top::of(&pipeline);
    top.lists(&["logs"]);
    pipeline.0.kill();
    top.sees("The cluster does not answer. The figures are");
    top.lists(&["logs"]);
    pipeline.0.restart().expect("a restart");
    top.await_absent("The cluster does not answer");

    signal::freeze(pipeline.0.pid());
    top.sees("The cluster does not answer");
    top.press("2").lists(&["logs-0"]);
    // With this time limit, the test would fail if a request held up the keys.
    let mut with_long_timeout = Top::command(pipeline.0.address());
    with_long_timeout.args(["--timeout", "1h"]);
    let mut connecting = Top::start(with_long_timeout);
    connecting.sees("Connecting");
    connecting.press("q").assert_ends_with(0);
    signal::thaw(pipeline.0.pid());
    top.await_absent("The cluster does not answer");
}

#[test]
fn a_broker_that_hangs_is_named_while_the_others_are_shown() {
    let cluster = Cluster::start(3).expect("a cluster");
    run_sapwood(&cluster.bootstrap(), "topic create logs -p 1 -r 3").expect("a topic");
    let mut top = Top::start(Top::command(cluster.bootstrap()));
    top.sees("3 brokers");
    top.press("2").sees_row(&["logs-0", "3/3"]);
    signal::freeze(cluster.brokers[0].pid());
    top.sees("Broker 1 does not answer");
    top.sees("2 of 3 brokers");
    top.sees_row(&["logs-0", "under-replicated"]);
}

#[test]
fn no_color_is_obeyed_and_names_cannot_control_the_terminal() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    pipeline.produce("logs -X client.id=\x1b[31mred", b"a\n");
    assert!(Top::of(&pipeline).has_colors());
    let mut command = Top::command(pipeline.0.address());
    command.env("NO_COLOR", "1");
    let mut top = Top::start(command);
    top.sees("1 broker");
    top.press("3").sees(r"\u001b[31mred");
    top.press(ENTER).sees(r"Client \u001b[31mred");
    assert!(!top.has_colors());
}

#[test]
fn a_user_without_permissions_on_the_cluster_sees_only_the_permitted_topics() {
    let pipeline = Pipeline::start_with(Properties::enable_scram_and_acls);
    pipeline.run("topic create open secret");
    pipeline.run("user create ada --password ada-password");
    pipeline.run("acl create --allow ada --operation all --topic open");
    pipeline.produce("secret -X client.id=shipper", b"x\n");
    let address = pipeline.0.properties().scram_address();
    let mut command = Top::command(address);
    for setting in login(address, "SCRAM-SHA-256", "ada", "ada-password") {
        command.args(["-X", &setting]);
    }
    let mut top = Top::start(command);
    top.sees("Without Describe on the cluster");
    top.lists(&["open"]);
    assert!(!top.press("3i").sees(" ada ").contains("shipper"));
}

#[test]
fn once_begins_with_the_health_report_only_on_a_terminal() {
    let pipeline = Pipeline::start();
    let address = pipeline.0.address().to_string();
    assert!(pipeline.run("top --once").starts_with(&address));
    let mut command = Top::command(&address);
    command.arg("--once");
    let mut top = Top::start(command);
    top.assert_ends_with(0);
    assert_has(&top.0.text(), &format!(".\n\n{address}: 0 B/s in"));
}

#[test]
fn once_fits_a_narrow_terminal_and_suggests_no_flag_that_it_lacks() {
    let pipeline = Pipeline::start();
    let topic = "long-".repeat(20);
    pipeline.run(&format!("topic create {topic}"));
    let shortened = wait::until_slowly("a shortened name", LIMIT, || {
        pipeline.produce(&topic, &[b'x'; 10_000]);
        let mut command = Top::command(pipeline.0.address());
        command.arg("--once");
        let mut terminal = Terminal::start(command, 50, 100).expect("a terminal");
        assert!(terminal.wait().expect("it ends").success(), "{terminal:?}");
        terminal.text().contains('…').then_some(terminal)
    });
    let terminal = shortened.expect("the topic is listed");
    assert!((0..100).all(|row| !terminal.screen().row_wrapped(row)), "{terminal:?}");
    assert!(!terminal.text().contains("-o wide"), "{terminal:?}");
}
