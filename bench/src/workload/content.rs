//! Content: the bytes in values.
//!
//! Random bytes are expensive to generate, and the content does not affect a broker's network load.
//! So a few megabytes are generated once, and values are slices of them. The content does affect
//! compression: the entropy determines how well generated values compress. Alternatively, a file
//! can provide real values.

use std::io;
use std::path::Path;

use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{Rng, RngExt, SeedableRng};

/// The minimum size of the pool. The pool also holds at least four times the longest value, so that
/// a compression codec never sees the same bytes twice within its window.
const POOL_BYTES: usize = 4 << 20;

/// The source of the values.
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// This fraction of the bytes, from 0 to 1, is random. The rest repeats one letter.
    Generated {
        /// The share of random bytes.
        entropy: f64,
    },
    /// One of these values, chosen at random. The workload's sizes do not apply.
    Given(Vec<Bytes>),
}

/// The data from which values are taken. Clones share the bytes, so more producers need no more
/// memory.
#[derive(Clone, Debug)]
pub enum Pool {
    /// Values are consecutive slices of these bytes. When the bytes run out, the next slice starts
    /// at a random position near the beginning.
    Generated {
        /// The bytes.
        all: Bytes,
        /// The start of the next slice.
        next: usize,
    },
    /// One of these values, chosen at random.
    Given(Vec<Bytes>),
}

impl Content {
    /// Returns the lines of a file, without empty ones.
    ///
    /// # Errors
    /// If the file cannot be read, or has no lines.
    pub fn from_file(path: &Path) -> io::Result<Self> {
        let all = Bytes::from(std::fs::read(path)?);
        let lines = all.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let lines: Vec<Bytes> = lines.map(|line| all.slice_ref(line)).collect();
        if lines.is_empty() {
            Err(io::Error::new(io::ErrorKind::UnexpectedEof, "it contains no lines"))
        } else {
            Ok(Self::Given(lines))
        }
    }

    /// Creates the data for values of up to `longest` bytes.
    pub fn pool(&self, longest: usize, seed: u64) -> Pool {
        match self {
            Self::Given(values) => Pool::Given(values.clone()),
            Self::Generated { entropy } => {
                let mut rng = SmallRng::seed_from_u64(seed);
                let mut bytes = vec![0; POOL_BYTES.max(longest.saturating_mul(4))];
                rng.fill_bytes(&mut bytes);
                if *entropy < 1.0 {
                    for b in bytes.iter_mut().filter(|_| !rng.random_bool(*entropy)) {
                        *b = b'x';
                    }
                }
                Pool::Generated { all: bytes.into(), next: 0 }
            }
        }
    }
}

impl Pool {
    /// Returns a pool for another producer. It shares the same bytes, but starts at a random
    /// position.
    pub fn at_random_position(&self, rng: &mut impl Rng) -> Self {
        match self {
            Self::Generated { all, .. } => {
                Self::Generated { all: all.clone(), next: rng.random_range(0..=all.len()) }
            }
            Self::Given(values) => Self::Given(values.clone()),
        }
    }

    /// Returns the next value. `size` applies only to generated values, not to given ones.
    pub fn choose(&mut self, size: usize, rng: &mut impl Rng) -> Bytes {
        match self {
            Self::Generated { all, next } => {
                if *next + size > all.len() {
                    // Restart at a random offset, so that the next pass yields different slices.
                    *next = rng.random_range(0..=(all.len() - size).min(size));
                }
                let at = *next;
                *next += size;
                all.slice(at..at + size)
            }
            Self::Given(values) => {
                let at = rng.random_range(0..values.len().max(1));
                values.get(at).cloned().unwrap_or_default()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entropy_is_the_share_of_bytes_that_are_random() {
        for (entropy, least, most) in [(0.0, 1.0, 1.0), (0.5, 0.45, 0.55), (1.0, 0.0, 0.01)] {
            let Pool::Generated { all: bytes, .. } = (Content::Generated { entropy }).pool(100, 1)
            else {
                panic!("the pool is not generated")
            };
            let same = bytes.iter().filter(|byte| **byte == b'x').count();
            let share = same as f64 / bytes.len() as f64;
            assert!((least..=most).contains(&share), "{entropy}: {share}");
        }
    }

    #[test]
    fn a_value_can_have_the_maximum_length() {
        let longest = 10 << 20;
        let mut pool = Content::Generated { entropy: 1.0 }.pool(longest, 1);
        let mut rng = SmallRng::seed_from_u64(1);
        let lengths: Vec<usize> = (0..9).map(|_| pool.choose(longest, &mut rng).len()).collect();
        assert_eq!(lengths, [longest; 9]);
    }
}
