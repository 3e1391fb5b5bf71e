//! `sapwood cluster export`, `diff` and `apply`.

use std::fs;

use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::logins::{add_logins, login};
use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{Cluster, CmdOutput, Properties, Sapwood, sapwood_command, wait};
use tempfile::TempDir;

use super::LIMIT;

/// A file with every section, exactly as `export` writes it.
const EXPORTED: &str = r#"brokers:
  default:
    log.retention.ms: 86400000
  "1":
    log.cleaner.threads: 2
topics:
  - name: "007"
    partitions: 1
    replicas: 1
  - name: orders
    partitions: 2
    replicas: 1
    config:
      cleanup.policy: "compact,delete"
      min.cleanable.dirty.ratio: 0.25
      retention.ms: 604800000
groups:
  - name: billing
    config:
      consumer.session.timeout.ms: 50000
users:
  - name: ada
    mechanisms:
      - SCRAM-SHA-256
      - SCRAM-SHA-512
  - name: billing
    mechanisms:
      - SCRAM-SHA-512
acls:
  - principal: User:ada
    operations:
      - Alter
      - Describe
      - DescribeConfigs
    resource: cluster
  - principal: User:billing
    operations:
      - Read
      - DescribeConfigs
    resource: topic
    name: orders
  - principal: User:billing
    operations:
      - Write
    resource: transactional-id
    name: pay-
    pattern: prefixed
    host: 10.0.0.1
    permission: deny
quotas:
  - user: billing
    client_id: "*"
    limits:
      producer_byte_rate: 1048576
      request_percentage: 12.5
  - ip: 10.0.0.1
    limits:
      connection_creation_rate: 5
"#;

/// Runs commands with these client settings, in a directory of its own. `$PASSWORD` is `first`, and
/// the file `password` has `second`.
struct Operator {
    settings: Vec<String>,
    dir: TempDir,
}

impl Operator {
    fn with(settings: Vec<String>) -> Self {
        let dir = TempDir::new().expect("a directory");
        fs::write(dir.path().join("password"), "second\n").expect("a file");
        Self { settings, dir }
    }

    fn at(address: impl std::fmt::Display) -> Self {
        Self::with(vec![format!("bootstrap.servers={address}")])
    }

    /// Runs a command after writing `text` to the file `f`.
    fn try_run(&self, words: &str, text: &str) -> CmdOutput {
        fs::write(self.dir.path().join("f"), text).expect("a file");
        let mut command = sapwood_command().expect("the binary");
        command.args(words.split(' ')).args(self.settings.iter().flat_map(|one| ["-X", one]));
        CmdOutput::by(command.current_dir(self.dir.path()).env("PASSWORD", "first"))
            .expect("it runs")
    }

    #[track_caller]
    fn run(&self, words: &str, text: &str, code: i32) -> CmdOutput {
        let output = self.try_run(words, text);
        assert_eq!(output.code, Some(code), "{words}\n{}{}", output.out, output.err);
        output
    }

    #[track_caller]
    fn refused(&self, words: &str, text: &str, code: i32, expected: &str) {
        let err = self.run(words, text, code).err;
        assert!(err.contains(expected), "{expected:?} is missing from\n{err}");
    }

    #[track_caller]
    fn export(&self) -> String {
        self.run("cluster export", "", 0).out
    }

    /// Applies a file, and waits until the broker that answers has all changes.
    #[track_caller]
    fn converge(&self, flags: &str, text: &str) -> CmdOutput {
        let applied = self.run(&format!("cluster apply f --yes{flags}"), text, 0);
        let is_same = || {
            (self.try_run(&format!("cluster diff f{flags}"), text).code == Some(0)).then_some(())
        };
        wait::until("the cluster to match the file", LIMIT, is_same).expect("no difference");
        applied
    }
}

fn authorize(properties: &mut Properties) {
    properties
        .set("authorizer.class.name", AUTHORIZER)
        .set("super.users", "User:ANONYMOUS;User:broker");
}

