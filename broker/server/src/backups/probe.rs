//! The probe: a test object shows whether this broker may write, list, read and delete.

use std::time::Duration;

use bytes::Bytes;
use platform::{Pages, Retries, Store, StoreError};
use tokio::time::timeout;

use super::Backups;
use super::bucket_of;
use crate::logs::remote::bucket::Bucket;

const PREFIX: &str = "probes/";
const CONTENT: &[u8] = b"sapwood doctor wrote this object. You may delete it.\n";

/// The time for all steps. A request to a store may take minutes, and the client would not wait for
/// that.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a message for each step that has failed.
pub(crate) async fn run(backups: &Backups) -> Vec<String> {
    let Some(bucket) = bucket_of(backups) else {
        return vec!["this broker has no object store; set remote.store.url".to_owned()];
    };
    let key =
        format!("{PREFIX}{}-{}", backups.node.id, backups.node.platform.random.uuid().simple());
    let mut failures = Vec::new();
    let has_ended =
        timeout(PROBE_TIMEOUT, try_each_request(bucket, &key, &mut failures)).await.is_ok();
    if !has_ended {
        failures.push(format!(
            "the store has not responded within {} s; check remote.store.endpoint and the network, or the directory's mount",
            PROBE_TIMEOUT.as_secs()
        ));
    }
    failures
}

async fn try_each_request(bucket: &Bucket, key: &str, failures: &mut Vec<String>) {
    let is_written = !bucket.is_read_only()
        && record_failure(bucket.put(key, vec![Bytes::from_static(CONTENT)]).await, failures)
            .is_some();
    let listed =
        record_failure(Pages::new(bucket, PREFIX, Retries::NONE).collect().await, failures);
    if !is_written {
        return;
    }
    if listed.is_some_and(|objects| objects.iter().all(|object| object.key != key)) {
        failures.push(format!(
            "the listing lacks the new object {key}; use a store that lists each completed write, and mount a directory without lookup caches"
        ));
    }
    let read = record_failure(bucket.get(key, 0..CONTENT.len() as u64).await, failures);
    if read.is_some_and(|bytes| bytes != CONTENT) {
        failures.push(format!(
            "the store has returned other bytes for {key} than it was given; check remote.store.endpoint"
        ));
    }
    record_failure(bucket.delete(key).await, failures);
}

/// Returns the value of a request, or adds its error to `failures`.
fn record_failure<T>(result: Result<T, StoreError>, failures: &mut Vec<String>) -> Option<T> {
    match result {
        Ok(value) => Some(value),
        Err(error) => {
            failures.push(error.message);
            None
        }
    }
}
