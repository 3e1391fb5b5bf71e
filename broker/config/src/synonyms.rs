//! Keys for the same setting in several units.
//!
//! `log.retention.ms`, `.minutes` and `.hours` are one setting. As in Kafka, the key with the
//! smallest unit that is set takes precedence, no matter which static source it comes from.

/// A key for the same setting in another unit. Multiplying its value by `factor` converts it to the
/// unit of the primary key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Synonym {
    /// The key.
    pub(crate) key: &'static str,
    /// The factor that converts its value.
    pub(crate) factor: i64,
}

const fn synonym(key: &'static str, factor: i64) -> Synonym {
    Synonym { key, factor }
}

/// Keys with synonyms. Each row begins with the key itself; the others follow in order of
/// precedence.
const TABLE: &[&[Synonym]] = &[
    &[
        synonym("log.retention.ms", 1),
        synonym("log.retention.minutes", 60_000),
        synonym("log.retention.hours", 3_600_000),
    ],
    &[synonym("log.roll.ms", 1), synonym("log.roll.hours", 3_600_000)],
    &[synonym("log.roll.jitter.ms", 1), synonym("log.roll.jitter.hours", 3_600_000)],
    &[synonym("log.flush.interval.ms", 1), synonym("log.flush.scheduler.interval.ms", 1)],
];

/// Returns the key itself, followed by its synonyms in order of precedence.
pub(crate) fn of(key: &'static str) -> Vec<Synonym> {
    TABLE
        .iter()
        .find(|row| row.first().is_some_and(|first| first.key == key))
        .map_or_else(|| vec![synonym(key, 1)], |row| row.to_vec())
}

/// Returns the key of which this one is a synonym, such as `log.retention.ms` for
/// `log.retention.hours`.
pub(crate) fn primary_of(key: &str) -> Option<&'static str> {
    TABLE.iter().find_map(|row| {
        let (primary, others) = row.split_first()?;
        others.iter().any(|other| other.key == key).then_some(primary.key)
    })
}

impl Synonym {
    /// Converts a value to the unit of the primary key. Text that is not a number stays as it is.
    /// Negative numbers mean "forever" in every unit.
    pub(crate) fn converted(self, text: &str) -> String {
        match text.trim().parse::<i64>() {
            Ok(number) if self.factor != 1 => {
                number.saturating_mul(self.factor).max(-1).to_string()
            }
            _ => text.trim().to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_are_converted_to_milliseconds_but_minus_one_is_kept() {
        let hours = of("log.retention.ms")[2];
        assert_eq!(hours.converted("168"), "604800000");
        assert_eq!(hours.converted("-1"), "-1");
        assert_eq!(of("log.segment.bytes"), [synonym("log.segment.bytes", 1)]);
    }
}
