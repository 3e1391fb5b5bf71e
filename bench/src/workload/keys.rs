//! Keys: they determine which records belong together, and the partition to which each record goes.

use std::str::FromStr;

use bytes::Bytes;
use rand::RngExt;
use rand::distr::Distribution;
use rand_distr::Zipf;

use crate::quantity::Count;

/// A distribution of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// Records have no key.
    None,
    /// Each record has the next number.
    Sequential,
    /// A fixed number of keys, used in round-robin order.
    Cycle(u64),
    /// A fixed number of keys, all equally likely.
    Random(u64),
    /// A fixed number of keys. The n-th has a probability proportional to 1/n, so a few keys get
    /// most of the records.
    Zipf(u64),
}

/// The sequence of keys of a producer.
#[derive(Debug)]
pub struct Sequence {
    keys: Keys,
    next: u64,
}

impl Keys {
    /// Starts a sequence with the first key.
    pub fn sequence(self) -> Sequence {
        Sequence { keys: self, next: 0 }
    }
}

impl Sequence {
    /// Returns the next key.
    pub fn next(&mut self, rng: &mut impl RngExt) -> Option<Bytes> {
        let number = match self.keys {
            Keys::None => return None,
            Keys::Sequential => self.count(),
            Keys::Cycle(count) => self.count() % count,
            Keys::Random(count) => rng.random_range(0..count),
            Keys::Zipf(count) => {
                let distribution = Zipf::new(count as f64, 1.0).expect("there is at least one key");
                distribution.sample(rng) as u64 - 1
            }
        };
        Some(format!("key-{number}").into())
    }

    fn count(&mut self) -> u64 {
        let number = self.next;
        self.next += 1;
        number
    }
}

impl FromStr for Keys {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || {
            format!("invalid keys {text:?}; use none, seq, cycle:1000, random:1000 or zipf:1000")
        };
        let count = |text: &str| match text.parse() {
            Ok(Count(count)) if count > 0 => Ok(count),
            _ => Err(invalid()),
        };
        match text.split_once(':') {
            None if text == "none" => Ok(Self::None),
            None if text == "seq" => Ok(Self::Sequential),
            Some(("cycle", rest)) => count(rest).map(Self::Cycle),
            Some(("random", rest)) => count(rest).map(Self::Random),
            Some(("zipf", rest)) => count(rest).map(Self::Zipf),
            _ => Err(invalid()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::SeedableRng;
    use rand::rngs::SmallRng;

    use super::*;

    fn drawn(text: &str) -> BTreeMap<Bytes, usize> {
        let keys: Keys = text.parse().expect(text);
        let mut sequence = keys.sequence();
        let mut rng = SmallRng::seed_from_u64(7);
        let mut counts = BTreeMap::new();
        for _ in 0..10_000 {
            let key = sequence.next(&mut rng).expect("a key");
            *counts.entry(key).or_default() += 1;
        }
        counts
    }

    #[test]
    fn the_number_of_keys_is_as_requested() {
        assert_eq!(drawn("seq").len(), 10_000);
        assert_eq!(drawn("random:10").len(), 10);
        assert!(drawn("cycle:10").values().all(|count| *count == 1000));
        let zipf = drawn("zipf:10");
        assert_eq!(zipf.len(), 10);
        assert!(zipf["key-0".as_bytes()] > 5 * zipf["key-9".as_bytes()], "{zipf:?}");
        assert_eq!(Keys::None.sequence().next(&mut SmallRng::seed_from_u64(0)), None);
    }

    #[test]
    fn invalid_keys_are_rejected() {
        for invalid in ["", "random", "random:0", "zipf:x", "seq:3"] {
            assert!(invalid.parse::<Keys>().is_err(), "{invalid}");
        }
    }
}
