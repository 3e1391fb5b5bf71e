//! The tasks that work on the log: they apply it, protect it, expire sessions, and truncate it
//! after snapshots.
//!
//! A snapshot of the records before offset N is itself a record, somewhere after N. The log is only
//! ever truncated at the N of a committed snapshot. A broker that finds the log beginning at N
//! therefore reads ahead to a snapshot, restores it, and continues from its N.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Error;
use client::consumer::{Consumer, ConsumerOptions, Record};
use futures::future::join_all;
use protocol::ids::{Offset, TopicId};
use tokio::time::sleep;
use tracing::warn;

use super::service::{REQUEST_TIME, Service, all, encode};
use crate::zookeeper::tree::{Command, Expiry, Failure, LOG_TOPIC, LogRecord, Store};

/// The interval at which sessions and the size of the log are checked.
const TICK: Duration = Duration::from_millis(250);
/// The time for which a poll waits for records, and the pause after an error.
const POLL_TIME: Duration = Duration::from_secs(1);
/// The time within which the log must commit an entry to count as available.
const PROBE_TIME: Duration = Duration::from_secs(2);
/// The time that other brokers get to read the records before a snapshot. A slower broker has to
/// drop its connections and reload.
const DELETION_DELAY: Duration = Duration::from_secs(2);
/// The minimum size of the log between two snapshots.
const SNAPSHOT_INTERVAL_BYTES: usize = 1 << 20;
/// The size of a record from which decoding it would delay other tasks.
const LARGE_RECORD_BYTES: usize = 256 << 10;

/// Applies the log to the store. Starts again if the topic is replaced, or if records were deleted
/// before this broker read them.
pub(super) async fn follow(service: &Service) {
    let mut images = service.broker.controller().subscribe();
    while images.wait_for(|image| image.topic(LOG_TOPIC).is_some()).await.is_ok() {
        let Some(topic) = topic_id(service) else { continue };
        let followed = Box::pin(follow_topic(service, topic)).await;
        service.state().restore(Store::default());
        if let Err(error) = followed
            && topic_id(service) == Some(topic)
        {
            warn!(%error, "the ZooKeeper service cannot read {LOG_TOPIC}, and will try again");
            sleep(POLL_TIME).await;
        }
        if topic_id(service) != Some(topic) {
            warn!("{LOG_TOPIC} was deleted, so all ZooKeeper sessions and stored nodes are lost");
        }
    }
}

