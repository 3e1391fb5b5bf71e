//! Durations, as users type them.

use std::str::FromStr;
use std::time::Duration;

/// A duration such as `500ms`, `30s`, `2m`, `1h` or `7d`. A number without a unit is in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurationArg(pub Duration);

impl FromStr for DurationArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
        let (number, unit) = text.split_at(digits);
        let number: u64 = number.parse().map_err(|_| invalid(text))?;
        let unit_ms: u64 = match unit {
            "ms" => 1,
            "" | "s" => 1_000,
            "m" => 60_000,
            "h" => 3_600_000,
            "d" => 86_400_000,
            _ => return Err(invalid(text)),
        };
        let ms = number.checked_mul(unit_ms).ok_or_else(|| invalid(text))?;
        Ok(Self(Duration::from_millis(ms)))
    }
}

fn invalid(text: &str) -> String {
    format!("invalid duration {text:?}; examples: 500ms, 30s, 2m, 1h, 7d")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_parse_with_and_without_units() {
        let ms = |text: &str| text.parse::<DurationArg>().map(|span| span.0.as_millis());
        assert_eq!(ms("500ms"), Ok(500));
        assert_eq!(ms("30"), Ok(30_000));
        assert_eq!(ms("2m"), Ok(120_000));
        for invalid in ["", "s", "1.5s", "-1s", "1w", "99999999999999999999d"] {
            assert!(ms(invalid).is_err(), "{invalid}");
        }
    }
}
