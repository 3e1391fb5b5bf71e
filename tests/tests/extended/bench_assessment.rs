//! `sapwood bench` without a command: its summary, what it leaves behind, and the loss of a broker.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::process::{
    Child, Cluster, CmdOutput, Properties, Sapwood, Terminal, run_sapwood, sapwood_command, signal,
    wait,
};
use serde_json::Value;
use tempfile::TempDir;

/// The time limit for any step.
const LIMIT: Duration = Duration::from_secs(120);
/// The options of a light test, whose result depends neither on the speed of the machine nor on its
/// free space.
const LIGHT: &str = "--p99 1m --space 64MiB -s 100";

/// Returns a light test of the cluster at `bootstrap`. It keeps its files and profiles in `dir`.
fn bench(bootstrap: &str, dir: &Path, words: &str) -> Command {
    let mut command = sapwood_command().expect("the binary");
    command.args(format!("bench -b {bootstrap} {words} {LIGHT} --json r.json").split(' '));
    command.current_dir(dir).env("XDG_CONFIG_HOME", dir);
    command
}

fn setup() -> (Sapwood, String, TempDir) {
    let broker = Sapwood::start().expect("a broker");
    let bootstrap = broker.address().to_string();
    (broker, bootstrap, TempDir::new().expect("a directory"))
}

fn result(dir: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(dir.join("r.json")).expect("the result")).expect("JSON")
}

/// Returns the names of all topics, deleted topics and groups.
fn everything(bootstrap: &str) -> String {
    let lists = ["topic list -o name", "topic list --deleted -o name", "group list -o name"];
    lists.map(|words| run_sapwood(bootstrap, words).expect(words)).concat()
}

/// Waits until the test has created a topic, and returns its name.
fn scratch_topic(bootstrap: &str) -> String {
    let listed = || {
        let topics = run_sapwood(bootstrap, "topic list -o name").ok()?;
        topics.lines().find(|name| name.starts_with("sapwood-bench-")).map(String::from)
    };
    wait::until_slowly("a topic of the test", LIMIT, listed).expect("the test starts")
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing from:\n{text}");
    }
}

#[test]
fn the_summary_fits_a_small_terminal_and_only_the_topics_of_others_remain() {
    let (_broker, bootstrap, dir) = setup();
    for words in ["topic create sapwood-bench-mine trashed", "topic delete trashed -y"] {
        run_sapwood(&bootstrap, words).expect(words);
    }
    let command = bench(&bootstrap, dir.path(), "-d 2s --max 2k --html r.html");
    let mut terminal = Terminal::start(command, 80, 24).expect("a terminal");
    assert!(terminal.wait().expect("the test ends").success(), "{terminal:?}");
    let screen = terminal.screen();
    let text = terminal.text();
    let headline = "Sustained 2,000 records/s, and every record arrived";
    assert!(text.starts_with(&format!("✓ {headline}")), "{text}");
    assert_has(&text, &["the rate of --max", "At half       1,000 records/s", "End to end"]);
    assert!((0..24).all(|row| !screen.row_wrapped(row)), "{text}");
    assert_ne!(screen.cell(0, 0).expect("a cell").fgcolor(), Default::default());
    assert_eq!(everything(&bootstrap), "sapwood-bench-mine\ntrashed\n");

    let page = std::fs::read_to_string(dir.path().join("r.html")).expect("the report");
    let (opening, _) = page.split_once("<dl class=\"tiles\">").expect("the leading figures");
    assert_has(opening, &[headline, "--accent"]);
}

#[test]
fn two_clusters_are_shown_side_by_side_each_with_its_own_limit() {
    let (_free, free, dir) = setup();
    let (_limited, limited, _) = setup();
    run_sapwood(&limited, "quota set --client * --produce 40kB").expect("a quota");
    let mut profile = sapwood_command().expect("the binary");
    profile
        .args(["profile", "create", "limited", "-b", &limited])
        .env("XDG_CONFIG_HOME", dir.path());
    assert_eq!(CmdOutput::by(&mut profile).expect("sapwood runs").code, Some(0));

    let command = bench(&free, dir.path(), "-d 1s --max 4k --against limited --html r.html");
    let mut terminal = Terminal::start(command, 80, 24).expect("a terminal");
    assert!(terminal.wait().expect("the test ends").success(), "{terminal:?}");
    let text = terminal.text();
    assert!(text.starts_with(&format!("✓ {free} sustained at least ")), "{text}");
    let row = |label: &str| text.lines().find(|line| line.starts_with(label)).unwrap_or_default();
    assert_has(row("Cluster"), &[&free, "limited"]);
    assert_has(row("Limit"), &["the rate of --max", "a quota"]);
    assert!((0..24).all(|row| !terminal.screen().row_wrapped(row)), "{text}");
    assert_eq!(result(dir.path())["against"]["assessment"]["limit"]["cause"], "quota");
    assert_eq!(everything(&free) + &everything(&limited), "");
}

