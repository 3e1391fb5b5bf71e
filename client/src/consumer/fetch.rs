//! The fetcher, which keeps track of the fetches in flight and of the fetched records.
//!
//! Each leader has at most one fetch in flight, on its own connection. A fetch only includes
//! partitions without buffered records, so a slow application never buffers more than one response
//! per partition. A fast application does not have to wait, because the next fetch is sent before
//! the records of the previous one are returned. While some partitions of a leader have buffered
//! records, its other partitions are only fetched if they are known to have new records. Otherwise
//! the fetch might wait at the broker and block the busy partitions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerId, TopicId, TopicName, TopicPartition,
};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{ApiKey, BrokerId, FetchRequest, FetchResponse};
use protocol::{ErrorCode, Isolation, StrBytes};
use tokio::time::Instant;

use super::completed_fetch::{Aborted, CompletedFetch};
use super::options::ConsumerOptions;
use super::positions::{Position, Positions};
use super::record::Record;
use crate::cluster::{Cluster, ClusterView, ConnectionType};
use crate::error::Error;
use crate::wire::millis;

/// The last version that uses topic names. Later ones use topic ids.
pub(super) const BY_NAME_MAX: i16 = 12;

pub(super) struct Fetcher {
    cluster: Cluster,
    options: ConsumerOptions,
    in_flight: FuturesUnordered<BoxFuture<'static, Response>>,
    /// The leaders with a fetch in flight.
    busy: BTreeSet<NodeId>,
    completed: VecDeque<CompletedFetch>,
    /// An error to report after the records that were read before it.
    deferred_error: Option<Error>,
}

/// The result of one fetch.
pub(super) struct Response {
    leader: NodeId,
    /// The requested offset of each partition, and the epoch of its leader.
    requested: BTreeMap<TopicPartition, (Offset, LeaderEpoch)>,
    view: Arc<ClusterView>,
    result: Result<FetchResponse, Error>,
}

impl Fetcher {
    pub(super) fn new(cluster: Cluster, options: ConsumerOptions) -> Self {
        Self {
            cluster,
            options,
            in_flight: FuturesUnordered::new(),
            busy: BTreeSet::new(),
            completed: VecDeque::new(),
            deferred_error: None,
        }
    }

    /// Returns whether a fetch is in flight.
    pub(super) fn is_waiting(&self) -> bool {
        !self.in_flight.is_empty()
    }

    /// Waits for the next response. Returns `None` at once if no fetch is in flight.
    pub(super) async fn next_response(&mut self) -> Option<Response> {
        self.in_flight.next().await
    }

    /// Returns a response that has already arrived, if any. Also polls newly added fetches, which
    /// starts them.
    pub(super) fn try_next_response(&mut self) -> Option<Response> {
        futures::FutureExt::now_or_never(self.in_flight.next()).flatten()
    }

    /// Saves an error, which the next call to [`Fetcher::drain`] returns.
    pub(super) fn defer_error(&mut self, error: Error) {
        self.deferred_error.get_or_insert(error);
    }

    /// Sends a fetch to every leader that has a fetchable partition and no fetch in flight. Returns
    /// whether any partition has no known leader.
    pub(super) fn send(&mut self, positions: &Positions, now: Instant) -> bool {
        let view = self.cluster.view();
        let ready: BTreeSet<&TopicPartition> =
            self.completed.iter().map(|fetched| &fetched.partition).collect();
        // Paused partitions do not count, since their records may stay buffered for a long time.
        let unpaused = ready.iter().filter(|topic_partition| {
            positions.get(topic_partition).is_some_and(|state| !state.paused)
        });
        let has_ready: BTreeSet<NodeId> = unpaused
            .filter_map(|topic_partition| view.partition(topic_partition)?.leader)
            .collect();
        let mut wanted: BTreeMap<NodeId, BTreeMap<TopicPartition, (Offset, LeaderEpoch)>> =
            BTreeMap::new();
        let mut leaderless = false;
        for (partition, state) in positions.iter() {
            let Position::At { offset, .. } = state.position else { continue };
            let is_backing_off = state.not_before.is_some_and(|retry_at| now < retry_at);
            if state.paused || is_backing_off || ready.contains(partition) {
                continue;
            }
            let known = view.partition(partition);
            let Some(leader) = known.and_then(|known| known.leader) else {
                leaderless = true;
                continue;
            };
            let epoch = known.map_or(LeaderEpoch::NONE, |known| known.leader_epoch);
            let has_more = state.end.is_some_and(|end| offset < end);
            if (has_ready.contains(&leader) && !has_more) || state.to_validate(epoch).is_some() {
                continue;
            }
            wanted.entry(leader).or_default().insert(partition.clone(), (offset, epoch));
        }
        for (leader, partitions) in wanted {
            if self.busy.insert(leader) {
                self.fetch(leader, &partitions, positions, &view);
            }
        }
        leaderless
    }

