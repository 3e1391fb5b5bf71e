//! The name of a backup. It has all that listings, expiry and the choice of a backup need.
//!
//! ```text
//! backups/<cluster id>/<backup generation>_<series>_<time>_<kind>
//! ```

use protocol::ids::TimestampMs;
use uuid::Uuid;

use crate::metadata::Remote;

/// The beginning of the keys of all backups.
pub const BACKUPS_PREFIX: &str = "backups/";

/// The name of a backup in the store. Later backups of a cluster compare greater.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName {
    /// The number of its backup generation.
    pub backup_generation: u64,
    /// The incremental series of its backup generation.
    pub series: Uuid,
    /// The time at which it was taken.
    pub time: TimestampMs,
    /// Its kind.
    pub kind: BackupKind,
    /// The cluster that has written it.
    pub cluster_id: String,
}

/// The kinds of backups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupKind {
    /// It only announces that a cluster uses the bucket, and cannot be restored.
    Empty,
    /// It may have a part of a transaction, and some partitions or groups may be older than the
    /// others.
    Inconsistent,
    /// It has each transaction completely or not at all, and the records up to its groups'
    /// committed offsets.
    Consistent,
}

impl BackupKind {
    /// Returns the word in keys and in the output of commands.
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::Inconsistent => "inconsistent",
            Self::Consistent => "consistent",
        }
    }
}

impl BackupName {
    /// Returns the key of the object.
    pub fn key(&self) -> String {
        let Self { backup_generation, series, time, kind, cluster_id } = self;
        let series = series.simple();
        let time = time.get();
        let kind = kind.name();
        format!("{BACKUPS_PREFIX}{cluster_id}/{backup_generation:020}_{series}_{time}_{kind}")
    }

    /// Parses a key. Returns `None` unless [`Self::key`] could have returned it.
    pub fn parse(key: &str) -> Option<Self> {
        let (cluster_id, name) = key.strip_prefix(BACKUPS_PREFIX)?.rsplit_once('/')?;
        let [backup_generation, series, time, kind] = Vec::from_iter(name.split('_'))[..] else {
            return None;
        };
        let kinds = [BackupKind::Empty, BackupKind::Inconsistent, BackupKind::Consistent];
        let name = Self {
            backup_generation: backup_generation.parse().ok()?,
            series: Uuid::try_parse(series).ok()?,
            time: TimestampMs(time.parse().ok()?),
            kind: kinds.into_iter().find(|candidate| candidate.name() == kind)?,
            cluster_id: cluster_id.into(),
        };
        (name.key() == key).then_some(name)
    }

    /// Returns whether the metadata has its backup generation. Otherwise it is *foreign*. The
    /// cluster id does not matter: a copy of the disks has the same one, and a claimed backup has
    /// another.
    pub fn is_own(&self, remote: &Remote) -> bool {
        remote.has_begun(self.series, self.backup_generation)
    }
}
