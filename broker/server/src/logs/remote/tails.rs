//! Tails: the records that a backup needs, but that no remote segment has yet.
//!
//! ```text
//! cut_logs ─► LogCut ─► minus its series ─► measure ─► is it behind? ─► read, check, PUT ─► the series grows
//! ```
//!
//! All partitions of a broker share the objects, and a chain of backups writes each batch once.

mod cut;
mod sent;
mod unsent;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::backup::LogBackup;
use storage::remote::{Series, TailDirectory, TailName};
use tokio::time::timeout;
use uuid::Uuid;

pub(crate) use self::cut::LogCut;
use self::sent::Sent;
use self::unsent::Unsent;
use super::upload::Uploader;
use crate::logs::Partitions;
use crate::logs::hosted::Key;

/// The time after which the unfinished partitions are behind. The planner waits longer, so that it hears of the others.
const WRITE_LIMIT: Duration = Duration::from_secs(240);

/// The number of partitions from which their plan takes too long for a network thread.
const LONG_PLAN: usize = 1_000;

/// The tails that this process has written for the current chain of backups.
#[derive(Debug, Default)]
pub(crate) struct Tails {
    chain: Uuid,
    names: Vec<TailName>,
    /// The series of the partitions that had records after their remote segments in the last cut.
    sent: BTreeMap<Key, Sent>,
}

impl Tails {
    /// Writes the batches of these cuts that the chain lacks. Returns the partitions that the store then has completely, and all tails
    /// of the chain. It is safe to cancel: the objects that were written still count.
    pub(crate) async fn write(
        &mut self,
        partitions: &Arc<Partitions>,
        chain: Uuid,
        cuts: Vec<LogCut>,
    ) -> (Vec<LogBackup>, Vec<TailName>) {
        if self.chain != chain {
            *self = Self { chain, ..Self::default() };
        }
        let (workers, is_long) = (&partitions.services.platform.workers, cuts.len() >= LONG_PLAN);
        let (mut logs, unsent) = workers.block_in_place_if(is_long, || self.plan(partitions, cuts));
        if let Some(uploader) = Uploader::of(partitions).filter(|_| !unsent.is_empty()) {
            let written = Box::pin(timeout(WRITE_LIMIT, writer::run(&uploader, self, unsent)));
            tokio::select! {
                biased;
                () = uploader.await_outage() => {}
                _ = written => {}
            }
        }
        logs.retain(|log| self.sent.get(&log.partition).is_none_or(|sent| sent.end >= log.end));
        (logs, self.names.clone())
    }

    /// Gives each partition its series, and forgets all others. Returns the partitions, and the batches that their series lack.
    fn plan(
        &mut self,
        partitions: &Partitions,
        cuts: Vec<LogCut>,
    ) -> (Vec<LogBackup>, Vec<Unsent>) {
        let (chain, services) = (self.chain, &partitions.services);
        let mut earlier = std::mem::take(&mut self.sent);
        let (mut logs, mut unsent) = (Vec::with_capacity(cuts.len()), Vec::new());
        for LogCut { mut log, tail, last_stable, .. } in cuts {
            if let Some((hosted, excerpt)) = tail {
                let (origin, start) = ((log.leader_epoch, excerpt.truncations()), log.tail_start);
                let sent = earlier.remove(&log.partition).filter(|it| it.continues(origin, start));
                let begin = || Sent::new(services.platform.random.seed(), origin, start);
                let sent = sent.unwrap_or_else(begin);
                log.series = Some(Series { chain, node: services.node_id, number: sent.number });
                if sent.end < log.end {
                    unsent.push(Unsent::new(
                        hosted,
                        excerpt,
                        sent.number,
                        sent.end..log.end,
                        last_stable,
                    ));
                }
                self.sent.insert(log.partition, sent);
            }
            logs.push(log);
        }
        (logs, unsent)
    }

    /// Notes that the store has a tail.
    fn add(&mut self, name: TailName, directory: &TailDirectory) {
        self.names.push(name);
        for slice in &directory.0 {
            if let Some(sent) = self.sent.get_mut(&slice.partition) {
                sent.add(slice.first..slice.end);
            }
        }
    }
}
