//! The task that starts the fetchers, and decides on their number.

use std::sync::Arc;
use std::time::Duration;

use platform::restart_after_panics;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::Replication;
use super::fetcher::Fetcher;
use super::out_of_sync::OutOfSync;

/// The interval at which the number of fetchers is adjusted, and followers outside the ISR report
/// their progress again. A leader needs a new report after a follower has left the ISR, and the
/// follower of an idle partition would otherwise never send one.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// The maximum number of fetchers for each leader and log dir.
const FETCHERS_MAX: usize = 64;
/// The same, unless `num.replica.fetchers` is set.
const DEFAULT_FETCHERS_MAX: usize = 8;

/// The number of processors for each default fetcher. The broker also serves clients and its own
/// followers.
const PROCESSORS_PER_FETCHER: usize = 2;
/// The memory of the machine for each default fetcher, in bytes. Each one holds a response.
const MEMORY_PER_FETCHER: usize = 256 << 20;

/// Starts a fetcher for each new source. Runs until it is aborted, which also aborts the fetchers.
pub(super) async fn run(replication: Arc<Replication>) {
    let following = &replication.partitions.following;
    let mut sources = following.subscribe();
    let mut fetchers = JoinSet::new();
    let mut out_of_sync = OutOfSync::new(replication.node.id);
    let mut periodic_check = interval(CHECK_INTERVAL);
    periodic_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            _ = periodic_check.tick() => {
                following.set_fetchers(wanted_fetchers(&replication));
                out_of_sync.update(replication.node.image());
                for key in out_of_sync.keys() {
                    following.report_again(key);
                }
            }
            Ok(()) = sources.changed() => {}
        }
        // Sources are only ever appended, and each has exactly one fetcher.
        let new_sources = sources.borrow()[fetchers.len()..].to_vec();
        for source in new_sources {
            let replication = Arc::clone(&replication);
            let fetch = move || Fetcher::new(Arc::clone(&replication), Arc::clone(&source)).run();
            // Otherwise a record that makes one fetcher panic would stop all replication.
            fetchers.spawn(restart_after_panics("a fetcher", fetch));
        }
    }
}

/// Returns the number of fetchers for each leader and log dir.
fn wanted_fetchers(replication: &Replication) -> usize {
    if let Some(fetchers) = replication.node.config().replication.num_replica_fetchers {
        return fetchers.min(FETCHERS_MAX);
    }
    // Fenced brokers count, so that a failover does not change the number.
    let leaders = replication.node.image().brokers().len().saturating_sub(1);
    let pairs = leaders * replication.partitions.dirs.len();
    default_fetchers(
        replication.node.platform.processors,
        replication.node.platform.memory_bytes,
        pairs,
    )
}

/// Shares the fetchers that a machine can keep busy among this many pairs of a leader and a log
/// dir.
fn default_fetchers(processors: usize, memory_bytes: usize, pairs: usize) -> usize {
    let total = (processors / PROCESSORS_PER_FETCHER).min(memory_bytes / MEMORY_PER_FETCHER);
    (total / pairs.max(1)).clamp(1, DEFAULT_FETCHERS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_machine_with_few_leaders_gets_more_fetchers_by_default() {
        let of_two_leaders = |processors| default_fetchers(processors, 64 << 30, 2);
        assert_eq!([1, 2, 4, 8, 16, 64].map(of_two_leaders), [1, 1, 1, 2, 4, 8]);
        assert_eq!(default_fetchers(2, 64 << 30, 0), 1, "a broker that is alone");
        assert_eq!(default_fetchers(32, 64 << 30, 15), 1, "sixteen brokers");
        assert_eq!(default_fetchers(64, 512 << 20, 2), 1, "a small container on a large host");
    }
}
