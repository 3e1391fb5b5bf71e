//! Tiered storage, with a folder as the store (docs/guides/tiered-storage.md).

mod compacted;
mod damage;
mod deletion;
mod faults;
mod features;
mod log;
mod reading;
mod reports;
mod requests;
mod restores;
mod settings;

use std::net::SocketAddr;
use std::time::Duration;

use sapwood_tests::fixtures::tiers::{TempStore, await_backup};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Properties, Sapwood, free_port, wait};
use serde_json::Value;
use storage::remote::RemoteSegment;

use self::log::Log;

const LIMIT: Duration = Duration::from_secs(60);
/// The number of records that are old enough to be offloaded. They fill sixteen remote segments.
const HISTORY: i64 = 4_096;
/// The end of the recent records that follow them. These are too few for a remote segment.
const END: i64 = HISTORY + 64;

/// A single broker with a store.
struct Tiered {
    broker: Sapwood,
    http: SocketAddr,
    log: Log,
}

impl Tiered {
    fn start(folder: &TempStore) -> Self {
        Self::start_with(folder, |_| {})
    }

    fn start_with(folder: &TempStore, change: impl FnOnce(&mut Properties)) -> Self {
        let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let broker = Sapwood::start_with(|properties| {
            folder.configure(properties);
            change(properties.set("http.listener", &http.to_string()));
        });
        let broker = broker.expect("a broker");
        Self { log: Log::at(broker.address()), broker, http }
    }

    /// Starts a second cluster in a store that has backups. It is created without the store, since
    /// it would refuse that.
    fn beside(folder: &TempStore) -> Self {
        let mut tiered =
            Self::start_with(folder, |properties| _ = properties.remove("remote.store.url"));
        let restarted = tiered.broker.restart_with(|properties| folder.configure(properties));
        restarted.expect("the broker restarts");
        tiered
    }

    /// Starts a broker whose topic has all its records only in the store.
    fn with_history(folder: &TempStore) -> Self {
        let tiered = Self::start(folder);
        tiered.log.create_with_history("-p 1");
        tiered
    }

    /// Like [`Self::with_history`], followed by a tail that is only on the disk.
    fn with_local_retention(folder: &TempStore) -> Self {
        let tiered = Self::with_history(folder);
        tiered.log.write(HISTORY..END);
        tiered
    }

    /// Returns the value of a metric whose name begins with `sapwood_remote_`.
    fn metric(&self, name: &str) -> u64 {
        let samples = Samples::of(self.http).expect("the page");
        samples.get(&format!("sapwood_remote_{name}")).expect(name) as u64
    }

    /// Waits until the broker has had several chances to collect garbage. Each takes at most five
    /// listings, with its backup.
    fn await_collections(&self) {
        let wanted = self.metric("list_requests_total") + 20;
        let have_passed = || (self.metric("list_requests_total") >= wanted).then_some(());
        wait::until("four garbage collections", LIMIT, have_passed)
            .expect("the broker lists the store");
    }

    fn await_backup(&self) {
        await_backup(self.broker.address());
    }

    /// Returns the kinds of the backups that are not empty, oldest first.
    fn backup_kinds(&self) -> Vec<String> {
        let backups: Vec<Value> =
            serde_json::from_str(&self.log.run("cluster backups -o json")).expect("JSON");
        let kinds =
            backups.iter().map(|backup| backup["kind"].as_str().expect("a kind").to_owned());
        kinds.filter(|kind| kind != "empty").collect()
    }

    #[track_caller]
    fn await_metric(&self, name: &str, is_wanted: impl Fn(u64) -> bool) {
        let reached = wait::until(name, LIMIT, || is_wanted(self.metric(name)).then_some(()));
        assert!(reached.is_ok(), "{name} is {}", self.metric(name));
    }

    fn crash_and_restart(&mut self) {
        self.broker.kill();
        self.broker.restart().expect("the broker restarts");
    }
}

/// Waits until the store has exactly these remote segments.
#[track_caller]
fn await_remote_segments(folder: &TempStore, wanted: &[RemoteSegment]) {
    let collected = wait::until("the garbage collection", LIMIT, || {
        (folder.remote_segments() == wanted).then_some(())
    });
    assert!(collected.is_ok(), "the store has {:?}, not {wanted:?}", folder.remote_segments());
}
