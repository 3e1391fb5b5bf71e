//! The value of `share.auto.offset.reset`.

use std::time::Duration;

use super::value::{Kind, Value};

/// The offset at which a share group starts in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// The first record.
    Earliest,
    /// The next record that is written.
    Latest,
    /// The first record that is at most this old (KIP-1106).
    ByDuration(Duration),
}

impl Value for OffsetReset {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        match text.trim() {
            "earliest" => Ok(Self::Earliest),
            "latest" => Ok(Self::Latest),
            other => other
                .strip_prefix("by_duration:")
                .and_then(iso_duration)
                .map(Self::ByDuration)
                .ok_or_else(|| "unknown strategy".into()),
        }
    }
}

/// Parses the days, hours, minutes and seconds of ISO 8601, as in `P1DT2H3M4.5S`.
fn iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let text = text.strip_prefix('P').filter(|rest| rest.ends_with(['D', 'H', 'M', 'S']))?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    let mut seconds = 0.0;
    for (mut rest, units) in
        [(days, &[('D', 86_400.0)][..]), (time, &[('H', 3_600.0), ('M', 60.0), ('S', 1.0)])]
    {
        for (unit, factor) in units {
            if let Some((number, after)) = rest.split_once(*unit) {
                seconds += factor * number.parse::<f64>().ok().filter(|amount| *amount >= 0.0)?;
                rest = after;
            }
        }
        rest.is_empty().then_some(())?;
    }
    Duration::try_from_secs_f64(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_iso_8601() {
        assert_eq!(iso_duration("P1DT2H3M4.5S"), Some(Duration::from_millis(93_784_500)));
        assert_eq!(iso_duration("pt1h"), Some(Duration::from_secs(3_600)));
        for invalid in ["", "P", "PT", "1H", "P1H", "PT-1H", "PT1S1H", "P1M", "PTH"] {
            assert_eq!(iso_duration(invalid), None, "{invalid}");
        }
    }
}
