//! Formatting timestamps.

use std::io::{self, Write};

use client::time_spec::format_in;
use protocol::ids::TimestampMs;

use crate::clock;
use crate::failure::Failure;

/// The format of a timestamp, in braces after `%d` or `%T`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TimeFormat {
    /// Milliseconds since 1970.
    Millis,
    /// `2026-01-31T12:00:00.5Z`.
    Utc,
    /// `2026-01-31T07:00:00.5-05:00`.
    Local,
    /// A strftime(3) format, in UTC.
    Strftime(String),
}

impl TimeFormat {
    /// Parses `{utc}`, `{local}` or `{strftime[…]}` if the remaining format begins with one.
    pub(super) fn parse(rest: &mut &str) -> Result<Self, Failure> {
        let Some(inner) = rest.strip_prefix('{') else { return Ok(Self::Millis) };
        let unknown = || {
            Failure::usage(
                "unknown time format; expected {utc}, {local}, {strftime[%F %T]} or no braces",
            )
        };
        if let Some(after) = inner.strip_prefix("utc}") {
            *rest = after;
            return Ok(Self::Utc);
        }
        if let Some(after) = inner.strip_prefix("local}") {
            *rest = after;
            return Ok(Self::Local);
        }
        let pattern = inner.strip_prefix("strftime[").ok_or_else(unknown)?;
        let (pattern, after) = pattern.split_once("]}").ok_or_else(unknown)?;
        // Test the format now, so that an invalid one is reported before the first record.
        let now = jiff::Timestamp::UNIX_EPOCH;
        jiff::fmt::strtime::format(pattern, now).map_err(|error| {
            Failure::usage(format!("invalid strftime format {pattern:?}"))
                .because(error.to_string())
        })?;
        *rest = after;
        Ok(Self::Strftime(pattern.to_owned()))
    }

    pub(super) fn print(&self, at: TimestampMs, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let known = jiff::Timestamp::from_millisecond(at.get());
        match (self, known) {
            (Self::Utc, Ok(known)) => write!(out, "{known}"),
            (Self::Local, Ok(_)) => write!(out, "{}", format_in(at, &clock::local_zone())),
            (Self::Strftime(pattern), Ok(known)) => {
                let text = jiff::fmt::strtime::format(pattern, known).map_err(io::Error::other)?;
                out.write_all(text.as_bytes())
            }
            // Print milliseconds if the format asks for them, or if the timestamp is out of range
            // for a date.
            _ => write!(out, "{at}"),
        }
    }
}
