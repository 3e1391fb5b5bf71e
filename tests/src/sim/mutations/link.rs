//! The mutations of links. Each breaks one of the four rules in docs/decisions/links.md.

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        description: "every cluster counts its producer ids from the same number (a real bug)",
        by: By::Careless,
        file: "broker/engine/src/metadata/image/producer_ids.rs",
        place: "ProducerId(FIRST.start + «drawn»)",
        wrong: "0",
    },
    Mutation {
        description: "a finish does not notice records that the source has gained since the switch",
        by: By::Careless,
        file: "broker/server/src/link/compare/logs.rs",
        place: "at_switch.filter(|at_switch| «**at_switch < end»)",
        wrong: "false",
    },
    Mutation {
        description: "a command does not compare the settings of both clusters (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/source_metadata.rs",
        place: ".chain(«self.setting_differences(link, &image)»)",
        wrong: "[None, None]",
    },
    Mutation {
        description: "a switch does not hand over the group offsets",
        by: By::Careless,
        file: "broker/server/src/link/change/offset_transfer.rs",
        place: "ends(&self.target, «&partitions», Isolation::ReadUncommitted)",
        wrong: "&partitions[..0]",
    },
    Mutation {
        description: "a command does not compare the last batches of both clusters (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/compare/logs.rs",
        place: "Box::pin(diverged(context, «&pairs»))",
        wrong: "&pairs[..0]",
    },
    Mutation {
        description: "a cluster without an authorizer copies a source that has one (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/access.rs",
        place: "_ if «config.links.link_allow_wider_access» => None,",
        wrong: "true",
    },
    Mutation {
        description: "a link does not copy the revocation of an ACL",
        by: By::Careless,
        file: "broker/server/src/link/security.rs",
        place: "is_known && «!self.items.contains_key(*item)»",
        wrong: "false",
    },
];
