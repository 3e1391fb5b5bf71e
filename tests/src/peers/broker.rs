//! The broker under test: ours, Apache Kafka as the oracle, or one that is already running.

use super::apache::ApacheKafka;
use crate::process::{Properties, Sapwood};
use anyhow::{Context, Result};
use std::net::SocketAddr;
use std::path::PathBuf;

/// The variable that selects the broker for the suites: `sapwood`, `kafka`, or `host:port`.
const SWITCH: &str = "SAPWOOD_TEST_BROKER";

/// The implementation under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Ours, built from this checkout.
    Sapwood,
    /// Apache Kafka, the reference: if a test fails against it, the test is wrong.
    ApacheKafka,
    /// A broker that was started by the caller. Its implementation is unknown.
    External(SocketAddr),
}

impl Kind {
    /// Returns the broker selected by `SAPWOOD_TEST_BROKER`.
    pub fn chosen() -> Self {
        match std::env::var(SWITCH).as_deref() {
            Ok("kafka") => Self::ApacheKafka,
            Err(_) | Ok("sapwood") => Self::Sapwood,
            Ok(address) => Self::External(
                address.parse().expect("SAPWOOD_TEST_BROKER must be sapwood, kafka or host:port"),
            ),
        }
    }
}

/// A running broker.
#[derive(Debug)]
pub struct Broker(Running);

#[derive(Debug)]
enum Running {
    Sapwood(Sapwood),
    ApacheKafka(ApacheKafka),
    External(SocketAddr),
}

impl Broker {
    /// Starts the broker under test with the usual settings.
    pub fn start() -> Result<Self> {
        Self::start_with(|_| ())
    }

    /// Like [`Broker::start`], with changed settings.
    pub fn start_with(change: impl FnOnce(&mut Properties)) -> Result<Self> {
        Ok(Self(match Kind::chosen() {
            Kind::Sapwood => {
                Running::Sapwood(Sapwood::start_with(change).context("start sapwood")?)
            }
            Kind::ApacheKafka => {
                Running::ApacheKafka(ApacheKafka::start_with(change).context("start Apache Kafka")?)
            }
            Kind::External(address) => Running::External(address),
        }))
    }

    /// The implementation that runs.
    pub fn kind(&self) -> Kind {
        match &self.0 {
            Running::Sapwood(_) => Kind::Sapwood,
            Running::ApacheKafka(_) => Kind::ApacheKafka,
            Running::External(address) => Kind::External(*address),
        }
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        match &self.0 {
            Running::Sapwood(broker) => broker.address(),
            Running::ApacheKafka(broker) => broker.properties().address(),
            Running::External(address) => *address,
        }
    }

    /// The address as text, for `bootstrap.servers`.
    pub fn bootstrap(&self) -> String {
        self.address().to_string()
    }

    /// The address of its controller, if this test started it.
    pub fn controller(&self) -> Option<&str> {
        let properties = match &self.0 {
            Running::Sapwood(broker) => broker.properties(),
            Running::ApacheKafka(broker) => broker.properties(),
            Running::External(_) => return None,
        };
        Some(properties.get("controller.quorum.bootstrap.servers"))
    }

    /// The directory of its partitions, if this test started it.
    pub fn log_dir(&self) -> Option<PathBuf> {
        match &self.0 {
            Running::Sapwood(broker) => Some(broker.properties().log_dir()),
            Running::ApacheKafka(broker) => Some(broker.log_dir()),
            Running::External(_) => None,
        }
    }

    /// Shuts it down gracefully, if this test started it.
    pub fn stop(&mut self) -> Result<()> {
        match &mut self.0 {
            Running::Sapwood(broker) => broker.stop().map(drop),
            Running::ApacheKafka(broker) => broker.stop(),
            Running::External(_) => Ok(()),
        }
    }

    /// Its process id, if this test started it.
    pub fn pid(&self) -> Option<u32> {
        match &self.0 {
            Running::Sapwood(broker) => Some(broker.pid()),
            Running::ApacheKafka(broker) => Some(broker.pid()),
            Running::External(_) => None,
        }
    }

    /// The end of its output, for a failing test.
    pub fn output_tail(&mut self) -> String {
        match &mut self.0 {
            Running::Sapwood(broker) => broker.child().output_tail(),
            Running::ApacheKafka(broker) => broker.child().output_tail(),
            Running::External(address) => format!("the broker at {address} was not started here"),
        }
    }
}
