//! Runs `sapwood server check-config`, `config explain` and `config list`.

use sapwood_tests::process::{CmdOutput, Sapwood, sapwood_command};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;

/// A file with one mistake of each kind, and some correct lines.
const WITH_MISTAKES: &str = "\
process.roles=broker,controller
num.partition=8
log.retention.hours=long
zookeeper.connect=localhost:2181
retention.ms=3
authorizer.class.name=com.example.Authorizer
num.io.threads=16
";

struct File {
    _dir: TempDir,
    path: PathBuf,
}

impl File {
    fn with(text: &str) -> Self {
        let dir = TempDir::new().expect("a directory");
        let path = dir.path().join("server.properties");
        fs::write(&path, text).expect("write the configuration");
        Self { _dir: dir, path }
    }

    fn check(&self, more: &[&str]) -> CmdOutput {
        let path = self.path.to_str().expect("a path in UTF-8");
        sapwood(&[&["server", "check-config", path], more].concat())
    }
}

fn sapwood(arguments: &[&str]) -> CmdOutput {
    CmdOutput::by_sapwood(arguments).expect("sapwood runs")
}

fn json(output: &CmdOutput) -> Value {
    serde_json::from_str(&output.out).expect("a JSON document")
}

#[test]
fn a_valid_configuration_is_shown_with_its_sources() {
    let file = File::with("num.partitions=8\nlog.dirs=/var/lib/sapwood\n");
    let output = file.check(&["--override", "node.id=7"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""));
    let lines: Vec<&str> = output.out.lines().collect();
    assert!(lines[0].starts_with("KEY"), "{}", output.out);
    let line = |key: &str| lines.iter().find(|line| line.starts_with(key)).copied().expect(key);
    assert!(line("num.partitions").contains("server.properties:1"), "{}", output.out);
    assert!(line("node.id").contains("--override"), "{}", output.out);
    assert_eq!(lines.len(), 4, "defaults must be left out: {}", output.out);
    assert!(file.check(&["--all"]).out.lines().count() > 250);
}

#[test]
fn all_errors_are_reported_at_once_with_fixes() {
    let output = File::with(WITH_MISTAKES).check(&[]);
    assert_eq!(output.code, Some(2));
    for expected in [
        "error: num.partition (",
        "try: Did you mean num.partitions?",
        "error: log.retention.hours=long (",
        "why: it must be a whole number",
        "try: Set process.roles=broker,controller instead",
        "try: Set log.retention.ms, which applies to all topics",
        "why: Sapwood cannot load Java plug-ins",
        "note: num.io.threads=16 (",
        "server.properties: 5 errors\n",
    ] {
        assert!(output.err.contains(expected), "{expected:?} is missing from\n{}", output.err);
    }
}

#[test]
fn errors_are_also_available_as_json() {
    let output = File::with(WITH_MISTAKES).check(&["-o", "json"]);
    assert_eq!(output.code, Some(2));
    let document = json(&output);
    assert_eq!(document["ok"], false);
    let problems = document["problems"].as_array().expect("problems");
    let errors = problems.iter().filter(|problem| problem["severity"] == "error").count();
    assert_eq!((errors, problems.len()), (5, 6));
    let keys = document["keys"].as_array().expect("keys");
    let threads = keys.iter().find(|key| key["key"] == "num.io.threads").expect("the key");
    assert_eq!((&threads["value"], &threads["class"]), (&"16".into(), &"no effect".into()));
    assert_eq!(threads["default"], "8");
}

#[test]
fn every_format_has_the_same_keys() {
    let file = File::with("num.partitions=8\nlog.dirs=/var/lib/sapwood\n");
    let printed = |format: &str| {
        let output = file.check(&["--output", format]);
        assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{format}");
        output.out
    };
    for format in ["table", "wide", "json", "yaml", "csv", "name"] {
        let text = printed(format);
        assert!(text.contains("num.partitions") && text.contains("log.dirs"), "{format}:\n{text}");
    }
    assert_eq!(printed("name"), "log.dirs\nnum.partitions\n");
    assert!(printed("csv").starts_with("key,value,source,default,changed,class,meaning\n"));
    assert!(printed("yaml").contains("ok: true"));
}