/// Starts a broker with an authorizer. Returns a super user, and the address at which users log in.
fn secured() -> (Sapwood, Operator, String) {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        authorize(properties);
        address = add_logins(properties);
    });
    let broker = broker.expect("a broker");
    let operator = Operator::at(broker.address());
    (broker, operator, address)
}

fn with_passwords(exported: &str) -> String {
    exported.replace("    mechanisms:", "    password_env: PASSWORD\n    mechanisms:")
}

#[test]
fn an_export_recreates_the_cluster() {
    let (_broker, operator, _) = secured();
    let empty = operator.export();
    assert_eq!(empty, "brokers: {}\ntopics: []\ngroups: []\nusers: []\nacls: []\nquotas: []\n");
    let file = with_passwords(EXPORTED);
    operator.run("cluster diff f", EXPORTED, 2);
    operator.refused("cluster apply f --yes", EXPORTED, 2, "add password_file or password_env");
    operator.refused("cluster apply f", &file, 2, "use --yes");
    operator.run("cluster apply f --dry-run", &file, 0);
    assert_eq!(operator.export(), empty);

    let applied = operator.converge("", &file);
    assert!(!applied.out.contains("first"), "{}", applied.out);
    assert_eq!(operator.export(), EXPORTED);
    let json = operator.run("cluster export -o json", "", 0).out;
    let again = operator.run("cluster apply f --prune", &json, 0);
    assert_eq!((again.out.as_str(), again.err.as_str()), ("", "there is nothing to change\n"));

    operator.converge(" --prune", &empty);
    assert_eq!(operator.export(), empty);
}

#[test]
fn only_prune_deletes_and_only_in_the_sections_of_the_file() {
    let (_broker, operator, _) = secured();
    operator.converge("", &with_passwords(EXPORTED));
    operator.run("topic create app-changelog __own _schemas", "", 0);
    operator.run("topic alter orders -c leader.replication.throttled.replicas=*", "", 0);
    let file = "keep_topics: ['.*-changelog']\nacls:\ntopics:\n\
                - {name: orders, partitions: 3, config: {retention.ms: 6.048e+08, cleanup.policy: null}}";
    let applied = operator.converge("", file);
    assert!(applied.err.contains("--prune would also delete 2 items"), "{}", applied.err);
    let plan = operator.run("cluster diff f --prune -o csv --no-headers", file, 2).out;
    assert_eq!(plan, "orders,topic,unset,min.cleanable.dirty.ratio,0.25,\n007,topic,delete,,,\n");
    operator.refused("cluster apply f --prune", file, 2, "lose all records of 1 topic");
    operator.converge(" --prune", file);

    let exported = operator.export();
    let rest = |text: &str| text.split_once("groups:").map(|(_, rest)| rest.to_owned());
    assert_eq!(rest(&exported), rest(EXPORTED));
    assert!(
        ["app-changelog", "__own", "_schemas"].iter().all(|kept| exported.contains(kept)),
        "{exported}"
    );
    assert!(!exported.contains("007") && !exported.contains("throttled"), "{exported}");
    assert!(operator.run("topic config list orders --own", "", 0).out.contains("throttled"));
}

