//! The planted faults of links. Each breaks one of the four rules in docs/decisions/links.md.

use super::{By, Planted};

pub(super) const FAULTS: &[Planted] = &[
    Planted {
        fault: "every cluster counts its producer ids from the same number (a real bug)",
        by: By::Careless,
        file: "broker/engine/src/metadata/image/producer_ids.rs",
        place: "ProducerId(FIRST.start + «drawn»)",
        wrong: "0",
    },
    Planted {
        fault: "a command does not compare the logs of both clusters (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/compare/logs.rs",
        place: "    let pairs = pairs(&scope.here, &scope.there, state, «&partitions»).await?;",
        wrong: "const { &BTreeMap::new() }",
    },
    Planted {
        fault: "a command does not compare the settings of both clusters (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/survey.rs",
        place: ".chain(«self.of_settings(link, &image)»)",
        wrong: "[None, None]",
    },
    Planted {
        fault: "a switch does not hand over the group offsets",
        by: By::Careless,
        file: "broker/server/src/link/change/handover.rs",
        place: "copy_offsets(from, to, &self.source, «&partitions», &self.here, mode)",
        wrong: "&partitions[..0]",
    },
    Planted {
        fault: "a switch back gives a transactional id to a fenced producer (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/compare/clients.rs",
        place: "Some(theirs) => «forwards && theirs.epoch < ours.epoch»,",
        wrong: "false",
    },
    Planted {
        fault: "a cluster without an authorizer copies a source that has one (a real bug)",
        by: By::Careless,
        file: "broker/server/src/link/access.rs",
        place: "_ if «config.links.link_allow_wider_access» => None,",
        wrong: "true",
    },
    Planted {
        fault: "a link does not copy the revocation of an ACL",
        by: By::Careless,
        file: "broker/server/src/link/security.rs",
        place: "is_known && «!self.items.contains_key(*item)»",
        wrong: "false",
    },
];