#[test]
fn strict_rejects_warnings_and_lenient_accepts_unknown_keys() {
    let twice = File::with("num.partitions=1\nnum.partitions=2\n");
    assert_eq!(twice.check(&[]).code, Some(0));
    let strict = twice.check(&["--strict"]);
    assert_eq!(strict.code, Some(2));
    assert!(strict.err.contains("1 warning"), "{}", strict.err);
    let unknown = File::with("no.such.key=1\n");
    assert_eq!(unknown.check(&[]).code, Some(2));
    assert_eq!(unknown.check(&["--lenient"]).code, Some(0));
    assert_eq!(unknown.check(&["--lenient", "--strict"]).code, Some(2), "conflicting options");
}

#[test]
fn unreadable_configurations_are_errors() {
    let missing = sapwood(&["server", "check-config", "/nowhere/server.properties"]);
    assert_eq!(missing.code, Some(2));
    assert!(missing.err.contains("cannot be read"), "{}", missing.err);
    let escaped = File::with("a=\\u00zz\n").check(&[]);
    assert_eq!(escaped.code, Some(2));
    assert!(escaped.err.contains("error: "), "{}", escaped.err);
}

#[test]
fn secrets_are_not_shown() {
    let output = File::with("ssl.key.password=hunter2\n").check(&["-o", "json", "--all"]);
    assert!(!output.out.contains("hunter2") && !output.err.contains("hunter2"));
}

#[test]
fn a_key_is_explained() {
    let output = sapwood(&["server", "config", "explain", "log.retention.ms"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""));
    for expected in [
        "The time that records are kept",
        "unit         milliseconds",
        "at run time, for one broker or for all",
        "supported",
        "topic key    retention.ms",
        "log.retention.minutes, log.retention.hours",
        "SAPWOOD_LOG_RETENTION_MS",
    ] {
        assert!(output.out.contains(expected), "{expected:?} is missing from\n{}", output.out);
    }
    let limited = sapwood(&["server", "config", "explain", "retention.ms"]).out;
    assert!(limited.contains("at least -1"), "{limited}");
    let both = sapwood(&["server", "config", "explain", "compression.type", "-o", "json"]);
    let owners: Vec<Value> =
        json(&both).as_array().expect("a list").iter().map(|page| page["of"].clone()).collect();
    assert_eq!(owners, ["broker", "topic"], "the broker's key and the topic's key");
}

#[test]
fn unsupported_keys_are_explained() {
    let output = sapwood(&[
        "server",
        "config",
        "explain",
        "num.io.threads",
        "zookeeper.connect",
        "create.topic.policy.class.name",
    ]);
    assert_eq!(output.code, Some(0));
    for expected in ["Sapwood has no JVM", "ZooKeeper is not used", "cannot load Java classes"] {
        assert!(output.out.contains(expected), "{expected:?} is not in\n{}", output.out);
    }
    assert_eq!(output.out.matches("refused").count(), 2, "{}", output.out);
}

#[test]
fn similar_keys_are_suggested_for_an_unknown_one() {
    let output = sapwood(&["server", "config", "explain", "num.partition"]);
    assert_eq!(output.code, Some(3));
    assert!(output.err.contains("Did you mean num.partitions?"), "{}", output.err);
    assert_eq!(sapwood(&["server", "config", "explain"]).code, Some(2));
}

#[test]
fn keys_are_listed_by_pattern() {
    let output = sapwood(&["server", "config", "list", "^log\\.retention", "-o", "name"]);
    assert_eq!(output.code, Some(0));
    let keys: Vec<&str> = output.out.lines().collect();
    assert!(keys.contains(&"log.retention.hours") && keys.contains(&"log.retention.bytes"));
    assert!(keys.iter().all(|key| key.starts_with("log.retention")));
    assert_eq!(sapwood(&["server", "config", "list", "("]).code, Some(2));
    let all = json(&sapwood(&["server", "config", "list", "-o", "json"]));
    assert!(all.as_array().expect("a list").len() > 300);
}

