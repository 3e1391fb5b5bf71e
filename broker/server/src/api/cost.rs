//! The memory that a request takes until its response is complete, as far as it is known before
//! decoding.

use bytes::Bytes;
use protocol::validator::{self, Measure, ValidationError, ValidationProblem};
use protocol::{ApiKey, ErrorCode, extension, header};
use tracing::warn;

use super::call::{Call, DESCRIPTIONS_MAX};
use super::extensions;
use super::peer::EndpointType;
use super::shape::Rejection;

/// The cost that a request may have, however small the budget is.
const CEILING_MIN: usize = 64 << 20;

/// The copies of a string: for the controller or a coordinator, in its result and its error
/// message, and in their encoded forms.
const TEXT_COPIES: usize = 7;

/// The copies of other bytes, such as the assignments of a group: in the coordinator, in its record
/// and in the response.
const BYTES_COPIES: usize = 3;

/// The bytes of a request whose copies do not count. The members of a large group must be able to
/// wait in JoinGroup together.
const UNCOUNTED_BYTES: usize = 1 << 20;

/// The memory of a result that lists all configuration keys of a resource, with its encoded form.
const CONFIGS_BYTES: usize = 12 << 10;

/// The memory that the synonyms, or the documentation, add to that result.
const CONFIGS_OPTION_BYTES: usize = 8 << 10;

/// The memory of the shorter result that describes a new topic.
const NEW_TOPIC_BYTES: usize = 8 << 10;

/// The memory of a waiting fetch for each byte of its request, whose partitions take 16 bytes or
/// more.
const FETCH_EXPANSION: usize = 32;

/// The input with which the size of a response grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Growth {
    /// The request, or a limit that its handler applies.
    Bounded,
    /// The metadata. The request is a query: handling it twice does no harm.
    WithMetadata,
    /// Other state of the broker. The request is a query too, and it may wait for a coordinator or
    /// a disk while it holds results.
    WithState,
}

impl Growth {
    /// Classifies a frame without decoding its lists.
    pub(crate) fn of_frame(frame: &Bytes) -> Self {
        let code = frame.first_chunk::<2>().map(|code| i16::from_be_bytes(*code));
        match code.and_then(|code| ApiKey::try_from(code).ok()) {
            Some(ApiKey::DescribeCluster) => extension_in(frame).map_or(Self::Bounded, Self::of),
            key => key.map_or(Self::Bounded, Self::of),
        }
    }

    const fn of(key: ApiKey) -> Self {
        match key {
            ApiKey::Metadata => Self::WithMetadata,
            ApiKey::ConsumerGroupDescribe
            | ApiKey::DescribeAcls
            | ApiKey::DescribeBacklogs
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeDelegationToken
            | ApiKey::DescribeForeignBackups
            | ApiKey::DescribeGroups
            | ApiKey::DescribeLinks
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribePipelines
            | ApiKey::DescribeProducers
            | ApiKey::DescribeQueues
            | ApiKey::DescribeQuotaUsage
            | ApiKey::DescribeSegments
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::DescribeStore
            | ApiKey::DescribeTopicPartitions
            | ApiKey::DescribeTraffic
            | ApiKey::DescribeTransactions
            | ApiKey::DescribeUploads
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::ListBackups
            | ApiKey::ListClients
            | ApiKey::ListConfigResources
            | ApiKey::ListDeletedTopics
            | ApiKey::ListGroups
            | ApiKey::ListPartitionReassignments
            | ApiKey::ListPeerFailures
            | ApiKey::ListTransactions
            | ApiKey::OffsetFetch
            | ApiKey::PredictTrim
            | ApiKey::ShareGroupDescribe
            | ApiKey::StreamsGroupDescribe => Self::WithState,
            _ => Self::Bounded,
        }
    }
}

fn extension_in(frame: &Bytes) -> Option<ApiKey> {
    let mut body = frame.clone();
    let head = header::decode_request_head(&mut body).ok()?;
    head.supported_key()?;
    extensions::extension_in(EndpointType::Brokers, head.version, &body).map(|entry| entry.key)
}

