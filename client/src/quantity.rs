//! Quantities with units, as users type them.

/// Parses a number with an optional unit prefix, such as `1.5Ki`. Prefixes with an `i` are powers
/// of 1024, others of 1000.
pub fn scaled(text: &str) -> Option<f64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let unit = unit.trim_start().to_ascii_lowercase();
    let (prefix, base) = unit
        .strip_suffix('i')
        .filter(|prefix| !prefix.is_empty())
        .map_or((&*unit, 1000.0), |prefix| (prefix, 1024.0));
    let power = ["", "k", "m", "g", "t"].iter().position(|known| *known == prefix)?;
    number.parse::<f64>().ok().map(|number| number * f64::powi(base, power as i32))
}

/// Parses a positive number of bytes, with an optional unit. The error says which forms are
/// allowed.
pub fn bytes(text: &str) -> Result<u64, String> {
    let bytes =
        scaled(text.trim_end_matches(['B', 'b'])).filter(|bytes| (1.0..1e15).contains(bytes));
    bytes
        .map(|bytes| bytes as u64)
        .ok_or_else(|| "use a number of bytes, such as 500kB or 10MiB".into())
}

/// Parses a duration whose numbers all have units, such as `3d`, `1.5h` or `1 d 12 h`. Returns
/// milliseconds.
pub(crate) fn milliseconds(mut text: &str) -> Option<u64> {
    let mut total = None;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
        let (unit, rest) =
            rest.split_at(rest.find(|c: char| c.is_ascii_digit()).unwrap_or(rest.len()));
        let unit_ms = match unit.trim() {
            "ms" => 1e0,
            "s" => 1e3,
            "m" | "min" => 6e4,
            "h" => 3.6e6,
            "d" => 8.64e7,
            "w" => 6.048e8,
            _ => return None,
        };
        let number: f64 = number.parse().ok()?;
        total = Some(total.unwrap_or(0.0) + number * unit_ms);
        text = rest;
    }
    total.filter(|ms| *ms < 1e15).map(|ms: f64| ms.round() as u64)
}

/// Converts the value of a setting to the unit that its key names: `3d` for `retention.ms`, or
/// `10GB` for `retention.bytes`. Any other value is returned as it is, for the broker to validate.
pub fn without_unit(key: &str, value: &str) -> String {
    let text = value.trim();
    let has = |word| key.split(['.', '_']).any(|part| part == word);
    let number = match text.ends_with(char::is_alphabetic) {
        true if has("ms") => milliseconds(text),
        true if has("bytes") || has("byte") || key.ends_with(".throttled.rate") => {
            bytes(text.trim_end_matches("/s")).ok()
        }
        _ => None,
    };
    number.map_or_else(|| value.to_owned(), |number| number.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_accepts_the_units_in_which_it_is_shown() {
        for (key, value, expected) in [
            ("retention.ms", "3d", "259200000"),
            ("retention.ms", "1 d 12 h", "129600000"),
            ("retention.ms", "1.5min", "90000"),
            ("retention.topic.bytes", "10GB", "10000000000"),
            ("segment.bytes", "1.0\u{a0}GiB", "1073741824"),
            ("storage_bytes", "2TiB", "2199023255552"),
        ] {
            assert_eq!(without_unit(key, value), expected);
        }
        for (key, value) in [
            ("retention.ms", "-1"),
            ("retention.ms", "3GB"),
            ("retention.ms", "1h30"),
            ("retention.ms", "3M"),
            ("retention.bytes", "3d"),
            ("a", "3d"),
        ] {
            assert_eq!(without_unit(key, value), value);
        }
    }
}
