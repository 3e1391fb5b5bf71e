//! The rules for the timing of repeated events. They distinguish steady activity from occasional
//! events, and its end from a pause.

use protocol::extension::EventTiming;

/// The shortest silence that ends a series.
const TIMEOUT_MIN_MS: i64 = 60_000;
/// A silence ends a series if it is this many times as long as its longest pause.
const PAUSES_MAX: i64 = 3;

/// The shortest span of steady writes.
const STEADY_SPAN_MS: i64 = 45_000;
/// The fewest seconds with writes that are steady, if they are at most [`FREQUENT_INTERVAL_MS`]
/// apart on average.
const STEADY_SECONDS: i64 = 20;
const FREQUENT_INTERVAL_MS: i64 = 10_000;
/// The number of seconds with writes that are steady at any interval. A person does not write so
/// many records by hand.
const SLOW_STEADY_SECONDS: i64 = 200;

/// Returns whether writes come from a program that is expected to continue, and not from a person
/// or a short bulk load.
pub fn is_steady(writes: &EventTiming) -> bool {
    let EventTiming { span_ms, active_seconds, .. } = *writes;
    let is_frequent = span_ms <= active_seconds.saturating_mul(FREQUENT_INTERVAL_MS);
    let needed = if is_frequent { STEADY_SECONDS } else { SLOW_STEADY_SECONDS };
    span_ms >= STEADY_SPAN_MS && active_seconds >= needed
}

/// Returns whether the next event is overdue.
pub(super) fn has_ended(series: &EventTiming) -> bool {
    series.idle_ms > max_wait_ms(series)
}

/// Returns the longest silence that is only a pause.
pub(super) fn max_wait_ms(series: &EventTiming) -> i64 {
    series.pause_ms.saturating_mul(PAUSES_MAX).max(TIMEOUT_MIN_MS)
}
