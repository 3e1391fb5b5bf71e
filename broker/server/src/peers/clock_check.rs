//! The clock check: decides whether this node's wall clock can be trusted to tell how old something
//! is.
//!
//! Records, committed offsets, transactional ids and producer ids expire by age. If the clock is
//! ahead, they expire too early. So nothing expires while this node's clock differs by more than
//! `SKEW_MAX` from that of the majority of nodes (counting this one).
//!
//! - One wrong clock among three or five is detected, even if it is the active controller's.
//! - Two nodes that disagree have no majority, and neither trusts its clock.
//! - A single node has nothing to compare with, and trusts its own clock. After a jump forward, it
//!   first waits for a producer's timestamp that agrees, or for `CORRECTION_TIME`.
//!
//! Between comparisons, the majority's time is extrapolated with the monotonic clock, so a jump of
//! the wall clock is detected at once.
//!
//! The readings in a comparison are a few seconds apart. Suppose that a wrong clock is corrected on
//! one node, and just afterwards another node's clock jumps to the same wrong time. The two then
//! seem to agree, although they never did. So a new majority counts only if it is unanimous or has
//! lasted for `SETTLING_TIME`.
//!
//! While its own clock is wrong, a node also timestamps new records and commits with the majority's
//! time (`ClockCheck::correct`): with a timestamp in the past, they would expire at once on a node
//! whose clock is right.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use engine::machine::{Instant, Now};
use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use raft::ClockComparison;

/// The maximum skew of a trusted clock. Synchronized clocks differ by milliseconds, and a delayed
/// message can add seconds.
pub(crate) const SKEW_MAX: Duration = Duration::from_secs(120);

/// The time that it takes for a clock's old readings to drop out of the comparisons after the clock
/// is set.
const SETTLING_TIME: Duration = Duration::from_secs(20);

/// The time that a time service gets to correct the only clock after it has jumped forward. The
/// machine may also have been suspended.
const CORRECTION_TIME: Duration = Duration::from_secs(900);

/// The minimum number of clocks for a unanimous majority, which is trusted without waiting for
/// [`SETTLING_TIME`].
const UNANIMOUS_MIN: usize = 3;

/// Compares this node's wall clock with the clocks of the other nodes.
#[derive(Debug)]
pub struct ClockCheck {
    state: Mutex<State>,
    /// The time of the majority at [`Instant::default`], in milliseconds, or [`NO_MAJORITY`] if it
    /// is unknown. Read with every append.
    majority_began_ms: AtomicI64,
    /// True if the last comparison found that this node's clock is wrong.
    is_wrong: AtomicBool,
    /// A recent time of this node's clock with which a producer's timestamp has agreed, in
    /// milliseconds.
    confirmed_ms: AtomicI64,
}

const NO_MAJORITY: i64 = i64::MIN;

/// A node assumes that it is alone after this many consecutive responses that report no other
/// node's clock. A new active controller has heard from all nodes by then.
const EMPTY_COMPARISONS_MAX: u32 = 5;

#[derive(Clone, Copy, Debug)]
enum State {
    /// The clock has not been compared since the start. `empty_comparisons` counts the consecutive
    /// responses that reported no other clock.
    Unknown { empty_comparisons: u32 },
    /// The broker has no other clock to compare with. The value is the last reading that it
    /// trusted.
    Alone(Now),
    /// The clock was compared.
    Compared(Comparison),
}

#[derive(Clone, Copy, Debug)]
struct Comparison {
    at: Instant,
    /// The time of the majority or, without one, of the clock that differs most from ours.
    others: TimestampMs,
    majority: Majority,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Majority {
    None,
    /// A majority of clocks has agreed since this instant, but some of the readings may be
    /// outdated.
    Since(Instant),
    Settled,
}

/// Two clocks at the same moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Skew {
    pub(crate) ours: TimestampMs,
    pub(crate) others: TimestampMs,
}

impl Skew {
    /// Returns how far our clock is ahead, in milliseconds.
    pub fn ahead_ms(self) -> i64 {
        self.ours.get().saturating_sub(self.others.get())
    }
}

impl Default for ClockCheck {
    fn default() -> Self {
        let state = Mutex::new(State::Unknown { empty_comparisons: 0 });
        let majority_began_ms = AtomicI64::new(NO_MAJORITY);
        Self {
            state,
            majority_began_ms,
            is_wrong: AtomicBool::new(false),
            confirmed_ms: AtomicI64::new(0),
        }
    }
}

