//! A tenant: creates a topic, uses it, deletes it, and creates it again under the same name. Every
//! other topic is undeleted first.

use std::time::Duration;

use client::Error;
use client::admin::{Admin, NewTopic};
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::{CommittedOffset, OffsetAt};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ErrorCode;
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use tokio::time::{Instant, sleep, timeout};

use crate::sim::history::{Event, RecordId};
use crate::sim::world::World;

const NAME: &str = "scratch";
const ID: u32 = 90;
/// The number of records in each topic.
const RECORDS: u32 = 5;
/// The time limit for creating, using and deleting the topic once. No fault lasts longer.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Runs until the deadline. Each topic must have only its own records, and none of an earlier topic
/// with the same name.
pub(in crate::sim) async fn churn_topics(world: World, until: Instant) {
    for iteration in 0.. {
        if Instant::now() >= until {
            return;
        }
        // New connections, so that the client does not know the previous topic.
        let admin = Admin::new(world.cluster_for(ID * 1_000 + iteration, TIMEOUT / 2));
        match timeout(TIMEOUT, run_iteration(&world, &admin, iteration)).await {
            Ok(Ok(true)) => {}
            Ok(Ok(false)) => return,
            Ok(Err(error)) => world.record_violation(format!("topic {iteration} failed: {error}")),
            Err(_) => world.record_violation(format!("the tenant hangs with topic {iteration}")),
        }
        sleep(Duration::from_millis(2_500)).await;
    }
}

/// Returns whether the name can be reused. An unanswered request may still be in flight, and could
/// affect the next topic of that name.
async fn run_iteration(world: &World, admin: &Admin, iteration: u32) -> Result<bool, Error> {
    let created_without_retry =
        retry_step(&[ErrorCode::TopicAlreadyExists], || create(admin.clone())).await?;
    world.log_event(Event::Note(format!("topic {iteration} is created")));
    let topic = TopicName::new(NAME).expect("a valid topic name");
    let producer = Producer::new(admin.cluster().clone(), ProducerOptions::default())?;
    for number in 0..RECORDS {
        let record_id = RecordId { writer: ID + iteration, number };
        producer.write(Record::new(topic.clone(), record_id.to_value(10))).await?;
    }
    producer.close().await;
    check_content(world, admin, &topic, iteration).await;
    if iteration % 2 == 1
        && created_without_retry
        && !delete_and_undelete(world, admin, &topic, iteration).await?
    {
        return Ok(false);
    }
    let deleted_without_retry =
        retry_step(&[ErrorCode::UnknownTopicOrPartition], || delete(admin.clone())).await?;
    world.log_event(Event::Note(format!("topic {iteration} is deleted")));
    Ok(created_without_retry && deleted_without_retry)
}

/// Checks that the topic returns with its records and its offsets. Returns whether each request was
/// answered.
async fn delete_and_undelete(
    world: &World,
    admin: &Admin,
    topic: &TopicName,
    iteration: u32,
) -> Result<bool, Error> {
    let topic_partition = TopicPartition { topic: topic.clone(), partition: PartitionIndex(0) };
    let offsets = [(topic_partition.clone(), CommittedOffset::at(Offset(iteration.into())))].into();
    let Some(id) = world.metadata.image().topic(NAME).map(|known| known.id) else {
        return Ok(false);
    };
    retry_step(&[], || admin.commit_offsets(NAME, &offsets)).await?;
    world.durability.set_undeleting(true);
    let undeleted = async {
        if !retry_step(&[ErrorCode::UnknownTopicOrPartition], || delete(admin.clone())).await? {
            return Ok(false);
        }
        sleep(Duration::from_millis(u64::from(iteration) * 300)).await;
        // A full disk may have purged the topic.
        if !retry_step(&[ErrorCode::UnknownTopicId], || admin.undelete_topic(id, NAME)).await?
            || world.metadata.image().topic(NAME).is_none()
        {
            return Ok(false);
        }
        world.log_event(Event::Note(format!("topic {iteration} is undeleted")));
        check_content(world, admin, topic, iteration).await;
        Ok::<_, Error>(true)
    };
    let undeleted = undeleted.await;
    world.durability.set_undeleting(false);
    if !undeleted? {
        return Ok(false);
    }
    let committed = async || admin.committed_offsets(NAME).await.ok()?.remove(&topic_partition)?;
    while committed().await.map(|it| it.offset) != Some(Offset(iteration.into())) {
        sleep(Duration::from_millis(500)).await;
    }
    Ok(true)
}

async fn create(admin: Admin) -> Result<(), Error> {
    let created = admin
        .create_topics(
            &[NewTopic::new(NAME)
                .partitions(1)
                .config("retention.topic.bytes", "1000000")
                .config("retention.min.ms", "2000000000000")],
            false,
        )
        .await?;
    created.into_iter().try_for_each(|(_, created)| created.map(drop))
}

async fn delete(admin: Admin) -> Result<(), Error> {
    let deleted = admin.delete_topics(&[TopicName::new(NAME).expect("a valid topic name")]).await?;
    deleted.into_iter().try_for_each(|(_, deleted)| deleted)
}

/// Repeats a step until it succeeds. The codes in `done` mean that an earlier attempt succeeded and
/// only its response was lost. Returns whether one attempt was enough.
async fn retry_step<F>(done: &[ErrorCode], step: impl Fn() -> F) -> Result<bool, Error>
where
    F: Future<Output = Result<(), Error>>,
{
    let mut is_first = true;
    loop {
        match step().await {
            Err(error) if error.code().is_some_and(|code| done.contains(&code)) => break,
            Err(error) if is_retriable(&error) => sleep(Duration::from_millis(200)).await,
            outcome => {
                outcome?;
                break;
            }
        }
        is_first = false;
    }
    Ok(is_first)
}

/// Returns whether the error is temporary. `INVALID_REPLICATION_FACTOR` counts as temporary: Kafka
/// also returns it while all brokers are fenced, for example after they have all lost power.
fn is_retriable(error: &Error) -> bool {
    error.is_retriable() || error.code() == Some(ErrorCode::InvalidReplicationFactor)
}

async fn check_content(world: &World, admin: &Admin, topic: &TopicName, iteration: u32) {
    let options = ConsumerOptions { reset: Some(OffsetAt::Start), ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(admin.cluster().clone(), options);
    consumer.assign([TopicPartition { topic: topic.clone(), partition: PartitionIndex(0) }]);
    let mut found = Vec::new();
    while found.len() < RECORDS as usize {
        match consumer.poll(Duration::from_secs(1)).await {
            Ok(records) => {
                found.extend(records.iter().map(|record| RecordId::of(record.value.as_deref()?)));
            }
            Err(error) => {
                return world
                    .record_violation(format!("a reader of topic {iteration} failed: {error}"));
            }
        }
    }
    let expected = (0..RECORDS).map(|number| Some(RecordId { writer: ID + iteration, number }));
    if !found.iter().copied().eq(expected) {
        world.record_violation(format!("topic {iteration} has the wrong records: {found:?}"));
    }
}