    fn fetch(
        &mut self,
        leader: NodeId,
        partitions: &BTreeMap<TopicPartition, (Offset, LeaderEpoch)>,
        positions: &Positions,
        view: &Arc<ClusterView>,
    ) {
        let request = self.request(partitions, positions, view);
        let by_id =
            partitions.keys().all(|partition| view.topic_id(&partition.topic) != TopicId::ZERO);
        let limit = if by_id { i16::MAX } else { BY_NAME_MAX };
        let requested = partitions.clone();
        let cluster = self.cluster.clone();
        let view = Arc::clone(view);
        let wait = self.options.fetch_wait;
        self.in_flight.push(Box::pin(async move {
            let result = fetch(&cluster, leader, &request, limit, wait).await;
            Response { leader, requested, view, result }
        }));
    }

    fn request(
        &self,
        partitions: &BTreeMap<TopicPartition, (Offset, LeaderEpoch)>,
        positions: &Positions,
        view: &ClusterView,
    ) -> FetchRequest {
        let bytes = |bytes: usize| i32::try_from(bytes).unwrap_or(i32::MAX);
        // A broker fills its response in the order of the request (KIP-74). In a fixed order, the
        // last partitions would wait until the first ones have no backlog.
        let mut ordered = Vec::from_iter(partitions);
        ordered.sort_by_cached_key(|(partition, _)| {
            Reverse(positions.get(partition).map_or(0, |state| state.times_left_out))
        });
        let mut topics: Vec<(&TopicName, Vec<FetchPartition>)> = Vec::new();
        let mut topic_indexes = BTreeMap::new();
        for (topic_partition, (offset, epoch)) in ordered {
            let partition = FetchPartition::default()
                .with_partition(topic_partition.partition.get())
                .with_current_leader_epoch(epoch.get())
                .with_fetch_offset(offset.get())
                .with_last_fetched_epoch(-1)
                .with_log_start_offset(-1)
                .with_partition_max_bytes(bytes(self.options.partition_bytes_max));
            let topic = &topic_partition.topic;
            let index = *topic_indexes.entry(topic).or_insert(topics.len());
            if index == topics.len() {
                topics.push((topic, Vec::new()));
            }
            topics[index].1.push(partition);
        }
        let topics = topics.into_iter().map(|(name, partitions)| {
            FetchTopic::default()
                .with_topic(StrBytes::from_string(name.to_string()).into())
                .with_topic_id(view.topic_id(name).0)
                .with_partitions(partitions)
        });
        FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_wait_ms(millis(self.options.fetch_wait))
            .with_min_bytes(bytes(self.options.fetch_bytes_min))
            .with_max_bytes(bytes(self.options.fetch_bytes_max))
            .with_isolation_level(self.options.isolation.code())
            // No fetch session (KIP-227): each request lists all partitions.
            .with_session_id(0)
            .with_session_epoch(-1)
            .with_topics(topics.collect())
    }

    /// Processes a response: buffers its records, and resets positions that are out of range.
    /// Returns whether the metadata is stale.
    ///
    /// Errors: those that the application must handle, such as a missing permission, or an offset
    /// out of range without a reset policy.
    pub(super) fn handle_response(
        &mut self,
        fetched: Response,
        positions: &mut Positions,
        now: Instant,
    ) -> Result<bool, Error> {
        let Response { leader, requested, view, result } = fetched;
        self.busy.remove(&leader);
        let retry_at = now + self.cluster.options().backoff.initial;
        let response = result.and_then(|response| {
            let operation = || format!("fetch from broker {leader}");
            Error::check(response.error_code, None, operation).map(|()| response)
        });
        let response = match response {
            Ok(response) => response,
            Err(error) if error.is_retriable() => {
                tracing::debug!(%error, "retrying a fetch");
                for partition in requested.keys() {
                    if let Some(state) = positions.get_mut(partition) {
                        state.not_before = Some(retry_at);
                        state.last_error = Some(error.clone());
                    }
                }
                return Ok(true);
            }
            Err(error) => return Err(error),
        };
        let mut wants_metadata = false;
        let mut failed = None;
        for (partition, data) in by_partition(response, &view) {
            // After a seek or a rebalance, the response is obsolete.
            let Some(requested_at) = requested.get(&partition) else { continue };
            if positions.offset(&partition) != Some(requested_at.0) {
                continue;
            }
            match self.handle_partition(&partition, *requested_at, data, positions) {
                Ok(()) => {}
                Err(error) if error.is_retriable() => {
                    wants_metadata |= error.wants_metadata();
                    if let Some(state) = positions.get_mut(&partition) {
                        state.not_before = Some(retry_at);
                        state.last_error = Some(error);
                    }
                }
                Err(error) => failed = Some(error),
            }
        }
        failed.map_or(Ok(wants_metadata), Err)
    }

