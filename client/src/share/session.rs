//! A share session: the requests of a member to one leader, one at a time.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::fields::text;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicPartition};
use protocol::messages::share::*;
use protocol::messages::share_fetch_response::PartitionData as Fetched;
use protocol::{ApiKey, ErrorCode, StrBytes};
use tokio::time::Instant;

use super::{AcknowledgeType, Delivery, Outcome, ShareOptions, TopicIdPartition, records};
use crate::cluster::{Cluster, ConnectionType};
use crate::error::Error;
use crate::wire::millis;

/// The epochs of the requests that open and end a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;

/// The reason for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Fetch,
    Acknowledge,
    Close,
}

#[derive(Debug, Default)]
pub(super) struct Session {
    /// The epoch of the next request.
    epoch: i32,
    /// The partitions that the leader fetches.
    partitions: BTreeMap<TopicIdPartition, TopicPartition>,
    /// The acknowledgements that are not sent yet.
    pending: BTreeMap<TopicIdPartition, Outcome>,
    /// While a request is in flight, whether it has acknowledgements.
    in_flight: Option<bool>,
    /// True after a failure, until the metadata is refreshed.
    pub(super) is_paused: bool,
}

/// A request that is ready to be sent. ShareAcknowledge has a part of the fields of ShareFetch.
pub(super) struct Request {
    body: ShareFetchRequest,
    fetches: bool,
    outcomes: BTreeMap<TopicIdPartition, Outcome>,
}

/// A completed request, with its response.
pub(super) struct Exchange {
    pub(super) leader: NodeId,
    pub(super) outcomes: BTreeMap<TopicIdPartition, Outcome>,
    pub(super) requested_at: Instant,
    is_last: bool,
    response: Result<Vec<(TopicId, Fetched)>, Error>,
}

impl Session {
    pub(super) fn record_acknowledgement(
        &mut self,
        (topic, partition): (TopicId, &TopicPartition),
        offsets: Range<i64>,
        acknowledge_type: AcknowledgeType,
    ) {
        let new = || Outcome {
            partition: partition.clone(),
            acknowledge_types: Vec::new(),
            result: Ok(()),
        };
        let acknowledge_types = &mut self
            .pending
            .entry((topic, partition.partition))
            .or_insert_with(new)
            .acknowledge_types;
        match acknowledge_types.last_mut() {
            Some((last, known)) if last.end == offsets.start && *known == acknowledge_type => {
                last.end = offsets.end
            }
            _ => acknowledge_types.push((offsets, acknowledge_type)),
        }
    }

    /// Returns whether nothing is left to do for a commit, or for closing.
    pub(super) fn is_done(&self, purpose: Purpose) -> bool {
        let has_ended = self.epoch == OPEN && self.in_flight.is_none();
        self.pending.is_empty()
            && self.in_flight != Some(true)
            && (purpose != Purpose::Close || has_ended)
    }

    /// Returns the next request, unless one is in flight or there is nothing to send. `wanted` has
    /// the partitions to fetch.
    pub(super) fn next_request(
        &mut self,
        purpose: Purpose,
        wanted: BTreeMap<TopicIdPartition, TopicPartition>,
        (options, member): (&ShareOptions, &StrBytes),
    ) -> Option<Request> {
        let renews = self
            .pending
            .values()
            .flat_map(|outcome| &outcome.acknowledge_types)
            .any(|(_, acknowledge_type)| *acknowledge_type == AcknowledgeType::Renew);
        // The acknowledgements of a session that has ended fail by themselves.
        let fetches = !(wanted.is_empty() || self.is_paused || renews)
            && (self.epoch != OPEN || self.pending.is_empty());
        let closes = purpose == Purpose::Close && self.epoch != OPEN;
        if self.in_flight.is_some() || !(fetches || closes || !self.pending.is_empty()) {
            return None;
        }
        let mut outcomes = std::mem::take(&mut self.pending);
        self.in_flight = Some(!outcomes.is_empty());
        let mut named = BTreeMap::from_iter(
            outcomes
                .iter_mut()
                .map(|(key, outcome)| (*key, batches(&mut outcome.acknowledge_types))),
        );
        let mut forgotten = Vec::new();
        if fetches {
            for key in wanted.keys().filter(|key| !self.partitions.contains_key(key)) {
                named.entry(*key).or_default();
            }
            let unwanted = self
                .partitions
                .keys()
                .chain(outcomes.keys())
                .filter(|key| !wanted.contains_key(key));
            forgotten.extend(unwanted.map(|(topic, index)| TopicPartitions {
                topic_id: topic.0,
                partitions: vec![index.get()],
            }));
            self.partitions = wanted;
        }
        let body = ShareFetchRequest {
            group_id: Some(text(&options.group)),
            member_id: Some(member.clone()),
            share_session_epoch: if closes { CLOSE } else { self.epoch },
            max_wait_ms: millis(options.fetch_wait),
            min_bytes: 1,
            max_bytes: options.bytes_max,
            max_records: options.records_max,
            batch_size: options.records_max,
            share_acquire_mode: options.is_exact.into(),
            is_renew_ack: renews,
            topics: by_topic(named),
            forgotten_topics_data: forgotten,
        };
        Some(Request { body, fetches, outcomes })
    }

