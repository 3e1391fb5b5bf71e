//! The health report names a queue whose jobs keep failing, with the cause.

use sapwood_tests::fixtures::doctor::{await_finding, doctor};
use sapwood_tests::fixtures::pipeline::assert_has;

use super::*;

const NAME: (&str, &str) = ("errors.deadletterqueue.topic.name", DEAD_LETTERS);

fn finding(queue: &Queue, text: &str) -> String {
    await_finding(&queue.broker.address().to_string(), text)
}

fn await_no_finding(queue: &Queue, text: &str) {
    let address = queue.broker.address().to_string();
    let is_gone = || (!doctor(&address).concat().contains(text)).then_some(());
    wait::until_slowly("the end of the finding", LIMIT, is_gone).expect(text);
}

/// Takes this many deliveries one by one, and ends each in the same way.
fn work(worker: &mut Worker, deliveries: usize, outcome: AcknowledgeType) {
    for _ in 0..deliveries {
        let offset = worker.acquire_offsets(1)[0];
        worker.acknowledge(offset..offset + 1, outcome);
    }
}

#[tokio::test]
async fn rejected_jobs_are_reported_until_they_succeed_but_occasional_ones_are_not() {
    let queue = Queue::start(&[NAME]).await;
    queue.create_dead_letter_topic().await;
    queue.write(60);
    let mut ada = queue.join("ada");
    for _ in 0..12 {
        work(&mut ada, 1, AcknowledgeType::Reject);
        work(&mut ada, 2, AcknowledgeType::Accept);
    }
    work(&mut ada, 24, AcknowledgeType::Reject);

    // The count shows that the occasional failures are not part of the series.
    let row = finding(&queue, "failing jobs | warning | Group \"workers\" has failed 24 jobs");
    assert_has(&row, "its workers reject them");
    let series =
        "sapwood_pipeline_problems{kind=\"failing_jobs\",severity=\"warning\",subject=\"workers\"}";
    assert_eq!(Samples::of(queue.http).expect("the metrics").get(series), Some(1.0));
    assert_has(&row, "`sapwood queue replay workers`");
    queue.run("queue replay workers");
    work(&mut queue.join("bob"), 24, AcknowledgeType::Accept);
    await_no_finding(&queue, "failing jobs");
}

#[tokio::test]
async fn jobs_that_reach_the_delivery_limit_are_reported_without_a_dead_letter_topic() {
    let queue = Queue::start(&[("share.delivery.count.limit", "2")]).await;
    queue.write(10);
    let mut ada = queue.join("ada");
    work(&mut ada, 20, AcknowledgeType::Release);
    // The finding outlives the member's session, and thus the share-partition.
    ada.leave();

    let row = finding(&queue, "has failed 10 jobs of topic \"jobs\"");
    assert_has(&row, "its workers release them until the delivery limit");
    assert_has(&row, "`sapwood group seek workers --topics jobs --to @TIME --execute`");
    queue.run("group seek workers --topics jobs --to @-1h --execute");
    assert_eq!(queue.join("bob").acquire_offsets(1), [0]);
}

#[tokio::test]
async fn dead_letters_that_cannot_be_written_are_an_error_until_they_are() {
    let queue = Queue::start(&[NAME]).await;
    queue.write(1);
    let mut ada = queue.join("ada");
    work(&mut ada, 1, AcknowledgeType::Reject);
    let row = finding(&queue, "failing dead letters | error");
    assert_has(&row, "topic dlq.jobs does not exist");
    queue.create_dead_letter_topic().await;
    await_no_finding(&queue, "failing dead letters");
}

#[tokio::test]
async fn jobs_that_are_deleted_while_a_worker_holds_them_are_a_loss() {
    let queue = Queue::start(&[]).await;
    queue.write(5);
    let mut ada = queue.join("ada");
    ada.take(1);
    queue.run("topic trim jobs --offset 5 -y");
    ada.assert_idle();
    finding(&queue, "deleted unread | error | Group \"workers\" has lost");
}
