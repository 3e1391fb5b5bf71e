//! The memory that a request takes until its response is complete, as far as it is known before decoding.

use bytes::Bytes;
use protocol::guard::{self, GuardError, GuardProblem};
use protocol::{ApiKey, extension, header};

use super::call::DESCRIPTIONS_MAX;
use super::extensions;
use super::peer::EndpointType;

/// The memory of a result that lists all configuration keys of a resource.
const CONFIGS_BYTES: usize = 8 << 10;

/// The source of a response's size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Growth {
    /// The request, or a limit that its handler applies.
    Bounded,
    /// The metadata. The request is a query: handling it twice does no harm.
    WithMetadata,
    /// Other state of the broker. The request is a query too, and it may wait for a coordinator or a disk while it holds results.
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
            | ApiKey::DescribeGroups
            | ApiKey::DescribeLinks
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribePipelines
            | ApiKey::DescribeProducers
            | ApiKey::DescribeQueues
            | ApiKey::DescribeQuotaUsage
            | ApiKey::DescribeSegments
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::DescribeTopicPartitions
            | ApiKey::DescribeTransactions
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::ListClients
            | ApiKey::ListConfigResources
            | ApiKey::ListDeletedTopics
            | ApiKey::ListGroups
            | ApiKey::ListPartitionReassignments
            | ApiKey::ListRefusedLogins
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
    extensions::carried(EndpointType::Brokers, head.version, &body).map(|row| row.key)
}

/// Returns the cost of a frame. One that will be rejected without decoding costs only its size.
pub(crate) fn of_frame(frame: &Bytes) -> usize {
    let mut body = frame.clone();
    let Ok(head) = header::decode_request_head(&mut body) else { return frame.len() };
    let Some(key) = head.supported_key() else { return frame.len() };
    match guard::measure(key, head.version, &body) {
        Ok(measure) => of_body(key, frame.len(), measure.decoded_bytes, measure.elements),
        // The body is copied, with three bytes for each invalid one.
        Err(GuardError { problem: GuardProblem::Text, .. }) => {
            of_body(key, 4 * frame.len(), guard::decoded_bytes_max(frame.len()), frame.len())
        }
        Err(_) => frame.len(),
    }
}

/// Returns the cost of a request that the guard has measured. The results of its items take about as much as the decoded items.
pub(super) fn of_body(key: ApiKey, size: usize, decoded_bytes: usize, items: usize) -> usize {
    let hidden = match key {
        // The guard does not look into the tagged field of an extension.
        ApiKey::DescribeCluster => extension::decoded_bytes_max(size),
        ApiKey::DescribeConfigs | ApiKey::CreateTopics => {
            items.min(DESCRIPTIONS_MAX) * CONFIGS_BYTES
        }
        _ => 0,
    };
    size + 2 * decoded_bytes + hidden
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::served;

    #[test]
    fn every_api_that_describes_or_lists_is_a_query() {
        let rows = served(EndpointType::Brokers).chain(extensions::APIS);
        let bounded = rows.filter(|row| Growth::of(row.key) == Growth::Bounded);
        let mut names: Vec<_> = bounded.map(|row| format!("{:?}", row.key)).collect();
        names.retain(|name| name.contains("Describe") || name.contains("List"));
        names.sort();
        // These have one result for each node, or for each item of the request.
        assert_eq!(names, ["DescribeCluster", "DescribeQuorum", "DescribeTails", "ListOffsets"]);
    }
}