impl ClockCheck {
    /// Records the result of a comparison.
    pub(crate) fn record_comparison(&self, now: Now, compared: &ClockComparison) {
        match compared {
            ClockComparison::Alone => self.record_no_readings(now, EMPTY_COMPARISONS_MAX),
            ClockComparison::NoReadings => self.record_no_readings(now, 1),
            ClockComparison::Unanswered => {}
            ClockComparison::Ahead(others) => self.record_offsets(now, others),
        }
    }

    /// Records `times` comparisons that found no other clock. A node that has compared its clock
    /// before keeps the earlier result.
    fn record_no_readings(&self, now: Now, times: u32) {
        let mut state = self.state.lock();
        *state = match *state {
            State::Unknown { empty_comparisons }
                if empty_comparisons + times < EMPTY_COMPARISONS_MAX =>
            {
                State::Unknown { empty_comparisons: empty_comparisons + times }
            }
            State::Alone(last) if self.has_jumped(last, now) => return,
            State::Unknown { .. } | State::Alone(_) => State::Alone(now),
            State::Compared(_) => return,
        };
    }

    /// Records how many milliseconds the other clocks are ahead of ours.
    fn record_offsets(&self, now: Now, others_ahead_ms: &[i64]) {
        let mut all = [others_ahead_ms, &[0]].concat();
        all.sort_unstable();
        let median = all[(all.len() - 1) / 2];
        let agreeing = all.iter().filter(|ahead| is_close(**ahead, median)).count();
        let has_majority = agreeing * 2 > all.len();
        let farthest = || all.iter().copied().max_by_key(|ahead| ahead.unsigned_abs());
        let ahead = if has_majority { median } else { farthest().unwrap_or(median) };
        let others = TimestampMs(now.wall.get().saturating_add(ahead));
        let mut state = self.state.lock();
        let is_unanimous = agreeing == all.len() && agreeing >= UNANIMOUS_MIN;
        let majority =
            if has_majority { state.majority(now, others, is_unanimous) } else { Majority::None };
        *state = State::Compared(Comparison { at: now.instant, others, majority });

        // Timestamps follow the previous majority until a new one has settled. Without a majority,
        // only a clock that falls behind does.
        let had_majority = self.majority_began_ms.load(Ordering::Relaxed) != NO_MAJORITY;
        if !has_majority {
            self.is_wrong.store(false, Ordering::Relaxed);
        } else if !(had_majority && matches!(majority, Majority::Since(_))) {
            let began_ms = others.get().saturating_sub(millis(now.instant.0));
            self.majority_began_ms.store(began_ms, Ordering::Relaxed);
            self.is_wrong.store(!is_close(ahead, 0), Ordering::Relaxed);
        }
    }

    /// Returns whether the wall clock can be trusted to tell how old something is.
    pub(crate) fn is_trusted(&self, now: Now) -> bool {
        match *self.state.lock() {
            State::Unknown { .. } => false,
            State::Alone(last) => !self.has_jumped(last, now),
            State::Compared(comparison) => {
                comparison.confirms(now) && comparison.majority == Majority::Settled
            }
        }
    }

    /// Records the timestamp that a producer has given to a batch, which has arrived at `now`.
    pub(crate) fn record_producer_timestamp(&self, timestamp: TimestampMs, now: TimestampMs) {
        // Each append calls this, so it rarely writes.
        let is_outdated = now.get().abs_diff(self.confirmed_ms.load(Ordering::Relaxed)) > 10_000;
        if is_outdated && is_close(timestamp.get(), now.get()) {
            self.confirmed_ms.store(now.get(), Ordering::Relaxed);
        }
    }

    /// Returns whether the wall clock has run ahead of the monotonic one since `last`, and nothing
    /// has confirmed it yet.
    fn has_jumped(&self, last: Now, now: Now) -> bool {
        let elapsed = now.instant.since(last.instant);
        now.wall.get() - last.wall.get() > millis(elapsed + SKEW_MAX)
            && elapsed < CORRECTION_TIME
            && !is_close(self.confirmed_ms.load(Ordering::Relaxed), now.wall.get())
    }

    /// Returns whether this is the only clock, and it has just jumped forward.
    pub(crate) fn awaits_correction(&self, now: Now) -> bool {
        matches!(*self.state.lock(), State::Alone(last) if self.has_jumped(last, now))
    }

    /// Returns whether [`Self::correct`] may change a time: a majority of clocks has agreed since
    /// the start.
    pub(crate) fn may_correct(&self) -> bool {
        self.majority_began_ms.load(Ordering::Relaxed) != NO_MAJORITY
    }

