//! Human-readable timestamps: `2026-11-21T19:43:33.120+01:00`.

use jiff::tz::TimeZone;
use protocol::batch::{BatchHeader, TimestampType};
use protocol::ids::TimestampMs;

/// Formats a timestamp in the local zone, always with the same width. Returns `-` for a missing
/// timestamp, and the number of milliseconds for one that is out of range.
pub(super) fn local(at: TimestampMs) -> String {
    in_zone(at, cli::local_zone())
}

fn in_zone(at: TimestampMs, zone: TimeZone) -> String {
    if at == TimestampMs::NONE {
        return "-".into();
    }
    match jiff::Timestamp::from_millisecond(at.get()) {
        Ok(known) => known.to_zoned_datetime(zone).strftime("%FT%T%.3f%:z").to_string(),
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
        let utc = |at| in_zone(at, TimeZone::UTC);
        assert_eq!(utc(TimestampMs(0)), "1970-01-01T00:00:00.000+00:00");
        assert_eq!(utc(TimestampMs(951_782_400_123)), "2000-02-29T00:00:00.123+00:00");
        assert_eq!(utc(TimestampMs(1_709_251_199_999)), "2024-02-29T23:59:59.999+00:00");
        assert_eq!(utc(TimestampMs(-2)), "1969-12-31T23:59:59.998+00:00");
        assert_eq!(utc(TimestampMs::NONE), "-");
        assert_eq!(utc(TimestampMs(i64::MAX)), "9223372036854775807 ms");
    }
}
