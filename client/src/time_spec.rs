//! Times, as users type them.

use std::str::FromStr;

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use protocol::ids::TimestampMs;

use crate::quantity::milliseconds;

/// A time such as `2026-01-31`, `20260131`, `2026-01-31T12:00`, `2026-01-31T12:00:30.5Z`,
/// `2026-01-31T12:00+02:00`, `1767225600000` (milliseconds since 1970, or seconds with up to ten
/// digits) or `-1h` (an hour ago). The default time zone is UTC, so that a command does not depend
/// on the machine that it runs on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeSpec {
    /// This time.
    At(TimestampMs),
    /// This many milliseconds ago.
    Ago(i64),
}

/// A ten-digit number reaches the year 2286 if read as seconds, but stays in 1970 if read as
/// milliseconds.
const SECONDS_DIGITS_MAX: usize = 10;
/// Eight digits that form a valid date are read as a date. As seconds, they would be a time in the
/// early 1970s, which is rarely intended.
const DATE_DIGITS: usize = 8;

impl TimeSpec {
    /// Returns the timestamp. It is never negative, because ListOffsets gives negative ones other
    /// meanings.
    pub fn timestamp(self, now: TimestampMs) -> TimestampMs {
        let ms = match self {
            Self::At(at) => at.get(),
            Self::Ago(ms) => now.get().saturating_sub(ms),
        };
        TimestampMs(ms.max(0))
    }
}

impl FromStr for TimeSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(ago) = text.strip_prefix('-') {
            let seconds = || ago.parse::<u64>().ok()?.checked_mul(1000);
            let ms = milliseconds(ago).or_else(seconds).and_then(|ms| i64::try_from(ms).ok());
            return ms.map(Self::Ago).ok_or_else(|| invalid(text));
        }
        let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
        let ms = match (is_number, text.len()) {
            (true, DATE_DIGITS) => civil_ms(text).or_else(|| epoch_ms(text)),
            (true, _) => epoch_ms(text),
            (false, _) => zoned_ms(text).or_else(|| civil_ms(text)),
        };
        ms.map(|ms| Self::At(TimestampMs(ms))).ok_or_else(|| invalid(text))
    }
}

fn epoch_ms(digits: &str) -> Option<i64> {
    let number: i64 = digits.parse().ok()?;
    match digits.len() {
        ..=SECONDS_DIGITS_MAX => number.checked_mul(1000),
        _ => Some(number),
    }
}

fn zoned_ms(text: &str) -> Option<i64> {
    text.parse::<jiff::Timestamp>().ok().map(jiff::Timestamp::as_millisecond)
}

fn civil_ms(text: &str) -> Option<i64> {
    // Reject a time zone name in brackets: the parser would ignore it, and resolving it would
    // require a time zone database.
    if text.contains('[') {
        return None;
    }
    let time = text.parse::<DateTime>().ok();
    let day = || text.parse::<Date>().ok().map(|date| date.at(0, 0, 0, 0));
    let zoned = time.or_else(day)?.to_zoned(TimeZone::UTC).ok()?;
    Some(zoned.timestamp().as_millisecond())
}

fn invalid(text: &str) -> String {
    format!(
        "invalid time {text:?}; use 2026-01-31, 2026-01-31T12:00 (UTC), 2026-01-31T12:00+02:00, milliseconds, or -1h"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_parse_in_utc_unless_a_zone_is_given() {
        let ms = |text: &str| text.parse::<TimeSpec>();
        let at = |ms| Ok(TimeSpec::At(TimestampMs(ms)));
        assert_eq!(ms("2024-01-01"), at(1_704_067_200_000));
        assert_eq!(ms("2024-01-01T00:00"), at(1_704_067_200_000));
        assert_eq!(ms("2024-01-01T00:00:00Z"), at(1_704_067_200_000));
        assert_eq!(ms("2024-01-01T02:00+02:00"), at(1_704_067_200_000));
        assert_eq!(ms("1704067200000"), at(1_704_067_200_000));
        assert_eq!(ms("1704067200"), at(1_704_067_200_000));
        assert_eq!(ms("-90m"), Ok(TimeSpec::Ago(5_400_000)));
        for invalid in ["", "-", "yesterday", "2024-13-01", "2024-01-01T25:00", "1h"] {
            assert!(ms(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn a_date_without_dashes_is_not_read_as_seconds() {
        let ms = |text: &str| text.parse::<TimeSpec>();
        let at = |ms| Ok(TimeSpec::At(TimestampMs(ms)));
        assert_eq!(ms("20240101"), at(1_704_067_200_000), "not a day in August 1970");
        assert_eq!(ms("20241301"), at(20_241_301_000), "there is no thirteenth month");
    }

    #[test]
    fn a_named_time_zone_without_an_offset_is_rejected() {
        for invalid in ["2024-01-01T12:00[Europe/Berlin]", "2024-01-01[Europe/Berlin]"] {
            assert!(invalid.parse::<TimeSpec>().is_err(), "{invalid}");
        }
        let parsed = "2024-01-01T01:00+01:00[Europe/Berlin]".parse();
        assert_eq!(
            parsed,
            Ok(TimeSpec::At(TimestampMs(1_704_067_200_000))),
            "the offset is enough"
        );
    }
}
