//! Gray failures: nodes that fail partially. The rest of the cluster must keep serving.

mod blocked_ports;
mod failed_disk;
mod frozen_disk;
mod full_disks;
mod pressure;
mod probe;
mod requests;

use sapwood_tests::chaos_test::{FAILOVER_MAX, short_timeouts};
use sapwood_tests::process::lab::{Host, Lab, Machine};
use sapwood_tests::process::{Properties, wait};

use self::probe::Probe;

/// Keeps the metadata log in the directory `second`, away from the disk that fails.
fn with_one_data_disk(host: Host, properties: &mut Properties) {
    short_timeouts(host, properties);
    let second = properties.dir().join("second").display().to_string();
    properties.set("metadata.log.dir", &second);
}

fn machine(lab: &mut Lab, Host(id): Host) -> &mut Machine {
    &mut lab.machines[usize::from(id) - 1]
}

/// The three nodes, beginning with the active controller.
fn controller_first(lab: &Lab) -> [Host; 3] {
    let probe = Probe::via(lab, Host(1));
    let id = soon("an active controller", || {
        let quorum = probe.call(Host(1), 0, &requests::describe_quorum())?;
        u8::try_from(quorum.topics.first()?.partitions.first()?.leader_id.0).ok()
    });
    [id, id % 3 + 1, (id + 1) % 3 + 1].map(Host)
}

/// Waits for a value, for as long as a failover may take.
#[track_caller]
fn soon<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    wait::until_slowly(what, FAILOVER_MAX, check).expect("in time")
}
