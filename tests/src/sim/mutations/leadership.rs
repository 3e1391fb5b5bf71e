//! The mutations of handovers and leases (docs/decisions/handovers.md, docs/decisions/leases.md).

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        description: "a planned change of leader has no handover (was a real bug)",
        by: By::Handovers,
        file: "broker/engine/src/controller/handovers.rs",
        place: "if «topic.is_internal()» {",
        wrong: "true",
    },
    Mutation {
        description: "a leader appends while it hands over",
        by: By::Handovers,
        file: "broker/engine/src/partition/handover.rs",
        place: "leader.is_sealed = «true»;",
        wrong: "false",
    },
    Mutation {
        description: "a handover does not wait for the successor",
        by: By::Handovers,
        file: "broker/engine/src/partition/handover.rs",
        place: "if «!self.is_linked()» {",
        wrong: "false",
    },
    Mutation {
        description: "a handover does not wait for the pending acknowledgements",
        by: By::Handovers,
        file: "broker/engine/src/partition/handover.rs",
        place: "«self.waiters.is_watched(Watch::Acknowledged)»",
        wrong: "false",
    },
    Mutation {
        description: "a lease never expires (was a real bug)",
        by: By::NetworkPartitions,
        file: "broker/server/src/peers/lease.rs",
        place: "if «expires_at == NEVER» {",
        wrong: "true",
    },
    Mutation {
        description: "a lease outlasts the session if the active controller is cut off (found by a seed)",
        by: By::NetworkPartitions,
        file: "broker/server/src/peers/lease.rs",
        place: "duration: «session - margin»,",
        wrong: "session",
    },
    Mutation {
        description: "a leader stops serving when only the controllers are down",
        by: By::NetworkPartitions,
        file: "broker/server/src/peers/lease.rs",
        place: "if «contacts.unanswered_since.is_some()» {",
        wrong: "false",
    },
    Mutation {
        description: "a coordinator ignores its lease (was a real bug)",
        by: By::NetworkPartitions,
        file: "broker/server/src/coordinators/coordinator_map.rs",
        place: "set_lease(«has_lease», &mut outputs)",
        wrong: "true",
    },
    Mutation {
        description: "a broker without a lease names itself as the leader (was a real bug)",
        by: By::NetworkPartitions,
        file: "broker/server/src/api/topics/metadata.rs",
        place: "if let Some(redirect) = «broker.node.peers.lease.redirect()» {",
        wrong: "None",
    },
    Mutation {
        description: "a leader stays although its followers cannot fetch (was a real bug)",
        by: By::NetworkPartitions,
        file: "broker/engine/src/controller/stalled_fetches.rs",
        place: "if «stalled.is_empty()» {",
        wrong: "true",
    },
    Mutation {
        description: "min.acks has no effect",
        by: By::NetworkPartitions,
        file: "broker/server/src/api/records/produce/append.rs",
        place: "Acks::Leader if «config.min_acks == MinAcks::All» =>",
        wrong: "false",
    },
];