async fn follow_topic(service: &Service, topic: TopicId) -> Result<(), Error> {
    let options = ConsumerOptions { reset: None, auto_commit: None, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(service.admin.cluster().clone(), options);
    consumer.assign([service.log.clone()]);
    let store = Box::pin(load(service, &mut consumer)).await?;
    consumer.seek(&service.log, Offset(store.zxid()));
    service.state().restore(store);
    while topic_id(service) == Some(topic) {
        for record in consumer.poll(POLL_TIME).await? {
            let decoded = decode(service, &record);
            let mut state = service.state();
            state.log_bytes += record.value.as_ref().map_or(0, |value| value.len());
            match decoded {
                Some(LogRecord::Entry(entry)) => state.apply(record.offset.get(), entry),
                Some(LogRecord::Snapshot(_)) => state.log_bytes = 0,
                None => {}
            }
        }
    }
    Ok(())
}

/// Returns the store on which the remaining records of the log can be replayed.
async fn load(service: &Service, consumer: &mut Consumer) -> Result<Store, Error> {
    let (start, end) = Box::pin(log_bounds(service)).await?;
    if start == Offset::ZERO {
        return Ok(Store::default());
    }
    consumer.seek(&service.log, start);
    while consumer.position(&service.log).is_none_or(|next| next < end) {
        for record in consumer.poll(POLL_TIME).await? {
            if let Some(LogRecord::Snapshot(store)) = decode(service, &record)
                && (start..=record.offset).contains(&Offset(store.zxid()))
            {
                return Ok(store);
            }
        }
    }
    Err(Error::Invalid(format!(
        "the records before offset {start} were deleted without a snapshot. Delete the topic to start with an empty tree"
    )))
}

/// Returns the start and the end of the log. Waits while the log has no leader.
async fn log_bounds(service: &Service) -> Result<(Offset, Offset), Error> {
    let partitions = vec![service.log.clone()];
    loop {
        let all_bounds = service.admin.offset_bounds(&partitions).await?;
        if let Some(log_bounds) =
            all_bounds.get(&service.log).and_then(|one| one.start.zip(one.end))
        {
            return Ok(log_bounds);
        }
        sleep(TICK).await;
    }
}

/// Decodes a record. All brokers skip one that is invalid, so they still agree.
fn decode(service: &Service, record: &Record) -> Option<LogRecord> {
    let value = record.value.as_deref().unwrap_or_default();
    let workers = &service.broker.platform().workers;
    let decode = || serde_json::from_slice::<LogRecord>(value);
    let decoded = workers.block_in_place_if(value.len() > LARGE_RECORD_BYTES, decode);
    let offset = record.offset.get();
    decoded.inspect_err(|error| warn!(offset, %error, "skipping a record of {LOG_TOPIC}")).ok()
}

fn topic_id(service: &Service) -> Option<TopicId> {
    service.broker.image().topic(LOG_TOPIC).map(|topic| topic.id)
}

/// Creates the ACL of the log when the service starts. Restores it, and the settings of the topic,
/// whenever they have been changed.
pub(super) async fn protect(service: &Service) {
    let mut images = service.broker.controller().subscribe();
    loop {
        if let Err(Failure::Unavailable(reason)) = service.protect_log().await {
            warn!(reason, "the ZooKeeper service accepts no clients, and will try again");
            sleep(REQUEST_TIME).await;
        } else if let Err(error) = Box::pin(service.restore_log_settings()).await {
            warn!(%error, "the ZooKeeper service cannot restore the settings of {LOG_TOPIC}, and will try again");
            sleep(REQUEST_TIME).await;
        } else if images.changed().await.is_err() {
            return;
        }
    }
}

/// Ends the sessions that have timed out, whichever broker they were connected to.
pub(super) async fn expire_sessions(service: &Service) {
    let mut expiry = Expiry::default();
    loop {
        sleep(TICK).await;
        let due = expiry.due(&service.state().store, service.broker.platform().clock.instant());
        if due.is_empty() {
            continue;
        }
        // No client can renew its session while the log is unavailable, so all sessions get their
        // full timeout again.
        if service.submit(Command::Sync, PROBE_TIME).await.is_err() {
            expiry = Expiry::default();
            continue;
        }
        // A command that fails is due again at the next tick.
        let ending: Vec<_> = due.into_iter().map(|end| service.submit(end, REQUEST_TIME)).collect();
        join_all(ending).await;
    }
}

/// Writes a snapshot whenever the log has outgrown the store, and deletes the records that it
/// replaces.
pub(super) async fn truncate_log(service: &Service) {
    loop {
        sleep(TICK).await;
        let Some(store) = due_snapshot(service) else { continue };
        if let Err(error) = Box::pin(write_snapshot(service, store)).await {
            warn!(%error, "the ZooKeeper service cannot shorten {LOG_TOPIC}, and will try again");
            sleep(REQUEST_TIME).await;
        }
    }
}

fn due_snapshot(service: &Service) -> Option<Store> {
    let mut state = service.state();
    let interval = SNAPSHOT_INTERVAL_BYTES.max(state.store.bytes().saturating_mul(2));
    let is_due = std::mem::take(&mut state.wrote_last) && state.log_bytes > interval;
    is_due.then(|| state.store.clone())
}

async fn write_snapshot(service: &Service, store: Store) -> Result<(), Error> {
    let before = BTreeMap::from([(service.log.clone(), Some(Offset(store.zxid())))]);
    let workers = &service.broker.platform().workers;
    let value = workers.block_in_place_if(true, || encode(&LogRecord::Snapshot(store)));
    service.append(value).await?;
    sleep(DELETION_DELAY).await;
    service.admin.delete_records(&before).await.and_then(all)
}
