//! The choices and the output of `sapwood server restore`, and of the chart's
//! `sapwood kubernetes restore`.

use std::fs;

use engine::metadata::backup::{Backup, BackupKind, BackupName};
use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::fixtures::tiers::TempStore;
use sapwood_tests::process::wait;
use serde_json::{Value, json};

use super::LIMIT;

/// A laptop whose `sapwood dev` has written one record and a backup of it, and has stopped.
struct Fixture {
    laptop: Laptop,
    folder: TempStore,
    /// The options that name the store.
    store: String,
}

impl Fixture {
    fn new() -> Self {
        let laptop = Laptop::with_free_ports();
        let folder = TempStore::create();
        let store = format!(
            "--override remote.store.url=file://{} --override remote.backup.interval.ms=200",
            folder.root().display()
        );
        let fixture = Self { laptop, folder, store };
        let dev = fixture.laptop.start(&format!("dev {}", fixture.store));
        fixture.laptop.run("sapwood topic create logs -p 1; echo one | sapwood topic produce logs");
        fixture.await_backup(|_| true);
        dev.stop();
        fixture
    }

    /// Waits for a consistent backup with the record.
    fn await_backup(&self, is_wanted: impl Fn(&BackupName) -> bool) {
        let has_record = |name: &BackupName| {
            let bytes = fs::read(self.folder.root().join(name.key())).unwrap_or_default();
            Backup::decode(&bytes).is_ok_and(|it| it.logs.iter().any(|log| log.end.get() == 1))
        };
        let find = || {
            let mut names =
                self.folder.keys().into_iter().filter_map(|key| BackupName::parse(&key));
            names.find(|it| it.kind == BackupKind::Consistent && is_wanted(it) && has_record(it))
        };
        wait::until("a backup", LIMIT, find).expect("the broker takes backups");
    }

    /// Runs a command with the store, and returns its output, followed by its exit code.
    fn run(&self, words: &str) -> String {
        let (words, connection) = words.split_at(words.find(" -- ").unwrap_or(words.len()));
        let command = format!("sapwood {words} {}{connection}", self.store);
        self.laptop.run(&format!("{command} && echo exit 0 || echo exit $?"))
    }

    #[track_caller]
    fn expect(&self, words: &str, code: u8, part: &str) {
        let output = self.run(words);
        assert!(output.contains(part) && output.ends_with(&format!("exit {code}\n")), "{output}");
    }

    fn json(&self, options: &str) -> Value {
        let command = format!("sapwood -q server restore -o json {options} {}", self.store);
        serde_json::from_str(&self.laptop.run(&command)).expect(options)
    }
}

#[test]
fn dev_is_restored_from_a_folder_and_a_second_restore_must_name_the_cluster() {
    let fixture = Fixture::new();
    let keys = fixture.folder.keys();
    let plan = fixture.json("--dry-run");
    assert_eq!((&plan["restored"], &plan["missing"]), (&json!(false), &json!([])));
    assert_eq!(fixture.folder.keys(), keys, "a dry run writes nothing");
    fixture.expect("server restore", 1, "cannot restore this node");

    fs::remove_dir_all(fixture.laptop.data()).expect("the data");
    // The command ignores a cluster that was never started.
    fixture.expect("server restore --dir unused", 0, "sapwood cluster backups claim");
    let output = fixture.run("server restore --dir counted");
    let last = output.lines().rfind(|line| line.starts_with("restored "));
    assert!(last.is_some_and(|line| !line.starts_with("restored 0 ")), "{output}");
    let done = fixture.json("");
    assert_eq!((&done["restored"], &done["backup"]), (&json!(true), &plan["backup"]));
    let _dev = fixture.laptop.start(&format!("dev {}", fixture.store));
    assert_eq!(fixture.laptop.run("sapwood -q topic consume logs -o start -e"), "one\n");

    let id = done["cluster_id"].as_str().expect("an id");
    fixture.await_backup(|name| name.cluster_id == id);
    fixture.expect("server restore --dry-run", 2, "--from");
    assert_eq!(fixture.json(&format!("--dry-run --from {id}"))["from"], id);
}

#[test]
fn the_command_names_what_is_wrong_with_its_options_or_the_store() {
    let fixture = Fixture::new();
    let plan = fixture.json("--dry-run --brokers 2:west,1:east --cluster-id new");
    let key = plan["backup"].as_str().expect("a key");
    let command =
        format!("sapwood server restore --backup {key} --cluster-id new --brokers 1:east,2:west");
    assert_eq!(plan["command"], command);
    for (options, code, part) in [
        ("--brokers 1,2", 2, "needs --backup and --cluster-id"),
        ("--brokers 1,1", 2, "twice"),
        ("--cluster-id a --override cluster.id=b", 2, "but cluster.id is b"),
        ("--from other", 3, "no backups of cluster other"),
        ("--backup latest", 2, "expected a key"),
    ] {
        fixture.expect(&format!("server restore --dir empty {options}"), code, part);
    }
    let old = plan["from"].as_str().expect("an id");
    fixture.expect(
        &format!("server restore --dry-run --cluster-id {old}"),
        2,
        "of the old cluster",
    );

    let name = BackupName::parse(key).expect("a name");
    let damaged = BackupName { backup_generation: name.backup_generation + 1, ..name }.key();
    fs::write(fixture.folder.root().join(&damaged), "damaged").expect("a file");
    fixture.expect("server restore --dir empty", 1, &format!("--backup {key}"));
    fs::remove_file(fixture.folder.root().join(&damaged)).expect("the file");

    for segment in
        fixture.folder.keys().iter().filter(|key| key.starts_with("incremental-segments/"))
    {
        fs::write(fixture.folder.root().join(segment), "x").expect("a file");
    }
    fixture.expect("server restore --dir empty", 1, "is missing or damaged");
    fixture.expect(
        "server restore --dry-run --accept-loss",
        0,
        "lacks its records from offset 0 on",
    );

    fs::remove_dir_all(fixture.folder.root().join("incremental-segments"))
        .expect("the incremental segments");
    fixture.expect(&format!("server restore --dir empty --backup {key}"), 1, "--accept-loss");
    fs::remove_dir_all(fixture.folder.root().join("backups")).expect("the backups");
    fixture.expect("server restore --dry-run", 3, "the store has no backups");
    fixture.expect(&format!("server restore --dir empty --backup {key}"), 3, "expired");
}

#[test]
fn a_pod_restores_its_volume_only_until_the_restored_cluster_has_a_backup() {
    let fixture = Fixture::new();
    let plan = fixture.json("--dry-run");
    let key = plan["backup"].as_str().expect("a key");
    let pod = |dir: &str| {
        format!(
            "kubernetes restore --name sapwood --dir {dir} --backup {key} --cluster-id new -- --timeout 2s"
        )
    };
    fixture.expect(&pod("first"), 0, "This node is restored");
    let dev = fixture.laptop.start(&format!("dev --dir first {}", fixture.store));
    fixture.await_backup(|name| name.cluster_id == "new");
    fixture.expect(&pod("replaced"), 0, "cluster new is running");
    for mode in ["", "--dry-run"] {
        let saved = format!("server restore --dir replaced --backup {key} --cluster-id new {mode}");
        fixture.expect(&saved, 1, "start it with empty directories");
    }
    dev.stop();
    fixture.expect(&pod("replaced"), 5, "restore.backup=backups/new/");
    fixture.laptop.shell("test ! -e replaced");

    fs::remove_dir_all(fixture.folder.root()).expect("the store");
    fixture.expect(&pod("first"), 0, "already belongs to cluster new, so nothing was restored now");
}