    /// Handles a response: fills in the outcomes, and adds the records to `received`. Returns the
    /// failures of the fetch.
    pub(super) fn finish(
        &mut self,
        exchange: &mut Exchange,
        received: &mut Vec<Delivery>,
    ) -> Vec<Error> {
        let mut errors = Vec::new();
        self.in_flight = None;
        let results =
            std::mem::replace(&mut exchange.response, Ok(Vec::new())).unwrap_or_else(|error| {
                for outcome in exchange.outcomes.values_mut() {
                    outcome.result = Err(error.clone());
                }
                exchange.is_last = true;
                errors.push(error);
                Vec::new()
            });
        for (topic, result) in results {
            let key = (topic, PartitionIndex(result.partition_index));
            if let Some(Outcome { partition, result: outcome, .. }) =
                exchange.outcomes.get_mut(&key)
            {
                let operation = || format!("acknowledge records of {partition}");
                *outcome = Error::check(
                    result.acknowledge_error_code,
                    result.acknowledge_error_message.as_deref(),
                    operation,
                );
            }
            let Some(partition) = self.partitions.get(&key).cloned() else { continue };
            errors.extend(
                Error::check(result.error_code, result.error_message.as_deref(), || {
                    format!("fetch from {partition}")
                })
                .err(),
            );
            let acknowledge = |offsets, acknowledge_type| {
                self.record_acknowledgement((topic, &partition), offsets, acknowledge_type)
            };
            errors.extend(
                records::decode(exchange, (topic, &partition), result, received, acknowledge).err(),
            );
        }
        self.epoch = if exchange.is_last { OPEN } else { self.epoch.checked_add(1).unwrap_or(1) };
        self.partitions.retain(|_, _| !exchange.is_last);
        errors
    }
}

fn by_topic(named: BTreeMap<TopicIdPartition, Vec<AcknowledgementBatch>>) -> Vec<AcknowledgeTopic> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for ((topic, index), acknowledgement_batches) in named {
        topics
            .entry(topic.0)
            .or_default()
            .push(AcknowledgePartition { partition_index: index.get(), acknowledgement_batches });
    }
    topics
        .into_iter()
        .map(|(topic_id, partitions)| AcknowledgeTopic { topic_id, partitions })
        .collect()
}

/// Sorts acknowledgements, and converts them. Of two acknowledgements on a record, the first one
/// counts.
fn batches(
    acknowledge_types: &mut Vec<(Range<i64>, AcknowledgeType)>,
) -> Vec<AcknowledgementBatch> {
    let mut end = 0;
    acknowledge_types.sort_by_key(|(offsets, _)| offsets.start);
    acknowledge_types.retain_mut(|(offsets, _)| {
        // Drop the part of the range that an earlier acknowledgement covers.
        offsets.start = offsets.start.max(end);
        end = offsets.end.max(end);
        !offsets.is_empty()
    });
    let batch =
        |(offsets, acknowledge_type): &(Range<i64>, AcknowledgeType)| AcknowledgementBatch {
            first_offset: offsets.start,
            last_offset: offsets.end - 1,
            acknowledge_types: vec![*acknowledge_type as i8],
        };
    acknowledge_types.iter().map(batch).collect()
}

impl Request {
    pub(super) async fn send(self, cluster: Cluster, leader: NodeId) -> Exchange {
        let Self { body, fetches, outcomes } = self;
        let is_last = body.share_session_epoch == CLOSE;
        Exchange {
            leader,
            outcomes,
            requested_at: Instant::now(),
            is_last,
            response: Box::pin(call(&cluster, leader, body, fetches)).await,
        }
    }
}

async fn call(
    cluster: &Cluster,
    leader: NodeId,
    request: ShareFetchRequest,
    fetches: bool,
) -> Result<Vec<(TopicId, Fetched)>, Error> {
    let operation = || format!("continue the share session with broker {leader}");
    if !fetches && request.share_session_epoch == OPEN {
        return Err(Error::refused(operation(), ErrorCode::ShareSessionNotFound, None));
    }
    let connection = cluster.node(leader, ConnectionType::Fetch).await?;
    if fetches {
        let version = connection.versions().pick(ApiKey::ShareFetch, connection.address())?;
        let wait = std::time::Duration::from_millis(request.max_wait_ms.unsigned_abs().into());
        let response = connection.send(&request, version, wait).await?.await?;
        Error::check(response.error_code, response.error_message.as_deref(), operation)?;
        let topics = response.responses.into_iter();
        return Ok(topics
            .flat_map(|topic| {
                topic.partitions.into_iter().map(move |result| (TopicId(topic.topic_id), result))
            })
            .collect());
    }
    let ShareFetchRequest {
        group_id, member_id, share_session_epoch, is_renew_ack, topics, ..
    } = request;
    let response = connection
        .call(&ShareAcknowledgeRequest {
            group_id,
            member_id,
            share_session_epoch,
            is_renew_ack,
            topics,
        })
        .await?;
    Error::check(response.error_code, response.error_message.as_deref(), operation)?;
    let converted = |partition: PartitionData| {
        let result = Fetched::default().with_partition_index(partition.partition_index);
        result
            .with_acknowledge_error_code(partition.error_code)
            .with_acknowledge_error_message(partition.error_message)
    };
    let topics = response.responses.into_iter();
    Ok(topics
        .flat_map(|topic| {
            topic
                .partitions
                .into_iter()
                .map(move |result| (TopicId(topic.topic_id), converted(result)))
        })
        .collect())
}
