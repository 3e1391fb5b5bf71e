//! Human-readable timestamps: `2026-11-21T19:43:33.120Z`.

use protocol::batch::{BatchHeader, TimestampType};
use protocol::ids::TimestampMs;

/// Formats a timestamp in UTC. Returns `-` for a missing timestamp, and the number of milliseconds
/// for one that is out of range.
pub(super) fn utc(at: TimestampMs) -> String {
    if at == TimestampMs::NONE {
        return "-".into();
    }
    match jiff::Timestamp::from_millisecond(at.get()) {
        Ok(known) => format!("{known:.3}"),
        Err(_) => format!("{at} ms"),
    }
}

/// Returns Kafka's name for the timestamp type of a batch.
pub(in crate::commands) fn timestamp_type(header: &BatchHeader) -> &'static str {
    match header.timestamp_type() {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leap_days_and_years_before_1970_are_correct() {
        assert_eq!(utc(TimestampMs(0)), "1970-01-01T00:00:00.000Z");
        assert_eq!(utc(TimestampMs(951_782_400_123)), "2000-02-29T00:00:00.123Z");
        assert_eq!(utc(TimestampMs(1_709_251_199_999)), "2024-02-29T23:59:59.999Z");
        assert_eq!(utc(TimestampMs(-2)), "1969-12-31T23:59:59.998Z");
        assert_eq!(utc(TimestampMs::NONE), "-");
        assert_eq!(utc(TimestampMs(i64::MAX)), "9223372036854775807 ms");
    }
}
