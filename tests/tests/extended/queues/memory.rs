//! A tenant is charged for its sessions and windows, and takes no memory from another.

use sapwood_tests::fixtures::logins::add_logins;

use super::*;

const BUDGET: usize = 16 << 20;

/// Starts a broker with a small budget and one record, and returns a member that is logged in as
/// `ada`.
async fn start(settings: &[(&str, &str)]) -> (Queue, Worker) {
    let mut address = String::new();
    let queue = Queue::start_with(settings, |properties| {
        address = add_logins(properties);
        properties.set("client.memory.max.bytes", &BUDGET.to_string());
    })
    .await;
    queue.run("user create ada --password hers");
    queue.write(1);
    let client = RawClient::log_in(address.parse().expect("an address"), "ada", "hers");
    let mut ada = Worker { client, member: "ada", topic: queue.id, epoch: 0 };
    ada.join();
    (queue, ada)
}

/// Returns a request that opens a session in a group that does not exist.
fn open(queue: &Queue, number: usize, partitions: i32) -> ShareFetchRequest {
    let partitions = (0..partitions)
        .map(|partition_index| AcknowledgePartition { partition_index, ..Default::default() });
    ShareFetchRequest {
        group_id: Some(text(&format!("ghost-{number}"))),
        member_id: Some(text("eve")),
        max_records: 1,
        topics: vec![AcknowledgeTopic { topic_id: queue.id, partitions: partitions.collect() }],
        ..ShareFetchRequest::default()
    }
}

fn window_bytes(queue: &Queue) -> usize {
    let samples = Samples::of(queue.http).expect("the page");
    samples.get("sapwood_memory_pool_bytes{category=\"windows\"}").expect("the metric") as usize
}

/// Before, each partition kept a task that tried to load the group for ever.
#[tokio::test]
async fn fetches_for_groups_that_do_not_exist_are_limited_and_leave_no_task() {
    let (queue, mut ada) = start(&[]).await;
    queue.run("topic alter jobs -p 100");
    let mut eve = RawClient::connect(queue.broker.address());
    let is_refused = |number| {
        let response = eve.call(2, &open(&queue, number, 100));
        code(response.error_code) == ErrorCode::ShareSessionLimitReached
            || results(&response).any(|it| code(it.error_code) == ErrorCode::ReplicaNotAvailable)
    };
    assert!((0..20).any(is_refused));
    assert!(window_bytes(&queue) < BUDGET / 2);
    assert_eq!(ada.take(1), [(0, 1)]);
    let samples = Samples::of(queue.http).expect("the page");
    let mut delivered = samples.of_metric("sapwood_share_delivered_records_total");
    assert!(delivered.all(|(sample, _)| !sample.contains("ghost")));

    let is_released = || (window_bytes(&queue) < BUDGET / 6).then_some(());
    wait::until_slowly("the end of the tasks", LIMIT, is_released).expect("they give up");
}

#[tokio::test]
async fn a_tenant_is_charged_for_the_partitions_of_its_sessions() {
    let (queue, mut ada) = start(&[]).await;
    let mut eve = RawClient::connect(queue.broker.address());
    let is_refused = |number| {
        let request = ShareFetchRequest { max_records: 0, ..open(&queue, number, 1_000) };
        code(eve.call(2, &request).error_code) == ErrorCode::ShareSessionLimitReached
    };
    assert!((0..100).any(is_refused));
    assert_eq!(ada.take(1), [(0, 1)]);
}

#[tokio::test]
async fn a_window_stops_growing_when_its_tenant_has_no_headroom() {
    let (queue, mut ada) = start(&[("share.delivery.delay.ms", "600000")]).await;
    for _ in 0..6 {
        queue.write(10_000);
    }
    let is_stopped = async || {
        ada.assert_idle();
        queue
            .describe()
            .await
            .blockers
            .iter()
            .any(|reason| reason.contains("client.memory.max.bytes"))
    };
    wait::until_async("the limit", LIMIT, is_stopped).await.expect("it is reached");
}

/// Regression test: dead letters kept their records in memory while they waited for a quota, and no
/// memory pool was charged.
#[tokio::test]
async fn a_tenant_is_charged_for_a_dead_letter_that_waits_for_its_topic() {
    let queue = Queue::start(&[("errors.deadletterqueue.copy.record.enable", "true")]).await;
    queue.create_dead_letter_topic().await;
    queue.run("quota set --topic dlq.jobs --produce 1KB");
    queue.set(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await.expect("it is allowed");
    let mut ada = queue.join("ada");
    for offset in 0..2 {
        queue.write_batch([Record::new(name(TOPIC), vec![b'x'; 500_000])]);
        assert_eq!(ada.acquire_offsets(1), [offset]);
        ada.acknowledge(offset..offset + 1, AcknowledgeType::Reject);
        queue.await_count("dead_letters", "", 1.0);
    }
    let held = || {
        let samples = Samples::of(queue.http).expect("the page");
        samples
            .get("sapwood_memory_pool_bytes{category=\"requests\"}")
            .filter(|it| *it >= 500_000.0)
    };
    wait::until("the charge", LIMIT, held).expect("the second dead letter holds it");
}
