//! Runs the commands of docs/guides/tiered-storage.md.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use sapwood_tests::examples::{Example, Handling, page};
use sapwood_tests::fixtures::backup::copy;
use sapwood_tests::fixtures::laptop::{Dev, Laptop};
use sapwood_tests::fixtures::tiers::{EARLIEST_LOCAL, await_backup, list_offset};
use sapwood_tests::process::{
    Child, NewCluster, Properties, run_sapwood, wait, wait_until_serving,
};

use super::LIMIT;

/// The steps of the guide by name, and whether each has run.
struct Guide(BTreeMap<String, (Example, bool)>);

impl Guide {
    fn read() -> Self {
        let examples = page(Path::new("docs/guides/tiered-storage.md")).expect("the guide");
        let steps = examples.into_iter().filter_map(|example| {
            let Handling::Step(name) = example.handling.clone() else { return None };
            Some((name, (example, false)))
        });
        Self(steps.collect())
    }

    fn step(&mut self, name: &str) -> &Example {
        let (example, has_run) = self.0.get_mut(name).expect(name);
        *has_run = true;
        example
    }

    /// Runs a step against a broker, and returns its output.
    fn run(&mut self, name: &str, laptop: &Laptop, broker: &str) -> String {
        let Example { text, prints, .. } = self.step(name);
        let output = laptop.shell(&format!("export SAPWOOD_BROKERS={broker}\n{text}"));
        assert!(prints.iter().all(|print| output.contains(print)), "{name}: {prints:?}\n{output}");
        output
    }

    /// Runs a step that starts `sapwood dev`.
    fn dev(&mut self, name: &str, laptop: &Laptop) -> Dev {
        laptop.start(self.step(name).text.trim().strip_prefix("sapwood ").expect("a command"))
    }
}

/// New machines. Each has a `server.properties` that names the store, and empty directories.
struct Machines {
    brokers: Vec<Child>,
    machines: Vec<Laptop>,
    new: NewCluster,
}

impl Machines {
    fn new(count: usize, store: &Path) -> Self {
        let url = format!("file://{}", store.display());
        let new = NewCluster::of(count, |_, it| _ = it.set("remote.store.url", &url));
        let new = new.expect("the settings");
        let install = |node: &Properties| {
            let machine = Laptop::with_free_ports();
            let file = node.write().expect("the configuration");
            fs::copy(file, machine.home().join("server.properties")).expect("a copy");
            machine
        };
        Self { brokers: Vec::new(), machines: new.nodes.iter().map(install).collect(), new }
    }

    fn address(&self) -> String {
        self.new.nodes[0].address().to_string()
    }

    /// Runs a step on the first machine.
    fn run(&self, guide: &mut Guide, name: &str) -> String {
        guide.run(name, &self.machines[0], &self.address())
    }

    /// Starts all nodes, and checks that they have the records.
    fn start(&mut self, guide: &mut Guide, step: &str) {
        let command = guide.step(step).text.trim();
        self.brokers = self.machines.iter().map(|machine| machine.spawn(command)).collect();
        // A majority alone would look healthy before the last broker has joined.
        for node in &self.new.nodes {
            wait_until_serving(node.address(), LIMIT).expect("the node starts");
        }
        let is_healthy = || run_sapwood(&self.address(), "cluster health").ok();
        wait::until_slowly("a healthy cluster", LIMIT, is_healthy).expect("the nodes start");
        assert_has_all_records(&self.run(guide, "verify"));
    }
}

#[track_caller]
fn assert_has_all_records(output: &str) {
    let numbers = output.lines().filter_map(|line| line.parse::<i32>().ok());
    assert!(numbers.eq(1..=1_000), "{output}");
}

#[test]
fn the_commands_of_the_guide_work() {
    let guide = &mut Guide::read();
    let laptop = Laptop::with_free_ports();
    let broker = laptop.address();
    let bucket = laptop.home().join("bucket");
    let address = broker.parse().expect("an address");
    let dev = guide.dev("dev", &laptop);
    guide.run("write", &laptop, &broker);
    let is_remote = || (list_offset(address, ("logs", 0), EARLIEST_LOCAL) == 1_000).then_some(());
    wait::until("the records to leave the disk", LIMIT, is_remote).expect("in time");
    await_backup(address);
    assert_has_all_records(&guide.run("read", &laptop, &broker));
    for name in ["plan", "tier", "watch"] {
        guide.run(name, &laptop, &broker);
    }
    await_backup(address);

    // The rehearsal runs beside the original.
    let mut rehearsal = Machines::new(1, &bucket);
    rehearsal.run(guide, "verify-backup");
    rehearsal.run(guide, "rehearse");
    rehearsal.start(guide, "start-rehearsal");
    drop(rehearsal);
    assert!(!laptop.run("sapwood cluster backups").contains("foreign"));
    dev.stop();

    guide.run("copy-bucket", &laptop, &broker);
    let dev = guide.dev("dev-moved", &laptop);
    assert_has_all_records(&guide.run("read", &laptop, &broker));
    dev.stop();
    guide.run("download", &laptop, &broker);
    fs::remove_dir_all(laptop.home().join("moved")).expect("the store is no longer needed");
    let dev = guide.dev("dev-without-store", &laptop);
    assert_has_all_records(&guide.run("verify", &laptop, &broker));
    dev.stop();

    // Each real restore adds a cluster to its store, so each gets a copy.
    let stores = ["one", "three"].map(|name| laptop.home().join(name));
    for store in stores.iter() {
        copy(&bucket, store);
    }
    guide.run("dev-restore", &laptop, &broker);
    let dev = guide.dev("dev-again", &laptop);
    assert_has_all_records(&guide.run("read", &laptop, &broker));
    dev.stop();

    let mut one = Machines::new(1, &stores[0]);
    one.run(guide, "dry-run");
    one.run(guide, "restore");
    one.start(guide, "start");
    drop(one);

    let mut three = Machines::new(3, &stores[1]);
    let output = three.run(guide, "dry-run");
    let command = output.lines().find(|line| line.starts_with("  sapwood server restore"));
    let command = command.expect("the command for each node");
    for machine in &three.machines {
        machine.shell(command);
    }
    three.start(guide, "start");
    three.run(guide, "claim");
    let has_claimed = || {
        let backups = run_sapwood(&three.address(), "cluster backups").expect("the backups");
        (!backups.contains("foreign")).then_some(())
    };
    wait::until_slowly("the claim", LIMIT, has_claimed).expect("all backups are its own");

    let skipped = Vec::from_iter(guide.0.iter().filter(|(_, (_, has_run))| !has_run));
    assert!(skipped.is_empty(), "{skipped:?}");
}
