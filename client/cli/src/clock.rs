//! The wall clock, and the time zone in which users type and read times.

use std::sync::LazyLock;

use client::time_spec::{TimeSpec, format_in};
use jiff::Timestamp;
use jiff::tz::{self, TimeZone};
use protocol::ids::TimestampMs;

use crate::terminal::print_note;

/// The zone of `TZ`, or else of the system; `None` if it cannot be found.
static ZONE: LazyLock<Option<TimeZone>> = LazyLock::new(|| TimeZone::try_system().ok());

/// Returns the current time.
pub(crate) fn now() -> TimestampMs {
    TimestampMs(Timestamp::now().as_millisecond())
}

/// Returns the local time zone, or UTC if it is unknown.
pub fn local_zone() -> TimeZone {
    ZONE.clone().unwrap_or(TimeZone::UTC)
}

/// Parses a time. One without an offset is a local time.
pub(crate) fn parse(text: &str) -> Result<TimeSpec, String> {
    let time = TimeSpec::parse_in(text, &local_zone())?;
    // A container often has `TZ`, but no database of zones. UTC would then be hours off.
    if ZONE.is_none()
        && let Some(name) = std::env::var_os("TZ").filter(|name| name != "UTC" && name != "Etc/UTC")
        && TimeSpec::parse_in(text, &TimeZone::fixed(tz::offset(1))) != Ok(time)
    {
        return Err(format!(
            "this machine does not know the time zone TZ={}; add an offset to the time, as in \
             2026-01-31T12:00+02:00",
            name.display()
        ));
    }
    Ok(time)
}

/// Formats a time for users: in whole seconds of the local zone, and with its offset.
pub(crate) fn shown(at: TimestampMs) -> String {
    let seconds = TimestampMs(at.get().saturating_sub(at.get().rem_euclid(1000)));
    format_in(seconds, &local_zone())
}

/// Tells the user how a command that changes something has understood its time.
pub(crate) fn print_understood(at: TimestampMs) {
    let local = format_in(at, &local_zone());
    let utc = format_in(at, &TimeZone::UTC);
    if local == utc {
        print_note(format!("using the time {local}"));
    } else {
        print_note(format!("using the time {local}, which is {utc}"));
    }
}
