//! `sapwood quota set`: sets limits, which apply on each broker.

use std::io::Write;

use clap::Args;
use client::quantity::bytes;

use super::entity::EntityArgs;
use super::{CONNECTIONS, FETCHED, MUTATIONS, PARTITIONS, PRODUCED, REQUEST_TIME, STORAGE};
use crate::brokers::BrokerArgs;
use crate::failure::Failure;

/// The arguments of `sapwood quota set`.
#[derive(Debug, Args)]
pub struct Set {
    #[command(flatten)]
    entity: EntityArgs,
    /// Bytes per second that may be written, such as 10MiB
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    produce: Option<u64>,
    /// Bytes per second that may be read
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    fetch: Option<u64>,
    /// CPU time for requests, as a percentage of one core
    #[arg(long, value_name = "PERCENT", value_parser = number)]
    request_time: Option<f64>,
    /// Partitions per second that may be created or deleted
    #[arg(long, value_name = "RATE", value_parser = number)]
    mutations: Option<f64>,
    /// Connections per second that may be opened from an --address
    #[arg(long, value_name = "RATE", value_parser = number)]
    connections: Option<f64>,
    /// Bytes that a --topic may store on each broker, such as 200GiB; above it, writes are refused
    /// and retried
    #[arg(long, value_name = "BYTES", value_parser = bytes, requires = "topic")]
    storage: Option<u64>,
    /// Number of partitions that a --topic may have
    #[arg(long, value_name = "N", requires = "topic", value_parser = clap::value_parser!(u32).range(1..))]
    partitions: Option<u32>,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Set {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let limits = [
            (PRODUCED, self.produce.map(|bytes| bytes as f64)),
            (FETCHED, self.fetch.map(|bytes| bytes as f64)),
            (REQUEST_TIME, self.request_time),
            (MUTATIONS, self.mutations),
            (CONNECTIONS, self.connections),
            (STORAGE, self.storage.map(|bytes| bytes as f64)),
            (PARTITIONS, self.partitions.map(f64::from)),
        ];
        let changes: Vec<_> = limits
            .into_iter()
            .filter_map(|(key, limit)| Some((key.to_owned(), Some(limit?))))
            .collect();
        if changes.is_empty() {
            return Err(Failure::usage("no limit was given")
                .advise("use --produce, --fetch, --request-time, --mutations, --connections, --storage or --partitions"));
        }
        if self.entity.is_address() && (self.produce.is_some() || self.fetch.is_some()) {
            return Err(Failure::usage("a quota for an address cannot limit bytes")
                .because("it can only limit --connections (connection_creation_rate)")
                .advise("give the clients on that host a client.id of their own, and use --client CLIENT-ID instead of --address; add --user if their user has a quota"));
        }
        self.brokers.admin()?.alter_quotas(&self.entity.entity()?, &changes).await?;
        Ok(writeln!(out, "set")?)
    }
}

/// Parses a positive rate, which may be less than one.
fn number(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number| (1e-6..1e15).contains(number));
    number.ok_or_else(|| "use a number above 0".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_may_have_units() {
        assert_eq!(["10", "2kB", "3MiB"].map(bytes), [Ok(10), Ok(2_000), Ok(3 << 20)]);
        assert!(["", "0", "x", "1x", "99999999999999GB"].map(bytes).iter().all(Result::is_err));
    }
}
