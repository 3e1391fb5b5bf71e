//! The reasons why the value of a setting is invalid.
//!
//! The wording depends on the program: [`fmt::Display`] is for Sapwood's own commands, and Kafka's
//! scripts use Kafka's messages instead.

use std::fmt;

/// The reason why a value is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InvalidValue {
    /// It is not an integer.
    NotInteger(Integer),
    /// It is below the minimum.
    TooSmall(Integer),
    /// It exceeds the range of Java's type.
    TooLarge(Integer),
    /// It is neither true nor false.
    NotBoolean,
    /// It is not one of the allowed words.
    NotAChoice(Choice),
    /// It names an unknown class.
    UnknownClass,
    /// This client does not support the value, although other clients may. The string gives the
    /// reason.
    Unsupported(&'static str),
}

/// A type of integer setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Integer {
    /// The unit.
    pub unit: Unit,
    /// Java's type, which determines the maximum.
    pub width: Width,
    /// The minimum.
    pub least: i64,
}

/// The unit of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Milliseconds.
    Milliseconds,
    /// Bytes, or a plain count.
    Count,
}

/// Java's integer types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Width {
    /// 32 bits.
    Int,
    /// 64 bits.
    Long,
}

/// The allowed words for a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The words, in Kafka's order.
    pub words: &'static [&'static str],
    /// The words as a phrase for users.
    pub advice: &'static str,
}

impl Width {
    /// The maximum value.
    pub fn most(self) -> i64 {
        match self {
            Self::Int => i64::from(i32::MAX),
            Self::Long => i64::MAX,
        }
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Milliseconds => "milliseconds",
            Self::Count => "a whole number",
        })
    }
}

impl fmt::Display for InvalidValue {
    /// Writes advice on what a valid value looks like.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotInteger(Integer { unit, least, .. })
            | Self::TooSmall(Integer { unit, least, .. }) => {
                write!(f, "expected {unit}, at least {least}")
            }
            Self::TooLarge(Integer { unit, width, .. }) => {
                write!(f, "expected {unit}, at most {}", width.most())
            }
            Self::NotBoolean => f.write_str("expected true or false"),
            Self::NotAChoice(choice) => write!(f, "expected {}", choice.advice),
            Self::UnknownClass => f.write_str("expected range, roundrobin or cooperative-sticky"),
            Self::Unsupported(reason) => f.write_str(reason),
        }
    }
}
