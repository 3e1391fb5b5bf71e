//! A workload: the records to send, without their rate and destination.
//!
//! The random seed is fixed: two runs of the same workload send the same records, so their results
//! can be compared across brokers.

mod content;
mod keys;
mod sizes;

use bytes::Bytes;
use client::producer::Header;
use rand::SeedableRng;
use rand::rngs::SmallRng;

pub use content::{Content, Pool};
pub use keys::Keys;
pub use sizes::Sizes;

/// The seed of all random choices.
const SEED: u64 = 1;

/// The properties of a load's records.
#[derive(Clone, Debug, PartialEq)]
pub struct Workload {
    /// The sizes of values.
    pub sizes: Sizes,
    /// The keys.
    pub keys: Keys,
    /// The content of values.
    pub content: Content,
    /// The number of headers per record.
    pub headers: usize,
}

/// The key and the value of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generated {
    /// The key, if there is one.
    pub key: Option<Bytes>,
    /// The value, with the size that the workload prescribes. In a verified run, a verification tag
    /// replaces its first bytes.
    pub value: Bytes,
}

/// Generates the records of one producer.
#[derive(Debug)]
pub struct Source {
    sizes: Sizes,
    keys: keys::Sequence,
    pool: Pool,
    rng: SmallRng,
}

impl Workload {
    /// Returns the mean size of values.
    pub fn mean_size(&self) -> f64 {
        match &self.content {
            Content::Generated { .. } => self.sizes.mean(),
            Content::Given(values) => {
                values.iter().map(Bytes::len).sum::<usize>() as f64 / values.len().max(1) as f64
            }
        }
    }

    /// Returns the data from which all producers take their values.
    pub fn pool(&self) -> Pool {
        self.content.pool(self.sizes.max(), SEED)
    }

    /// Returns the source of records for the producer with this number.
    pub fn source(&self, producer: u32, pool: &Pool) -> Source {
        // Adjacent seeds must not produce similar streams; seed_from_u64 mixes them.
        let mut rng = SmallRng::seed_from_u64(SEED ^ (u64::from(producer) << 32));
        let pool = pool.at_random_position(&mut rng);
        Source { sizes: self.sizes, keys: self.keys.sequence(), pool, rng }
    }

    /// Returns the headers, which are the same for every record.
    pub fn headers(&self) -> Vec<Header> {
        let header = |number| Header {
            key: format!("header-{number}").into(),
            value: Some(format!("value-{number}").into()),
        };
        (0..self.headers).map(header).collect()
    }
}

impl Source {
    /// Returns the next record.
    pub fn make(&mut self) -> Generated {
        let key = self.keys.next(&mut self.rng);
        let size = self.sizes.choose(&mut self.rng);
        Generated { key, value: self.pool.choose(size, &mut self.rng) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workload() -> Workload {
        let sizes = "10:2000".parse().expect("sizes");
        let keys = "zipf:50".parse().expect("keys");
        Workload { sizes, keys, content: Content::Generated { entropy: 0.5 }, headers: 2 }
    }

    fn first(workload: &Workload, producer: u32) -> Vec<Generated> {
        let mut source = workload.source(producer, &workload.pool());
        (0..100).map(|_| source.make()).collect()
    }

    #[test]
    fn every_run_sends_the_same_records() {
        assert_eq!(first(&workload(), 3), first(&workload(), 3));
        assert_ne!(first(&workload(), 3), first(&workload(), 4), "producers differ");
    }

    #[test]
    fn given_values_determine_the_mean_size() {
        let content = Content::Given(vec![Bytes::from_static(b"ten bytes."), Bytes::new()]);
        assert_eq!(Workload { content, ..workload() }.mean_size(), 5.0);
        assert_eq!(workload().mean_size(), 1005.0, "otherwise the size range does");
    }

    #[test]
    fn every_record_has_the_headers_that_were_asked_for() {
        let names: Vec<Bytes> = workload().headers().into_iter().map(|h| h.key).collect();
        assert_eq!(names, ["header-0", "header-1"]);
    }
}
