//! Ranges of offsets, as users type them.

use std::str::FromStr;

use client::filter::TimeRange;
use client::time_spec::TimeSpec;
use protocol::ids::Offset;

use super::OffsetArg;
use crate::clock;

/// A range of the form `BEGIN`, `BEGIN:STOP` or `:STOP`: `5:20`, `start:end`, `@-1h:end`,
/// `@2026-01-31:2026-02-01`, `:end`. The record at `STOP` is not included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OffsetRange {
    /// The start; `None` if only the end is given.
    pub(crate) begin: Option<OffsetArg>,
    /// The end; `None` to read forever.
    pub(crate) stop: Option<RangeEnd>,
}

/// The end of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RangeEnd {
    /// The end of the partition when the command starts.
    End,
    /// This offset, or the end of the partition if that is lower.
    At(Offset),
    /// The first record with this timestamp or a later one.
    Time(TimeSpec),
}

impl OffsetRange {
    /// Returns the times at which the range begins and ends, as far as it has any.
    pub(crate) fn times(self) -> TimeRange {
        let to = match self.stop {
            Some(RangeEnd::Time(time)) => Some(time.timestamp(clock::now())),
            _ => None,
        };
        TimeRange { from: self.begin.and_then(OffsetArg::timestamp), to }
    }
}

impl FromStr for OffsetRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // Times contain colons too, so try each colon as the separator.
        let mut splits = text.match_indices(':').map(|(at, _)| (&text[..at], &text[at + 1..]));
        let split = splits.find(|(begin, stop)| is_begin(begin) && is_stop(begin, stop));
        let Some((begin, stop)) = split.filter(|_| !is_begin(text)) else {
            return Ok(Self { begin: Some(text.parse()?), stop: None });
        };
        let stop = match (stop, stop_time(begin, stop)) {
            ("end" | "latest", _) => RangeEnd::End,
            (_, Some(time)) => RangeEnd::Time(clock::parse(time)?),
            (offset, None) => RangeEnd::At(Offset(offset.parse().map_err(|_| "invalid offset")?)),
        };
        let begin = if begin.is_empty() { None } else { Some(begin.parse()?) };
        Ok(Self { begin, stop: Some(stop) })
    }
}

/// Checks only the form of a time. One that the local zone skips or repeats must get its own error,
/// instead of being split at another colon.
fn is_time(text: &str) -> bool {
    text.parse::<TimeSpec>().is_ok()
}

fn is_begin(text: &str) -> bool {
    match text.strip_prefix('@') {
        Some(time) => is_time(time),
        None => text.is_empty() || text.parse::<OffsetArg>().is_ok(),
    }
}

fn is_stop(begin: &str, stop: &str) -> bool {
    match (stop, stop_time(begin, stop)) {
        ("end" | "latest", _) => true,
        (_, Some(time)) => is_time(time),
        (offset, None) => offset.parse::<i64>().is_ok_and(|offset| offset >= 0),
    }
}

/// Returns the end without its `@` if it is a time. After a time, the `@` is optional, as in rpk.
fn stop_time<'a>(begin: &str, stop: &'a str) -> Option<&'a str> {
    stop.strip_prefix('@').or(begin.starts_with('@').then_some(stop))
}

#[cfg(test)]
mod tests {
    use protocol::ids::TimestampMs;

    use super::*;

    #[test]
    fn a_range_has_a_start_and_an_optional_end() {
        let parse = |text: &str| text.parse::<OffsetRange>();
        let range = |begin, stop| Ok(OffsetRange { begin, stop });
        assert_eq!(parse("-10"), range(Some(OffsetArg::BeforeEnd(10)), None));
        assert_eq!(
            parse("5:20"),
            range(Some(OffsetArg::At(Offset(5))), Some(RangeEnd::At(Offset(20))))
        );
        assert_eq!(parse(":end"), range(None, Some(RangeEnd::End)));
        let hour = TimeSpec::Ago(3_600_000);
        assert_eq!(parse("@-1h:end"), range(Some(OffsetArg::Time(hour)), Some(RangeEnd::End)));
        let first = 1_704_067_200_000;
        let second = 1_704_153_600_000;
        let at = |ms| TimeSpec::At(TimestampMs(ms));
        for text in [
            "@2024-01-01T00:00Z:2024-01-02T00:00Z",
            "@2024-01-01T01:00+01:00:@2024-01-02T01:00+01:00",
            "@1704067200000:1704153600000",
        ] {
            let range = OffsetRange {
                begin: Some(OffsetArg::Time(at(first))),
                stop: Some(RangeEnd::Time(at(second))),
            };
            assert_eq!(parse(text), Ok(range), "{text}");
        }
        for (text, begin, stop) in [
            ("@2024-01-01T09:00:2024-01-02T10:30", "2024-01-01T09:00", "2024-01-02T10:30"),
            ("@2024-01-01:@2024-01-02", "2024-01-01", "2024-01-02"),
        ] {
            let begin = clock::parse(begin).ok().map(OffsetArg::Time);
            let stop = clock::parse(stop).ok().map(RangeEnd::Time);
            assert_eq!(parse(text), range(begin, stop), "{text}");
        }
        for invalid in ["", ":", "5:", "5:-1", "a:b", "@:end"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
