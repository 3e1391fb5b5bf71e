//! The state of the brokers' object stores, for `cluster health` and `doctor`.

use std::fmt;
use std::ops::Range;

use client::admin::Admin;
use client::warnings::Store;
use futures::future::join_all;
use protocol::extension::{DescribeStore, DescribeUploads};

use super::snapshot::ClusterSnapshot;

/// The first records of a partition that neither its leader nor an intact object has.
#[derive(Debug)]
pub(crate) struct LostRecords {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) log_start: i64,
    pub(crate) offsets: Range<i64>,
}

impl fmt::Display for LostRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic, partition, offsets, .. } = self;
        write!(
            f,
            "the offsets {} to {} of {topic}-{partition} are missing or damaged in the store",
            offsets.start,
            offsets.end - 1
        )
    }
}

/// Returns the stores of the brokers that answer. Other checks report those that do not.
pub(crate) async fn describe(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Store> {
    let requests = snapshot.responding().map(async |one| {
        let state = admin.ask(one.id, &DescribeStore {}, "describe the object store").await.ok()?;
        Some(Store { broker: one.id, state })
    });
    join_all(requests).await.into_iter().flatten().collect()
}

/// Asks the leaders for their lost records, if a broker knows of damage.
pub(crate) async fn lost_records(admin: &Admin, stores: &[Store]) -> Vec<LostRecords> {
    let mut lost = Vec::new();
    for store in stores
        .iter()
        .filter(|store| store.state.as_ref().is_some_and(|state| state.damaged_partitions > 0))
    {
        let led =
            admin.ask(store.broker, &DescribeUploads::default(), "describe the uploads").await;
        for uploads in led.unwrap_or_default() {
            if let Some((first, end)) = uploads.lost_start.zip(uploads.lost_end) {
                lost.push(LostRecords {
                    topic: uploads.topic,
                    partition: uploads.partition,
                    log_start: uploads.start,
                    offsets: first..end,
                });
            }
        }
    }
    lost
}
