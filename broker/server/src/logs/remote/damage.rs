//! Checks of the objects in the store, and reports of their damage
//! (docs/internals/damaged-objects.md).

use std::time::Duration;

use engine::controller::{ApiError, ReportDamage};
use engine::metadata::{DamagedItem, Image, RemoteOffsetRange};
use platform::{Store, StoreError, StoreErrorKind, Workers};
use storage::remote::{
    IncrementalSegmentName, RemoteSegmentError, RemoteSegmentIndex, RemoteSegmentName,
};
use tracing::{error, warn};

use crate::logs::Partitions;

/// The maximum number of items in one request to the controller.
const ITEMS_MAX: usize = 1_000;

/// The timeout of that request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of items that one report names in the log.
const LOGGED_MAX: usize = 20;

/// An object with records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObjectName {
    RemoteSegment(RemoteSegmentName),
    IncrementalSegment(IncrementalSegmentName),
}

/// The result of reading an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Integrity {
    Intact,
    /// It is missing or has changed, as this phrase says.
    Damaged(String),
}

impl ObjectName {
    pub(crate) fn parse(key: &str) -> Option<Self> {
        RemoteSegmentName::parse(key)
            .map(Self::RemoteSegment)
            .or_else(|| IncrementalSegmentName::parse(key).map(Self::IncrementalSegment))
    }

    pub(crate) fn key(&self) -> String {
        match self {
            Self::RemoteSegment(name) => name.key(),
            Self::IncrementalSegment(name) => name.key(),
        }
    }

    /// Returns its length, without the index of a remote segment.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::RemoteSegment(name) => name.remote_segment.bytes,
            Self::IncrementalSegment(name) => name.bytes,
        }
    }

    /// Returns whether the intact object can have this length.
    pub(crate) fn allows_length(&self, length: u64) -> bool {
        match self {
            Self::RemoteSegment(name) => RemoteSegmentIndex::allows_length(name, length),
            Self::IncrementalSegment(name) => length == name.bytes,
        }
    }

    /// Reads the whole object with one request, and checks its length and its checksum. An error
    /// leaves its state unknown.
    pub(crate) async fn verify(
        self,
        store: &dyn Store,
        workers: &Workers,
    ) -> Result<Integrity, StoreError> {
        let length_max = match &self {
            Self::RemoteSegment(name) => {
                name.remote_segment.bytes + RemoteSegmentIndex::bytes_max(name)
            }
            Self::IncrementalSegment(name) => name.bytes,
        };
        let key = self.key();
        // The additional byte shows an object that is too long.
        let object = match store.get(&key, 0..length_max.saturating_add(1)).await {
            Ok(object) => object,
            Err(error) if error.kind == StoreErrorKind::NotFound => {
                return Ok(Integrity::Damaged("the object does not exist".to_owned()));
            }
            Err(error) => return Err(error),
        };
        let verify = move || match &self {
            Self::RemoteSegment(name) => RemoteSegmentIndex::verify(name, &object),
            Self::IncrementalSegment(name) => name.verify(&object),
        };
        let reason = match workers.run(verify).await {
            Ok(Ok(())) => return Ok(Integrity::Intact),
            Ok(Err(unsupported @ RemoteSegmentError::Unsupported { .. })) => {
                unsupported.to_string()
            }
            Ok(Err(damage)) => return Ok(Integrity::Damaged(damage.to_string())),
            Err(panic) => panic.to_string(),
        };
        Err(StoreError {
            kind: StoreErrorKind::Refused,
            message: format!("cannot check {key}: {reason}"),
        })
    }
}

impl Partitions {
    /// Commits a damage report to the metadata, where leaders and the backup coordinator act on it.
    /// Logs the damage that is new.
    pub(crate) async fn report_damage(&self, report: ReportDamage) -> Result<(), ApiError> {
        let image = self.image();
        let mut found = report.found;
        found.retain(|item| !image.remote().damage().contains(item));
        for item in found.iter().take(LOGGED_MAX) {
            log_damage(&image, item, found.len());
        }
        let controller = &self.node.controller;
        for items in found.chunks(ITEMS_MAX) {
            let request = ReportDamage { found: items.to_vec(), cleared: Vec::new() };
            controller.submit_within(request, REQUEST_TIMEOUT).await??;
        }
        for items in report.cleared.chunks(ITEMS_MAX) {
            let request = ReportDamage { found: Vec::new(), cleared: items.to_vec() };
            controller.submit_within(request, REQUEST_TIMEOUT).await??;
        }
        Ok(())
    }
}

fn log_damage(image: &Image, item: &DamagedItem, items: usize) {
    let RemoteOffsetRange { partition: key, epoch_range } = match item {
        DamagedItem::RemoteSegments(range) => *range,
        DamagedItem::Object(object) => {
            warn!(%object, items, "an object of a backup is missing or damaged; the next backup does not need it");
            return;
        }
    };
    let topic = image.topics().by_id(key.0).map_or("(deleted)", |topic| topic.name.as_str());
    error!(
        partition = %format_args!("{topic}-{}", key.1), from = %epoch_range.first, to = %epoch_range.end, prefix = %RemoteSegmentName::prefix(key), items,
        "records are missing or damaged in the object store. A replica that still has them uploads them again; otherwise \
         `sapwood doctor` names the remedy. Check that nothing else deletes or changes objects there"
    );
}
