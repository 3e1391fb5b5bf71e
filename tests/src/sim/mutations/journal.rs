//! The mutations of the write-ahead journal.

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        description: "a write to the journal is acknowledged before its sync",
        by: By::Journal,
        file: "storage/src/journal/writer.rs",
        place: "«self.file.sync().map_err(io::Error::other)?;»",
        wrong: "",
    },
    Mutation {
        description: "the journal reuses the space of logs that are not synced yet",
        by: By::Journal,
        file: "storage/src/journal/backlog.rs",
        place: "self.tail = «self.logs.values().map(|log| log.first_block).min()»;",
        wrong: "None",
    },
    Mutation {
        description: "the journal replays a truncated batch",
        by: By::Journal,
        file: "storage/src/log/journaling.rs",
        place: "«id.revoke(self.disk(), &self.dir)?;»",
        wrong: "",
    },
    Mutation {
        description: "the journal replays an entry into a recreated topic",
        by: By::Journal,
        file: "storage/src/log/open.rs",
        place: "self.context, «self.new_id»)?;",
        wrong: "self.new_id.map(|_| LogId(crc32fast::hash(self.dir.as_os_str().as_encoded_bytes()).into()))",
    },
    Mutation {
        description: "a log revokes its entries in the journal before it has synced them",
        by: By::Journal,
        file: "storage/src/log/journaling.rs",
        place: "if «self.offsets.flushed < self.offsets.durable» {",
        wrong: "false",
    },
    Mutation {
        description: "the journal replays an entry into a compacted segment",
        by: By::Journal,
        file: "storage/src/log/compact.rs",
        place: "«self.revoke_entries()»?;",
        wrong: "io::Result::Ok(())",
    },
];

/// The mutations that only a copy of a log dir reveals.
pub(super) const MUTATIONS_OF_COPIES: &[Mutation] = &[
    Mutation {
        description: "the journal replays an entry onto other batches (was a real bug)",
        by: By::Copies,
        file: "storage/src/journal/target.rs",
        place: "if «self.has_other_batch(position, bytes)?» {",
        wrong: "false",
    },
    Mutation {
        description: "the journal trusts the id that an earlier copy has left (was a real bug)",
        by: By::Copies,
        file: "storage/src/journal/replay.rs",
        place: "«other.succeeds(*id)»",
        wrong: "false",
    },
];
