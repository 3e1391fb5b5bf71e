//! The mutations of budgets and of the trash (docs/decisions/deletion.md).

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        description: "a disk under pressure deletes records that are younger than retention.min.ms",
        by: By::Budgets,
        file: "broker/engine/src/partition/retention.rs",
        place: "&& would_reject_writes => {\n            «limit_by_min_age(wanted.min(offsets.last_stable), inputs, segments)»",
        wrong: "Some(wanted.min(offsets.last_stable))",
    },
    Mutation {
        description: "a disk under pressure relies on a clock that is unverified",
        by: By::Budgets,
        file: "broker/server/src/logs/space/deletion.rs",
        place: "would_reject_writes, ..«self.retention_context(hosted, config)» }",
        wrong: "RetentionContext { wall_time: Some(self.node.platform.clock.wall()), ..self.retention_context(hosted, config) }",
    },
    Mutation {
        description: "a budget deletes the segment that the topic needs to fill it",
        by: By::Budgets,
        file: "broker/server/src/logs/space/budgets.rs",
        place: "«Excess::AtMost(excess)»",
        wrong: "Excess::AtLeast(excess)",
    },
    Mutation {
        description: "a replica without its copy of an undeleted partition stays in sync",
        by: By::Undelete,
        file: "broker/server/src/lifecycle/undelete.rs",
        place: "        let is_lost = «!is_complete»",
        wrong: "false",
    },
];
