//! The progress of a partition's uploads: gathers the facts for the engine's [rule](PendingRecords)
//! of when a remote segment is due.

use std::io;
use std::time::Duration;

use config::TopicConfig;
use engine::partition::{PendingRecords, Seek, Upload};
use parking_lot::Mutex;
use protocol::ids::{LeaderEpoch, Offset};
use tokio::time::Instant;

use super::is_uploaded;
use super::repairs::FollowerRepair;
use crate::logs::Partitions;
use crate::logs::hosted::HostedPartition;

/// The pause after records could not be read. The scrubber may repair them meanwhile.
const READ_PAUSE: Duration = Duration::from_secs(5);

/// The pause between two small remote segments that a deletion waits for, unless retention is
/// checked more often. Without it, a stream of records with old timestamps would cause a PUT after
/// each commit.
const AWAITED_PAUSE: Duration = Duration::from_secs(30);

/// The pause after a seek that has found nothing. Consumers of a missing remote segment retry
/// without end.
const SEEK_PAUSE: Duration = Duration::from_secs(10);

/// The time for which a confirmation allows offloads. It must last until the next pass of retention
/// or of disk pressure.
const CONFIRMATION_VALIDITY: Duration = Duration::from_secs(30);

/// The state that a leader keeps between two examinations. A follower has it only during a repair.
/// No other lock is taken under this one.
#[derive(Debug, Default)]
pub(in crate::logs) struct UploadProgress(Mutex<Option<Box<ProgressState>>>);

#[derive(Clone, Copy, Debug, Default)]
struct ProgressState {
    first_seen: Option<FirstSeen>,
    /// The first pending offset in a leader epoch, and its position in its segment.
    position: Option<((LeaderEpoch, Offset), u64)>,
    /// The size of the records that the store lacks.
    lag_bytes: u64,
    /// The last failure to read records.
    failed_at: Option<Instant>,
    /// The time of the last small upload that a deletion has waited for.
    expedited_at: Option<Instant>,
    /// The remote segments that a reader has last waited for.
    seek: Option<Seek>,
    /// The last seek that has found nothing.
    seek_failed_at: Option<Instant>,
    /// The offset up to which an offload waits for confirmed remote segments.
    confirmation_target: Offset,
    confirmation: Option<Confirmation>,
    /// The last full copy of a compacted log for the sake of `max.compaction.lag.ms`.
    copied_at: Option<Instant>,
    follower_repair: Option<FollowerRepair>,
}

/// The remote segments from the local start up to `end`, which a leader has read back intact, one
/// after the other.
#[derive(Clone, Copy, Debug)]
struct Confirmation {
    epoch: LeaderEpoch,
    end: Offset,
    /// The time at which it has read the last one.
    at: Instant,
}

/// The moment at which the oldest pending record was first seen.
#[derive(Clone, Copy, Debug)]
struct FirstSeen {
    epoch: LeaderEpoch,
    /// The end of the records that were pending then.
    up_to: Offset,
    at: Instant,
    /// The age that they already had.
    age: Duration,
}

/// The result of an examination.
#[derive(Clone, Copy, Debug)]
pub(super) enum UploadDecision {
    /// No remote segment is due before the partition changes.
    Nothing,
    /// No remote segment is due for this long, unless the partition changes.
    Wait(Duration),
    /// A remote segment is due. All records of the upload together have these bytes.
    Due { upload: Upload, bytes: u64 },
}

impl UploadProgress {
    /// Drops the state of a replica that uploads nothing, unless it waits for a repair.
    pub(super) fn forget(&self) {
        self.0.lock().take_if(|state| state.follower_repair.is_none());
    }

    pub(super) fn record_failed_read(&self) {
        self.with(|state| state.failed_at = Some(Instant::now()));
    }

    pub(super) fn record_expedited_upload(&self) {
        self.with(|state| state.expedited_at = Some(Instant::now()));
    }

    /// Records the remote segments that a reader needs. Returns false if a seek has just failed.
    pub(super) fn want_seek(&self, seek: Seek) -> bool {
        self.with(|state| {
            state.seek = Some(seek);
            remaining_of(SEEK_PAUSE, state.seek_failed_at).is_zero()
        })
    }

