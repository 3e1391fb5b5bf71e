//! The rule for when a remote segment is due. Each remote segment costs a request, so a quiet
//! partition waits until its records are old.

use std::time::Duration;

/// The size at which a remote segment is due after an hour.
const SMALL_SEGMENT_BYTES: u64 = 1 << 20;

const HOUR: Duration = Duration::from_secs(3_600);

/// The records that are [ready](super::Upload) for an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingRecords {
    /// Their size.
    pub bytes: u64,
    /// The time for which the oldest one has waited.
    pub age: Duration,
    /// Set if local retention or a full disk waits for them: the time after which that makes a
    /// remote segment due.
    pub awaited_in: Option<Duration>,
}

impl PendingRecords {
    /// The age at which a remote segment of any size is due.
    pub const AGE_MAX: Duration = Duration::from_secs(86_400);

    /// Returns the time until a remote segment is due, unless more records arrive. `object_bytes`
    /// is the size of a full remote segment.
    pub fn wait(&self, object_bytes: u64) -> Duration {
        let age_max = match self.bytes {
            bytes if bytes >= object_bytes => Duration::ZERO,
            SMALL_SEGMENT_BYTES.. => HOUR,
            _ => Self::AGE_MAX,
        };
        age_max.saturating_sub(self.age).min(self.awaited_in.unwrap_or(Duration::MAX))
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{Offset, TimestampMs};

    use super::*;
    use crate::partition::tests::led;
    use crate::partition::{
        LocalRetention, OffloadReason, RetentionContext, RetentionPolicy, Tier,
    };

    #[test]
    fn local_retention_stays_due_while_it_waits_for_an_upload() {
        let policy = RetentionPolicy {
            local_retention: Some(LocalRetention { ms: Some(100), bytes: None }),
            ..RetentionPolicy::default()
        };
        let at = |ms| RetentionContext {
            policy,
            wall_time: Some(TimestampMs(ms)),
            ..RetentionContext::default()
        };
        let mut partition = led(3);
        assert_eq!(partition.next_offload(&at(50)), Some(TimestampMs(100)));
        assert_eq!(
            partition.offload(OffloadReason::Retention, &at(200), Offset(i64::MAX)).removed,
            Offset::ZERO..Offset::ZERO
        );
        assert!(partition.tier().is_some_and(Tier::is_awaited));
        assert_eq!(partition.next_offload(&at(200)), Some(TimestampMs(0)));
    }

    #[test]
    fn a_remote_segment_is_due_when_it_is_full_old_or_awaited() {
        for (bytes, age, awaited_in, wait) in [
            (32 << 20, 0, None, 0),
            (1 << 20, 600, None, 3_000),
            (1 << 20, 3_600, None, 0),
            (100, 3_600, None, 82_800),
            (100, 90_000, None, 0),
            (100, 0, Some(0), 0),
            (100, 0, Some(30), 30),
            (32 << 20, 0, Some(30), 0),
        ] {
            let age = Duration::from_secs(age);
            let awaited_in = awaited_in.map(Duration::from_secs);
            let pending = PendingRecords { bytes, age, awaited_in };
            assert_eq!(pending.wait(32 << 20).as_secs(), wait, "{pending:?}");
        }
    }
}
