//! The schema registry: its API for Kafka's clients, and its log
//! (docs/decisions/schema-registry.md).

use bytes::Bytes;
use uuid::Uuid;

use super::messages;

/// The group in which the instances of Confluent's registry and of Karapace elect their writer.
pub const REGISTRY_GROUP: &str = "schema-registry";

messages! {
    /// A request of the registry's REST API. It has the login of its connection.
    #[derive(Debug, Default)]
    CallRegistry {
        /// The HTTP method, in capitals.
        method: String,
        /// The path and the query, percent-encoded, such as `/subjects?deleted=true`.
        target: String,
        /// JSON, or nothing.
        body: Bytes,
    }

    /// A response of the registry's REST API.
    #[derive(Debug, Default)]
    RegistryReply {
        /// The HTTP status.
        status: i16,
        /// JSON, or the text of a schema.
        body: Bytes,
    }

    /// A position in `_schemas`. The default lies before everything.
    #[derive(Copy, Debug, Default)]
    SchemaCursor {
        /// The id of the topic; nil if it does not exist.
        topic: Uuid,
        /// The offset of the next record.
        offset: i64,
        /// The leader epoch of the last batch before that offset.
        epoch: i32,
    }

    /// Asks the leader of `_schemas` for acknowledged records.
    #[derive(Debug, Default)]
    ReadSchemaLog {
        /// The end of the records that the sender has.
        after: SchemaCursor,
    }

    /// Consecutive batches of `_schemas`.
    #[derive(Debug, Default)]
    SchemaLogPart {
        /// True if the log does not contain the sender's cursor. The batches then begin at the
        /// start of the log.
        restarts: bool,
        /// Whole record batches. The first may begin before the cursor, and any may be damaged.
        batches: Bytes,
        /// The cursor after them.
        next: SchemaCursor,
        /// True if they include all records that were acknowledged when the request arrived.
        is_complete: bool,
        /// A number that grows whenever acknowledged records may have been lost: by an unclean
        /// election, or by a restore.
        losses: i64,
        /// A number that grows with each election, after which a former leader may still have a
        /// record that was never acknowledged. It is 0 if the cluster has only one broker.
        elections: i32,
        /// The epoch of the leader that has responded.
        leader_epoch: i32,
    }

    /// Appends records to `_schemas`, if it still ends at a cursor and has the same leader epoch.
    /// The response says whether it did, once they are acknowledged.
    #[derive(Debug, Default)]
    AppendSchemaLog {
        /// The end of the records on which the sender has based its decision.
        after: SchemaCursor,
        /// The leader epoch in which the sender has read them. New ids depend on it.
        leader_epoch: i32,
        /// One record batch.
        batch: Bytes,
    }
}

impl AppendSchemaLog {
    /// The maximum size of a batch, whatever the topic's `max.message.bytes`.
    pub const BATCH_BYTES_MAX: usize = 8 << 20;
}