#[test]
fn a_loopback_address_is_refused_if_nodes_on_other_hosts_need_it() {
    const BOTH: &str = "listeners=PLAINTEXT://:9092,LOCAL://:9094,CONTROLLER://:9093";
    const BROKER: &str = "listeners=PLAINTEXT://:9092\nprocess.roles=broker";
    for (node, quorum, advertised, is_refused) in [
        (BOTH, "voters=1@a:9093,2@b:9093", "PLAINTEXT://localhost:9092", true),
        (BOTH, "voters=1@a:9093,2@b:9093", "PLAINTEXT://[::1]:9092", true),
        (BOTH, "bootstrap.servers=a:9093,b:9093", "PLAINTEXT://127.0.1.1:9092", true),
        (BOTH, "bootstrap.servers=a:1,b:1", "PLAINTEXT://a:9092,CONTROLLER://localhost:9093", true),
        (BROKER, "voters=2@b:9093", "PLAINTEXT://localhost:9092", true),
        (BOTH, "voters=1@a:9093,2@b:9093", "PLAINTEXT://a:9092,LOCAL://localhost:9094", false),
        (BOTH, "voters=1@a:9093", "PLAINTEXT://localhost:9092", false),
        (BOTH, "voters=1@a:9093,2@a:9193", "PLAINTEXT://localhost:9092", false),
        (BOTH, "voters=1@127.0.0.1:9093,2@127.0.0.2:9093", "PLAINTEXT://localhost:9092", false),
        (BROKER, "voters=2@localhost:9093", "PLAINTEXT://localhost:9092", false),
    ] {
        let text = format!(
            "node.id=1\n{node}\ncontroller.quorum.{quorum}\nadvertised.listeners={advertised}\n\
             controller.listener.names=CONTROLLER\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOCAL:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
        );
        let output = File::with(&text).check(&[]);
        let outcome = (output.code, output.err.contains("cannot reach a loopback address"));
        assert_eq!(outcome, (Some(if is_refused { 2 } else { 0 }), is_refused), "{text}{output:?}");
    }
}

/// The Java package of Kafka's configuration providers.
const PROVIDERS: &str = "org.apache.kafka.common.config.provider";

/// Declares Kafka's three providers. They may read only the directory `@`, and variables that begin
/// with `POD_`.
fn with_providers(text: &str) -> File {
    let file = File::with("");
    let dir = file.path.parent().expect("a directory");
    fs::create_dir(dir.join("secrets")).expect("a directory");
    for (name, content) in [
        ("secrets/all.properties", "three=3\nlist=hunter2,b\nloop=${env:POD_NONE}\n"),
        ("secrets/word", "hunter2\n"),
        ("outside", "key=hunter2\n"),
    ] {
        fs::write(dir.join(name), content).expect("a secret");
    }
    std::os::unix::fs::symlink("../outside", dir.join("secrets/link")).expect("a link");
    let text = format!(
        "config.providers=file, dir,env\n\
         config.providers.file.class={PROVIDERS}.FileConfigProvider\n\
         config.providers.file.param.allowed.paths=@\n\
         config.providers.dir.class={PROVIDERS}.DirectoryConfigProvider\n\
         config.providers.dir.param.allowed.paths=@\n\
         config.providers.env.class={PROVIDERS}.EnvVarConfigProvider\n\
         config.providers.env.param.allowlist.pattern=POD_.*\n{text}\n"
    );
    let secrets = dir.join("secrets").display().to_string();
    fs::write(&file.path, text.replace('@', &secrets)).expect("write the configuration");
    file
}