#[test]
fn the_settings_of_brokers_are_exported_changed_and_unset() {
    let broker = Sapwood::start().expect("a broker");
    let operator = Operator::at(broker.address());
    let config = |words: &str| operator.run(&format!("cluster config {words}"), "", 0).out;
    assert_eq!(
        config("set log.retention.ms=86400000 log.cleaner.threads=2"),
        "set log.retention.ms=86400000 on all brokers\nset log.cleaner.threads=2 on all brokers\n"
    );
    assert_eq!(
        config("set --broker 1 log.retention.ms=3600000"),
        "set log.retention.ms=3600000 on broker 1\n"
    );
    let exported = operator.run("cluster export --only brokers", "", 0).out;

    let file = "brokers:\n  default: {log.retention.ms: null, log.cleaner.threads: 3}\n  \
                1: {log.retention.ms: null}";
    let plan = operator.run("cluster diff f -o csv --no-headers", file, 2).out;
    let expected = [
        "default,broker,set,log.cleaner.threads,2,3",
        "default,broker,unset,log.retention.ms,86400000,",
        "1,broker,unset,log.retention.ms,3600000,",
    ];
    assert_eq!(plan.lines().collect::<Vec<_>>(), expected);
    operator.converge("", file);

    operator.converge("", &exported);
    assert_eq!(operator.run("cluster export --only brokers", "", 0).out, exported);
    assert_eq!(
        config("unset log.retention.ms log.cleaner.threads"),
        "unset log.retention.ms on all brokers\nunset log.cleaner.threads on all brokers\n"
    );
}

#[test]
fn a_pause_of_moves_is_neither_exported_nor_pruned() {
    let broker = Sapwood::start().expect("a broker");
    let operator = Operator::at(broker.address());
    operator.run("cluster moves pause", "", 0);
    operator.run("cluster moves throttle 1MB", "", 0);
    operator.run("cluster diff f --prune", "brokers: {default: {}}", 0);
    assert!(!operator.export().contains("paused"));
}

#[test]
fn tiering_is_never_pruned_and_its_end_is_marked_as_a_loss() {
    let store = TempDir::new().expect("a directory");
    let url = format!("file://{}", store.path().display());
    let broker =
        Sapwood::start_with(|it| _ = it.set("remote.store.url", url.as_str())).expect("a broker");
    let operator = Operator::at(broker.address());
    operator.run("topic create t -c remote.storage.enable=true", "", 0);
    operator.run("topic create u -c remote.backup.enable=false", "", 0);
    operator.run("cluster diff f --prune", "topics: [{name: t}, {name: u}]", 0);
    let file = |more: &str| {
        format!("topics: [{{name: t, config: {{remote.storage.enable: false{more}}}}}]")
    };
    operator.refused("cluster diff f", &file(""), 2, "deletes the records of topic \"t\"");
    let refused = operator.try_run("cluster apply f --yes", &file("")).err;
    assert!(refused.contains("set remote.log.delete.on.disable=true"), "{refused}");
    let agreed = file(", remote.log.delete.on.disable: true");
    operator.refused("cluster apply f", &agreed, 2, "lose the remote records of 1 topic");
    operator.converge("", &agreed);
}

