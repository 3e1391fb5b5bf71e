//! Formats numbers for display.

use std::time::Duration;

use client::wording::grouped;

/// Formats an integer with thousands separators.
pub(super) fn whole(number: impl Into<i128>) -> String {
    let number = number.into();
    let sign = if number < 0 { "−" } else { "" };
    format!("{sign}{}", grouped(u64::try_from(number.unsigned_abs()).unwrap_or(u64::MAX)))
}

/// Formats a size in binary units.
pub(super) fn bytes(count: f64) -> String {
    const UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
    let mut count = count;
    let mut unit = 0;
    while count >= 1024.0 && unit + 1 < UNITS.len() {
        count /= 1024.0;
        unit += 1;
    }
    let digits = if unit == 0 || count >= 100.0 { 0 } else { 1 };
    format!("{count:.digits$}\u{a0}{}", UNITS[unit])
}

/// Formats a number of bytes per second.
pub(super) fn bytes_per_second(rate: f32) -> String {
    format!("{}/s", bytes(f64::from(rate)))
}

/// Formats a rate, with a decimal place if it is small.
pub(super) fn per_second(rate: f32) -> String {
    match rate {
        0.0 => "0/s".to_owned(),
        rate if rate < 10.0 => format!("{rate:.1}/s"),
        rate => format!("{}/s", whole(rate.round() as i64)),
    }
}

/// Formats a duration in its two largest units. The second one is left out if it is zero.
pub(super) fn duration(time: Duration) -> String {
    let seconds = time.as_secs();
    let days = seconds / 86_400;
    let hours = seconds / 3600 % 24;
    let minutes = seconds / 60 % 60;
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds} s"),
        (0, 0, minutes) if seconds.is_multiple_of(60) => format!("{minutes} min"),
        (0, 0, minutes) => format!("{minutes} min {} s", seconds % 60),
        (0, hours, 0) => format!("{hours} h"),
        (0, hours, minutes) => format!("{hours} h {minutes} min"),
        (days, 0, _) => format!("{days} d"),
        (days, hours, _) => format!("{days} d {hours} h"),
    }
}

/// Like [`duration`], for a number of milliseconds.
pub(super) fn milliseconds(ms: i64) -> String {
    duration(Duration::from_millis(ms.max(0).unsigned_abs()))
}

/// Formats the value of a setting in a larger unit. `unit` is the unit from the catalogue. Returns
/// `None` if that would not help.
pub(super) fn setting(key: &str, value: i64, unit: Option<&str>) -> Option<String> {
    if value == i64::MAX || (value == -1 && key.contains("retention.")) {
        return Some("unlimited".to_owned());
    }
    let value = u64::try_from(value).ok()?;
    let seconds = match unit? {
        "bytes" if value >= 1024 => return Some(bytes(value as f64)),
        "bytes per second" if value >= 1024 => return Some(bytes_per_second(value as f32)),
        "milliseconds" if value.is_multiple_of(1000) || value > 60_000 => value / 1000,
        "seconds" => value,
        "minutes" => value.checked_mul(60)?,
        "hours" => value.checked_mul(3600)?,
        _ => return None,
    };
    (seconds > 0).then(|| duration(Duration::from_secs(seconds)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_separated() {
        assert_eq!(whole(0), "0");
        assert_eq!(whole(999), "999");
        assert_eq!(whole(1_234_567), "1,234,567");
        assert_eq!(whole(-1000), "−1,000");
    }

    #[test]
    fn bytes_have_the_unit_that_fits() {
        assert_eq!(bytes(0.0), "0\u{a0}B");
        assert_eq!(bytes(1536.0), "1.5\u{a0}KiB");
        assert_eq!(bytes(270_553_174_016.0), "252\u{a0}GiB");
    }

    #[test]
    fn a_duration_has_its_two_largest_units() {
        assert_eq!(duration(Duration::from_secs(59)), "59 s");
        assert_eq!(duration(Duration::from_secs(61)), "1 min 1 s");
        assert_eq!(duration(Duration::from_secs(90_000)), "1 d 1 h");
    }
}
