//! A produce request that outlives the lease under which it has arrived.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use engine::partition::Leadership;
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex};
use tempfile::TempDir;

use super::test_node::{Client, serve, start};
use crate::peers::lease::HeartbeatOutcome;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[expect(clippy::disallowed_methods, reason = "a real thread must hold the lock meanwhile")]
async fn a_request_that_waits_beyond_the_lease_appends_nothing() {
    let dir = TempDir::new().expect("a directory");
    let node = Box::pin(start(&dir)).await;
    let (client, server) = tokio::io::duplex(1 << 16);
    let requests = async {
        let mut client = Client(client);
        client.create_topic().await;
        let broker = Arc::clone(node.broker());
        let topics = broker.partitions.registry.topics();
        let hosted = topics.by_name("orders").and_then(|topic| topic.partition(PartitionIndex(0)));
        let hosted = Arc::clone(hosted.expect("it was created"));

        let (is_locked, locked) = mpsc::channel();
        let holder = std::thread::spawn(move || {
            let mut partition = hosted.lock_blocking().expect("it is in service");
            // A leader needs a lease only if another replica could replace it.
            let replicas = vec![broker.node.id, NodeId(99)];
            let alone = Leadership::alone(broker.node.id, LeaderEpoch(7));
            let leadership = Leadership { assigned: replicas.clone(), in_sync: replicas, ..alone };
            let now = broker.node.platform.clock.instant();
            partition.become_leader(leadership, now);
            is_locked.send(()).expect("the test waits");
            // The request arrives meanwhile, and waits for the lock.
            std::thread::sleep(Duration::from_millis(50));
            for outcome in [HeartbeatOutcome::Confirmed, HeartbeatOutcome::Fenced] {
                broker.node.peers.lease.record_heartbeat(now, outcome);
            }
        });
        locked.recv().expect("the lock is held");
        assert!(!client.produce(1).await, "a broker without a lease has acknowledged a record");
        holder.join().expect("it does not panic");
    };
    tokio::select! {
        biased;
        closed = Box::pin(serve(&node, server)) => panic!("{closed}"),
        () = Box::pin(requests) => {}
    }
    node.stop().await;
}
