//! The clean shutdown marker: `.kafka_cleanshutdown`, `{"version":0,"brokerEpoch":14}`.
//!
//! The marker exists only if the broker closed every log of the dir, and nothing has opened the dir
//! since. If it exists, startup trusts the files; otherwise it runs recovery. Recovery is always
//! safe, so an unreadable marker counts as missing.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::checkpoint::{read_if_exists, replace};
use crate::disk::{AnyDisk, Disk};

pub(super) const FILE_NAME: &str = ".kafka_cleanshutdown";
const VERSION: i32 = 0;

/// The way in which the previous broker process stopped using a log dir.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastShutdown {
    /// All logs were closed and synced.
    Clean {
        /// The broker epoch at the time of the shutdown. The broker stores it only because Kafka's
        /// file format includes it (KIP-966), and does not use it.
        broker_epoch: i64,
    },
    /// The broker crashed, the dir is new, or the marker is unreadable: the logs need recovery.
    Unclean,
}

#[derive(Serialize, Deserialize)]
struct Marker {
    version: i32,
    #[serde(rename = "brokerEpoch")]
    broker_epoch: i64,
}

impl LastShutdown {
    /// Returns whether the logs can be opened without recovery.
    pub fn is_clean(self) -> bool {
        matches!(self, Self::Clean { .. })
    }

    /// Reads the marker and removes it durably.
    pub(super) fn consume(disk: &AnyDisk, log_dir: &Path) -> io::Result<Self> {
        let path = log_dir.join(FILE_NAME);
        let Some(content) = read_if_exists(disk, &path)? else { return Ok(Self::Unclean) };
        disk.remove_file(&path)?;
        disk.sync_dir(log_dir)?;
        Ok(Self::parse(&content))
    }

    /// Writes the marker durably.
    pub(super) fn mark(disk: &AnyDisk, log_dir: &Path, broker_epoch: i64) -> io::Result<()> {
        let marker = serde_json::to_vec(&Marker { version: VERSION, broker_epoch })?;
        replace(disk, log_dir, FILE_NAME, &marker)
    }

    fn parse(content: &[u8]) -> Self {
        match serde_json::from_slice(content) {
            Ok(Marker { version: VERSION, broker_epoch }) => Self::Clean { broker_epoch },
            _ => Self::Unclean,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemDisk;

    #[test]
    fn a_marker_is_valid_once_and_has_kafkas_format() {
        let disk = MemDisk::new();
        let dir = Path::new("/data");
        disk.create_dir(dir).expect("the disk has space");
        assert_eq!(
            LastShutdown::consume(&disk.any(), dir).expect("no fault"),
            LastShutdown::Unclean
        );
        LastShutdown::mark(&disk.any(), dir, 14).expect("the disk has space");
        let text =
            read_if_exists(&disk.any(), &dir.join(FILE_NAME)).expect("no fault").expect("there");
        assert_eq!(text, br#"{"version":0,"brokerEpoch":14}"#);
        let clean = LastShutdown::Clean { broker_epoch: 14 };
        assert_eq!(LastShutdown::consume(&disk.any(), dir).expect("no fault"), clean);
        disk.crash(1);
        let again = LastShutdown::consume(&disk.any(), dir).expect("no fault");
        assert_eq!(again, LastShutdown::Unclean, "a crash while loading is unclean");
    }

    #[test]
    fn invalid_markers_are_unclean_and_unknown_fields_are_ignored() {
        for text in
            ["", "{", "null", r#"{"version":1,"brokerEpoch":14}"#, r#"{"version":0}"#, "\0\0\0\0"]
        {
            assert_eq!(LastShutdown::parse(text.as_bytes()), LastShutdown::Unclean, "{text:?}");
        }
        let more = br#"{"version":0,"brokerEpoch":3,"reason":"upgrade"}"#;
        assert_eq!(LastShutdown::parse(more), LastShutdown::Clean { broker_epoch: 3 });
    }
}
