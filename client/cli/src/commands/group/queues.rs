//! The part of `sapwood group describe` that shows the unfinished records of a share group.

use client::admin::{GroupDescription, Queues};
use protocol::extension::Queue;

use crate::output::{Cell, Column, Listing, Page};

const PARTITIONS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::number("start_offset").titled("start").minor(),
    Column::number("lag").essential(),
    Column::number("members"),
    Column::number("held"),
    Column::number("waiting"),
    Column::number("blocked"),
    Column::number("archiving").minor(),
];
const REASONS: &[Column] = &[Column::text("partition"), Column::prose("reason").essential()];

/// Adds the partitions to a page, and the reasons why their records are unfinished.
pub(super) fn add(page: Page, group: &GroupDescription, queues: &Queues) -> Page {
    let mut partitions = Listing::new(PARTITIONS);
    let mut reasons = Listing::new(REASONS);
    for (topic_partition, state) in &queues.partitions {
        let count = |get: fn(&Queue) -> i64| Cell::from(state.records.as_ref().map(get));
        partitions.row([
            (&topic_partition.topic).into(),
            topic_partition.partition.into(),
            state.offset.start.into(),
            state.offset.lag.into(),
            group
                .members
                .iter()
                .filter(|member| member.assignment.contains(topic_partition))
                .count()
                .into(),
            count(|records| records.held),
            count(|records| records.waiting),
            count(|records| records.blocked),
            count(|records| records.archiving),
        ]);
    }
    for (topic_partition, reason) in queues.reasons(group) {
        reasons.row([topic_partition.map(ToString::to_string).into(), reason.into()]);
    }
    page.part("partitions", partitions).part("reasons", reasons)
}
