//! The mutations of share groups (docs/decisions/queues.md).

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        description: "an acknowledgement is confirmed before it is stored",
        by: By::Broker,
        file: "broker/server/src/api/share/exchange.rs",
        place: "share.confirmed(«round_trip»)",
        wrong: "0",
    },
    Mutation {
        description: "a share group's state keeps offsets that the log has lost",
        by: By::Broker,
        file: "broker/engine/src/share/machine.rs",
        place: "start.epoch > known_epoch && «known_epoch >= 0»",
        wrong: "false",
    },
    Mutation {
        description: "pruning deletes the snapshots of share groups",
        by: By::Broker,
        file: "broker/server/src/coordinators/share_states.rs",
        place: "DeletionReason::Request(«obsolete»)",
        wrong: "end",
    },
    Mutation {
        description: "a dead letter that cannot be written is dropped",
        by: By::Cluster,
        file: "broker/server/src/queues/dead_letters.rs",
        place: "if «!gives_up» {",
        wrong: "false",
    },
    Mutation {
        description: "a record is delivered before an earlier one with its key",
        by: By::Broker,
        file: "broker/engine/src/share/window/waiting.rs",
        place: "«self.first_of(key) == Some(offset)»",
        wrong: "self.first_of(key).is_some()",
    },
];

/// One mutation for each rule of a queue in which only workers fail.
pub(super) const MUTATIONS_OF_RULES: &[Mutation] = &[
    Mutation {
        description: "a worker gets a whole batch, although it has asked for less (was a real bug)",
        by: By::Queues,
        file: "broker/engine/src/share/window/acquire.rs",
        place: "let most = «left.min(self.settings.locks_max - self.held)»;",
        wrong: "self.settings.locks_max - self.held",
    },
    Mutation {
        description: "a partition has only one member, although others are idle (was a real bug)",
        by: By::Queues,
        file: "broker/engine/src/group/share/assignor.rs",
        place: "«(members * PARTITIONS_MAX / partitions).max(2).min(members)»",
        wrong: "members.div_ceil(partitions)",
    },
    Mutation {
        description: "loading a share partition reads the finished records again (was a real bug)",
        by: By::Queues,
        file: "broker/engine/src/share/window/mod.rs",
        place: "waiting.known = «next.map_or(self.end, |(range, _)| range.start)»;",
        wrong: "waiting.known.max(read_end)",
    },
    Mutation {
        description: "a planned move does not wait for the locks (was a real bug)",
        by: By::Queues,
        file: "broker/engine/src/share/window/mod.rs",
        place: "«!self.locks(ALL).any(is_in_progress)»",
        wrong: "true",
    },
    Mutation {
        description: "the dead letter of a record that fits only compressed has no content (was a real bug)",
        by: By::Queues,
        file: "broker/server/src/queues/dead_letter_batch.rs",
        place: "«content.and_then(Result::ok)».map(parts)",
        wrong: "content.and_then(Result::ok).filter(|it| len(&it.value) <= size_limits.batch.1)",
    },
    Mutation {
        description: "the records of a session that ends have no backoff (was a real bug)",
        by: By::Queues,
        file: "broker/engine/src/share/window/acknowledge.rs",
        place: "self.release(ALL, «now», |holder, _| holder == member)",
        wrong: "Instant::default()",
    },
];
