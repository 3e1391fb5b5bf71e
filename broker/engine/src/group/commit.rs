//! Offset commits: a consumer stores its positions.

use protocol::ErrorCode;
use protocol::ids::{TimestampMs, TopicId};

use super::classic::ClassicGroup;
use super::machine::Coordinator;
use super::messages::{CommitPartition, CommitTopic, OffsetCommit, OffsetCommitReply};
use super::records::{CommittedOffset, Record};
use super::state::GroupState;
use crate::machine::fields::TEXT_BYTES_MAX;
use crate::machine::{Now, Out, Producer};

impl Coordinator {
    /// Stores the offsets, if the committer may commit for the group. The valid offsets are written
    /// atomically, in one batch.
    pub(super) fn commit(
        &mut self,
        now: Now,
        request: &OffsetCommit,
        transaction: Option<Producer>,
        out: &mut Out<Self>,
    ) -> Result<OffsetCommitReply, OffsetCommitReply> {
        let refused = |error| Err(request.reply_with(|_| error));
        if let Err(error) = self.validate_commit(request, transaction.is_some()) {
            return refused(error);
        }
        self.extend_committer_session(now, request, out);
        let limit = self.config.offset_metadata_max;
        let records = self.commit_records(now.wall, request);
        let size: usize = records.iter().map(|record| record.size_max()).sum();
        if size > self.config.record_bytes_max {
            return refused(ErrorCode::InvalidCommitOffsetSize);
        }
        for record in records {
            out.record(match transaction {
                Some(producer) => record.staged(producer).expect("only offsets are staged"),
                None => record,
            });
        }
        Ok(request.reply_with(|partition| {
            if is_too_long(&partition.metadata, limit) {
                ErrorCode::OffsetMetadataTooLarge
            } else {
                ErrorCode::None
            }
        }))
    }

    /// Checks whether the committer may commit. A client that is not a member may commit to an
    /// unknown group, which creates a simple group.
    fn validate_commit(&self, request: &OffsetCommit, is_staged: bool) -> Result<(), ErrorCode> {
        if self.is_refused_id(&request.group) {
            return Err(ErrorCode::InvalidGroupId);
        }
        let stored = self.stored.group(&request.group);
        if let Some(group) = stored.and_then(|group| group.consumer.as_deref()) {
            return group.validate_commit(request, is_staged);
        }
        if let Some(group) = stored.and_then(|group| group.streams()) {
            return group.validate_commit(request, is_staged);
        }
        match (self.live.get(&request.group), stored) {
            (Some(group), _) => group.validate_commit(request, is_staged),
            (None, _) if !request.generation.is_some() => Ok(()),
            (None, Some(_)) => Err(ErrorCode::UnknownMemberId),
            (None, None) if request.knows_group_id_not_found => Err(ErrorCode::GroupIdNotFound),
            (None, None) => Err(ErrorCode::IllegalGeneration),
        }
    }

    /// Restarts the committer's session, except while the group is waiting for the leader's
    /// assignment.
    fn extend_committer_session(&mut self, now: Now, request: &OffsetCommit, out: &mut Out<Self>) {
        self.with_group(now, &request.group, out, |group, context| {
            if matches!(group.state, GroupState::Stable | GroupState::PreparingRebalance) {
                group.restart_session(context, &request.member_id);
            }
        });
    }

    fn commit_records(&self, wall: TimestampMs, request: &OffsetCommit) -> Vec<Record> {
        let expires = request.retention.map_or(TimestampMs::NONE, |retention| {
            let millis = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
            TimestampMs(wall.get().saturating_add(millis))
        });
        let keeps_ids = self.config.offset_topic_ids;
        let limit = self.config.offset_metadata_max;
        let record = |topic: &CommitTopic, partition: &CommitPartition| Record::Offset {
            group: request.group.clone(),
            topic: topic.name.clone(),
            partition: partition.partition,
            value: Some(
                CommittedOffset {
                    offset: partition.offset,
                    leader_epoch: partition.leader_epoch,
                    metadata: partition.metadata.clone(),
                    committed: wall,
                    expires,
                    topic_id: if keeps_ids { topic.id } else { TopicId::ZERO },
                }
                .normalized(),
            ),
        };
        let kept = request
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)));
        let kept = kept.filter(|(_, partition)| !is_too_long(&partition.metadata, limit));
        kept.map(|(topic, partition)| record(topic, partition)).collect()
    }
}

impl ClassicGroup {
    /// Checks whether the committer may commit for the group. A member that was removed, or that
    /// missed a rebalance, may not: its partitions may belong to another member now.
    ///
    /// Within a transaction, the committer may omit its identity. It is then fenced only by its
    /// producer epoch, as before KIP-447.
    fn validate_commit(&self, request: &OffsetCommit, is_staged: bool) -> Result<(), ErrorCode> {
        let is_anonymous = !request.generation.is_some();
        if is_anonymous && self.state == GroupState::Empty {
            return Ok(());
        }
        if is_anonymous && request.member_id.is_empty() && request.instance_id.is_none() {
            return if is_staged { Ok(()) } else { Err(ErrorCode::UnknownMemberId) };
        }
        self.validate(&request.member_id, request.instance_id.as_ref())?;
        match self.state {
            _ if request.generation != self.generation => Err(ErrorCode::IllegalGeneration),
            GroupState::CompletingRebalance if !is_staged => Err(ErrorCode::RebalanceInProgress),
            _ => Ok(()),
        }
    }
}

/// Returns whether the text is too long. Kafka counts UTF-16 code units. Regardless of the limit,
/// the text must fit into a record.
fn is_too_long(metadata: &str, limit: usize) -> bool {
    let is_over = metadata.len() > limit && metadata.encode_utf16().count() > limit;
    is_over || metadata.len() > TEXT_BYTES_MAX
}
