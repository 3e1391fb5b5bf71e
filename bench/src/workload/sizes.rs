//! The size distribution of the record values in a workload.

use std::fmt;
use std::str::FromStr;

use rand::RngExt;
use rand::distr::Distribution;
use rand_distr::Zipf;

use crate::quantity::Bytes;

/// The step between Zipf-distributed sizes. It is also the smallest and most frequent size.
const STEP: usize = 64;
/// The default maximum of Zipf-distributed sizes.
const ZIPF_MAX: usize = 64 << 10;

/// A distribution of sizes, in bytes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Sizes {
    /// All values have the same size.
    Fixed(usize),
    /// All sizes between these two are equally likely.
    Between(usize, usize),
    /// Most values are small and a few are large, as with real events and documents. Sizes are
    /// multiples of 64 bytes up to the given maximum, and the n-th multiple has a probability
    /// proportional to 1/n.
    Zipf(usize),
}

impl Sizes {
    /// Returns the largest possible size.
    pub fn max(self) -> usize {
        match self {
            Self::Fixed(size) | Self::Between(_, size) | Self::Zipf(size) => size,
        }
    }

    /// Returns the smallest possible size.
    pub fn min(self) -> usize {
        match self {
            Self::Fixed(size) | Self::Between(size, _) => size,
            Self::Zipf(max) => STEP.min(max),
        }
    }

    /// Returns the mean size.
    pub fn mean(self) -> f64 {
        match self {
            Self::Fixed(size) => size as f64,
            Self::Between(min, max) => (min + max) as f64 / 2.0,
            Self::Zipf(max) => {
                let ranks = (max / STEP).max(1);
                let harmonic: f64 = (1..=ranks).map(|rank| 1.0 / rank as f64).sum();
                (STEP * ranks) as f64 / harmonic
            }
        }
    }

    /// Returns the next size.
    pub fn choose(self, rng: &mut impl RngExt) -> usize {
        match self {
            Self::Fixed(size) => size,
            Self::Between(min, max) => rng.random_range(min..=max),
            Self::Zipf(max) => {
                let ranks = (max / STEP).max(1) as f64;
                let distribution = Zipf::new(ranks, 1.0).expect("there is at least one rank");
                (distribution.sample(rng) as usize * STEP).min(max)
            }
        }
    }
}

impl FromStr for Sizes {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let size = |text: &str| text.parse::<Bytes>().map(|bytes| bytes.0);
        match text.split_once(':') {
            None if text == "zipf" => Ok(Self::Zipf(ZIPF_MAX)),
            None => size(text).map(Self::Fixed),
            Some(("zipf", max)) => Ok(Self::Zipf(size(max)?.max(STEP))),
            Some((min, max)) => match (size(min)?, size(max)?) {
                (min, max) if min <= max => Ok(Self::Between(min, max)),
                (min, max) => Err(format!("{min} is greater than {max}; use MIN:MAX")),
            },
        }
    }
}

impl fmt::Display for Sizes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(size) => write!(f, "{size} B"),
            Self::Between(min, max) => write!(f, "{min} to {max} B"),
            Self::Zipf(max) => write!(f, "Zipf up to {max} B"),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::SmallRng;

    use super::*;

    #[test]
    fn sizes_stay_within_their_bounds_and_have_the_stated_mean() {
        let mut rng = SmallRng::seed_from_u64(1);
        for text in ["100", "10:1000", "zipf", "zipf:4KiB"] {
            let sizes: Sizes = text.parse().expect(text);
            let drawn: Vec<usize> = (0..100_000).map(|_| sizes.choose(&mut rng)).collect();
            assert!(drawn.iter().all(|size| (sizes.min()..=sizes.max()).contains(size)), "{text}");
            let mean = drawn.iter().sum::<usize>() as f64 / drawn.len() as f64;
            assert!((mean / sizes.mean() - 1.0).abs() < 0.05, "{text}: {mean} {}", sizes.mean());
        }
    }

    #[test]
    fn invalid_sizes_are_rejected() {
        for invalid in ["", "10:5", "a", "zipf:", ":5"] {
            assert!(invalid.parse::<Sizes>().is_err(), "{invalid}");
        }
    }
}
