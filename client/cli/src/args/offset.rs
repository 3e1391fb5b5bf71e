//! Start offsets, as users type them.

use std::str::FromStr;

use client::time_spec::TimeSpec;
use protocol::ids::{Offset, TimestampMs};

use crate::clock;

/// An offset such as `start`, `end`, `100`, `-10`, `+10`, `@1700000000000`, `@2026-01-31T12:00` or
/// `@-1h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OffsetArg {
    /// The first record that still exists.
    Start,
    /// The next record to be written.
    End,
    /// This offset.
    At(Offset),
    /// This many records before the end of each partition.
    BeforeEnd(i64),
    /// This many records after the start of each partition.
    AfterStart(i64),
    /// The first record with this timestamp or a later one.
    Time(TimeSpec),
}

impl OffsetArg {
    /// Returns the timestamp, if this is a time.
    pub(crate) fn timestamp(self) -> Option<TimestampMs> {
        match self {
            Self::Time(time) => Some(time.timestamp(clock::now())),
            _ => None,
        }
    }

    /// Returns the offset in a partition with this start and end, unless this is a time.
    pub(crate) fn offset(self, start: Offset, end: Offset) -> Option<Offset> {
        let within = |offset: i64| Offset(offset.clamp(start.get(), end.get()));
        match self {
            Self::Start => Some(start),
            Self::End => Some(end),
            Self::At(offset) => Some(offset),
            Self::BeforeEnd(count) => Some(within(end.get().saturating_sub(count))),
            Self::AfterStart(count) => Some(within(start.get().saturating_add(count))),
            Self::Time(_) => None,
        }
    }
}

impl FromStr for OffsetArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || {
            format!(
                "invalid offset {text:?}; use start, end, an offset, -10 for the last ten, +10 to \
                 skip ten, @2026-01-31T12:00, @MILLISECONDS or @-1h"
            )
        };
        let number = |text: &str| text.parse::<i64>().ok().filter(|number| *number >= 0);
        let start = match text {
            "start" | "beginning" | "earliest" => Self::Start,
            "end" | "latest" => Self::End,
            _ => match text.split_at_checked(1) {
                Some(("-", count)) => Self::BeforeEnd(number(count).ok_or_else(invalid)?),
                Some(("+", count)) => Self::AfterStart(number(count).ok_or_else(invalid)?),
                Some(("@", time)) => Self::Time(clock::parse(time)?),
                _ => Self::At(Offset(number(text).ok_or_else(invalid)?)),
            },
        };
        Ok(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_parse_as_in_kcat_and_rpk() {
        let parse = |text: &str| text.parse::<OffsetArg>();
        assert_eq!(parse("start"), Ok(OffsetArg::Start));
        assert_eq!(parse("beginning"), Ok(OffsetArg::Start));
        assert_eq!(parse("end"), Ok(OffsetArg::End));
        assert_eq!(parse("42"), Ok(OffsetArg::At(Offset(42))));
        assert_eq!(parse("-10"), Ok(OffsetArg::BeforeEnd(10)));
        assert_eq!(parse("+10"), Ok(OffsetArg::AfterStart(10)));
        let at = TimeSpec::At(TimestampMs(1_700_000_000_000));
        assert_eq!(parse("@1700000000000"), Ok(OffsetArg::Time(at)));
        assert_eq!(parse("@-1h"), Ok(OffsetArg::Time(TimeSpec::Ago(3_600_000))));
        for invalid in ["", "-", "--1", "@", "@-", "1x", "stop"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn relative_offsets_stay_within_the_partition() {
        let start = Offset(5);
        let end = Offset(10);
        assert_eq!(OffsetArg::BeforeEnd(3).offset(start, end), Some(Offset(7)));
        assert_eq!(OffsetArg::BeforeEnd(30).offset(start, end), Some(Offset(5)));
        assert_eq!(OffsetArg::AfterStart(30).offset(start, end), Some(Offset(10)));
    }
}
