//! Tables and pages in a real terminal: they fit, and have colours and units. Pipes get none of
//! that.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use sapwood_tests::fixtures::tiers::TempStore;
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, Terminal, sapwood_command, wait};
use sapwood_tests::raw_producer::RawProducer;
use tempfile::TempDir;
use vt100::Color;

const LIMIT: Duration = Duration::from_secs(60);
const ROWS: u16 = 150;
const GREEN: Color = Color::Idx(2);
const AMBER: Color = Color::Idx(172);
const RED: Color = Color::Idx(1);
const AZURE: Color = Color::Idx(32);

/// Two topics that differ only in the middle.
const EUROPE: &str = "logs.production.kubernetes.ingress-nginx.frontend.europe.controller.access.structured-json.version-2";
const AMERICA: &str = "logs.production.kubernetes.ingress-nginx.frontend.america.controller.access.structured-json.version-2";
/// A name that tries to conceal text, to imitate colours, and to take more columns than it seems
/// to.
const HOSTILE: &str = "\x1b[8m\x1b_0\x1b\\\x1b[35m日本語のとても長いグループの名前日本語のとても長いグループの名前\u{202e}-and-a-long-tail";

/// The commands that print tables or pages. `TOPIC`, `NAME`, `FILE`, `SCHEMA` and `LOG` stand for
/// those of the [`Fixture`].
const COMMANDS: &[&str] = &[
    "acl create --allow NAME --operation read --topic TOPIC",
    "acl list",
    "acl delete --topic TOPIC --dry-run",
    "client list --all",
    "cluster api-versions",
    "cluster apply FILE --dry-run",
    "cluster backups",
    "cluster backups list",
    "cluster brokers",
    "cluster config get log.retention.ms listeners",
    "cluster config list",
    "cluster diff FILE",
    "cluster features",
    "cluster health",
    "cluster info",
    "cluster logdirs",
    "cluster moves",
    "cluster moves list",
    "cluster plan --records-per-second 100000 --record-size 1kB --retention 7d",
    "cluster plan --records-per-second 100000 --record-size 1kB --retention 7d --store --local-retention 6h",
    "cluster quorum",
    "group config get NAME consumer.session.timeout.ms",
    "group config list NAME",
    "group describe NAME",
    "group lag",
    "group lag --topics",
    "group list",
    "group seek NAME --to start",
    "link describe old",
    "link list",
    "log verify LOG",
    "profile list",
    "profile show",
    "queue replay jobs --dry-run",
    "quota list",
    "quota list --usage",
    "schema check",
    "schema check TOPIC SCHEMA",
    "schema config TOPIC",
    "schema list --versions",
    "schema register TOPIC SCHEMA",
    "server check-config --override log.retention.ms=259200000",
    "server config explain log.retention.ms",
    "server config list log",
    "topic config get TOPIC retention.ms",
    "topic config list TOPIC",
    "topic describe TOPIC",
    "topic list",
    "topic list --deleted",
    "topic offsets TOPIC --time max-timestamp",
    "topic usage --partitions",
    "txn describe bank",
    "txn find-hanging",
    "txn list",
    "txn producers TOPIC",
    "user list",
    "version --server",
];

/// The commands with `--output` that are not checked here, by their first words.
const UNCHECKED: &[&str] = &[
    // This has a layout and tests of its own.
    "doctor",
    // These print a line for each batch, or commands that must stay on one line.
    "log dump",
    "migrate",
    "server restore",
    // These need Kafka's files, or a migration that is under way.
    "server adopt",
    "link switch",
];

/// A user's home directory, and the cluster that the commands go to.
struct Fixture {
    home: TempDir,
    brokers: String,
    log: String,
}

impl Fixture {
    fn at(brokers: String) -> Self {
        Self { home: TempDir::new().expect("a directory"), brokers, log: String::new() }
    }

