//! The planted faults of logs that are in an object store (docs/decisions/tiered-storage.md).

use super::{By, Planted};

pub(super) const FAULTS: &[Planted] = &[
    Planted {
        fault: "the controller accepts the runs of a deposed leader",
        by: By::Tiers,
        file: "broker/engine/src/controller/remote.rs",
        place: "is_none_or(|it| «it.leader_epoch != leader_epoch»)",
        wrong: "false",
    },
    Planted {
        fault: "a new leader compares only the length of its log with the remote one",
        by: By::Tiers,
        file: "broker/engine/src/partition/tier.rs",
        place: "is_comparable && «epoch != remote.last_epoch»",
        wrong: "false",
    },
    Planted {
        fault: "a leader removes local records whose runs are not committed",
        by: By::Tiers,
        file: "broker/engine/src/partition/deletion.rs",
        place: "«tier.covered_from(local_start)»",
        wrong: "tier.reach().max(local_start)",
    },
    Planted {
        fault: "the sweep takes runs that the current leader may still commit",
        by: By::Tiers,
        file: "broker/engine/src/metadata/image/remote.rs",
        place: "(is_open && «is_ahead»)",
        wrong: "false",
    },
    Planted {
        fault: "retention.bytes counts records twice that are both local and in the store (KAFKA-20732)",
        by: By::Tiers,
        file: "broker/engine/src/partition/tier.rs",
        place: "{ run.bytes } else { «0» }",
        wrong: "run.bytes",
    },
    Planted {
        fault: "a run reaches beyond the last stable offset",
        by: By::Tiers,
        file: "broker/engine/src/partition/tier.rs",
        place: "next_end.unwrap_or_else(|| «self.compactable()»)",
        wrong: "self.offsets().high_watermark.min(self.offsets().synced)",
    },
];
