//! Ranges of offsets, as users type them.

use std::str::FromStr;

use client::time_spec::TimeSpec;
use protocol::ids::Offset;

use super::OffsetArg;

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

impl FromStr for OffsetRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = match text.parse() {
            Ok(begin) => return Ok(Self { begin: Some(begin), stop: None }),
            Err(invalid) => invalid,
        };
        // Times contain colons too, so try each colon as the separator.
        let mut splits = text.match_indices(':').map(|(at, _)| (&text[..at], &text[at + 1..]));
        splits.find_map(|(begin, stop)| split(begin, stop)).ok_or(invalid)
    }
}

fn split(begin: &str, stop: &str) -> Option<OffsetRange> {
    let is_time = begin.starts_with('@');
    let begin = match begin {
        "" => None,
        text => Some(text.parse().ok()?),
    };
    let stop = match stop {
        "end" | "latest" => RangeEnd::End,
        // The @ before the end time is optional, as in rpk.
        time if is_time || time.starts_with('@') => {
            RangeEnd::Time(time.strip_prefix('@').unwrap_or(time).parse().ok()?)
        }
        offset => RangeEnd::At(Offset(offset.parse().ok().filter(|offset| *offset >= 0)?)),
    };
    Some(OffsetRange { begin, stop: Some(stop) })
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
            "@2024-01-01T00:00:2024-01-02T00:00",
            "@2024-01-01:@2024-01-02",
            "@1704067200000:1704153600000",
        ] {
            let range = OffsetRange {
                begin: Some(OffsetArg::Time(at(first))),
                stop: Some(RangeEnd::Time(at(second))),
            };
            assert_eq!(parse(text), Ok(range), "{text}");
        }
        for invalid in ["", ":", "5:", "5:-1", "a:b", "@:end"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
