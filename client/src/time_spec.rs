//! Times, as users type them.

use std::str::FromStr;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use protocol::ids::TimestampMs;

use crate::quantity::milliseconds;

/// A time such as `2026-01-31`, `20260131`, `2026-01-31T12:00`, `2026-01-31T12:00:30.5Z`,
/// `2026-01-31T12:00+02:00`, `1767225600000` (milliseconds since 1970, or seconds with up to ten
/// digits), `now`, or `-1h` and `now-1h` (an hour ago).
///
/// [`str::parse`] reads a time without an offset as UTC, and [`Self::parse_in`] in any zone.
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
    /// Parses a time. One without an offset is in `zone`, and a date is the start of that day.
    ///
    /// # Errors
    /// If the text is no time, or if the clocks of the zone skip or repeat it. The message then
    /// says what to write instead.
    pub fn parse_in(text: &str, zone: &TimeZone) -> Result<Self, String> {
        if text == "now" {
            return Ok(Self::Ago(0));
        }
        if let Some(ago) = text.strip_prefix("now-").or(text.strip_prefix('-')) {
            let seconds = || ago.parse::<u64>().ok()?.checked_mul(1000);
            let ms = milliseconds(ago).or_else(seconds).and_then(|ms| i64::try_from(ms).ok());
            return ms.map(Self::Ago).ok_or_else(|| invalid(text));
        }
        let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
        let is_date = text.len() == DATE_DIGITS && text.parse::<Date>().is_ok();
        let ms = if is_number && !is_date {
            epoch_ms(text).ok_or_else(|| invalid(text))?
        } else if let Ok(time) = text.parse::<Timestamp>() {
            time.as_millisecond()
        } else {
            in_zone(text, zone)?.as_millisecond()
        };
        Ok(Self::At(TimestampMs(ms)))
    }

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
        Self::parse_in(text, &TimeZone::UTC)
    }
}

/// Formats a time with its offset, such as `2026-01-31T12:00:00-05:00`, or with `Z` in UTC. It has
/// a fraction only between whole seconds. [`TimeSpec`] reads it back in any zone.
pub fn format_in(at: TimestampMs, zone: &TimeZone) -> String {
    let Ok(time) = Timestamp::from_millisecond(at.get()) else { return format!("{at} ms") };
    let offset = zone.to_offset(time);
    if offset == Offset::UTC {
        time.to_string()
    } else {
        time.display_with_offset(offset).to_string()
    }
}

fn epoch_ms(digits: &str) -> Option<i64> {
    let number: i64 = digits.parse().ok()?;
    match digits.len() {
        ..=SECONDS_DIGITS_MAX => number.checked_mul(1000),
        _ => Some(number),
    }
}

/// Parses a date, or a time without an offset.
fn in_zone(text: &str, zone: &TimeZone) -> Result<Timestamp, String> {
    // The parser would ignore the name of a zone in brackets.
    if text.contains('[') {
        return Err(invalid(text));
    }
    let time: DateTime = text.parse().map_err(|_| invalid(text))?;
    let candidates = zone.to_ambiguous_timestamp(time);
    // Every day has a start, even if the clocks change at midnight.
    let has_time_of_day = text.contains(['T', 't', ' ']);
    let (problem, before, after) = match candidates.offset() {
        AmbiguousOffset::Gap { before, after } if has_time_of_day => ("skip", before, after),
        AmbiguousOffset::Fold { before, after } if has_time_of_day => ("repeat", before, after),
        _ => return candidates.compatible().map_err(|_| invalid(text)),
    };
    let with = |offset: Offset| match offset.to_timestamp(time) {
        Ok(at) => at.display_with_offset(offset).to_string(),
        Err(_) => offset.to_string(),
    };
    Err(format!(
        "the clocks of {} {problem} the time {text:?}; use {} or {}",
        zone.iana_name().unwrap_or("your time zone"),
        with(before),
        with(after)
    ))
}

fn invalid(text: &str) -> String {
    format!(
        "invalid time {text:?}; use 2026-01-31, 2026-01-31T12:00, 2026-01-31T12:00+02:00, \
         milliseconds, or -1h"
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
    fn a_time_without_an_offset_is_in_the_given_zone() {
        let new_york = TimeZone::posix("EST5EDT,M3.2.0,M11.1.0").expect("a valid rule");
        let read = |text: &str| {
            let time = TimeSpec::parse_in(text, &new_york)?;
            Ok::<_, String>(format_in(time.timestamp(TimestampMs(7_200_500)), &new_york))
        };
        for (text, expected) in [
            ("2027-01-01T09:00", "2027-01-01T09:00:00-05:00"),
            ("2027-07-01 09:00", "2027-07-01T09:00:00-04:00"),
            ("20270101", "2027-01-01T00:00:00-05:00"),
            ("2027-01-01T09:00Z", "2027-01-01T04:00:00-05:00"),
            ("2026-11-01T01:30-04:00", "2026-11-01T01:30:00-04:00"),
            ("now", "1969-12-31T21:00:00.5-05:00"),
            ("now-1h", "1969-12-31T20:00:00.5-05:00"),
        ] {
            assert_eq!(read(text).as_deref(), Ok(expected), "{text}");
        }
        for (text, expected) in [
            ("2026-03-08T02:30", "skip the time"),
            ("2026-11-01T01:30", "use 2026-11-01T01:30:00-04:00 or 2026-11-01T01:30:00-05:00"),
        ] {
            let error = read(text).expect_err(text);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_day_begins_even_if_its_midnight_is_skipped() {
        let havana = TimeZone::posix("CST5CDT,M3.2.0/0,M11.1.0/1").expect("a valid rule");
        let start = TimeSpec::parse_in("2026-03-08", &havana);
        assert_eq!(start, "2026-03-08T01:00-04:00".parse());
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
