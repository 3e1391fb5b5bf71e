//! The end of a lock: an acknowledgement, its expiry, or the end of the member's session.

use std::ops::Range;

use protocol::ErrorCode;
use protocol::messages::share::AcknowledgementBatch;

use super::{ALL, AbandonedRange, Cause, Outcome, Slot, Window};
use crate::machine::{ApiError, Instant};

/// The types of acknowledgements.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

impl Window {
    /// Applies all of a member's acknowledgements, or none. `may_renew` is true if the request may
    /// renew locks (KIP-1222).
    pub fn acknowledge(
        &mut self,
        member: &str,
        now: Instant,
        batches: &[AcknowledgementBatch],
        may_renew: bool,
    ) -> Result<(), ApiError> {
        let ranges = Self::check_acknowledgements(batches, may_renew)?;
        self.expire_locks(now);
        let refuse = |reason: &str| Err(ApiError::new(ErrorCode::InvalidRecordState, reason));
        for (offsets, kind) in &ranges {
            let is_own = |(_, slot): &(_, &Slot)| matches!(slot, Slot::Held(_, holder, _) if **holder == *member);
            let own: i64 = self
                .locks(offsets.clone())
                .filter(is_own)
                .map(|(range, _)| range.end - range.start)
                .sum();
            // Kafka ignores the records below the start offset too.
            if own < offsets.end - offsets.start.max(self.start) {
                return refuse("The member does not hold the record. Its lock may have expired.");
            } else if *kind == RENEW && !self.settings.allows_renewal {
                return refuse("The group has share.renew.acknowledge.enable=false.");
            }
        }
        for (offsets, kind) in ranges {
            let records = match kind {
                RELEASE => self.release(offsets, now, |_, _| true),
                _ => self.change(offsets, |window, slot| {
                    let Slot::Held(count, member, _) = slot.clone() else { return None };
                    Some(match kind {
                        ACCEPT => Slot::Finished(count, Outcome::Acknowledged),
                        REJECT => window.abandoned_slot(count, Cause::Rejected),
                        RENEW => Slot::Held(count, member, now.after(window.settings.lock)),
                        _ => Slot::Finished(count, Outcome::Archived),
                    })
                }),
            };
            self.events.acknowledged[usize::from(kind.unsigned_abs())] += records.unsigned_abs();
        }
        Ok(())
    }

    /// Checks the form of acknowledgements, and returns them as ranges with one type each.
    pub fn check_acknowledgements(
        batches: &[AcknowledgementBatch],
        may_renew: bool,
    ) -> Result<Vec<(Range<i64>, i8)>, ApiError> {
        let mut ranges = Vec::new();
        let mut end = 0;
        let invalid = |reason: &str| Err(ApiError::new(ErrorCode::InvalidRequest, reason));
        for AcknowledgementBatch {
            first_offset: first,
            last_offset: last,
            acknowledge_types: kinds,
        } in batches
        {
            if *first < end || last < first || *last == i64::MAX {
                return invalid("The offsets of acknowledgements must ascend.");
            } else if !kinds
                .iter()
                .all(|kind| (GAP..=if may_renew { RENEW } else { REJECT }).contains(kind))
            {
                return invalid("The type of an acknowledgement is invalid.");
            }
            end = last + 1;
            match kinds[..] {
                [kind] => ranges.push((*first..end, kind)),
                _ if kinds.len() as i64 != end - first => {
                    return invalid("A range needs one type, or one for each offset.");
                }
                _ => {
                    let mut at = *first;
                    for run in kinds.chunk_by(i8::eq) {
                        ranges.push((at..at + run.len() as i64, run[0]));
                        at += run.len() as i64;
                    }
                }
            }
        }
        Ok(ranges)
    }

    /// Releases the records of a member whose session has ended.
    pub fn release_all(&mut self, member: &str, now: Instant) {
        self.release(ALL, now, |holder, _| holder == member);
    }

    pub(super) fn expire_locks(&mut self, now: Instant) {
        if self.next_expiry.is_some_and(|at| at <= now) {
            self.events.lock_timeouts +=
                self.release(ALL, now, |_, until| until <= now).unsigned_abs();
            let ends = self.locks(ALL).filter_map(|(_, slot)| {
                if let Slot::Held(.., until) = slot { Some(*until) } else { None }
            });
            self.next_expiry = ends.min();
        }
    }

    /// Releases the records for whose holder and deadline `is_over` holds. Returns their number.
    /// Every failed delivery ends here, so the backoff and the delivery limit apply to all of them.
    fn release(
        &mut self,
        offsets: Range<i64>,
        now: Instant,
        is_over: impl Fn(&str, Instant) -> bool,
    ) -> i64 {
        let ended = |(offsets, slot): (_, &Slot)| match slot {
            Slot::Held(count, holder, until) if is_over(holder, *until) => Some((offsets, *count)),
            _ => None,
        };
        let cause = Cause::DeliveryLimit;
        let mut released = 0;
        for (offsets, count) in Vec::from_iter(self.locks(offsets).filter_map(ended)) {
            let slot = if count >= self.settings.delivery_limit {
                self.events.abandoned.push(AbandonedRange {
                    offsets: offsets.clone(),
                    count,
                    cause,
                });
                self.abandoned_slot(count, cause)
            } else if self.settings.backoff.is_zero() {
                Slot::Available(count)
            } else {
                Slot::Backoff(count, now)
            };
            released += self.change(offsets, |_, _| Some(slot.clone()));
        }
        self.follow_log_start(self.log_start);
        released
    }
}
