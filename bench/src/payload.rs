//! Generators for record values (payloads) and record keys.

use std::io;
use std::path::Path;

use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// Generates payloads. The same seed produces the same ones.
#[derive(Clone, Debug)]
pub struct Payloads {
    kind: Kind,
    random: SmallRng,
}

#[derive(Clone, Debug)]
enum Kind {
    /// A string of random capital letters with this length.
    Letters(usize),
    /// One of these, chosen at random.
    Given(Vec<Bytes>),
    /// The number of the record.
    Numbers,
}

impl Payloads {
    /// Returns payloads of random capital letters with this length.
    pub fn letters(length: usize) -> Self {
        Self::of(Kind::Letters(length))
    }

    /// Returns payloads that contain the number of the record as text.
    pub fn numbers() -> Self {
        Self::of(Kind::Numbers)
    }

    /// Splits a file at each `delimiter`, and returns a generator that picks one of the parts at
    /// random for each record.
    ///
    /// # Errors
    /// If the file cannot be read, or is empty.
    pub fn from_file(path: &Path, delimiter: &str) -> io::Result<Self> {
        let text = std::fs::read(path)?;
        let text = String::from_utf8_lossy(&text);
        let parts = text.strip_suffix(delimiter).unwrap_or(&text).split(delimiter);
        let parts: Vec<Bytes> = parts.map(|part| Bytes::copy_from_slice(part.as_bytes())).collect();
        if text.is_empty() {
            Err(io::ErrorKind::UnexpectedEof.into())
        } else {
            Ok(Self::of(Kind::Given(parts)))
        }
    }

    /// Sets the random seed.
    pub fn seeded(self, seed: u64) -> Self {
        Self { random: SmallRng::seed_from_u64(seed), ..self }
    }

    fn of(kind: Kind) -> Self {
        Self { kind, random: SmallRng::seed_from_u64(0) }
    }

    /// Returns the number of different payloads, if they come from a file.
    pub fn given(&self) -> Option<usize> {
        match &self.kind {
            Kind::Given(parts) => Some(parts.len()),
            _ => None,
        }
    }

    /// Returns the payload of the record with this number.
    pub fn next(&mut self, number: u64) -> Bytes {
        match &self.kind {
            Kind::Letters(length) => {
                let random = &mut self.random;
                (0..*length).map(|_| random.random_range(b'A'..=b'Z')).collect()
            }
            Kind::Given(parts) => {
                let at = self.random.random_range(0..parts.len().max(1));
                parts.get(at).cloned().unwrap_or_default()
            }
            Kind::Numbers => number.to_string().into(),
        }
    }
}

/// Generates the keys of records. The same seed produces the same ones.
#[derive(Clone, Debug)]
pub enum Keys {
    /// No keys.
    None,
    /// The numbers below this limit, in round-robin order, as text.
    RoundRobin(u64),
    /// Random numbers below this limit, as text.
    Random(u64, SmallRng),
}

impl Keys {
    /// Returns random keys below `range`, with this seed.
    pub fn random(range: u64, seed: u64) -> Self {
        Self::Random(range, SmallRng::seed_from_u64(seed))
    }

    /// Returns the key of the record with this number.
    pub fn next(&mut self, number: u64) -> Option<Bytes> {
        match self {
            Self::None => None,
            Self::RoundRobin(range) => Some((number % *range).to_string().into()),
            Self::Random(range, random) => Some(random.random_range(0..*range).to_string().into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_stay_in_their_range_and_repeat() {
        let mut round_robin = Keys::RoundRobin(3);
        let keys: Vec<_> = (2..5).filter_map(|number| round_robin.next(number)).collect();
        assert_eq!(keys, ["2", "0", "1"]);
        let keys = |seed| {
            let mut keys = Keys::random(1000, seed);
            (0..20).filter_map(|number| keys.next(number)).collect::<Vec<_>>()
        };
        assert!(keys(1) == keys(1) && keys(1) != keys(2));
        assert!(keys(1).iter().all(|key| key.len() <= 3));
        assert_eq!(Keys::None.next(0), None);
    }

    #[test]
    fn payloads_have_the_requested_length_and_differ() {
        let mut letters = Payloads::letters(100);
        let one = letters.next(0);
        let two = letters.next(1);
        assert!(one.iter().all(u8::is_ascii_uppercase) && one.len() == 100 && one != two);
        assert_eq!(Payloads::numbers().next(42), "42");
    }
}
