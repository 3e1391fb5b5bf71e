//! `sapwood quota …`

mod entity;
mod list;
mod set;
mod unset;

use std::io::Write;

use clap::Subcommand;

use crate::failure::Failure;

/// Manage client quotas.
#[derive(Debug, Subcommand)]
pub enum Quota {
    /// Set limits for a user, a client, an address or a topic
    Set(set::Set),
    /// List all quotas
    #[command(visible_aliases = ["ls", "show"])]
    List(list::List),
    /// Remove quotas
    Unset(unset::Unset),
}

impl Quota {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Set(set) => set.run(out).await,
            Self::List(list) => list.run(out).await,
            Self::Unset(unset) => unset.run(out).await,
        }
    }
}

/// Kafka's names for the quotas.
const PRODUCED: &str = "producer_byte_rate";
const FETCHED: &str = "consumer_byte_rate";
const REQUEST_TIME: &str = "request_percentage";
const MUTATIONS: &str = "controller_mutation_rate";
const CONNECTIONS: &str = "connection_creation_rate";
/// The quotas that only Sapwood has.
const STORAGE: &str = "storage_bytes";
const PARTITIONS: &str = "partitions";
pub(super) const KEYS: [&str; 7] =
    [PRODUCED, FETCHED, REQUEST_TIME, MUTATIONS, CONNECTIONS, STORAGE, PARTITIONS];
