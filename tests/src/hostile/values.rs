//! The values in a large request. They are chosen by the names of the fields, so that a request passes
//! validation and reaches the real work.

use std::sync::LazyLock;

use bytes::Bytes;
use protocol::{ApiKey, versions};
use uuid::Uuid;

use crate::raw_client::one_record;

/// A message set of format 0: an offset, a size, a checksum, the format, attributes, a null key and
/// the value `x`.
const MESSAGE_SET: &[u8] =
    b"\0\0\0\0\0\0\0\0\0\0\0\x0f\x35\xb4\x92\xf2\0\0\xff\xff\xff\xff\0\0\0\x01x";

/// A record batch with one record.
static BATCH: LazyLock<Bytes> = LazyLock::new(|| {
    one_record("t0", 0).topic_data[0].partition_data[0].records.clone().expect("a batch")
});

/// The position of a value in a request.
#[derive(Clone, Copy)]
pub(super) struct FieldContext<'a> {
    pub(super) api: ApiKey,
    pub(super) version: i16,
    /// The number of the request. Each request has its own group, member and transactional id, and
    /// never returns to them.
    pub(super) serial: usize,
    /// The ids of the topics `t0`, `t1` and so on.
    pub(super) topics: &'a [Uuid],
    /// The position in the innermost list. The topic, group and transactional id `t0` exist, so a
    /// repeated item names them.
    pub(super) index: usize,
}

/// Returns a number, a flag or an id of `len` bytes.
pub(super) fn number(name: &str, len: usize, context: FieldContext<'_>) -> i128 {
    if len == size_of::<Uuid>() {
        return id(context).cast_signed();
    }
    match name {
        "index" | "partition" | "partition_index" => context.index as i128,
        // Version 0 cannot merely validate, and only a quota limits topics. A single broker refuses
        // two replicas.
        "replication_factor" if context.version == 0 => 2,
        "acks" | "validate_only" | "num_partitions" | "replication_factor" | "action" => 1,
        // This is the code of a topic.
        "resource_type" => 2,
        "timeout_ms" | "max_records" | "batch_size" | "response_partition_limit" => 1000,
        "max_num_offsets" => 1000,
        "session_timeout_ms" | "rebalance_timeout_ms" | "transaction_timeout_ms" => 10_000,
        "max_bytes" | "partition_max_bytes" => 1 << 20,
        "replica_id" | "producer_id" | "producer_epoch" | "null" => -1,
        "retention_time_ms" | "commit_timestamp" => -1,
        "current_leader_epoch" | "last_fetched_epoch" => -1,
        "generation_id" | "generation_id_or_member_epoch" => -1,
        _ => 0,
    }
}

/// Returns a string, or null. The tenant's ACLs cover the names that begin with `t`.
pub(super) fn text(name: &str, is_nullable: bool, context: FieldContext<'_>) -> Option<String> {
    let FieldContext { api, version, serial, topics, index } = context;
    match (api, name) {
        // A static member joins with its first request.
        (ApiKey::JoinGroup, "member_id") => Some(String::new()),
        (ApiKey::JoinGroup, "group_instance_id") => Some("static".to_owned()),
        (ApiKey::Produce, "transactional_id") => None,
        // Later requests need the topics and the group.
        (ApiKey::DeleteTopics | ApiKey::DeleteGroups, _) => Some(format!("t-absent-{index}")),
        // These versions would create the missing topics, which only a quota limits.
        (ApiKey::Metadata, _) if version < 4 && index >= topics.len() => Some(format!("u{index}")),
        // These read the offsets of groups that exist.
        (ApiKey::OffsetFetch | ApiKey::DescribeShareGroupOffsets, "group_id") => {
            Some(format!("t{index}"))
        }
        // A share group expects a UUID in base64.
        (_, "member_id") => Some(format!("{:A>21}w", serial + index)),
        (_, "group_id" | "transactional_id") => Some(format!("t{serial}-{index}")),
        _ if is_nullable && !matches!(name, "name" | "process_id") => None,
        _ => Some(format!("t{index}")),
    }
}

/// Returns the records for Produce, in the format of its version. All other bytes are empty.
pub(super) fn bytes(name: &str, context: FieldContext<'_>) -> &'static [u8] {
    match name {
        "records" if context.version < versions::oldest_current(ApiKey::Produce) => MESSAGE_SET,
        "records" => &BATCH[..],
        _ => &[],
    }
}

fn id(context: FieldContext<'_>) -> u128 {
    match context.api {
        // These have the name of the topic too.
        ApiKey::Metadata | ApiKey::DeleteTopics => 0,
        _ => context
            .topics
            .get(context.index)
            .map_or(u128::MAX - context.index as u128, Uuid::as_u128),
    }
}
