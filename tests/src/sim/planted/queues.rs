//! The planted faults of share groups (docs/decisions/queues.md).

use super::{By, Planted};

pub(super) const FAULTS: &[Planted] = &[
    Planted {
        fault: "an acknowledgement is confirmed before it is stored",
        by: By::Broker,
        file: "broker/server/src/api/share/exchange.rs",
        place: "share.confirmed(«round»)",
        wrong: "0",
    },
    Planted {
        fault: "a share group's state keeps offsets that the log has lost",
        by: By::Broker,
        file: "broker/engine/src/share/machine.rs",
        place: "it.epoch > known_epoch && «known_epoch >= 0»",
        wrong: "false",
    },
    Planted {
        fault: "pruning deletes the snapshots of share groups",
        by: By::Broker,
        file: "broker/server/src/coordinators/share_states.rs",
        place: "Reason::Request(«obsolete»)",
        wrong: "end",
    },
    Planted {
        fault: "a dead letter that cannot be written is dropped",
        by: By::Cluster,
        file: "broker/server/src/queues/dead_letters.rs",
        place: "if «!gives_up» {",
        wrong: "false",
    },
    Planted {
        fault: "a record overtakes an earlier one with its key",
        by: By::Broker,
        file: "broker/engine/src/share/window/waiting.rs",
        place: "«self.first_of(key) == Some(offset)»",
        wrong: "self.first_of(key).is_some()",
    },
];