    /// Fills a broker with long and hostile names.
    fn populated(broker: &Sapwood) -> Self {
        let log = broker.properties().log_dir().join(format!("{EUROPE}-0")).display().to_string();
        let fixture = Self { log, ..Self::at(broker.address().to_string()) };
        fixture.run(&format!("topic create TOPIC {AMERICA} -p 3 -c retention.ms=3d"));
        fixture.produce("TOPIC -p 0 -X client.id=NAME", 1500);
        fixture.run("topic consume TOPIC -g NAME -o start -n 1");
        fixture
    }

    fn file(&self) -> String {
        self.home.path().join("file").display().to_string()
    }

    fn schema(&self) -> String {
        self.home.path().join("schema.avsc").display().to_string()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = sapwood_command().expect("the binary");
        let words = line.split(' ').map(|word| match word {
            "TOPIC" => EUROPE.to_owned(),
            "FILE" => self.file(),
            "SCHEMA" => self.schema(),
            "LOG" => self.log.clone(),
            _ => word.replace("NAME", HOSTILE),
        });
        command.args(words).env("XDG_CONFIG_HOME", self.home.path());
        if !line.starts_with("server") {
            command.env("SAPWOOD_BROKERS", &self.brokers);
        }
        command
    }

    /// Runs a command that must succeed, with pipes.
    fn run(&self, line: &str) -> CmdOutput {
        let output = CmdOutput::by(&mut self.command(line)).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{line}: {}", output.err);
        output
    }

    fn produce(&self, arguments: &str, count: usize) {
        let line = format!("{}\n", "x".repeat(1000));
        std::fs::write(self.file(), line.repeat(count)).expect("a file");
        self.run(&format!("topic produce {arguments} --file FILE"));
    }

    fn show(&self, line: &str, columns: u16) -> vt100::Screen {
        screen_of(self.command(line), columns)
    }
}

fn screen_of(command: Command, columns: u16) -> vt100::Screen {
    let mut terminal = Terminal::start(command, columns, ROWS).expect("a terminal");
    terminal.wait().expect("the command ends");
    terminal.screen()
}

/// Hides the notes on standard error, which are sentences that the terminal wraps. `--quiet` would
/// also hide the line that names the hidden columns. An error is still shown.
fn without_notes(command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"{ "$@" 2>&1 >&3 | grep -A2 '^error: '; } 3>&1"#, "sh"]);
    shell.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    shell
}

fn rows(screen: &vt100::Screen) -> Vec<String> {
    screen.rows(0, screen.size().1.get()).collect()
}

/// Returns the colour of the first occurrence of a text that only ASCII precedes in its row.
fn colour_of(screen: &vt100::Screen, text: &str) -> Color {
    let cell = (0..)
        .zip(rows(screen))
        .find_map(|(row, line)| screen.cell(row, line.find(text)?.try_into().ok()?));
    cell.unwrap_or_else(|| panic!("{text:?} is not in\n{}", screen.contents())).fgcolor()
}

fn cells(screen: &vt100::Screen) -> impl Iterator<Item = &vt100::Cell> {
    let (rows, columns) = screen.size();
    (0..rows.get())
        .flat_map(move |row| (0..columns.get()).filter_map(move |at| screen.cell(row, at)))
}

fn assert_fits(line: &str, screen: &vt100::Screen) {
    let text = screen.contents();
    assert!(!text.is_empty() && !text.contains("error: "), "{line}:\n{text}");
    let has_wrapped = (0..screen.size().0.get()).any(|row| screen.row_wrapped(row));
    assert!(!has_wrapped, "{line} wraps at {} columns:\n{text}", screen.size().1);
    let is_ours =
        |cell: &vt100::Cell| [Color::Default, GREEN, AMBER, RED].contains(&cell.fgcolor());
    assert!(cells(screen).all(is_ours), "a name has coloured {line}:\n{text}");
}

#[test]
fn every_command_with_a_table_is_listed_here() {
    let fixture = Fixture::at(String::new());
    fixture.run("man FILE");
    let mut missing = BTreeSet::new();
    for page in std::fs::read_dir(fixture.file()).expect("the manual").flatten() {
        let name = page.file_name().to_string_lossy().replace("sapwood-", "").replace(".1", "-");
        let dashed = |line: &str| format!("{}-", line.replace(' ', "-"));
        let is_listed = COMMANDS.iter().any(|line| dashed(line).starts_with(&name))
            || UNCHECKED.iter().any(|words| name.starts_with(&dashed(words)));
        let text = std::fs::read_to_string(page.path()).expect("a page");
        if text.contains(r"\-\-no\-headers") && !is_listed {
            missing.insert(name);
        }
    }
    assert!(missing.is_empty(), "add these to COMMANDS: {missing:?}");
}

