//! `--dry-run` for a user who may look at everything, and change nothing.

use sapwood_tests::fixtures::acls::enable_acls;
use sapwood_tests::fixtures::doctor::suggested_command;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::fixtures::pipeline::{Pipeline, assert_has};
use sapwood_tests::process::CmdOutput;

/// The commands, each with the permission that it needs.
const COMMANDS: &[(&str, &str)] = &[
    ("topic delete logs", "delete --topic logs"),
    ("topic trim logs -o end", "delete --topic logs"),
    ("topic add-partitions logs -n 1", "alter --topic logs"),
    ("topic alter logs -c retention.ms=1", "alter-configs --topic logs"),
    ("topic alter logs other -c retention.ms=1", "alter-configs --topic "),
    ("topic undelete old", "alter --cluster"),
    ("group delete indexer", "delete --group indexer"),
    ("group delete-offsets indexer -t logs", "delete --group indexer"),
    ("group seek indexer --to start", "read --group indexer"),
    ("acl delete --user ada", "alter --cluster"),
    ("user delete ada", "alter --cluster"),
    ("schema delete logs-value", "delete --topic logs"),
];

struct Fixture {
    pipeline: Pipeline,
    ada: Vec<String>,
}

impl Fixture {
    /// Starts a broker with the topics `logs` and `other`, and a user who may describe everything.
    fn start() -> Self {
        let mut address = String::new();
        let pipeline = Pipeline::start_with(|properties| {
            address = enable_acls(properties);
            properties.set("schema.registry.enable", "true");
        });
        pipeline.run("user create ada --password hers");
        pipeline.run("topic create logs other");
        pipeline.produce("logs", b"a\nb\n");
        for operation in ["describe", "describe-configs"] {
            let resources = "--topic * --group * --cluster";
            pipeline.run(&format!("acl create --allow ada --operation {operation} {resources}"));
        }
        Self { pipeline, ada: login(&address, "PLAIN", "ada", "hers") }
    }

    fn dry_run(&self, command: &str) -> CmdOutput {
        with(&self.ada, &Vec::from_iter(command.split(' ').chain(["--dry-run"])))
    }
}

#[test]
fn a_dry_run_fails_without_the_permission_for_its_change() {
    let fixture = Fixture::start();
    let pipeline = &fixture.pipeline;
    pipeline.run("topic consume logs -g indexer -o start -e");
    pipeline.run("topic create old");
    pipeline.run("topic delete old -y");
    pipeline.run("acl create --allow ada --operation delete --topic old");
    let schema = tempfile::NamedTempFile::with_suffix(".avsc").expect("a file");
    std::fs::write(schema.path(), r#""string""#).expect("it is written");
    pipeline.run(&format!("schema register logs-value {}", schema.path().display()));

    for (command, permission) in COMMANDS {
        let output = fixture.dry_run(command);
        assert_eq!(output.code, Some(4), "{command}: {output:?}");
        assert!(!output.out.contains("would"), "{command}: {output:?}");
        assert_has(&output.err, &format!("--operation {permission}"));
    }
    pipeline.run("acl create --allow ada --operation all --topic * --group * --cluster");
    for (command, _) in COMMANDS {
        let output = fixture.dry_run(command);
        assert_eq!(output.code, Some(0), "{command}: {output:?}");
    }
    assert_has(&pipeline.run("schema list"), "logs-value");
}

#[test]
fn a_dry_run_deletes_the_topics_that_the_real_command_would() {
    let fixture = Fixture::start();
    let denied = fixture.dry_run("topic delete logs");
    let grant = suggested_command(&denied.err).expect("a command");
    fixture.pipeline.run(&grant.replace("USER", "ada"));

    let partial = fixture.dry_run("topic delete logs other");
    assert_eq!(partial.code, Some(4), "{partial:?}");
    assert!(partial.out.starts_with("would delete topic \"logs\""), "{partial:?}");
    assert_eq!(partial.out.lines().count(), 1, "{partial:?}");
    assert_has(&partial.err, "cannot delete topic \"other\"");

    // All on the cluster lets a user delete every topic.
    fixture.pipeline.run("acl create --allow ada --operation all --cluster");
    assert_eq!(fixture.dry_run("topic delete other").code, Some(0));
    assert_eq!(with(&fixture.ada, &["topic", "delete", "other", "-y"]).code, Some(0));
}