#[test]
fn a_topic_never_inherits_a_default_that_it_has_neither_before_nor_after() {
    let broker = Sapwood::start().expect("a broker");
    let operator = Operator::at(broker.address());
    operator.run("topic create t -c retention.bytes=-1", "", 0);
    let file = "brokers: {default: {log.retention.ms: 1}}\ntopics: [{name: t, config: {retention.ms: -1}}]";
    let plan = operator.run("cluster diff f --prune -o csv --no-headers", file, 2).out;
    let expected = [
        "t,topic,set,retention.ms,,-1",
        "default,broker,set,log.retention.ms,,1",
        "t,topic,unset,retention.bytes,-1,",
    ];
    assert_eq!(plan.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn nothing_changes_if_any_change_is_impossible() {
    let broker = Sapwood::start().expect("a broker");
    let operator = Operator::at(broker.address());
    operator.run("topic create old -p 3", "", 0);
    let before = operator.export();
    for (more, code, expected) in [
        ("- {name: old, partitions: 2}", 2, "cannot reduce topic \"old\" from 3 to 2 partitions"),
        ("- {name: old, replicas: 2}", 2, "each needs its own broker"),
        ("- {name: old, config: {retention.sm: 1}}", 2, "Did you mean retention.ms?"),
        ("- {name: other, config: {retention.ms: long}}", 2, "must be a whole number"),
        ("brokers: {default: {log.dirs: /a}}", 1, "cannot be altered while the broker runs"),
        ("brokers: {7: {log.retention.ms: 1}}", 3, "there is no live broker 7"),
        ("quotas: [{ip: 10.0.0.1, limits: {producer_byte_rate: 1}}]", 1, "cannot change a quota"),
        ("users: [{name: a, password_file: none}]", 1, "cannot read the password from none"),
        ("users: [{name: a, password_env: NOT_SET}]", 2, "NOT_SET is empty or missing"),
        ("acls: [{principal: a, operations: [All], resource: cluster}]", 1, "has no authorizer"),
    ] {
        operator.refused(
            "cluster apply f --yes",
            &format!("topics:\n- name: new\n{more}"),
            code,
            expected,
        );
    }
    assert_eq!(operator.export(), before);
}

#[test]
fn mistakes_in_a_file_are_located_and_never_look_like_a_difference() {
    let operator = Operator::at("127.0.0.1:1");
    let acl = |more: &str| format!("acls: [{{principal: a, resource: topic, name: t, {more}}}]");
    let alias_bomb = (0..20).map(|at| format!("- &a{} [*a{at}, *a{at}, *a{at}, *a{at}]\n", at + 1));
    for (text, expected) in [
        ("", "the file is empty"),
        ("[]", "expected a map"),
        ("topics: [\n}", "line 2"),
        ("topic: []", "did you mean \"topics\""),
        ("topics: [{name: a}, {name: b, partition: 1}]", "topics[1]: unknown key \"partition\""),
        ("topics: [{name: a}, {name: a}]", "topics[1]: an earlier item has the same name"),
        (r#"{"topics": [{"name": "a"}], "topics": []}"#, "duplicated key"),
        ("topics: [{name: 007}]", "put it in quotes"),
        ("topics: [{name: a/b}]", "topics[0].name"),
        ("topics: [{partitions: 1}]", "name is missing"),
        ("topics: [{name: a, replicas: 40000}]", "from 1 to 32767"),
        ("topics: [{name: a, config: {a: [1]}}]", "topics[0].config"),
        ("keep_topics: ['(']", "keep_topics[0]"),
        ("brokers: {log.retention.ms: 1}", "is not a broker"),
        ("users: [{name: a, password: b}]", "password_env"),
        ("users: [{name: a, mechanisms: [SCRAM-SHA-1]}]", "unknown mechanism"),
        ("quotas: [{limits: {}}]", "it needs a user"),
        ("quotas: [{user: a, limits: {producer_byte_rate: -1}}]", "must be a number above 0"),
        (&acl("operations: [Raed]"), "did you mean \"read\""),
        (&acl("operations: []"), "acls[0].operations: the list is empty"),
        (&acl("operations: [Read], host: 10.0.0.0/33"), "acls[0].host"),
        (&"- ".repeat(100_000), "levels deep"),
        (&format!("- &a0 x\n{}", alias_bomb.collect::<String>()), "aliases expand"),
    ] {
        operator.refused("cluster diff f", text, 1, expected);
    }
    operator.run("cluster diff f --no-such-flag", "{}", 1);
    operator.refused("cluster diff none", "", 1, "cannot read none");
    operator.run("cluster diff f --timeout 100ms", "topics: []", 5);
    operator.run("cluster apply f", "topic: []", 2);
}

#[test]
fn passwords_change_only_on_request_and_the_caller_keeps_access() {
    let (_broker, operator, address) = secured();
    let user = |name, password| Operator::with(login(&address, "SCRAM-SHA-512", name, password));
    operator.converge("", &with_passwords(EXPORTED));
    operator.run("user create broker", "", 0);
    let rotated =
        "users: [{name: ada, password_file: password}, {name: billing, password_file: password}]";
    let ada = user("ada", "first");
    ada.refused("cluster apply f --yes", rotated, 0, "there is nothing to change");
    ada.run("cluster apply f --yes --update-passwords", rotated, 0);
    user("billing", "first").run("topic list", "", 4);
    user("billing", "second").run("topic list", "", 0);

    // A user who may only look changes nothing, not even what it is permitted to.
    operator.run("acl create --allow billing --cluster --operation describe,create", "", 0);
    let file = "topics: [{name: new}]\nusers: [{name: eve, password_env: PASSWORD}]";
    user("billing", "second").refused(
        "cluster apply f --yes",
        file,
        4,
        "cannot change users or ACLs",
    );
    operator.run("topic describe new", "", 3);

    operator.run("acl create --allow billing --cluster --operation alter", "", 0);
    user("billing", "second").refused(
        "cluster apply f --yes --prune",
        "users: []",
        2,
        "super.users is hidden",
    );

    let ada = user("ada", "second");
    let denied =
        "acls: [{principal: '*', operations: [Alter], resource: cluster, permission: deny}]";
    for (flags, file) in [(" --prune", "acls: []"), ("", denied)] {
        ada.refused(
            &format!("cluster apply f --yes{flags}"),
            file,
            2,
            "User:ada could lose the permission",
        );
    }
    let narrower = "users: []\nacls: [{principal: ada, operations: [Alter, Describe, DescribeConfigs], resource: cluster}]";
    ada.converge(" --prune", narrower);
    assert_eq!(ada.run("user list -o name", "", 0).out, "ada\nbroker\n");
    ada.run("cluster apply f --yes --prune --allow-lockout", "acls: []", 0);
    ada.run("acl list", "", 4);

    operator.run("acl create --allow node --cluster --operation cluster-action", "", 0);
    operator.refused("cluster apply f --yes --prune", "acls: []", 2, "the permission to replicate");
}

#[test]
#[ignore = "slow: starts three brokers"]
fn partitions_replicas_and_the_required_replicas_change_together() {
    let cluster = Cluster::start(3).expect("three brokers");
    let operator = Operator::at(cluster.bootstrap());
    for (partitions, replicas, required) in [(1, 1, 1), (3, 3, 2), (3, 1, 1)] {
        let file = format!(
            "brokers: {{2: {{log.retention.ms: {replicas}}}}}\ntopics:\n\
             - {{name: t, partitions: {partitions}, replicas: {replicas}, config: {{min.insync.replicas: {required}}}}}"
        );
        operator.converge("", &file);
        let expected = format!("partitions: {partitions}\n    replicas: {replicas}\n");
        let has_all = || operator.export().contains(&expected).then_some(());
        wait::until("every partition to have its replicas", LIMIT, has_all).expect("the replicas");
    }
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn apache_kafka_is_managed_by_the_same_file() {
    let kafka = ApacheKafka::start_with(authorize).expect("Apache Kafka");
    let operator = Operator::at(kafka.properties().address());
    // Kafka sets cluster-wide defaults of its own.
    let before = operator.export();
    operator.converge("", &with_passwords(EXPORTED));
    let exported = operator.export();
    let rest = |text: &str| text.split_once("  \"1\":").map(|(_, rest)| rest.to_owned());
    assert_eq!(rest(&exported), rest(EXPORTED), "{exported}");
    operator.converge(
        "",
        "topics: [{name: orders, partitions: 4, config: {min.cleanable.dirty.ratio: 1}}]",
    );
    operator.converge(" --prune", &before);
    assert_eq!(operator.export(), before);

    // Only Kafka has secret settings that can change at run time.
    let secret = "brokers: {1: {listener.name.other.ssl.key.password: hunter2}}";
    let plan = operator.converge("", secret).out;
    assert!(plan.contains("(secret)") && !plan.contains("hunter2"), "{plan}");
    operator.refused("cluster export", "", 0, "ssl.key.password of broker 1 is not exported");
    operator.run("cluster diff f --prune", &before, 0);
}