    /// Returns the time, with the majority's wall clock if our clock is wrong. A clock that seems
    /// to be ahead is corrected only once a comparison confirms this. The machine may merely have
    /// been suspended, which stops the monotonic clock.
    pub(crate) fn correct(&self, now: Now) -> Now {
        let began_ms = self.majority_began_ms.load(Ordering::Relaxed);
        if began_ms == NO_MAJORITY {
            return now;
        }
        let majority = TimestampMs(began_ms.saturating_add(millis(now.instant.0)));
        let is_behind = now.wall < majority;
        let is_wrong = !is_close(now.wall.get(), majority.get())
            && (is_behind || self.is_wrong.load(Ordering::Relaxed));
        if is_wrong { Now { wall: majority, ..now } } else { now }
    }

    /// Returns the time of our clock and of the others, if they were compared.
    pub fn skew(&self, now: Now) -> Option<Skew> {
        match *self.state.lock() {
            State::Unknown { .. } | State::Alone(_) => None,
            State::Compared(comparison) => Some(comparison.skew(now)),
        }
    }

    /// Returns the skew, if it is the reason why the clock is not trusted.
    pub fn wrong_by(&self, now: Now) -> Option<Skew> {
        let State::Compared(comparison) = *self.state.lock() else { return None };
        (!comparison.confirms(now)).then(|| comparison.skew(now))
    }
}

impl State {
    /// Returns the state of the majority that agrees on `time`, given the previous comparison.
    fn majority(self, now: Now, time: TimestampMs, is_unanimous: bool) -> Majority {
        let before = match self {
            Self::Unknown { .. } | Self::Alone(_) => Majority::Since(now.instant),
            Self::Compared(last) if is_close(last.skew(now).others.get(), time.get()) => {
                last.majority
            }
            Self::Compared(_) => Majority::None,
        };
        match before {
            Majority::None => Majority::Since(now.instant),
            Majority::Since(then) if !is_unanimous && now.instant.since(then) < SETTLING_TIME => {
                before
            }
            Majority::Since(_) | Majority::Settled => Majority::Settled,
        }
    }
}

impl Comparison {
    /// Returns whether our clock agrees with a majority.
    fn confirms(self, now: Now) -> bool {
        self.majority != Majority::None && is_close(self.skew(now).ahead_ms(), 0)
    }

