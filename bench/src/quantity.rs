//! Quantities: sizes, counts and rates on the command line.

use std::str::FromStr;

use client::quantity::scaled;

/// A number of bytes: `100`, `64KiB`, `1k`, `2MB`. Units with an `i` are powers of 1024; the other
/// units are powers of 1000.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bytes(pub usize);

/// A number per second: `5000`, `50k`, `2M`; `max` is as fast as possible.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rate {
    /// A fixed number of records per second, for all clients together.
    PerSecond(f64),
    /// Each record is sent as soon as the producer's buffer has space for it.
    Max,
}

impl Rate {
    /// Returns the number per second, if there is one.
    pub fn per_second(self) -> Option<f64> {
        match self {
            Self::PerSecond(rate) => Some(rate),
            Self::Max => None,
        }
    }
}

/// A count: `5000`, `50k`, `2M`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count(pub u64);

impl FromStr for Bytes {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("invalid size {text:?}; examples: 100, 64KiB, 1MB");
        let bytes = scaled(text.trim_end_matches('B')).ok_or_else(invalid)?;
        if bytes <= (1u64 << 30) as f64 {
            Ok(Self(bytes as usize))
        } else {
            Err(format!("{text} exceeds the maximum record size of 1 GiB"))
        }
    }
}

impl FromStr for Count {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match scaled(text) {
            Some(count) if count.fract() == 0.0 && count < 1e18 => Ok(Self(count as u64)),
            _ => Err(format!("invalid number {text:?}; examples: 5000, 50k, 2M")),
        }
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match (text, scaled(text)) {
            ("max", _) => Ok(Self::Max),
            (_, Some(rate)) if rate > 0.0 && rate <= 1e9 => Ok(Self::PerSecond(rate)),
            _ => Err(format!("invalid rate {text:?}; examples: 5000, 50k, 2M, max")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_parse_with_and_without_units() {
        for (text, bytes) in [("100", 100), ("1KiB", 1024), ("64k", 64_000), ("1.5MiB", 1_572_864)]
        {
            assert_eq!(text.parse(), Ok(Bytes(bytes)), "{text}");
        }
        assert_eq!("2M".parse(), Ok(Count(2_000_000)));
        assert_eq!("50k".parse(), Ok(Rate::PerSecond(50_000.0)));
        assert_eq!("max".parse(), Ok(Rate::Max));
        for invalid in ["", "-1", "1x", "KiB", "9GiBB9", "1..2"] {
            assert!(invalid.parse::<Bytes>().is_err(), "{invalid}");
        }
        assert!("0".parse::<Rate>().is_err() && "1.5".parse::<Count>().is_err());
        assert!("2GiB".parse::<Bytes>().is_err());
    }
}
