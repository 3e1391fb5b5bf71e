//! Scenarios: the ways to determine new offsets.

use client::admin::{CommittedOffset, GroupOffsets, OffsetAt};
use protocol::ids::{Offset, TimestampMs, TopicPartition};

use super::options::{
    BY_DURATION, FROM_FILE, GROUP, SHIFT_BY, TO_CURRENT, TO_DATETIME, TO_EARLIEST, TO_LATEST,
    TO_OFFSET,
};
use super::plan::{self, Plan};
use super::{Invocation, print_error, time};
use crate::clock;
use crate::kafka_scripts::{JavaException, Output, Stop, hash_order, json, partition_hash};

impl Invocation<'_> {
    /// Computes the new offsets for these partitions of a group.
    pub(super) async fn plan(
        &self,
        group: &str,
        partitions: &[TopicPartition],
        output: &mut Output,
    ) -> Result<Plan, Stop> {
        let parsed = self.parsed;
        if parsed.has(TO_OFFSET) {
            let offset = parsed.number(TO_OFFSET)?.map_or(Offset(0), Offset);
            let wanted = partitions.iter().map(|partition| (partition.clone(), offset)).collect();
            self.within_range(wanted).await
        } else if parsed.has(TO_EARLIEST) {
            self.reset_to(partitions, OffsetAt::Start).await
        } else if parsed.has(TO_LATEST) {
            self.reset_to(partitions, OffsetAt::End).await
        } else if parsed.has(SHIFT_BY) {
            let by = parsed.number(SHIFT_BY)?.unwrap_or(0);
            self.within_range(shifted(partitions, &self.committed(group).await?, by)?).await
        } else if let Some(text) = parsed.value(TO_DATETIME)? {
            self.at_time(partitions, time::datetime(&text)?, output).await
        } else if let Some(text) = parsed.value(BY_DURATION)? {
            let at = clock::now().get() - time::duration(&text)?;
            self.at_time(partitions, at, output).await
        } else if let Some(path) = parsed.value(FROM_FILE)? {
            self.planned_in_file(group, &path, output).await
        } else if parsed.has(TO_CURRENT) {
            self.current(partitions, &self.committed(group).await?).await
        } else {
            let message = "Option '[reset-offsets]' requires one of the following scenarios: [[to-offset], [to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], [shift-by], [from-file]]";
            Err(Stop::Usage(message.into()))
        }
    }

    async fn reset_to(&self, partitions: &[TopicPartition], at: OffsetAt) -> Result<Plan, Stop> {
        let offsets = self.offsets_at(partitions, at).await?;
        Ok(offsets
            .into_iter()
            .map(|(partition, offset)| (partition, offset.unwrap_or(Offset(0))))
            .collect())
    }

    /// Limits the requested offsets to the range of each partition.
    async fn within_range(&self, mut wanted: Plan) -> Result<Plan, Stop> {
        let partitions: Vec<TopicPartition> = wanted.keys().cloned().collect();
        let starts = self.offsets_at(&partitions, OffsetAt::Start).await?;
        let ends = self.offsets_at(&partitions, OffsetAt::End).await?;
        for (partition, offset) in &mut wanted {
            let start = starts.get(partition).copied().flatten().unwrap_or(Offset(0));
            let end = ends.get(partition).copied().flatten().unwrap_or(*offset);
            *offset = (*offset).max(start).min(end);
        }
        Ok(wanted)
    }

    async fn at_time(
        &self,
        partitions: &[TopicPartition],
        at: i64,
        output: &mut Output,
    ) -> Result<Plan, Stop> {
        let found = self.offsets_at(partitions, OffsetAt::Timestamp(TimestampMs(at))).await?;
        let (found, without_offset): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|(_, offset)| offset.is_some());
        let without_offset: Vec<TopicPartition> =
            without_offset.into_iter().map(|(topic_partition, _)| topic_partition).collect();
        for topic_partition in hash_order(without_offset.clone(), partition_hash) {
            output.line(format!(
                "\nWarn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                topic_partition.partition, topic_partition.topic
            ));
        }
        let mut plan = self.reset_to(&without_offset, OffsetAt::End).await?;
        plan.extend(
            found
                .into_iter()
                .filter_map(|(topic_partition, offset)| Some((topic_partition, offset?))),
        );
        Ok(plan)
    }

    async fn planned_in_file(
        &self,
        group: &str,
        path: &str,
        output: &mut Output,
    ) -> Result<Plan, Stop> {
        let text = json::file(path).map_err(JavaException::in_runtime)?;
        let groups = self.parsed.values(GROUP)?;
        let single = (groups.len() == 1).then_some(group);
        match plan::parse(&text, single)?.remove(group) {
            Some(wanted) => self.within_range(wanted).await,
            None => {
                print_error(output, &format!("No reset plan for group {group} found"));
                Ok(Plan::new())
            }
        }
    }

    async fn current(
        &self,
        partitions: &[TopicPartition],
        committed: &GroupOffsets,
    ) -> Result<Plan, Stop> {
        let without: Vec<TopicPartition> = partitions
            .iter()
            .filter(|partition| commit_of(committed, partition).is_none())
            .cloned()
            .collect();
        let mut plan = self.reset_to(&without, OffsetAt::End).await?;
        let known = partitions.iter().filter_map(|partition| {
            Some((partition.clone(), commit_of(committed, partition)?.offset))
        });
        plan.extend(known);
        Ok(plan)
    }
}

/// Returns the valid committed offset for a partition, if there is one.
fn commit_of<'a>(
    committed: &'a GroupOffsets,
    partition: &TopicPartition,
) -> Option<&'a CommittedOffset> {
    committed.get(partition)?.as_ref()
}

fn shifted(
    partitions: &[TopicPartition],
    committed: &GroupOffsets,
    by: i64,
) -> Result<Plan, JavaException> {
    let shift = |partition: &TopicPartition| match commit_of(committed, partition) {
        Some(at) => Ok((partition.clone(), Offset(at.offset.get().saturating_add(by)))),
        None => Err(JavaException::illegal_argument(format!(
            "Cannot shift offset for partition {partition} since there is no current committed offset"
        ))),
    };
    partitions.iter().map(shift).collect()
}