    fn skew(self, now: Now) -> Skew {
        let since_ms = millis(now.instant.since(self.at));
        Skew { ours: now.wall, others: TimestampMs(self.others.get().saturating_add(since_ms)) }
    }
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

fn is_close(one_ms: i64, other_ms: i64) -> bool {
    u128::from(one_ms.abs_diff(other_ms)) <= SKEW_MAX.as_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEEK_MS: i64 = 7 * 24 * 3_600_000;
    const START_MS: i64 = 1_700_000_000_000;

    fn at(seconds: u64, off_ms: i64) -> Now {
        let instant = Duration::from_secs(seconds);
        let elapsed = i64::try_from(instant.as_millis()).expect("small");
        Now { instant: Instant(instant), wall: TimestampMs(START_MS + elapsed + off_ms) }
    }

    /// Returns whether a node trusts its clock if the other clocks are ahead by the given
    /// milliseconds.
    fn trusts(others_ahead_ms: &[i64]) -> bool {
        let check = ClockCheck::default();
        let settled = at(SETTLING_TIME.as_secs(), 0);
        check.record_offsets(at(0, 0), others_ahead_ms);
        check.record_offsets(settled, others_ahead_ms);
        check.is_trusted(settled)
    }

    #[test]
    fn the_majority_decides_whose_clock_is_wrong() {
        assert!(trusts(&[0, WEEK_MS]), "another node's clock is wrong");
        assert!(!trusts(&[-WEEK_MS, -WEEK_MS + 900]), "this node's clock is wrong");
        assert!(trusts(&[1, 2, WEEK_MS, -WEEK_MS]) && !trusts(&[WEEK_MS, WEEK_MS, WEEK_MS, 0]));
        assert!(!trusts(&[WEEK_MS]) && !trusts(&[-WEEK_MS]), "two clocks have no majority");
        assert!(!trusts(&[0, WEEK_MS, WEEK_MS]), "two against two is no majority");
        assert!(trusts(&[119_000]) && !trusts(&[121_000]));
    }

    #[test]
    fn a_clock_is_trusted_after_a_comparison_or_if_it_is_the_only_one() {
        let check = ClockCheck::default();
        assert!(!check.is_trusted(at(0, 0)));
        check.record_comparison(at(0, 0), &ClockComparison::NoReadings);
        assert!(!check.is_trusted(at(0, 0)), "the controller may be new");
        check.record_comparison(at(1, 0), &ClockComparison::Alone);
        assert!(check.is_trusted(at(1, 0)));
        check.record_offsets(at(2, WEEK_MS), &[-WEEK_MS, -WEEK_MS]);
        check.record_comparison(at(3, WEEK_MS), &ClockComparison::Alone);
        assert!(!check.is_trusted(at(3, WEEK_MS)), "the others have left, but were right");
    }

    /// A leader whose clock was a week behind gave new records such old timestamps that other
    /// brokers deleted them.
    #[test]
    fn timestamps_follow_the_clocks_of_the_majority() {
        let check = ClockCheck::default();
        let is_right = |seconds, off_ms| check.correct(at(seconds, off_ms)) == at(seconds, 0);
        assert!(!is_right(0, -WEEK_MS), "the other clocks are unknown");
        check.record_offsets(at(1, 0), &[0, 0]);
        assert!(is_right(2, 0) && is_right(2, -WEEK_MS));
        assert!(!is_right(2, WEEK_MS), "the machine may have been suspended");
        check.record_offsets(at(3, WEEK_MS), &[-WEEK_MS, -WEEK_MS]);
        assert!(is_right(4, WEEK_MS) && is_right(5, 0));
        check.record_offsets(at(6, WEEK_MS), &[-WEEK_MS]);
        assert!(!is_right(7, WEEK_MS), "two clocks have no majority");
        assert!(is_right(7, -WEEK_MS), "a clock that falls behind follows the last majority");
    }

    #[test]
    fn the_only_clock_gets_time_to_be_corrected_after_it_jumps_forward() {
        let check = ClockCheck::default();
        let trusts = |seconds, off_ms| {
            check.record_comparison(at(seconds, off_ms), &ClockComparison::Alone);
            check.is_trusted(at(seconds, off_ms))
        };
        assert!(trusts(0, 0) && !trusts(2, WEEK_MS) && !trusts(890, WEEK_MS) && trusts(892, 0));
        assert!(!trusts(894, WEEK_MS) && trusts(1_800, WEEK_MS), "the machine was suspended");
        assert!(trusts(1_802, -WEEK_MS) && !trusts(1_804, 0));
        check.record_producer_timestamp(at(1_805, -WEEK_MS).wall, at(1_805, 0).wall);
        assert!(!trusts(1_806, 0), "the producer disagrees");
        check.record_producer_timestamp(at(1_807, 0).wall, at(1_807, 0).wall);
        assert!(trusts(1_808, 0));
    }

    /// Found in simulation: a stale reading from a just-corrected clock confirmed a leader's wrong
    /// clock, and records expired.
    #[test]
    fn an_outdated_reading_does_not_confirm_a_wrong_clock() {
        let running = ClockCheck::default();
        let restarted = ClockCheck::default();
        running.record_offsets(at(0, 0), &[0, 0]);
        for seconds in 1..=12 {
            for check in [&running, &restarted] {
                check.record_offsets(at(seconds, -WEEK_MS), &[0, WEEK_MS]);
                assert!(!check.is_trusted(at(seconds, -WEEK_MS)));
            }
            assert_eq!(running.correct(at(seconds, -WEEK_MS)), at(seconds, 0));
        }
    }

    #[test]
    fn all_clocks_may_be_set_together() {
        let check = ClockCheck::default();
        check.record_offsets(at(0, 0), &[0, 0]);
        check.record_offsets(at(2, WEEK_MS), &[0, 0]);
        assert_eq!(check.wrong_by(at(2, WEEK_MS)), None);
        check.record_offsets(at(4, WEEK_MS), &[0, 0]);
        assert!(check.is_trusted(at(4, WEEK_MS)));
    }

    #[test]
    fn a_clock_that_jumps_is_not_trusted_until_it_is_right_again() {
        let check = ClockCheck::default();
        check.record_offsets(at(0, 0), &[0, 5]);
        assert!(check.is_trusted(at(3600, 0)));
        assert!(!check.is_trusted(at(3601, WEEK_MS)) && !check.is_trusted(at(3601, -WEEK_MS)));
        assert_eq!(check.skew(at(3601, WEEK_MS)).map(Skew::ahead_ms), Some(WEEK_MS));
        assert!(check.is_trusted(at(3602, 0)));
    }
}