#[test]
fn a_cluster_that_is_compared_with_itself_is_not_ranked_and_gets_a_warning() {
    let (_broker, bootstrap, _) = setup();
    let words = format!("bench -d 1s --max 100 {LIGHT} --against {bootstrap}");
    let screen = run_sapwood(&bootstrap, &words).expect("the test passes");
    assert_has(&screen, &["Both sustained the limit of --max", "! Both names lead to the same"]);
}

#[test]
fn the_result_of_the_first_cluster_remains_if_the_second_fails() {
    let (_first, first, dir) = setup();
    let (mut broker, second, _) = setup();
    let words = format!("-d 8s --max 100 --timeout 5s --against {second}");
    let mut command = bench(&first, dir.path(), &words);
    let log = dir.path().join("log");
    let mut test = Child::start("the test", &mut command, &log).expect("the test starts");
    let has_begun = || test.output().contains(&format!("testing {first}")).then_some(());
    wait::until("the start of the test", LIMIT, has_begun).expect("both clusters are connected");
    broker.kill();
    assert_eq!(test.wait(LIMIT).expect("the test ends").code(), Some(5), "{}", test.output());
    let unfinished = format!("The test of {second} did not finish.");
    let error = format!("error: {second} went down");
    assert_has(&test.output(), &["every record arrived", &unfinished, &error]);
    assert_has(&result(dir.path())["assessment"].to_string(), &[&first, &unfinished]);
}

#[test]
fn the_command_that_removes_a_remaining_topic_names_its_cluster() {
    let (mut broker, bootstrap, dir) = setup();
    let mut command = bench(&bootstrap, dir.path(), "-d 1h --max 50 --timeout 5s");
    let log = dir.path().join("log");
    let mut test = Child::start("the test", &mut command, &log).expect("the test starts");
    let topic = scratch_topic(&bootstrap);
    run_sapwood(&bootstrap, &format!("topic consume {topic} -o start -n 1")).expect("a record");
    broker.kill();
    signal::interrupt(test.pid());
    test.wait(LIMIT).expect("the test ends");
    let advice = format!("try: sapwood topic delete {topic} --purge -b {bootstrap}");
    assert_has(&test.output(), &[&advice]);
}

#[test]
fn an_interrupted_test_leaves_no_topic_and_that_of_a_killed_one_expires() {
    let (_broker, bootstrap, dir) = setup();
    let start = || {
        let mut command = bench(&bootstrap, dir.path(), "-d 1h --max 50");
        Child::start("the test", &mut command, &dir.path().join("log")).expect("the test starts")
    };
    for stop in [signal::interrupt, signal::terminate] {
        let mut test = start();
        scratch_topic(&bootstrap);
        stop(test.pid());
        assert_eq!(test.wait(LIMIT).expect("the test ends").code(), Some(1), "{}", test.output());
        assert_has(&test.output(), &["the test was interrupted"]);
        assert_eq!(everything(&bootstrap), "");
    }
    let mut test = start();
    let topic = scratch_topic(&bootstrap);
    test.kill();
    let settings =
        run_sapwood(&bootstrap, &format!("topic config get {topic} retention.ms -o json"));
    assert_has(&settings.expect("the topic remains"), &["600000"]);
}

/// A terminal that closes may cause several signals. `env` undoes a `nohup` around the tests.
#[test]
fn a_test_whose_terminal_hangs_up_leaves_no_topic() {
    let (_broker, bootstrap, dir) = setup();
    let test = bench(&bootstrap, dir.path(), "-d 1h --max 50");
    let mut command = Command::new("env");
    command.args(["-i", "--default-signal=HUP"]).arg(test.get_program()).args(test.get_args());
    let log = dir.path().join("log");
    let mut test = Child::start("the test", command.current_dir(dir.path()), &log).expect("a test");
    scratch_topic(&bootstrap);
    let ended = wait::until("the end of the test", LIMIT, || {
        signal::hang_up(test.pid());
        test.ended()
    });
    assert_eq!(ended.expect("the test ends").code(), Some(1), "{}", test.output());
    assert_eq!(everything(&bootstrap), "");
}

