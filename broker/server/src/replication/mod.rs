//! Replication: copying partitions between brokers, and keeping the ISR up to date.
//!
//! ```text
//! leader                                              follower
//!   produce ─► log ──── answers the long fetch ────►  fetcher ─► log ─► disk
//!                ▲                                       │               │
//!   acks=all ◄── │ ◄── the next fetch reports log end and synced offset ─┘
//!                └─► proposes the ISR ─► controller
//! ```
//!
//! [`partition`](engine::partition) decides what a leader concludes from its followers' fetches, and what a follower
//! does with a response. This module has the tasks that act on these decisions: one [`fetcher`] per leader and log
//! dir, [`in_sync`], and [`markers`], which tells partitions how transactions have ended. [`unclean`] elects the
//! best available leader when no in-sync or eligible replica is alive. [`repair()`] restores a segment that is corrupt on disk.
//! [`balancer`] moves replicas if `cluster.balance=auto`. [`comparison`] checks replicas after a crash or damage.
//! [`shares`] keeps the state of share groups at their coordinators.

mod balancer;
mod comparison;
mod fetcher;
mod in_sync;
mod markers;
mod peer;
pub(crate) mod reads;
mod repair;
mod session;
pub(crate) mod shares;
mod unclean;

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(crate) use self::comparison::Comparer;
use self::fetcher::Fetcher;
pub(crate) use self::repair::{RepairError, has_records, has_source, repair, swap_in};
use platform::pass_on;

use crate::node::Broker;
use crate::node::replication::following::Source;

/// The delay before a fetcher restarts after a panic.
const PANIC_BACKOFF: Duration = Duration::from_secs(5);

/// Runs until it is aborted, which also aborts the tasks that it has started.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut tasks = JoinSet::new();
    tasks.spawn(in_sync::run(Arc::clone(&broker)));
    tasks.spawn(Comparer::new(&broker).run());
    tasks.spawn(unclean::run(Arc::clone(&broker)));
    tasks.spawn(balancer::run(Arc::clone(&broker)));
    tasks.spawn(shares::run(Arc::clone(&broker)));
    let outbox = broker.coordinators.markers.lock().take();
    outbox.map(|outbox| tasks.spawn(markers::run(Arc::clone(&broker), outbox)));
    let mut count = broker.replication.following.subscribe();
    let mut fetched = BTreeSet::new();
    loop {
        let sources = broker.replication.following.sources().into_iter();
        for source in sources.filter(|source| fetched.insert((source.leader, source.log_dir))) {
            tasks.spawn(supervise_fetcher(Arc::clone(&broker), source));
        }
        tokio::select! {
            biased;
            changed = count.changed() => if changed.is_err() {
                return;
            },
            Some(Err(failure)) = tasks.join_next() => pass_on(failure),
        }
    }
}

/// Runs the fetcher for one leader, and restarts it after a panic (which is logged). Otherwise a record that makes the
/// fetcher panic would crash every follower, or make the followers silently fall behind.
async fn supervise_fetcher(broker: Arc<Broker>, source: Arc<Source>) {
    loop {
        let fetcher = Fetcher::new(Arc::clone(&broker), Arc::clone(&source));
        if AssertUnwindSafe(fetcher.run()).catch_unwind().await.is_ok() {
            return;
        }
        sleep(PANIC_BACKOFF).await;
    }
}
