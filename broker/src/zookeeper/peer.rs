//! A peer: the ZooKeeper clients at one address, which share their permissions and their limits.
//!
//! The protocol has no login that old clients use, so every client is `User:ANONYMOUS`, as on a
//! PLAINTEXT listener.

use std::net::IpAddr;
use std::time::Duration;

use client::Cluster;
use client::admin::Admin;
use parking_lot::Mutex;
use protocol::impersonation::Impersonation;
use server::Broker;
use server::access::audit::{ANONYMOUS, Client, Interface};
use server::access::permissions::Permissions;
use tokio::time::{Instant, sleep_until};

use super::service::client_options;

/// The cost of a request in the rate limiter (GCRA, a leaky bucket), which allows 5,000 requests a
/// second.
const REQUEST_COST: Duration = Duration::from_micros(200);
/// The cost of a byte, which allows 5 MB a second.
const BYTE_COST: Duration = Duration::from_nanos(200);
/// The cost that a peer may accumulate before it has to wait.
const BURST: Duration = Duration::from_secs(1);

/// The permissions and limits that the ZooKeeper clients at one address share.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) address: IpAddr,
    /// A client whose requests are authorized, metered and audited as the peer's own.
    pub(super) admin: Admin,
    /// Like `admin`, for changes of the metadata. It only connects to this broker, which responds
    /// once it has applied a change, so that a client reads its own writes.
    pub(super) local_admin: Admin,
    /// The time at which the peer's bucket is empty again.
    drained_at: Mutex<Instant>,
}

impl Peer {
    pub(super) fn new(broker: &Broker, address: IpAddr) -> Self {
        let mut options = client_options(broker);
        options.connection.impersonation =
            broker.authorizer().map(|_| Impersonation { principal: ANONYMOUS.to_owned(), address });
        let admin = || Admin::new(Cluster::lazily(options.clone()));
        Self {
            address,
            admin: admin(),
            local_admin: admin(),
            drained_at: Mutex::new(Instant::now()),
        }
    }

    /// Returns the peer's current permissions.
    pub(super) fn permissions(&self, broker: &Broker) -> Permissions {
        Permissions::new(broker.access(), || {
            Client::new(ANONYMOUS.into(), self.address, "", Interface::ZooKeeper)
        })
    }

    /// Adds the cost of reading or writing this many bytes.
    pub(super) fn add_bytes(&self, bytes: usize) {
        self.add(BYTE_COST.saturating_mul(u32::try_from(bytes).unwrap_or(u32::MAX)));
    }

    /// Adds the cost of a request, and waits until the request may be handled.
    pub(super) async fn admit(&self) {
        let drained_at = self.add(REQUEST_COST);
        if drained_at > Instant::now() + BURST {
            sleep_until(drained_at - BURST).await;
        }
    }

    fn add(&self, cost: Duration) -> Instant {
        let mut drained_at = self.drained_at.lock();
        *drained_at = Instant::now().max(*drained_at) + cost;
        *drained_at
    }
}
