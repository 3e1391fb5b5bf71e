//! Randomness, which spreads the retries of clients that failed at the same time.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use protocol::ids::without_leading_dash;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// A random number generator. Clones share its state.
#[derive(Clone, Debug)]
pub struct Random(Option<Arc<Mutex<SmallRng>>>);

impl Random {
    /// Uses the system's random numbers.
    pub fn system() -> Self {
        Self(None)
    }

    /// Uses a seed, for reproducible numbers.
    pub fn seeded(seed: u64) -> Self {
        Self(Some(Arc::new(Mutex::new(SmallRng::seed_from_u64(seed)))))
    }

    /// Returns an unguessable string (unless seeded) for an id, a nonce, a salt or a password. It
    /// never begins with a dash.
    pub fn text(&self) -> String {
        let bytes: [u8; 18] = match &self.0 {
            None => rand::rng().random(),
            Some(seeded) => seeded.lock().random(),
        };
        URL_SAFE_NO_PAD.encode(without_leading_dash(bytes))
    }

    /// Returns a number in the range [0, 1).
    pub(crate) fn fraction(&self) -> f64 {
        match &self.0 {
            None => rand::rng().random(),
            Some(seeded) => seeded.lock().random(),
        }
    }

    /// Returns a number below `limit`, which must be at least 1.
    pub(crate) fn below(&self, limit: usize) -> usize {
        match &self.0 {
            None => rand::rng().random_range(0..limit),
            Some(seeded) => seeded.lock().random_range(0..limit),
        }
    }
}
