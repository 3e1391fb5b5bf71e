//! Randomness for unique ids and seeds. In a simulation it is derived from the seed.

use std::sync::Arc;

use parking_lot::Mutex;
use protocol::ids::without_leading_dash;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

/// A source of random numbers. Clones share it.
#[derive(Clone, Debug)]
pub struct Random(Option<Arc<Mutex<SmallRng>>>);

impl Random {
    /// Returns the system's source, which is unpredictable.
    pub fn system() -> Self {
        Self(None)
    }

    /// Returns a source that produces the same sequence each time.
    pub fn seeded(seed: u64) -> Self {
        Self(Some(Arc::new(Mutex::new(SmallRng::seed_from_u64(seed)))))
    }

    /// Returns a copy of this source. A seeded copy yields the same numbers, but drawing from it
    /// does not advance the original.
    pub fn fork(&self) -> Self {
        Self(self.0.as_ref().map(|seeded| Arc::new(Mutex::new(seeded.lock().clone()))))
    }

    /// Returns a source for the client library. It is seeded only if this one is, because it also
    /// generates the nonces of logins.
    pub fn for_client(&self) -> client::platform::Random {
        match &self.0 {
            None => client::platform::Random::system(),
            Some(_) => client::platform::Random::seeded(self.seed()),
        }
    }

    /// Returns a unique id. Its base64 form never begins with a dash.
    pub fn uuid(&self) -> Uuid {
        let random = match &self.0 {
            None => Uuid::new_v4(),
            Some(seeded) => uuid::Builder::from_random_bytes(seeded.lock().random()).into_uuid(),
        };
        Uuid::from_bytes(without_leading_dash(random.into_bytes()))
    }

    /// Returns a seed for another random number generator.
    pub fn seed(&self) -> u64 {
        match &self.0 {
            None => rand::rng().random(),
            Some(seeded) => seeded.lock().random(),
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::TopicId;

    use super::*;

    #[test]
    fn no_generated_id_begins_with_a_dash() {
        for random in [Random::system(), Random::seeded(1)] {
            for _ in 0..2_000 {
                let ids = [TopicId(random.uuid()).to_string(), random.for_client().text()];
                assert!(!ids.iter().any(|id| id.starts_with('-')), "{ids:?}");
            }
        }
    }
}