#[test]
fn provided_values_are_checked_but_never_shown() {
    for (line, code, expected) in [
        ("num.partitions=${file:@/all.properties:three}", 0, "all.properties:three}"),
        ("broker.rack=a-${dir:@:word}-${file:@/all.properties:loop}", 0, ":word}-${file:"),
        ("broker.rack=${vault:a:b}", 0, "provider is not in config.providers"),
        ("num.partitions=${dir:@:word}", 2, "it must be a whole number"),
        ("num.io.threads=${dir:@:word}", 2, "it must be a whole number"),
        ("listeners=${file:@/all.properties:list}", 2, "has the wrong form"),
        ("listener.name.plaintext.ssl.client.auth=${dir:@:word}", 2, "it must be one of"),
        ("authorizer.class.name=${dir:@:word}", 2, "authorizer.class.name=${dir:"),
        ("broker.rack=${file:@/all.properties:none}", 2, "has no key none"),
        ("broker.rack=${dir:@:none}", 2, "No such file"),
        ("broker.rack=${file:@/../outside:key}", 2, "is outside config.providers.file.param"),
        ("broker.rack=${dir:@:link}", 2, "is outside config.providers.dir.param"),
        ("broker.rack=${dir:@:../outside}", 2, "Write ${dir:DIRECTORY:FILE}"),
        ("broker.rack=${env:PATH}", 2, "PATH does not match"),
        ("broker.rack=${env:POD_NONE}", 2, "POD_NONE is not set"),
        ("config.providers.file.param.allowed.path=/", 2, "unknown parameter"),
        ("config.providers.env.class=com.example.Vault", 2, "cannot load the Java class"),
        ("config.providers=vault", 2, "config.providers.vault.class"),
        ("config.providers.dir.param.allowed.paths=\nbroker.rack=${dir:/dev:zero}", 2, "larger"),
    ] {
        let output = with_providers(line).check(&["-o", "json"]);
        let printed = format!("{}{}", output.out, output.err);
        assert_eq!(output.code, Some(code), "{line}: {}", json(&output)["problems"]);
        assert!(printed.contains(expected), "{line}: {}", json(&output)["problems"]);
        assert!(!printed.to_lowercase().contains("hunter2"), "{line} reveals its value");
    }
}

#[test]
fn a_broker_uses_provided_values_and_clients_cannot_read_them() {
    let environment = vec![("PARTITIONS", "7".into()), ("SECRET", "hunter2".into())];
    let broker = Sapwood::start_in(environment, |properties| {
        properties
            .set("config.providers", "env")
            .set("config.providers.env.class", &format!("{PROVIDERS}.EnvVarConfigProvider"))
            .set("num.partitions", "${env:PARTITIONS}")
            .set("ssl.secure.random.implementation", "${env:SECRET}");
    })
    .expect("a broker");
    let client = with_providers("bootstrap.servers=${env:POD_BROKER}");
    let run = |words: &str| {
        let mut command = sapwood_command().expect("the binary");
        command.args(words.split(' ')).arg("--command-config").arg(&client.path);
        CmdOutput::by(command.env("POD_BROKER", broker.address().to_string())).expect("it runs")
    };
    let succeed = |words: &str| {
        let output = run(words);
        // One of the keys below has no effect, which is not what this test is about.
        let mut lines = output.err.lines().filter(|line| !line.contains(" has no effect: "));
        let has_warning = lines.any(|line| line.contains("warning"));
        assert!(output.code == Some(0) && !has_warning, "{words}: {output:?}");
        output
    };
    succeed("topic create provided");
    assert_eq!(json(&succeed("topic list -o json"))[0]["partitions"], 7);

    let describe = "cluster config list --broker 1 -o json";
    let described = succeed(describe).out;
    assert!(
        described.contains("ssl.secure.random.implementation") && !described.contains("hunter2"),
        "{described}"
    );
    succeed("cluster config set --broker 1 ssl.secure.random.implementation=${env:SECRET}");
    let described = succeed(describe).out;
    assert!(described.contains("${env:SECRET}") && !described.contains("hunter2"), "{described}");
    assert_ne!(run("cluster config set --broker 1 config.providers=file").code, Some(0));
    let log = fs::read_to_string(broker.properties().dir().join("broker.log")).expect("the log");
    assert!(
        log.contains("ssl.secure.random.implementation=${env:SECRET}") && !log.contains("hunter2"),
        "{log}"
    );
}

/// A node of a cluster of three that causes no warnings.
const IN_A_CLUSTER: &str = "\
listeners=PLAINTEXT://:9092,CONTROLLER://localhost:9093
advertised.listeners=PLAINTEXT://one:9092
controller.listener.names=CONTROLLER
controller.quorum.voters=1@one:9093,2@two:9093,3@three:9093
";