#[test]
fn every_table_fits_the_terminal_and_pipes_stay_plain() {
    let source = Sapwood::start().expect("a broker");
    let store = TempStore::create();
    let broker = Sapwood::start_with(|properties| {
        properties.set("remote.store.url", &format!("file://{}", store.root().display()));
        properties.enable_scram_and_acls();
        properties.set("schema.registry.enable", "true");
    })
    .expect("a broker");
    let fixture = Fixture::populated(&broker);
    fixture.run(&format!("topic delete {AMERICA} -y"));
    fixture.run("quota set --client NAME --produce 10MB --fetch 20MB");
    fixture.run("queue create jobs");
    fixture.run(&format!("user create {EUROPE} --password secret"));
    fixture.run(&format!("profile create long -b {EUROPE}:1,{AMERICA}:2 -X client.id=NAME"));
    fixture.run(&format!("link create old --source {} --skip-acls", source.address()));
    std::fs::write(fixture.schema(), r#""string""#).expect("a file");
    fixture.run("schema register TOPIC SCHEMA");
    let mut bank = RawProducer::connect(broker.address(), "bank", EUROPE);
    let producer = bank.init(600_000);
    assert_eq!(bank.write(producer, 0), protocol::ErrorCode::None);
    let file = format!("topics:\n  - name: {AMERICA}\n    partitions: 2\n");
    std::fs::write(fixture.file(), file).expect("a file");

    for line in COMMANDS {
        let running = [("", 80), ("", 160), (" -o wide", 80)].map(|(options, columns)| {
            let command = without_notes(&fixture.command(&format!("{line}{options}")));
            (options, Terminal::start(command, columns, ROWS).expect("a terminal"))
        });
        let piped = CmdOutput::by(&mut fixture.command(line)).expect("sapwood runs").out;
        assert!(!piped.contains(['\x1b', '…']) && !piped.contains("-o wide"), "{line}:\n{piped}");
        for (options, mut terminal) in running {
            terminal.wait().expect("the command ends");
            assert_fits(&format!("{line}{options}"), &terminal.screen());
        }
    }
}

#[test]
fn a_narrow_table_keeps_names_apart_and_says_what_it_hides() {
    let broker = Sapwood::start().expect("a broker");
    let fixture = Fixture::populated(&broker);
    let topics = fixture.show("topic list", 80);
    let text = topics.contents();
    assert!(text.contains("europe") && text.contains("america"), "{text}");
    assert!(text.ends_with("-o wide shows the full names, and: out/s"), "{text}");
    assert!(fixture.show("topic list -o wide", 120).contents().contains(AMERICA));

    let lag = fixture.show("group describe NAME", 80);
    assert_fits("group describe", &lag);
    assert!(lag.contents().contains("1,499"), "{}", lag.contents());
    let clients = fixture.show("client list", 80).contents();
    assert!(clients.contains("IN/s") && clients.contains("and: "), "{clients}");
    assert!(fixture.run("client list").out.contains("IN-BYTES-S"));

    let setting = "topic config get TOPIC retention.ms";
    let shown = fixture.show(setting, 80).contents();
    assert_eq!(shown, "KEY           VALUE  SOURCE\nretention.ms  3d     topic");
    let piped = fixture.run(setting).out;
    assert_eq!(piped, "KEY           VALUE      SOURCE\nretention.ms  259200000  topic\n");
}

#[test]
fn states_have_colours_unless_the_user_declines_them() {
    let broker = Sapwood::start().expect("a broker");
    let fixture = Fixture::at(broker.address().to_string());
    fixture.run("topic create stuck");
    assert_eq!(colour_of(&fixture.show("cluster health", 80), "yes"), GREEN);
    assert_eq!(colour_of(&fixture.show("topic list", 80), "stuck"), Color::Default);

    let mut declined = fixture.command("cluster health");
    declined.env("NO_COLOR", "1");
    for screen in [screen_of(declined, 80), fixture.show("cluster health --color never", 80)] {
        assert!(screen.contents().contains("yes"), "{}", screen.contents());
        let is_plain = |it: &vt100::Cell| it.fgcolor() == Color::Default && !it.bold() && !it.dim();
        assert!(cells(&screen).all(is_plain));
    }
    assert!(fixture.run("cluster health --color always").out.contains("  \x1b[32myes\x1b[39m"));
    assert!(!fixture.run("cluster health --color always -o json").out.contains('\x1b'));
}

#[test]
fn doctor_colours_the_commands_in_its_advice() {
    let screen = Fixture::at("127.0.0.1:1".into()).show("doctor --timeout 1s", 80);
    assert_eq!(colour_of(&screen, "sapwood dev"), AZURE);
    assert_eq!(colour_of(&screen, "is a broker running"), Color::Default);
}

#[test]
fn a_watched_table_follows_the_size_of_the_window() {
    let broker = Sapwood::start().expect("a broker");
    let fixture = Fixture::populated(&broker);
    let watch = fixture.command("group lag --topics --watch --interval 300ms");
    let terminal = Terminal::start(watch, 400, 24).expect("a terminal");
    terminal.wait_for("the full name", |text| text.contains(EUROPE)).expect("it is shown");
    terminal.resize(80, 24).expect("a smaller window");
    terminal.wait_for("a hint", |text| text.contains("-o wide")).expect("it is shown");

    let health =
        Terminal::start(fixture.command("cluster health --watch"), 80, 5).expect("a terminal");
    let is_clipped = |text: &str| text.starts_with("CHECK") && text.contains("more lines");
    health.wait_for("the headings", is_clipped).expect("they stay on the screen");
    assert_eq!(colour_of(&health.screen(), "yes"), GREEN);
}

#[test]
fn the_rate_of_a_hot_partition_stands_out() {
    let broker = Sapwood::start().expect("a broker");
    let fixture = Fixture::at(broker.address().to_string());
    fixture.run("topic create logs -p 3");
    wait::until_slowly("a hot partition", LIMIT, || {
        fixture.produce("logs -p 1", 2000);
        let screen = fixture.show("topic describe logs", 80);
        cells(&screen).any(|cell| cell.fgcolor() == AMBER).then_some(())
    })
    .expect("it is highlighted");
    let described = fixture.run("topic describe logs --rates -o json").out;
    let described: serde_json::Value = serde_json::from_str(&described).expect("JSON");
    let rate = |partition: usize| described[0]["partitions"][partition]["in_bytes_s"].as_u64();
    assert!(rate(1) > rate(0), "{described}");
    assert!(!fixture.run("topic describe logs -o json").out.contains("in_bytes_s"));
}

#[test]
fn the_errors_of_admin_commands_are_not_listed_as_those_of_clients() {
    let broker = Sapwood::start().expect("a broker");
    let fixture = Fixture::at(broker.address().to_string());
    fixture.run("topic create logs");
    fixture.run("topic create logs --if-not-exists");
    assert_eq!(fixture.run("client list --errors --all -o name").out, "sapwood\n");
    assert_eq!(fixture.run("client list --errors -o name").out, "");
}

#[test]
fn a_single_replica_causes_a_warning_in_a_cluster_and_is_red_without_its_broker() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let fixture = Fixture::at(cluster.bootstrap());
    assert_eq!(fixture.run("topic create safe").err, "");
    let warning = fixture.run("topic create single -r 1 -p 3").err;
    assert!(warning.starts_with("warning: topics with a single replica are lost"), "{warning}");
    cluster.brokers[2].stop().expect("a broker stops");
    let shown = wait::until_slowly("an offline partition", LIMIT, || {
        Some(fixture.show("topic list", 80)).filter(|it| it.contents().contains("1 of 3 offline"))
    });
    assert_eq!(colour_of(&shown.expect("it is listed"), "1 of 3 offline"), RED);
}
