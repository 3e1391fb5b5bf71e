//! The mutations of budgets and of the trash (docs/decisions/deletion.md).

use super::{By, Mutation};

pub(super) const FAULTS: &[Mutation] = &[
    Mutation {
        fault: "a disk under pressure takes records that are younger than retention.min.ms",
        by: By::Budgets,
        file: "broker/engine/src/partition/retention.rs",
        place: "&& lacks_headroom => {\n            «keeping_young(wanted.min(last_stable))»",
        wrong: "Some(wanted.min(last_stable))",
    },
    Mutation {
        fault: "a disk under pressure goes by a clock that is unverified",
        by: By::Budgets,
        file: "broker/server/src/logs/space/deletion.rs",
        place: "lacks_headroom, ..«self.circumstances(hosted, config)» }",
        wrong: "BrokerFacts { date: Some(self.node.platform.clock.wall()), ..self.circumstances(hosted, config) }",
    },
    Mutation {
        fault: "a budget takes the segment that the topic needs to fill it",
        by: By::Budgets,
        file: "broker/server/src/logs/space/budgets.rs",
        place: "«Excess::AtMost(excess)»",
        wrong: "Excess::AtLeast(excess)",
    },
    Mutation {
        fault: "a replica without its copy of an undeleted partition stays in sync",
        by: By::Undelete,
        file: "broker/server/src/lifecycle/restoration.rs",
        place: "        let is_lost = «!is_complete»",
        wrong: "false",
    },
];
