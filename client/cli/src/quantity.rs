//! Quantities with units, as users type them.

/// Parses a number with an optional unit prefix, such as `1.5Ki`. Prefixes with an `i` are powers of 1024, others of 1000.
pub fn scaled(text: &str) -> Option<f64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let factor = match unit {
        "" => 1.0,
        "k" | "K" => 1e3,
        "M" | "m" => 1e6,
        "G" | "g" => 1e9,
        "Ki" | "ki" => 1024.0,
        "Mi" | "mi" => 1024.0 * 1024.0,
        "Gi" | "gi" => 1024.0 * 1024.0 * 1024.0,
        _ => return None,
    };
    number.parse::<f64>().ok().map(|number| number * factor)
}

/// Parses a number of bytes, with an optional unit.
pub(crate) fn bytes(text: &str) -> Result<u64, String> {
    let bytes =
        scaled(text.trim_end_matches(['B', 'b'])).filter(|bytes| (1.0..1e15).contains(bytes));
    bytes
        .map(|bytes| bytes as u64)
        .ok_or_else(|| "use a number of bytes, such as 500kB or 10MiB".into())
}
