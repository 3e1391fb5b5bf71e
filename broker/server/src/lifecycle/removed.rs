//! Removed partitions: deletes their directories, or sets them aside.

use protocol::ids::{TopicId, TopicPartition};
use storage::dir::{Folder, Retire};
use tracing::warn;

use super::reconciler::Reconciler;

impl Reconciler {
    /// Removes a partition that is out of service, with its directory.
    pub(super) fn remove(
        &mut self,
        id: &TopicPartition,
        topic_id: TopicId,
        how: Retire,
    ) -> Result<(), String> {
        let hosted = self.hosted_of(id, topic_id);
        if let Some(pending) = hosted.as_ref().and_then(|one| self.broker.partitions.moves.of(one))
        {
            self.broker.partitions.cancel_move(&pending);
        }
        let hosted = hosted.map(|hosted| hosted.log_dir());
        let log_dir = hosted.or_else(|| self.broker.partitions.logs.dir_of_unopened(id));
        if let Some(number) = log_dir {
            let folder = self.rename_away(id, number, how)?;
            if let Some(hosted) = self.hosted_of(id, topic_id) {
                self.broker.replication.following.forget(&hosted);
            }
            // Unregister the partition only now, so that a failed rename is retried.
            self.broker.partitions.registry.remove(id, topic_id);
            self.broker.partitions.logs.forget_unopened(id);
            self.unlisted.entry(number).or_default().remove(id);
            // Rewrite the checkpoints: as long as they list this partition, a new one with the same name would count as lost after a crash.
            self.broker.partitions.logs.want_checkpoints(number);
            match folder {
                Some(folder) if how == Retire::Delete => {
                    let dir = self.broker.partitions.logs.dir(number);
                    dir.remove(&folder).map_err(|error| error.to_string())?;
                }
                Some(folder) => {
                    warn!(partition = %id, folder = folder.name(), "set aside a partition on disk that belongs to no topic");
                }
                None => {}
            }
        }
        if let Some(topic) = self.local.topics.get_mut(&id.topic) {
            topic.partitions.remove(&id.partition);
            if topic.partitions.is_empty() {
                self.local.topics.remove(&id.topic);
                self.broker.metrics.forget_topic(&id.topic);
            }
        }
        Ok(())
    }

    /// Renames the directory of a partition. Returns `None` if that has already been done.
    fn rename_away(
        &self,
        id: &TopicPartition,
        log_dir: usize,
        how: Retire,
    ) -> Result<Option<Folder>, String> {
        let dir = self.broker.partitions.logs.dir(log_dir);
        match dir.retire(id, how, self.broker.platform.random.uuid()) {
            Ok(folder) => Ok(Some(folder)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.to_string()),
        }
    }
}
