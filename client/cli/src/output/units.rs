//! Exact quantities with units, in the form in which users type them.

use client::quantity::without_unit;

use super::size;

/// Returns the value of a setting with the unit that its key implies, such as `3d` or `1GiB`.
/// Returns `None` if the value needs no unit.
pub(super) fn setting(key: &str, value: &str) -> Option<String> {
    let number: i64 = value.parse().ok()?;
    if number == i64::MAX {
        return Some("unlimited".into());
    }
    if number == -1 && key.contains("retention.") && !key.contains(".min.") {
        return Some("-1 (unlimited)".into());
    }
    let number = u64::try_from(number).ok().filter(|number| *number > 0)?;
    // The parser knows which keys have which unit.
    if without_unit(key, "1ms") == "1" {
        return Some(duration(number));
    }
    (without_unit(key, "1B") == "1" && number >= 1000).then(|| bytes(number))
}

/// Formats milliseconds exactly: `500ms`, `3d`, `1h 30m`.
pub(super) fn duration(mut ms: u64) -> String {
    const UNITS: [(u64, &str); 5] =
        [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1000, "s"), (1, "ms")];
    let mut parts = Vec::new();
    for (length, unit) in UNITS {
        if ms >= length {
            parts.push(format!("{}{unit}", ms / length));
            ms %= length;
        }
    }
    if parts.is_empty() { "0ms".into() } else { parts.join(" ") }
}

/// Formats a size in the largest unit that divides it, or else with its rounded size beside it.
fn bytes(bytes: u64) -> String {
    const UNITS: [(u64, &str); 8] = [
        (1 << 40, "TiB"),
        (1_000_000_000_000, "TB"),
        (1 << 30, "GiB"),
        (1_000_000_000, "GB"),
        (1 << 20, "MiB"),
        (1_000_000, "MB"),
        (1 << 10, "KiB"),
        (1000, "kB"),
    ];
    match UNITS.iter().find(|(length, _)| bytes.is_multiple_of(*length)) {
        Some((length, unit)) => format!("{}{unit}", bytes / length),
        None => format!("{bytes} ({})", size(bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_is_shown_as_it_can_be_typed() {
        for (key, value, shown) in [
            ("retention.ms", "259200000", "3d"),
            ("segment.ms", "5400001", "1h 30m 1ms"),
            ("segment.bytes", "1073741824", "1GiB"),
            ("retention.bytes", "10000000000", "10GB"),
        ] {
            assert_eq!(setting(key, value).as_deref(), Some(shown));
            assert_eq!(without_unit(key, shown), value);
        }
        assert_eq!(setting("max.message.bytes", "1048588").as_deref(), Some("1048588 (1.0 MiB)"));
        assert_eq!(setting("num.partitions", "1024"), None);
    }
}
