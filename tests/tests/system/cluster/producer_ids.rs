//! Producers are distinguished by their ids alone, so no two may ever get the same id, whichever
//! broker assigns it.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::messages::InitProducerIdRequest;
use sapwood_tests::process::{Cluster, Sapwood, signal, wait};
use sapwood_tests::raw_client::RawClient;

/// The size of the blocks in which brokers get producer ids from the controller (KIP-730).
const BLOCK: usize = 1_000;
const BLOCKS: usize = 35;

/// Requests this many blocks of producer ids, and returns the ids.
fn allocate_ids(broker: &Sapwood, blocks: usize) -> Vec<i64> {
    let mut client = RawClient::connect(broker.address());
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let mut block = || {
        wait::pause(Duration::from_millis(100));
        client.call_at_once(BLOCK, 4, &request)
    };
    let answers = (0..blocks).flat_map(|_| block());
    answers.filter(|answer| answer.error_code == 0).map(|answer| answer.producer_id.0).collect()
}

/// Calls [`allocate_ids`] for all brokers in parallel, while `meanwhile` runs.
fn allocate_ids_on_all(cluster: &Cluster, blocks: usize, meanwhile: impl FnOnce()) -> Vec<i64> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = cluster
            .brokers
            .iter()
            .map(|broker| scope.spawn(move || allocate_ids(broker, blocks)))
            .collect();
        meanwhile();
        threads.into_iter().flat_map(|ids| ids.join().expect("the ids are allocated")).collect()
    })
}

#[test]
fn producer_ids_stay_unique_when_the_active_controller_changes() {
    let mut cluster = Cluster::with_controllers(3).expect("six nodes");
    let mut ids = allocate_ids_on_all(&cluster, BLOCKS, || {
        // One of them is the active controller, so another must take over.
        for controller in &cluster.controllers {
            signal::freeze(controller.pid());
            wait::pause(Duration::from_secs(2));
            signal::thaw(controller.pid());
        }
    });
    cluster.controllers[0].kill();
    for broker in &mut cluster.brokers {
        broker.kill();
        broker.restart().expect("the broker restarts");
    }
    ids.extend(allocate_ids_on_all(&cluster, 2, || ()));
    let distinct: BTreeSet<i64> = ids.iter().copied().collect();
    assert_eq!(distinct.len(), ids.len(), "some ids were allocated twice");
    assert!(ids.len() >= 100_000, "only {} ids were allocated", ids.len());
}