/// Returns the memory in bytes that a tenant must reserve for a request, given as a frame without
/// its length. One that will be rejected without decoding costs only its size.
pub fn of_frame(frame: &Bytes) -> usize {
    let mut body = frame.clone();
    let Ok(head) = header::decode_request_head(&mut body) else { return frame.len() };
    let Some(key) = head.supported_key() else { return frame.len() };
    match validator::measure(key, head.version, &body) {
        Ok(measure) => of_body(key, frame.len(), measure),
        // The body is copied, with three bytes for each invalid one. Only that copy can be
        // measured, so assume the worst.
        Err(ValidationError { problem: ValidationProblem::Text, .. })
            if body.len() <= validator::REPLACED_BYTES_MAX =>
        {
            let worst = Measure {
                elements: frame.len(),
                decoded_bytes: validator::decoded_bytes_max(frame.len()),
                text_bytes: 3 * frame.len(),
                outer_elements: frame.len(),
                options: 2,
            };
            of_body(key, 4 * frame.len(), worst)
        }
        Err(_) => frame.len(),
    }
}

/// Guesses the cost of a small request without a pass over it. Only a fetch needs more than its
/// size in advance, because its client decides how long it waits.
pub(crate) fn of_small_frame(frame: &Bytes) -> usize {
    let code = frame.first_chunk::<2>().map(|code| i16::from_be_bytes(*code));
    if code == Some(ApiKey::Fetch as i16) || code == Some(ApiKey::ShareFetch as i16) {
        return frame.len() * FETCH_EXPANSION;
    }
    frame.len()
}

/// Returns the cost of a request that the validator has measured. The results of its items take
/// about as much as the decoded items.
pub(super) fn of_body(key: ApiKey, size: usize, measure: Measure) -> usize {
    let copies = match key {
        // Records are not copied.
        ApiKey::Produce => 0,
        // The validator does not look into the tagged field of an extension.
        ApiKey::DescribeCluster => extension::decoded_bytes_max(size),
        _ => BYTES_COPIES * size.saturating_sub(measure.text_bytes + UNCOUNTED_BYTES),
    };
    let description = match key {
        ApiKey::DescribeConfigs => CONFIGS_BYTES + measure.options * CONFIGS_OPTION_BYTES,
        ApiKey::CreateTopics => NEW_TOPIC_BYTES,
        _ => 0,
    };
    let descriptions = measure.outer_elements.min(DESCRIPTIONS_MAX) * description;
    size + 2 * measure.decoded_bytes + TEXT_COPIES * measure.text_bytes + copies + descriptions
}

/// Refuses a request that costs more than the whole budget. An overcommit would otherwise let it
/// take any amount of memory.
pub(super) fn check(call: &Call<'_>, api: ApiKey, cost: usize) -> Result<(), Rejection> {
    if cost <= CEILING_MIN {
        return Ok(());
    }
    let budget = call.broker.memory_pools.budget();
    let ceiling = budget.max(CEILING_MIN);
    if cost <= ceiling {
        return Ok(());
    }
    let tenant = call.peer.tenant();
    call.broker.memory_pools.of(&tenant).record_refusal(extension::Limit::Requests, cost, ceiling);
    if call.broker.access.should_log(tenant.clone(), ("memory", &tenant, api)) {
        warn!(
            ?tenant,
            ?api,
            cost,
            ceiling,
            client_id = call.client_id(),
            "refused a request that needs too much memory; split it, or raise client.memory.max.bytes"
        );
    }
    let message = format!(
        "The request needs {cost} bytes of memory, but at most {ceiling} are allowed. Split it, or raise client.memory.max.bytes."
    );
    Err(Rejection::new(call.version(), ErrorCode::PolicyViolation, &message).for_first_item())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::served;

    #[test]
    fn every_api_that_describes_or_lists_is_a_query() {
        let entries = served(EndpointType::Brokers).chain(extensions::APIS);
        let bounded = entries.filter(|entry| Growth::of(entry.key) == Growth::Bounded);
        let mut names: Vec<_> = bounded.map(|entry| format!("{:?}", entry.key)).collect();
        names.retain(|name| name.contains("Describe") || name.contains("List"));
        names.sort();
        // These have one result for each node, or for each item of the request.
        assert_eq!(
            names,
            ["DescribeCluster", "DescribeQuorum", "DescribeUnreadRecords", "ListOffsets"]
        );
    }
}
