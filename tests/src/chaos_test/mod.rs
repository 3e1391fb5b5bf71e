//! A chaos test: real broker processes on a test network, with clients that write and read while the
//! network, disks and processes fail.
//!
//! The test breaks something, says how soon clients must resume, and finally calls [`ChaosTest::end`].
//! That checks that no acknowledged record is lost, duplicated or out of order, that readers have
//! skipped nothing, and that all replicas are in sync again.

pub mod walk;

use std::collections::BTreeSet;
use std::time::Duration;

use crate::peers::Endurance;
use crate::process::lab::{Host, Lab};
use crate::process::{Child, CmdOutput, Properties, wait};

/// The broker session timeout. When a broker's session expires, other brokers take over its
/// partitions.
pub const SESSION: Duration = Duration::from_secs(3);
/// The longest time that clients may stall: a session timeout, a controller election, and the
/// search for the new leader. That takes about eight seconds, but tests may share the machine with
/// compilers.
pub const FAILOVER_MAX: Duration = Duration::from_secs(20);
/// The time limit for all replicas to be in sync again after the last fault.
pub const HEALED_MAX: Duration = Duration::from_secs(60);
/// The time that the broker needs to answer all requests that were already replicated when a fault
/// began.
const IN_FLIGHT_MAX: Duration = Duration::from_millis(500);
/// The number of acknowledged records that proves that clients have resumed.
const RESUMED_RECORDS: usize = 100;

/// The clients' topic. Broker 1 leads all partitions at first.
const TOPIC: &str = "chaos";

/// A running chaos test. The clients are dropped first, as they run on the network of `lab`.
#[derive(Debug)]
pub struct ChaosTest {
    shipping: Child,
    endurance: Endurance,
    /// The brokers and their network.
    pub lab: Lab,
}

/// Settings with which silent brokers are noticed within [`SESSION`].
pub fn short_timeouts(_: Host, properties: &mut Properties) {
    let session = SESSION.as_millis().to_string();
    properties
        .set("broker.session.timeout.ms", &session)
        .set("broker.heartbeat.interval.ms", "500")
        .set("replica.lag.time.max.ms", &session)
        .set("replica.socket.timeout.ms", &session);
}

impl ChaosTest {
    /// Starts three brokers and the clients. Panics if this host cannot run a [`Lab`].
    pub fn begin() -> Self {
        Self::begin_with(short_timeouts)
    }

    /// Like [`ChaosTest::begin`], with other settings.
    pub fn begin_with(change: fn(Host, &mut Properties)) -> Self {
        let lab = Lab::start(3, change).expect("a lab");
        let mut endurance = Endurance::on(lab.bootstrap(), TOPIC).expect("the client");
        let assignment = "1:2:3,1:3:2,1:2:3";
        let created = lab.run_cli(&["topic", "create", TOPIC, "--replica-assignment", assignment]);
        assert_eq!(created.code, Some(0), "{created:?}");
        endurance = endurance.under_power_cuts();
        let shipping = lab.clients.run(|| endurance.ship()).expect("the client starts");
        let mut chaos_test = Self { shipping, endurance, lab };
        chaos_test.resume(HEALED_MAX);
        chaos_test
    }

    /// Waits until clients get new requests acknowledged, which must happen within this time.
    /// Returns how long it took.
    pub fn resume(&mut self, within: Duration) -> Duration {
        let began = wait::now();
        wait::pause(IN_FLIGHT_MAX);
        let more = self.endurance.await_more_within(within, RESUMED_RECORDS, &mut self.shipping);
        more.unwrap_or_else(|late| panic!("the clients made no progress: {late:#}"));
        began.elapsed()
    }

    /// The number of records acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        self.endurance.acknowledged()
    }

    /// All brokers except one.
    pub fn others(&self, one: Host) -> Vec<Host> {
        self.lab.machines.iter().map(|machine| machine.host).filter(|host| *host != one).collect()
    }

    /// Waits until every broker reports that the cluster is healthy. Returns how long it took.
    pub fn await_health(&self) -> Duration {
        let began = wait::now();
        let health = || -> Vec<CmdOutput> {
            let hosts = self.lab.machines.iter().map(|machine| machine.host);
            hosts.map(|host| self.lab.run_cli_via(host, &["cluster", "health"])).collect()
        };
        let is_healthy = || health().iter().all(|output| output.code == Some(0)).then_some(());
        wait::until("every broker to report a healthy cluster", HEALED_MAX, is_healthy)
            .unwrap_or_else(|late| {
                let output: BTreeSet<String> =
                    health().into_iter().map(|one| one.out + &one.err).collect();
                panic!("{late}: {}", output.into_iter().collect::<Vec<_>>().join("\n"))
            });
        began.elapsed()
    }

    /// Checks the results. All faults must have ended.
    pub fn end(mut self) {
        println!("the cluster is healthy after {:?}", self.await_health());
        let Self { lab, endurance, shipping } = &mut self;
        let finished = lab.clients.run(|| endurance.finish(shipping));
        finished.expect("the client saw no errors");
        lab.clients.run(|| endurance.run("commits")).expect("no acknowledged commit is lost");
        lab.clients.run(|| endurance.verify()).expect("no acknowledged record is lost");
    }
}