    pub(super) fn take_seek(&self) -> Option<Seek> {
        self.with(|state| state.seek.take())
    }

    pub(super) fn record_failed_seek(&self) {
        self.with(|state| state.seek_failed_at = Some(Instant::now()));
    }

    pub(super) fn set_confirmation_target(&self, target: Offset) {
        self.with(|state| state.confirmation_target = target);
    }

    pub(super) fn confirmation_target(&self) -> Offset {
        self.with(|state| state.confirmation_target)
    }

    pub(super) fn record_confirmed(&self, epoch: LeaderEpoch, end: Offset) {
        self.with(|state| {
            state.confirmation = Some(Confirmation { epoch, end, at: Instant::now() })
        });
    }

    /// Returns the offset up to which the leader of `epoch` has recently read its remote segments
    /// back. Returns 0 if the confirmation has expired, because an object may have been lost since.
    pub(super) fn confirmed_end(&self, epoch: LeaderEpoch) -> Offset {
        let confirmation = self.0.lock().as_ref().and_then(|state| state.confirmation);
        if let Some(confirmation) = confirmation
            && confirmation.epoch == epoch
            && confirmation.at.elapsed() < CONFIRMATION_VALIDITY
        {
            return confirmation.end;
        }
        Offset::ZERO
    }

    pub(super) fn follower_repair(&self) -> Option<FollowerRepair> {
        self.0.lock().as_ref()?.follower_repair
    }

    pub(super) fn set_follower_repair(&self, progress: Option<FollowerRepair>) {
        // Most followers never need to allocate the state.
        if self.follower_repair() != progress {
            self.with(|state| state.follower_repair = progress);
        }
    }

    fn with<T>(&self, work: impl FnOnce(&mut ProgressState) -> T) -> T {
        let mut state = self.0.lock();
        work(state.get_or_insert_default().as_mut())
    }
}

/// Returns the remainder of a pause, if one has begun.
fn remaining_of(pause: Duration, began: Option<Instant>) -> Duration {
    began.map_or(Duration::ZERO, |began| pause.saturating_sub(began.elapsed()))
}

impl HostedPartition {
    /// Returns the size of the records that wait for their upload, if this broker leads the
    /// partition.
    pub fn upload_lag_bytes(&self) -> u64 {
        self.upload.0.lock().as_ref().map_or(0, |state| state.lag_bytes)
    }
}

impl Partitions {
    /// Decides whether a remote segment is due. Blocks, but reads files only for new pending
    /// records and for a remote segment that may be due.
    pub(super) fn examine_upload(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
    ) -> UploadDecision {
        let pause = remaining_of(READ_PAUSE, hosted.upload.with(|state| state.failed_at));
        if !pause.is_zero() {
            return UploadDecision::Wait(pause);
        }
        if !self.dirs[hosted.log_dir()].is_responsive() {
            return UploadDecision::Wait(READ_PAUSE);
        }
        let decision =
            self.decide_upload(hosted, config).unwrap_or(UploadDecision::Wait(READ_PAUSE));
        let Some(until_full_copy) = self.purge_obsolete_values(hosted, config) else {
            return decision;
        };
        match decision {
            // A full copy has just begun, which makes the decision outdated.
            _ if until_full_copy.is_zero() => UploadDecision::Wait(Duration::ZERO),
            UploadDecision::Nothing => UploadDecision::Wait(until_full_copy),
            UploadDecision::Wait(until_due) => UploadDecision::Wait(until_due.min(until_full_copy)),
            UploadDecision::Due { .. } => decision,
        }
    }

    /// Copies a compacted log again if its remote segments have values that the cleaner has
    /// removed, at most once in `max.compaction.lag.ms`. Returns the time until that copy, if it
    /// needs one.
    fn purge_obsolete_values(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
    ) -> Option<Duration> {
        if !config.cleanup_policy.compact
            || config.max_compaction_lag_ms == i64::MAX
            || !self.backs_up(hosted, config)
        {
            return None;
        }
        let mut partition = hosted.lock_briefly().ok()?;
        let state = hosted.upload.with(|state| *state);
        let stored_bytes =
            partition.tier().filter(|tier| !tier.is_copying())?.log().generation.bytes;
        if stored_bytes == 0 || stored_bytes + state.lag_bytes <= partition.log().size_bytes() {
            return None;
        }
        let lag_max = Duration::from_millis(config.max_compaction_lag_ms.unsigned_abs());
        let wait = remaining_of(lag_max.max(self.config().remote.backup_interval), state.copied_at);
        if wait.is_zero() {
            partition.replace_remote_segments();
            hosted.upload.with(|state| state.copied_at = Some(Instant::now()));
        }
        // The limit prevents an overflow when the wait is added to the current time.
        Some(wait.min(PendingRecords::AGE_MAX))
    }

