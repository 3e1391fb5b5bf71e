//! The dead letters that are too large for their topic. They wait while the others pass, and are
//! not built again until a setting changes.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;

use super::Queues;
use super::dead_letter_batch::{Excess, SizeLimits};
use super::partition::SharePartition;

/// The interval at which waiting dead letters count as a failed attempt, and look for changes that
/// the metadata does not announce.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The oversized dead letters of a share-partition. They count as held, which limits their number.
#[derive(Debug, Default)]
pub(super) struct Oversized {
    by_offset: BTreeMap<i64, Excess>,
    /// The limits under which they do not fit.
    size_limits: Option<SizeLimits>,
    /// The time of the next check, while there are any.
    pub(super) check_at: Option<Instant>,
}

impl Oversized {
    pub(super) fn contains(&self, offset: i64) -> bool {
        self.by_offset.contains_key(&offset)
    }

    /// Sets a dead letter aside.
    pub(super) fn add(
        &mut self,
        queues: &Queues,
        share: &SharePartition,
        offset: i64,
        reason: (Excess, SizeLimits),
    ) {
        let (excess @ (bytes, (setting, limit)), size_limits) = reason;
        warn!(group = %share.key.group, partition = %share.hosted.id, offset, bytes, setting, limit, "a dead letter is too large for its topic, and waits");
        share.metrics.dead_letter_failures.increment();
        self.set_limits(Some(size_limits));
        self.by_offset.insert(offset, excess);
        self.check_at.get_or_insert_with(|| Instant::now() + CHECK_INTERVAL);
        self.update_description(queues, share);
    }

    /// Releases the dead letters that may fit now: all of them after a change of the limits, and
    /// those whose records were deleted.
    pub(super) fn recheck(&mut self, queues: &Queues, share: &SharePartition) {
        let Some(check_at) = self.check_at else { return };
        let image = queues.node.image();
        let group = queues.node.resolve_group(&image, &share.key.group);
        let name = group.dead_letters(&queues.node.config()).ok().flatten();
        let topic = name.map(|name| queues.partitions.resolve_topic(&image, &name));
        self.set_limits(topic.map(|topic| SizeLimits::new(&group, &topic)));
        if let Ok(offsets) = share.check_leader() {
            self.by_offset = self.by_offset.split_off(&offsets.start.get());
        }
        if self.by_offset.is_empty() {
            self.check_at = None;
        } else if check_at <= Instant::now() {
            share.metrics.dead_letter_failures.increment();
            self.check_at = Some(Instant::now() + CHECK_INTERVAL);
        }
        self.update_description(queues, share);
    }

    fn set_limits(&mut self, size_limits: Option<SizeLimits>) {
        if std::mem::replace(&mut self.size_limits, size_limits) != size_limits {
            self.by_offset.clear();
        }
    }

    /// Names the largest dead letter, so that one change of the limit is enough.
    fn update_description(&self, queues: &Queues, share: &SharePartition) {
        let largest = self.by_offset.iter().max_by_key(|(_, (bytes, _))| *bytes);
        if let Some((offset, (bytes, (setting, limit)))) = largest {
            let reason = format!(
                "that of offset {offset} has {bytes} bytes, but the dead letter topic has {setting}={limit}"
            );
            let now = queues.node.platform.clock.instant();
            queues.failures.record_failed_write(share, &reason, now);
        } else {
            queues.failures.end_failed_writes(share);
        }
        let description = largest.map(|(offset, (bytes, (setting, limit)))| {
            let others = match self.by_offset.len() {
                1 => String::new(),
                count => format!(" It is the largest of {count} such records."),
            };
            format!(
                "The dead letter of offset {offset} has {bytes} bytes, but its topic has {setting}={limit}.{others} Raise that limit, or set errors.deadletterqueue.on.failure=drop to write the dead letter without its content."
            )
        });
        share.with(|state| state.oversized_dead_letters = description);
    }
}
