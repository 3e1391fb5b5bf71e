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

pub(super) const MUTATIONS_OF_DEFAULTS_AND_STOPS: &[Mutation] = &[
    Mutation {
        description: "a new topic has one replica (was a real bug)",
        by: By::Formation,
        file: "protocol/src/replication.rs",
        place: "«brokers.clamp(1, SAFE_REPLICAS)»",
        wrong: "1",
    },
    Mutation {
        description: "a cluster that is still forming creates topics",
        by: By::Formation,
        file: "broker/engine/src/controller/formation.rs",
        place: "if «registered >= SAFE_REPLICAS» {",
        wrong: "true",
    },
    Mutation {
        description: "one of three replicas may acknowledge alone (was a real bug)",
        by: By::LostBroker,
        file: "protocol/src/replication.rs",
        place: "if «replicas >= SAFE_REPLICAS» {",
        wrong: "false",
    },
    Mutation {
        description: "a broker without a successor stops before its followers have caught up (was a real bug)",
        by: By::ClusterStops,
        file: "broker/server/src/replication/stopping.rs",
        place: "if «is_fetching(id)» {",
        wrong: "false",
    },
    Mutation {
        description: "a slow reply of the controller counts as none (was a real bug)",
        by: By::SlowNodes,
        file: "broker/server/src/lifecycle/shutdown.rs",
        place: "send_heartbeat(broker, phase, «session»)",
        wrong: "Duration::from_millis(500)",
    },
    Mutation {
        description: "a handover waits for a frozen follower (was a real bug)",
        by: By::SlowNodes,
        file: "broker/server/src/replication/handovers/handover.rs",
        place: "«silent_for.unwrap_or_else(|| self.began.elapsed()) >= limit»",
        wrong: "false",
    },
    Mutation {
        description: "a controller stays active although another voter reaches more brokers (was a real bug)",
        by: By::CutLinks,
        file: "broker/raft/src/reach.rs",
        place: "if «suspects.is_empty()» {",
        wrong: "true",
    },
    Mutation {
        description: "a stopping follower leaves the ISR before a frozen one (was a real bug)",
        by: By::ClusterStops,
        file: "broker/server/src/replication/departures.rs",
        place: "if «stopping.is_empty()» {",
        wrong: "{ stopping.clear(); true }",
    },
];