    fn decide_upload(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
    ) -> io::Result<UploadDecision> {
        let mut partition =
            hosted.lock_briefly().map_err(|code| io::Error::other(code.to_string()))?;
        if config.cleanup_policy.compact && self.backs_up(hosted, config) {
            partition.untracked_mut().plan_full_copy();
        }
        let Some(upload) =
            partition.next_upload().filter(|_| is_uploaded(&hosted.id.topic, config))
        else {
            hosted.upload.with(|state| state.lag_bytes = 0);
            return Ok(UploadDecision::Nothing);
        };
        let Upload { epoch, from, up_to, .. } = upload;
        let state = hosted.upload.with(|state| *state);
        let first_seen = state.first_seen.filter(|first_seen| first_seen.epoch == epoch);
        let log = partition.log();
        let size = log.size_bytes();
        let uploaded_prefix = log.prefix(from);
        let uploadable_prefix = log.prefix(up_to);
        // A new leader does not know when the pending records arrived, so it estimates their age
        // from their timestamps. Later it uses its own clock, because producers choose the
        // timestamps.
        let inherited = first_seen.is_none().then(|| log.first_unread(from, up_to));
        drop(partition);

        let position = match state.position {
            // The cached position is invalid in a compacted log, whose batches move.
            Some((cached_for, position)) if cached_for == (epoch, from) && !upload.is_compacted => {
                position
            }
            // An error is ignored here, because the upload's read gets it too, and reports it.
            _ => uploaded_prefix.position().unwrap_or(0),
        };
        let first_seen = match first_seen {
            Some(first_seen) if from < first_seen.up_to => first_seen,
            // All records that were pending then are uploaded, or this leader has not seen any yet.
            _ => {
                let oldest = inherited.and_then(|search| search.run().ok().flatten());
                let age_ms = match (self.node.peers.trusted_wall_time(), oldest) {
                    (Some(now), Some(oldest)) => now.get().saturating_sub(oldest.timestamp.get()),
                    _ => 0,
                };
                let age = Duration::from_millis(age_ms.max(0).unsigned_abs());
                FirstSeen { epoch, up_to, at: Instant::now(), age }
            }
        };
        let start_position = uploaded_prefix.whole_bytes + position;
        let lag_bytes = size.saturating_sub(start_position);
        hosted.upload.with(|state| {
            state.first_seen = Some(first_seen);
            state.position = Some(((epoch, from), position));
            state.lag_bytes = lag_bytes;
        });

        let settings = self.config();
        let awaited_pause = AWAITED_PAUSE.min(settings.log.retention_check_interval);
        let wait_for = |bytes| {
            let age = first_seen.age.saturating_add(first_seen.at.elapsed());
            let awaited_in =
                upload.is_awaited.then(|| remaining_of(awaited_pause, state.expedited_at));
            let pending = PendingRecords { bytes, age, awaited_in };
            let wait = pending.wait(settings.remote.object_bytes as u64);
            if upload.is_repeated { Duration::ZERO } else { wait }
        };
        if !wait_for(lag_bytes).is_zero() {
            return Ok(UploadDecision::Wait(wait_for(lag_bytes)));
        }
        // An open transaction or a slow follower may hold back most of the lag.
        let end_position = uploadable_prefix
            .position()
            .map_or(size, |position| uploadable_prefix.whole_bytes + position);
        let bytes = end_position.saturating_sub(start_position);
        let wait = wait_for(bytes);
        if !wait.is_zero() {
            return Ok(UploadDecision::Wait(wait));
        }
        Ok(UploadDecision::Due { upload, bytes })
    }
}
