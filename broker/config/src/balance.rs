//! The modes of automatic balancing.

use std::fmt;

use super::value::{Kind, Value, choice};

choice! {
    /// The value of `cluster.balance`.
    BalanceMode {
        /// Replicas move only on request.
        Off = "off",
        /// The cluster balances itself in the background.
        Auto = "auto",
    }
}