#[test]
fn the_rate_stays_within_the_disk_space_that_the_test_may_use() {
    let (_broker, bootstrap, _) = setup();
    let words = "bench -d 1s --p99 1m -s 10KiB --space 2MiB";
    let screen = run_sapwood(&bootstrap, words).expect("the test passes");
    // The shortest trial takes 0.3 s, and 2 MiB hold 203 records.
    assert_has(&screen, &["Sustained 678 records/s", "the test's disk space"]);
    assert!(!screen.contains('\x1b'), "{screen:?}");
}

#[test]
fn a_user_needs_only_the_topics_of_the_test_and_its_password_stays_out_of_the_result() {
    let broker = Sapwood::start_with(Properties::enable_scram_and_acls).expect("a broker");
    let bootstrap = broker.address().to_string();
    let dir = TempDir::new().expect("a directory");
    let allow = |operations: &str| {
        let words = "acl create --allow ada --topic sapwood-bench- --prefixed --operation";
        run_sapwood(&bootstrap, &format!("{words} {operations}")).expect("an ACL");
    };
    run_sapwood(&bootstrap, "user create ada --password ada-password").expect("a user");
    let ada = login(broker.properties().scram_address(), "SCRAM-SHA-256", "ada", "ada-password");
    let file = dir.path().join("r.json");
    let words = format!("bench -d 1s --max 200 {LIGHT} --json {}", file.display());
    let test = || with(&ada, &Vec::from_iter(words.split(' ')));
    let denied = test();
    assert_eq!(denied.code, Some(4), "{denied:?}");

    allow("create,delete,read");
    let failed = test();
    assert_eq!(failed.code, Some(1), "{failed:?}");
    // A user who may write to no topic gets no producer id.
    assert_has(&failed.out, &["No rate was sustained", "CLUSTER_AUTHORIZATION_FAILED"]);

    allow("write");
    let passed = test();
    assert_eq!(passed.code, Some(0), "{passed:?}");
    assert!(!result(dir.path()).to_string().contains("ada-password"));
    assert_eq!(everything(&bootstrap), "");
}

#[test]
fn the_test_covers_three_brokers_and_survives_the_loss_of_the_one_that_it_was_given() {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    let dir = TempDir::new().expect("a directory");
    let [given, survivor] = [0, 1].map(|at| cluster.brokers[at].address().to_string());
    let mut command = bench(&given, dir.path(), "-d 16s --max 200");
    let log = dir.path().join("log");
    let mut test = Child::start("the test", &mut command, &log).expect("the test starts");
    scratch_topic(&survivor);
    cluster.brokers[0].kill();
    assert!(test.wait(LIMIT).expect("the test ends").success(), "{}", test.output());
    let headline = "every record arrived. Broker 1 went down";
    let expected = ["! Sustained ", headline, "3 brokers, 12 partitions", "Processors"];
    assert_has(&test.output(), &expected);
    let measured = result(dir.path())["env"]["brokerProcess"].to_string();
    assert_eq!(measured.matches("sapwood (").count(), 3, "{measured}");
    let is_removed = || {
        let lists = ["topic list -o name", "topic list --deleted -o name"];
        lists
            .iter()
            .all(|it| run_sapwood(&survivor, it).is_ok_and(|it| it.is_empty()))
            .then_some(())
    };
    wait::until_slowly("the topics to be gone", LIMIT, is_removed).expect("they are removed");
}

/// The cluster still names the dead broker as a leader.
#[test]
fn a_run_starts_although_a_leader_has_just_died() {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    let survivor = cluster.brokers[0].address().to_string();
    run_sapwood(&survivor, "topic create t -p 3").expect("a topic");
    cluster.brokers[2].kill();
    let printed = run_sapwood(&survivor, "bench produce -t t -n 300").expect("the run succeeds");
    assert_has(&printed, &["300 records sent", "processes "]);
}

#[test]
fn on_a_terminal_a_run_opens_with_its_rates_in_words() {
    let (_broker, bootstrap, _) = setup();
    let mut command = sapwood_command().expect("the binary");
    command
        .args(["bench", "e2e", "-t", "t", "-n", "1200", "-r", "5k", "-s", "100", "-b", &bootstrap]);
    let mut terminal = Terminal::start(command, 80, 24).expect("a terminal");
    assert!(terminal.wait().expect("the run ends").success(), "{terminal:?}");
    let text = terminal.text();
    assert!(text.starts_with("Wrote "), "{text}");
    assert_has(&text, &["1,200 records in ", "✓ Every acknowledged record arrived"]);
}
