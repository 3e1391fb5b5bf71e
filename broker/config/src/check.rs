//! The valid values of a key, beyond its type.
//!
//! A check is data, not a closure, so that one definition can both reject an invalid value and
//! describe the valid ones in `docs/reference/configuration.md`.

use super::offset_reset::OffsetReset;
use super::value::{Kind, Value, members};

/// The valid values of a key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Check {
    /// Any value of the key's type.
    Any,
    /// A number with this minimum.
    AtLeast(i64),
    /// A number in this range, including both ends.
    Between(i64, i64),
    /// A number in the range given by the first two fields, or equal to the third field.
    BetweenOr(i64, i64, i64),
    /// A fraction in this range, including both ends.
    Fraction(f64, f64),
    /// One of these strings.
    OneOf(&'static [&'static str]),
    /// One of these strings in any case, or nothing.
    AnyCase(&'static [&'static str]),
    /// A list of members from this set.
    Among(&'static [&'static str]),
    /// A list that is empty or has a member from this set.
    Including(&'static [&'static str]),
    /// Any text that is not empty.
    NotEmpty,
    /// Comma-separated `partition:broker` pairs, `*` for all, or nothing.
    Replicas,
    /// An [`OffsetReset`].
    OffsetReset,
}

/// Accepts numbers that are at least `low`.
pub(crate) const fn at_least(low: i64) -> Check {
    Check::AtLeast(low)
}

/// Accepts numbers from `low` to `high`.
pub(crate) const fn between(low: i64, high: i64) -> Check {
    Check::Between(low, high)
}

impl Check {
    /// Checks that `text`, which is of type `kind`, is a valid value. The error describes the valid
    /// ones.
    pub fn accepts(self, kind: Kind, text: &str) -> Result<(), String> {
        kind.accepts(text)?;
        if self.holds(text) { Ok(()) } else { Err(format!("it must be {}", self.describe())) }
    }

    fn holds(self, text: &str) -> bool {
        let number = || i64::parse(text).ok();
        match self {
            Self::Any => true,
            Self::AtLeast(low) => number().is_some_and(|n| n >= low),
            Self::Between(low, high) => number().is_some_and(|n| (low..=high).contains(&n)),
            Self::BetweenOr(low, high, other) => {
                number().is_some_and(|n| n == other || (low..=high).contains(&n))
            }
            Self::Fraction(low, high) => f64::parse(text).is_ok_and(|n| (low..=high).contains(&n)),
            Self::OneOf(texts) => texts.contains(&text.trim()),
            Self::AnyCase(texts) => {
                texts.iter().chain(&[""]).any(|one| one.eq_ignore_ascii_case(text.trim()))
            }
            Self::Among(texts) => members(text).all(|m| texts.contains(&m)),
            Self::Including(texts) => {
                members(text).next().is_none() || members(text).any(|m| texts.contains(&m))
            }
            Self::NotEmpty => !text.trim().is_empty(),
            Self::Replicas => is_replica_list(text),
            Self::OffsetReset => OffsetReset::parse(text).is_ok(),
        }
    }

    /// Describes the valid values, as a phrase that completes "it must be ...". Empty if all values
    /// are valid.
    pub fn describe(self) -> String {
        match self {
            Self::Any => String::new(),
            Self::AtLeast(low) => format!("at least {low}"),
            Self::Between(low, high) => format!("from {low} to {high}"),
            Self::BetweenOr(low, high, other) => format!("from {low} to {high}, or {other}"),
            Self::Fraction(low, high) => format!("from {low} to {high}"),
            Self::OneOf(texts) => format!("one of {}", texts.join(", ")),
            Self::AnyCase(texts) => format!("{}, or empty", texts.join(", ")),
            Self::Among(texts) => format!("any of {}", texts.join(", ")),
            Self::Including(texts) => format!("a list with {}, or empty", texts.join(" or ")),
            Self::NotEmpty => "not empty".into(),
            Self::Replicas => "empty, *, or a comma-separated list of partition:broker".into(),
            Self::OffsetReset => "latest, earliest, or by_duration:PnDTnHnMn.nS".into(),
        }
    }
}

fn is_replica_list(text: &str) -> bool {
    let is_number = |text: &str| text.trim().parse::<u32>().is_ok();
    let is_pair = |member: &str| {
        member
            .split_once(':')
            .is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
    };
    text.trim() == "*" || members(text).all(is_pair)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_include_both_ends_and_the_extra_value() {
        assert!(at_least(1).accepts(Kind::Int, "1").is_ok());
        assert!(at_least(1).accepts(Kind::Int, "0").is_err());
        assert!(between(1, 17).accepts(Kind::Int, "17").is_ok());
        let gzip = Check::BetweenOr(1, 9, -1);
        assert!(gzip.accepts(Kind::Int, "-1").is_ok());
        assert_eq!(gzip.accepts(Kind::Int, "0"), Err("it must be from 1 to 9, or -1".into()));
        assert!(Check::Fraction(0.0, 1.0).accepts(Kind::Double, "1.01").is_err());
    }

    #[test]
    fn the_type_is_checked_before_the_range() {
        let refusal = at_least(1).accepts(Kind::Int, "many").expect_err("not a number");
        assert!(refusal.contains("whole number"), "{refusal}");
    }

    #[test]
    fn lists_reject_unknown_members() {
        let policies = Check::Among(&["compact", "delete"]);
        assert!(policies.accepts(Kind::List, "compact,delete").is_ok());
        assert!(policies.accepts(Kind::List, "").is_ok());
        assert!(policies.accepts(Kind::List, "delete,delete").is_ok());
        assert!(policies.accepts(Kind::List, "purge").is_err());
    }

    #[test]
    fn throttled_replicas_are_pairs_of_numbers() {
        for good in ["", "*", "0:1", "0:1, 1:2", "0:1,"] {
            assert!(Check::Replicas.accepts(Kind::List, good).is_ok(), "{good}");
        }
        for bad in ["0", "a:1", "0:1:2"] {
            assert!(Check::Replicas.accepts(Kind::List, bad).is_err(), "{bad}");
        }
    }
}
