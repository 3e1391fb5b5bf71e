//! The last batch of a log that was switched back. It has an epoch of this cluster, so epochs cannot show whether the source still has
//! it. The batches themselves are compared instead.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use client::admin::{Admin, Isolation, OffsetAt};
use client::consumer::Peek;
use client::offsets::{ReadEpoch, epoch_ends};
use engine::link::have_diverged;
use futures::future::join_all;
use protocol::ids::Offset;
use storage::log::ReadLimits;

use super::{Copier, Work};
use crate::link::change::groups::CONCURRENT_MAX;
use crate::link::copy_back::read_batches;

impl Copier {
    /// Lets each partition continue if the source has its last batch. Stops its topic if the source has lost that batch.
    pub(super) async fn compare_last_batches(&mut self, partitions: &[&Work]) {
        for some in partitions.chunks(CONCURRENT_MAX) {
            let comparing = Vec::from_iter(some.iter().map(|work| self.has_lost_last_batch(work)));
            for (work @ (assigned, at), is_lost) in some.iter().zip(join_all(comparing).await) {
                match is_lost {
                    Ok(false) => self.note_aligned(work),
                    Ok(true) => self.stop(work, at.end).await,
                    Err(why) => {
                        self.is_stale.store(true, Ordering::Relaxed);
                        let problem = format!("cannot compare the last batch: {why}");
                        self.fail(assigned.hosted.key(), problem);
                    }
                }
            }
        }
    }

    async fn has_lost_last_batch(&self, (assigned, at): &Work) -> Result<bool, String> {
        let (of, last) = (&assigned.hosted.id, Offset(at.end.get() - 1));
        let text = |error: client::Error| error.to_string();
        // The high watermark comes first. Below it, only retention or compaction can explain a missing batch.
        let (admin, wanted) =
            (Admin::new(self.cluster.clone()), BTreeMap::from([(of.clone(), OffsetAt::End)]));
        let mut listed =
            admin.list_offsets(&wanted, Isolation::ReadUncommitted).await.map_err(text)?;
        let visible = listed.remove(of).transpose().map_err(text)?.and_then(|it| it.offset);
        if visible < Some(at.end) {
            let (read, leader) = (assigned.source_epoch, assigned.source_epoch);
            let wanted = BTreeMap::from([(of.clone(), ReadEpoch { read, leader })]);
            let mut ends = epoch_ends(&self.cluster, &wanted).await.into_iter();
            return match ends.next() {
                Some((_, Ok(Some(appended)))) if appended.end < at.end => Ok(true),
                _ => Err(format!("the source does not serve offset {last}")),
            };
        }
        let theirs = Box::pin(Peek::batch_header(&self.cluster, of, last)).await.map_err(text)?;
        let limits = ReadLimits { max_bytes: 1, up_to: at.end, at_least_one: true };
        let ours = read_batches(&self.broker, &assigned.hosted, last, limits).await?;
        let ours = ours.first().map(|batch| *batch.header());
        Ok(have_diverged(last, ours, theirs) == Some(true))
    }
}
