//! Counts the locks of a whole broker or log dir that requests take.
//!
//! The client and its connection run on the thread of the test, and all other tasks elsewhere. So
//! that thread's count is the requests'.

use platform::shared_locks_taken;
use tempfile::TempDir;

use super::test_node::{Client, fetch_from, has_records, serve, start};
use super::*;

const REQUESTS: u64 = 500;
/// The locks that a producer takes in a second, whatever its rate: one for the write interval of
/// its topic, and two for lazy syncs.
const LOCKS_PER_SECOND: u64 = 3;

/// Repeats a request. Returns the number of locks taken, and how many of them the passing of time
/// may explain.
async fn count(mut request: impl AsyncFnMut() -> bool) -> (u64, u64) {
    let began = Instant::now();
    let before = shared_locks_taken();
    for _ in 0..REQUESTS {
        assert!(request().await, "the request succeeds");
    }
    (shared_locks_taken() - before, LOCKS_PER_SECOND * (began.elapsed().as_secs() + 2))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn a_produce_or_fetch_takes_no_shared_lock_except_to_queue_its_sync() {
    let dir = TempDir::new().expect("a directory");
    let node = Box::pin(start(&dir)).await;
    let (client, server) = tokio::io::duplex(1 << 16);
    let requests = async {
        let mut client = Client(client);
        client.create_topic().await;

        let (taken, periodic) = count(async || client.produce(1).await).await;
        assert!(taken <= periodic, "acks=1 took {taken} locks");

        let (taken, periodic) = count(async || client.produce(-1).await).await;
        assert!((1..=REQUESTS + periodic).contains(&taken), "acks=all took {taken} locks");

        let (taken, _) = count(async || client.fetch().await).await;
        assert_eq!(taken, 0, "fetches took locks");

        let mut next = client.open_session(0).await;
        let (taken, _) =
            count(async || has_records(&client.continue_session(&mut next).await)).await;
        assert_eq!(taken, 0, "fetches in a session took locks");

        let end = client.call(12, &fetch_from(0)).await.responses[0].partitions[0].high_watermark;
        let mut next = client.open_session(end).await.with_min_bytes(1).with_max_wait_ms(1);
        let (taken, _) =
            count(async || client.continue_session(&mut next).await.responses.is_empty()).await;
        assert_eq!(taken, 0, "fetches that waited in a session took locks");
    };
    tokio::select! {
        biased;
        closed = Box::pin(serve(&node, server)) => panic!("{closed}"),
        () = Box::pin(requests) => {}
    }
    node.stop().await;
}
