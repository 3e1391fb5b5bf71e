//! The dispatch of records to members: its order and its timing.

use protocol::batch::batches;
use protocol::ids::PartitionIndex;

use super::*;

/// Returns a fetch as librdkafka sends it: of the first partitions, in the mode that allows whole
/// batches.
fn plain_request(
    worker: &mut Worker,
    partitions: i32,
    records: i32,
    wait_ms: i32,
) -> ShareFetchRequest {
    let mut request =
        ShareFetchRequest { share_acquire_mode: 0, ..worker.request(records, wait_ms) };
    let partition =
        |partition_index| AcknowledgePartition { partition_index, ..Default::default() };
    request.topics[0].partitions = (0..partitions).map(partition).collect();
    request
}

fn size(response: &ShareFetchResponse) -> usize {
    results(response).flat_map(|it| &it.records).map(bytes::Bytes::len).sum()
}

#[tokio::test]
async fn a_member_gets_no_more_than_it_asks_for_and_not_the_rest_of_a_large_batch() {
    let queue = Queue::start(&[]).await;
    queue.write_batch(std::iter::repeat_n(Record::new(name(TOPIC), vec![0; 100]), 5_000));
    let mut ada = queue.join("ada");
    for (version, offsets) in [(1, 0..1), (2, 1..2), (1, 2..9), (2, 9..509)] {
        let records = offsets.clone().count();
        let request = plain_request(&mut ada, 1, records as i32, 60_000);
        let response = ada.client.call(version, &request);
        assert_eq!(acquired(&response), counted(offsets, 1));
        assert!(size(&response) < 200 * records, "{}", size(&response));
    }
}

#[tokio::test]
async fn the_edge_of_a_long_response_is_sent_as_it_is_stored() {
    let queue = Queue::start(&[("share.redelivery.backoff.ms", "1000")]).await;
    for _ in 0..4 {
        queue.write(100);
    }
    let response = queue.join("ada").fetch(310, 60_000);
    assert_eq!(acquired(&response), counted(0..310, 1));
    let batches = results(&response).flat_map(|it| it.records.clone()).flat_map(batches);
    let counts = batches.map(|batch| batch.expect("it is valid").header().record_count);
    assert_eq!(Vec::from_iter(counts), [100; 4]);
}

#[tokio::test]
async fn every_member_has_all_partitions_and_its_first_response_lists_them() {
    let queue = Queue::start(&[]).await;
    queue.run("topic add-partitions jobs --to 4");
    let mut members = ["ada", "bob", "cy", "di"].map(|member| queue.join(member));
    for member in &mut members {
        let assigned = member.heartbeat(0).assignment.expect("an assignment");
        assert_eq!(assigned.topic_partitions[0].partitions, [0, 1, 2, 3]);
        let listed = [3, 3, 4].map(|partitions| {
            let request = plain_request(member, partitions, 1, 0);
            results(&member.client.call(2, &request)).count()
        });
        assert_eq!(listed, [3, 0, 1]);
    }
}

#[tokio::test]
async fn waiting_members_split_a_short_backlog() {
    for partitions in [1, 4] {
        let queue = Queue::start(&[("share.isolation.level", "read_committed")]).await;
        queue.run("topic add-partitions jobs --to 4");
        let last = PartitionIndex(partitions - 1);
        // The jobs become visible together.
        let first = Record::new(name(TOPIC), "job").partition(last);
        let producer = queue.client().leave_open("jobs", first.clone()).await.expect("it is open");
        queue.client().write(std::iter::repeat_n(first, 18)).await.expect("records");
        let fetches = ["ada", "bob", "cy", "di"].map(|member| {
            let mut member = queue.join(member);
            let request = plain_request(&mut member, partitions, 500, 60_000);
            tokio::task::spawn_blocking(move || {
                (acquired(&member.client.call(2, &request)).len(), member)
            })
        });
        let all_wait = async || {
            let queues = queue.client().admin().describe_queues(GROUP).await.expect("the queues");
            queues.items.iter().filter(|it| it.1.sessions == 4).count() == partitions as usize
        };
        wait::until_async("four fetches", LIMIT, all_wait).await.expect("they arrive");
        producer.commit_transaction().await.expect("it commits");
        let parts = futures::future::try_join_all(fetches).await.expect("responses");
        let counts = Vec::from_iter(parts.iter().map(|(records, _member)| *records));
        assert!(counts.iter().all(|count| (3..=6).contains(count)), "{counts:?}");
    }
}

#[tokio::test]
async fn a_backoff_follows_every_kind_of_failure() {
    let failures: [fn(Worker) -> Option<Worker>; 4] = [
        |mut releases| {
            releases.acknowledge(0..1, AcknowledgeType::Release);
            Some(releases)
        },
        |_disconnects| None,
        |mut closes| {
            let request = ShareFetchRequest { share_session_epoch: -1, ..closes.request(0, 0) };
            closes.client.call(2, &request);
            Some(closes)
        },
        |mut opens_another_session| {
            opens_another_session.epoch = 0;
            opens_another_session.assert_idle();
            Some(opens_another_session)
        },
    ];
    for fail in failures {
        let queue = Queue::start(&[("share.redelivery.backoff.ms", "600000")]).await;
        queue.write(1);
        let mut ada = queue.join("ada");
        let mut bob = queue.join("bob");
        ada.take(1);
        bob.assert_idle();
        let _ada = fail(ada);
        let is_released = async || queue.describe().await.held == 0;
        wait::until_async("the release", LIMIT, is_released).await.expect("the lock ends");
        bob.assert_idle();
        assert_eq!(queue.describe().await.waiting, 1);
    }
}

#[tokio::test]
async fn a_load_does_not_read_the_finished_records() {
    let mut queue = Queue::start(&[("share.delivery.time.header", "at")]).await;
    let job = |at: &str| Record::new(name(TOPIC), vec![0; 1_000]).header("at", at.to_owned());
    queue.write_batch([job(&(wait::wall_ms() + 3_600_000).to_string())]);
    // The leader counts each malformed header that it reads.
    for _ in 0..40 {
        queue.write_batch(std::iter::repeat_n(job("noon"), 500));
    }
    let mut ada = queue.join("ada");
    let mut end = 1;
    while end <= 20_000 {
        let start = end;
        end += ada.take(500).len() as i64;
        ada.acknowledge(start..end, AcknowledgeType::Accept);
    }
    queue.broker.kill();
    queue.broker.restart().expect("it starts");
    queue.write_batch([job("noon")]);
    assert_eq!(queue.join("bob").acquire_offsets(9), [20_001]);
    queue.await_count("malformed_time_headers", "", 1.0);
}
