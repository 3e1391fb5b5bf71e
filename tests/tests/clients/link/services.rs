//! The services that use the topic during a migration, and the checks of the records that they
//! wrote and read.

use std::collections::{BTreeMap, BTreeSet};

use sapwood_tests::peers::{Library, Service};
use sapwood_tests::process::wait;
use tempfile::TempDir;

use super::migration::{LIMIT, TOPIC, json, records};

/// All runs of the services, including those that have stopped.
pub(super) struct Services {
    running: Vec<Service>,
    stopped: Vec<Service>,
    /// The number of runs so far. It makes the values of each run unique.
    runs: usize,
    dir: TempDir,
}

impl Services {
    /// Starts a service for each library, and waits until all of them are at work.
    pub(super) fn start(libraries: &[Library], bootstrap: &str) -> Self {
        let dir = TempDir::new().expect("a directory");
        let mut services = Self { running: Vec::new(), stopped: Vec::new(), runs: 0, dir };
        for library in libraries {
            services.add(*library, bootstrap);
        }
        services.await_progress();
        services
    }

    /// Starts another service.
    pub(super) fn add(&mut self, library: Library, bootstrap: &str) {
        self.runs += 1;
        let dir = self.dir.path().join(format!("run{}", self.runs));
        self.running.push(Service::start(library, bootstrap, TOPIC, &dir).expect("a service"));
    }

    /// Waits until every running service has written and read more records.
    pub(super) fn await_progress(&mut self) {
        for service in &mut self.running {
            service.await_progress().expect("progress");
        }
    }

    /// Waits until the running services have joined their groups in the cluster at `bootstrap`, and
    /// every group is stable there.
    pub(super) fn await_members(&self, bootstrap: &str) {
        let groups: Vec<&str> = self.running.iter().map(|it| it.library().group()).collect();
        for group in BTreeSet::from_iter(&groups) {
            let count = groups.iter().filter(|other| *other == group).count();
            let stable = wait::until_slowly(&format!("the members of {group}"), LIMIT, || {
                let described = &json(bootstrap, &format!("group describe {group}"))?[0];
                (described["member_count"] == count && described["state"] == "Stable").then_some(())
            });
            stable.expect("in time");
        }
    }

    /// Waits until every group has read all records that are acknowledged now.
    pub(super) fn await_no_gap(&self) {
        let acknowledged = self.acknowledged();
        for group in self.reads().into_keys() {
            let missing = || {
                let read: BTreeSet<String> =
                    self.reads().remove(group).into_iter().flatten().collect();
                acknowledged.iter().find(|value| !read.contains(*value))
            };
            let read = wait::until_slowly(group, LIMIT, || missing().is_none().then_some(()));
            assert!(read.is_ok(), "group {group} has skipped {:?}", missing());
        }
    }

    /// Checks that no group has read a record twice.
    pub(super) fn assert_no_duplicate_read(&self) {
        for (group, values) in self.reads() {
            let mut seen = BTreeSet::new();
            let again: Vec<&String> = values.iter().filter(|value| !seen.insert(*value)).collect();
            assert!(again.is_empty(), "group {group} has read these twice: {again:?}");
        }
    }

    /// Stops all services, and checks that none of them saw an error.
    pub(super) fn stop(&mut self) {
        for mut service in self.running.drain(..) {
            service.stop().expect("no errors");
            self.stopped.push(service);
        }
    }

    /// Like [`Self::stop`], but lets each group become stable before its next member stops. A
    /// consumer that closes during a rebalance may lose its last commit, with any broker.
    pub(super) fn stop_between_rebalances(&mut self, bootstrap: &str) {
        while !self.running.is_empty() {
            self.await_members(bootstrap);
            let mut service = self.running.remove(0);
            service.await_progress().expect("progress");
            service.stop().expect("no errors");
            self.stopped.push(service);
        }
    }

    /// Checks that the topic has exactly the acknowledged records, each once. The services must
    /// have stopped.
    pub(super) fn assert_stored_once(&self, bootstrap: &str) {
        let acknowledged = self.acknowledged();
        // The high watermark may pass the last records a moment after they were acknowledged.
        let stored = wait::until_slowly("all acknowledged records", LIMIT, || {
            records(bootstrap, "%v\\n").filter(|stored| stored.len() >= acknowledged.len())
        });
        let stored = stored.expect("in time");
        let difference = stored.iter().zip(&acknowledged).find(|(one, other)| one != other);
        assert_eq!((difference, stored.len()), (None, acknowledged.len()));
    }

    /// Returns the sorted values that were acknowledged.
    fn acknowledged(&self) -> Vec<String> {
        let all = self.running.iter().chain(&self.stopped);
        let mut values: Vec<String> = all.flat_map(Service::acknowledged).collect();
        values.sort();
        values
    }

    /// Returns the values that each group has read.
    fn reads(&self) -> BTreeMap<&'static str, Vec<String>> {
        let mut reads: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for service in self.running.iter().chain(&self.stopped) {
            reads.entry(service.library().group()).or_default().extend(service.read());
        }
        reads
    }
}
