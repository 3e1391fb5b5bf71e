//! The state of the uploads, for users.

use std::collections::BTreeSet;

use config::TopicConfig;
use protocol::extension::PartitionUploads;

use crate::logs::Partitions;
use crate::logs::hosted::HostedPartition;

impl Partitions {
    /// Describes the partitions that this broker leads in the named topics, or in all if none is
    /// named. Blocks, but sends no request to the store.
    pub(crate) fn describe_uploads(
        &self,
        named: &BTreeSet<String>,
        may_describe: impl Fn(&str) -> bool,
    ) -> Vec<PartitionUploads> {
        if self.remote.is_none() {
            return Vec::new();
        }
        let topics = self.registry.topics();
        let wanted = if named.is_empty() {
            Vec::from_iter(topics.all())
        } else {
            Vec::from_iter(named.iter().filter_map(|name| topics.by_name(name)))
        };
        let mut described = Vec::new();
        for topic in wanted {
            if !topic.name.is_internal() && may_describe(topic.name.as_str()) {
                let config = topic.config();
                for hosted in topic.partitions.iter().flatten() {
                    if let Some(uploads) = self.uploads_of(hosted, &config) {
                        described.push(uploads);
                    }
                }
            }
        }
        described
    }

    /// Returns whether this broker leads a partition with records that only the store has. Blocks.
    pub(crate) fn leads_offloaded_log(&self) -> bool {
        let image = self.image();
        let mut hosted = image.remote().logs().filter_map(|(key, _)| self.hosted_with_config(*key));
        hosted.any(|(hosted, _)| {
            self.observe(&hosted).is_some_and(|partition| partition.has_remote_only_records())
        })
    }

    fn uploads_of(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
    ) -> Option<PartitionUploads> {
        let partition = self.observe(hosted).filter(|partition| partition.leader().is_ok())?;
        let is_backed_up = self.backs_up(hosted, config);
        let local_bytes = partition.log().size_bytes();
        let lag_bytes = hosted.upload_lag_bytes();
        let tier = partition.tier().filter(|tier| !tier.log().epoch_ranges.is_empty());
        let remote_bytes = match tier {
            None => Some(0),
            Some(tier) if tier.is_listed() || tier.log().is_compacted => tier.stored_bytes(),
            // A leader never lists the remote segments of a log that is all local. Their size is
            // about that of the local records which are already uploaded.
            Some(_) if is_backed_up && !partition.has_remote_only_records() => {
                Some(local_bytes.saturating_sub(lag_bytes))
            }
            Some(_) => None,
        };
        let offsets = partition.offsets();
        let image = self.image();
        let offloading_tier = tier.filter(|tier| tier.log().may_have_remote_only_records());
        let damaged = offloading_tier
            .and_then(|tier| image.remote().damage().in_log(hosted.key(), tier.log()).next());
        let lost = damaged
            .map(|range| range.epoch_range)
            .filter(|epoch_range| epoch_range.first < offsets.local_start);
        Some(PartitionUploads {
            start: offsets.start.get(),
            lost_start: lost.map(|epoch_range| epoch_range.first.get()),
            lost_end: lost.map(|epoch_range| epoch_range.end.min(offsets.local_start).get()),
            topic: hosted.id.topic.to_string(),
            partition: hosted.id.partition.get(),
            is_backed_up,
            local_start: offsets.local_start.get(),
            remote_end: tier.map(|tier| tier.log().end().get()),
            local_bytes: local_bytes as i64,
            remote_bytes: remote_bytes.map(|bytes| bytes as i64),
            lag_bytes: lag_bytes as i64,
        })
    }
}