#[test]
fn risky_settings_cause_warnings_that_only_a_strict_check_refuses() {
    let file = File::with(IN_A_CLUSTER);
    let safe = file.check(&["--strict"]);
    assert_eq!((safe.code, safe.err.as_str()), (Some(0), ""));
    for (setting, warning) in [
        (
            "default.replication.factor=1",
            "default.replication.factor=1\n  why: topics with a single",
        ),
        (
            "min.insync.replicas=3",
            "min.insync.replicas=3\n  why: topics whose min.insync.replicas requires",
        ),
        (
            "min.insync.replicas=1",
            "min.insync.replicas=1\n  why: topics with min.insync.replicas=1 may",
        ),
        (
            "num.partitions=100001",
            "num.partitions=100001\n  why: 100001 replicas are far more than",
        ),
        (
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "listener PLAINTEXT\n  why: it does not authenticate clients",
        ),
    ] {
        let output = file.check(&["--override", setting]);
        assert_eq!(
            (output.code, output.err.matches("warning: ").count()),
            (Some(0), 1),
            "{output:?}"
        );
        assert!(output.err.contains(warning), "{}", output.err);
        assert_eq!(file.check(&["--override", setting, "--strict"]).code, Some(2), "{setting}");
    }
    let loopback = file.check(&["--override", "advertised.listeners=PLAINTEXT://localhost:9092"]);
    assert_eq!(loopback.code, Some(2));
    assert!(loopback.err.contains("cannot reach a loopback address"), "{}", loopback.err);
}

#[test]
fn the_files_of_a_secured_cluster_cause_no_warnings() {
    for hosts in [&["one"][..], &["one", "two"], &["one", "two", "three"]] {
        let dir = TempDir::new().expect("a directory");
        let config_dir = dir.path().join("safe").display().to_string();
        let mut words = vec!["server", "secure", &config_dir];
        words.extend(hosts.iter().flat_map(|host| ["--host", host]));
        assert_eq!(sapwood(&words).code, Some(0));
        let file = format!("{config_dir}/one.properties");
        let output = sapwood(&["server", "check-config", "--strict", &file]);
        assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{hosts:?}");
    }
}

#[test]
fn a_listener_closes_connections_beyond_its_own_limit() {
    use sapwood_tests::raw_client::{RawClient, frame};

    const MAX_CONNECTIONS: usize = 8;
    let broker = Sapwood::start_with(|properties| {
        properties.set("listener.name.plaintext.max.connections", &MAX_CONNECTIONS.to_string());
    })
    .expect("a broker");
    let request = frame(0, &protocol::messages::ApiVersionsRequest::default());
    let mut clients: Vec<_> =
        (0..=MAX_CONNECTIONS).map(|_| RawClient::connect(broker.address())).collect();
    assert!(clients.iter_mut().any(|client| client.try_send(&request).is_none()));
}

#[test]
fn the_limit_of_a_listener_changes_at_run_time() {
    use sapwood_tests::process::wait;
    use sapwood_tests::raw_client::{RawClient, frame};

    const KEY: &str = "listener.name.plaintext.max.connections";
    const MAX_CONNECTIONS: usize = 8;
    let broker = Sapwood::start_with(|_| {}).expect("a broker");
    let run = |command: &str| {
        let line = format!("-b {} cluster config {command} --broker 1", broker.address());
        let output = CmdOutput::by_sapwood(&line.split(' ').collect::<Vec<_>>());
        let output = output.expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
        output.out
    };
    run(&format!("set {KEY}={MAX_CONNECTIONS}"));
    let limit = std::time::Duration::from_secs(60);
    let is_listed = || run("list -o json").contains(KEY).then_some(());
    wait::until("the new limit", limit, is_listed).expect("the broker describes it");
    let request = frame(0, &protocol::messages::ApiVersionsRequest::default());
    let mut clients: Vec<_> =
        (0..=MAX_CONNECTIONS).map(|_| RawClient::connect(broker.address())).collect();
    assert!(clients.iter_mut().any(|client| client.try_send(&request).is_none()));
}