    fn handle_partition(
        &mut self,
        partition: &TopicPartition,
        (offset, leader): (Offset, LeaderEpoch),
        data: PartitionData,
        positions: &mut Positions,
    ) -> Result<(), Error> {
        let checked = Error::check(data.error_code, None, || format!("fetch from {partition}"));
        if let Err(error) = checked {
            if error.code() != Some(ErrorCode::OffsetOutOfRange) {
                return Err(error);
            }
            if positions
                .get_mut(partition)
                .is_some_and(|state| state.ignores_out_of_range(leader, Instant::now()))
            {
                let operation = format!("fetch from {partition}");
                return Err(Error::refused(operation, ErrorCode::UnknownLeaderEpoch, None));
            }
            let Some(reset) = self.options.reset else { return Err(error) };
            tracing::info!(%partition, %offset, "the offset is out of range and is reset");
            positions.set_position(partition, Position::Resetting(reset));
            positions.out_of_range.entry(partition.clone()).or_insert(offset);
            return Ok(());
        }
        let bytes = data.records.unwrap_or_default();
        if let Some(state) = positions.get_mut(partition) {
            state.not_before = None;
            state.last_error.take_if(|_| !bytes.is_empty());
            let stable = data.last_stable_offset;
            let committed_only = self.options.isolation == Isolation::ReadCommitted && stable >= 0;
            let end = Offset(if committed_only { stable } else { data.high_watermark });
            state.end = Some(end);
            let is_left_out = bytes.is_empty() && offset < end;
            state.times_left_out =
                if is_left_out { state.times_left_out.saturating_add(1) } else { 0 };
        }
        if bytes.is_empty() {
            return Ok(());
        }
        let aborted = data.aborted_transactions.unwrap_or_default();
        let aborted = aborted.iter().map(|aborted| Aborted {
            producer: ProducerId(aborted.producer_id.0),
            first: Offset(aborted.first_offset),
        });
        let check = self.options.check_crcs;
        let mut fetched =
            CompletedFetch::new(partition.clone(), offset, bytes, aborted.collect(), check);
        fetched.leader = leader;
        self.completed.push_back(fetched);
        Ok(())
    }

    /// Returns buffered records, and advances the positions past them.
    pub(super) fn drain(&mut self, positions: &mut Positions) -> Result<Vec<Record>, Error> {
        if let Some(error) = self.deferred_error.take() {
            return Err(error);
        }
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut paused = Vec::new();
        while self.has_space(&records, bytes) {
            let Some(mut fetched) = self.completed.pop_front() else { break };
            // Records that a seek has made obsolete are dropped even if their partition is paused,
            // since they keep their whole response in memory.
            if positions.offset(&fetched.partition) != Some(fetched.next) {
                continue;
            }
            let state = positions.get(&fetched.partition);
            if state.is_some_and(|state| state.paused) {
                paused.push(fetched);
                continue;
            }
            let drained = self.drain_fetch(&mut fetched, &mut records, &mut bytes);
            positions.advance(&fetched.partition, fetched.next, fetched.epoch);
            // Record which leader returned these records. A newer leader may have overwritten them,
            // so it must validate the position.
            positions.validated(&fetched.partition, fetched.leader);
            match drained {
                Ok(true) => {}
                Ok(false) => self.completed.push_front(fetched),
                Err(error) if records.is_empty() => return Err(error),
                Err(error) => {
                    self.deferred_error = Some(error);
                    break;
                }
            }
        }
        self.completed.extend(paused);
        Ok(records)
    }

    /// Returns whether a poll may add to these records, which have this size.
    fn has_space(&self, records: &[Record], bytes: usize) -> bool {
        records.len() < self.options.poll_records_max && bytes < self.options.poll_bytes_max
    }

    /// Returns whether all records of the fetch have been read. `bytes` is the size of `records`.
    fn drain_fetch(
        &self,
        fetched: &mut CompletedFetch,
        records: &mut Vec<Record>,
        bytes: &mut usize,
    ) -> Result<bool, Error> {
        while self.has_space(records, *bytes) {
            let Some(record) = fetched.take()? else { return Ok(true) };
            *bytes += record.size_in_bytes();
            records.push(record);
        }
        Ok(false)
    }
}

async fn fetch(
    cluster: &Cluster,
    leader: NodeId,
    request: &FetchRequest,
    version_max: i16,
    wait: Duration,
) -> Result<FetchResponse, Error> {
    let connection = cluster.node(leader, ConnectionType::Fetch).await?;
    let address = connection.address();
    let version = connection.versions().pick_up_to(ApiKey::Fetch, version_max, address)?;
    connection.send(request, version, wait).await?.await
}

/// Iterates over the partitions in a response, by topic name.
fn by_partition(
    response: FetchResponse,
    view: &ClusterView,
) -> impl Iterator<Item = (TopicPartition, PartitionData)> {
    let topics = response.responses.into_iter().filter_map(|topic| {
        Some((view.topic_name(&topic.topic, TopicId(topic.topic_id))?, topic.partitions))
    });
    topics.flat_map(|(topic, partitions)| {
        partitions.into_iter().map(move |data| {
            let partition = PartitionIndex(data.partition_index);
            (TopicPartition { topic: topic.clone(), partition }, data)
        })
    })
}
