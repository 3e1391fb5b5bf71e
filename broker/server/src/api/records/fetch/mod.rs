//! Fetch (key 1): reads record batches from partitions.
//!
//! The handler opens the fetch session and reads each partition once, apart from those that are
//! idle in the session. It responds immediately if all of the data is in the page cache, and it has
//! either `min_bytes` of data or something urgent to report, such as an error. Otherwise, the fetch
//! continues concurrently with later requests. Segments that are not cached are read on the
//! blocking pool, and a fetch that found too little data waits until a partition advances or
//! `max_wait_ms` expires.
//!
//! Records are sent as slices of the log's memory map, without a copy in user space. Only consumers
//! from before Kafka 0.11 need a [`conversion`]. Records before the local start come from the
//! object store ([`remote`]).

mod conversion;
mod counting;
mod loading;
mod readable;
mod reader;
mod remote;
mod request;
mod response;
mod results;
mod waiting;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::metadata::{Image, QuotaKey};
use engine::partition::{
    self, FetchLimits, FetchPass, Fetched, Interest, Lease, PartitionRequest, Reader,
};
use protocol::acl::CLUSTER_NAME;
use protocol::batch::message_set::Format;
use protocol::ids::{NodeId, TopicId};
use protocol::messages::{FetchRequest, FetchResponse};
use storage::log::ReadPlan;

use self::readable::Readable;
use self::reader::{rack_peers, reader};
use self::request::{is_valid, limits, session_request};
use self::response::Responder;
use self::results::{PartitionResult, Records};
use super::fetch_sessions::{FetchParameters, Key, PassId};
use super::leader_hints;
use super::resources::response_bytes_max;
use crate::Broker;
use crate::access::clients::Activity;
use crate::api::meter::{QuotaMeter, QuotaOwner};
use crate::api::prelude::*;
use crate::logs::hosted::{HostedPartition, Partition, Topics};
use crate::logs::ready_list::Subscription;
use crate::scheduling::{MemoryPool, OversizePermit, PermitSlot};

/// Fetches with at most this many partitions are not deduplicated: reading a partition twice is
/// cheaper than the check.
const DEDUPLICATE_ABOVE: usize = 1_000;

/// The memory of a waiting fetch for each of its partitions, in bytes.
const WAITING_PARTITION_BYTES: usize = size_of::<PartitionResult>() + size_of::<Records>();

impl Api for FetchRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=18;
    const NEEDS: &str = "Read on each Topic; for a follower, only ClusterAction on Cluster";

    shape!(
        topics(topic, topic_id).partitions(partition) => responses.partitions(partition_index) { high_watermark: -1 }; also error_code
    );

    fn deduplicate(&mut self) {
        let topics = &mut self.topics;
        if topics.iter().map(|topic| topic.partitions.len()).sum::<usize>() > DEDUPLICATE_ABOVE {
            unique_partitions!(topics, (topic, topic_id).partitions(partition));
        }
    }

    /// Authorizes followers only. A consumer's incremental fetch lists just the changes to its
    /// session, so [`Readable`] authorizes a consumer's topics as they are read.
    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        if self.replica_id.0 < 0 && self.replica_state.replica_id.0 < 0 {
            Ok(())
        } else {
            authorization.permissions.require(
                Operation::ClusterAction,
                ResourceType::Cluster,
                CLUSTER_NAME,
            )
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<FetchResponse> {
        let version = call.version();
        let reader = match reader(&call, &request) {
            Ok(reader) => reader,
            Err(code) => return Stage::Ready(response::failed(code)),
        };
        let limits = limits(&request, reader, version, call.broker);
        let rack_peers = rack_peers(&request, reader, version, call.broker);
        let wait = duration(request.max_wait_ms);
        let mut readable = Readable::new(&call.permissions, reader);
        let is_consumer = matches!(reader, Reader::Consumer(_));
        if !is_consumer {
            call.peer.claim_node(call.broker);
        }
        let memory_pool = call.peer.memory_pool(call.broker);
        let mut session = session_request(request, version, reader, call.peer.principal());
        // A session uses memory, so it is kept only if all topics are valid and the client may read
        // them.
        session.may_keep = session
            .wanted
            .iter()
            .all(|((topic, _), _)| is_valid(topic) && readable.check(topic).is_ok());
        let records = &call.broker.records;
        let platform = &call.broker.node.platform;
        let session_state =
            match records.fetch_sessions.open(platform.clock.instant(), &memory_pool, session) {
                Ok(session_state) => session_state,
                Err(code) => return Stage::Ready(response::failed(code)),
            };
        // An incremental request is small, however many partitions it waits for.
        call.peer.request_cost += session_state.partitions() * WAITING_PARTITION_BYTES;
        if !is_consumer {
            call.peer.is_follower = true;
            call.peer.activity().inspect(|activity| activity.mark_follower());
        }
        let meter = if is_consumer { QuotaMeter::of(&call) } else { None };
        let responder = Responder::new(version, session_state);
        let listener = Arc::clone(&call.peer.listener);
        let broker = Arc::clone(call.broker);
        // Followers are always served, because their fetches are what restores a lease.
        let lease =
            if is_consumer { broker.node.peers.lease.for_reads() } else { Lease::Confirmed };
        let fetch = FetchContext {
            broker,
            readable,
            listener,
            version,
            limits,
            rack_peers,
            lease,
            wait,
            responder,
            meter: meter.clone(),
            memory_pool,
            oversize: None,
            permit_slot: call.peer.permit_slot.clone(),
            activity: call.peer.activity(),
        };
        let stage = match Format::of_fetch(version) {
            None => fetch.first_attempt(),
            Some(format) => {
                Stage::waiting(fetch.converted(format, QuotaOwner::new(&call, meter.clone())))
            }
        };
        let Some(meter) = meter else { return stage };
        stage.map(move |response| {
            meter.charge_topics(QuotaKey::Fetched, response::sizes(&response));
            response.with_throttle_time_ms(meter.throttle_time())
        })
    }
}

/// A fetch in progress.
struct FetchContext {
    broker: Arc<Broker>,
    readable: Readable,
    /// The listener that the client is connected to.
    listener: Arc<str>,
    version: i16,
    limits: FetchLimits,
    /// The other brokers in the client's rack.
    rack_peers: Vec<NodeId>,
    lease: Lease,
    /// The maximum time to wait for `min_bytes`.
    wait: Duration,
    responder: Responder,
    meter: Option<QuotaMeter>,
    memory_pool: MemoryPool,
    /// The permit for records beyond the headroom of the tenant.
    oversize: Option<OversizePermit>,
    permit_slot: PermitSlot,
    activity: Option<Arc<Activity>>,
}

/// The result of one pass over the partitions.
struct Attempt {
    results: Vec<PartitionResult>,
    /// Identifies the pass in the session, if there is one.
    pass: PassId,
    /// The bytes of records for which the tenant had headroom.
    response_bytes_max: usize,
    /// True if there is enough data for a response.
    is_enough: bool,
    /// True if it has no records, but some are on their way from the store.
    needs_store: bool,
    /// The time after which a quota that has withheld records allows more.
    resumes_in: Option<Duration>,
}

/// An attempt in progress.
struct AttemptState<'a> {
    topics: &'a Topics,
    image: &'a Image,
    pass: FetchPass,
    results: Vec<PartitionResult>,
    /// The time for which quotas withhold the records of each topic.
    pauses: BTreeMap<TopicId, Duration>,
    /// True if the client has lost a permission. The fetch then ends without records of that topic,
    /// and the next one gets the error.
    has_revoked: bool,
}

impl FetchContext {
    fn first_attempt(mut self) -> Stage<FetchResponse> {
        let mut attempt = self.attempt();
        let is_resident = attempt.results.iter().all(PartitionResult::is_resident);
        if attempt.is_enough && is_resident && !attempt.needs_oversize_permit() {
            return Stage::Ready(self.respond(attempt));
        }
        // The rest runs only after the connection's earlier requests, which a consumer can delay at
        // will.
        let is_released =
            matches!(self.limits.reader, Reader::Consumer(_)) && attempt.release_records();
        let metrics = Arc::clone(&self.broker.node.metrics);
        Stage::waiting(async move {
            let _waiting = metrics.totals.waiting_fetches.hold();
            let deadline = tokio::time::Instant::now() + self.wait;
            if is_released {
                attempt = self.attempt();
            }
            let attempt = self.complete(attempt, deadline).await;
            self.respond(attempt)
        })
    }

    /// Repeats an attempt until it has enough data or the time is up, and loads the records that
    /// are not in memory.
    async fn complete(&mut self, mut attempt: Attempt, deadline: tokio::time::Instant) -> Attempt {
        let mut has_time = true;
        while !attempt.is_enough && has_time {
            let is_released = attempt.release_records();
            has_time = self.wait_for_more(&attempt, deadline).await;
            // A session also collects changes that do not wake it.
            if has_time || is_released || self.responder.session().is_some() {
                attempt = self.attempt();
            }
        }
        if attempt.needs_oversize_permit() {
            attempt = Box::pin(self.await_oversize_permit(attempt)).await;
        }
        self.load_cold(&mut attempt).await;
        attempt
    }

    /// Plans a read of every requested partition or, in a session, of those that may have something
    /// to report.
    fn attempt(&mut self) -> Attempt {
        self.attempt_within(response_bytes_max(&self.memory_pool))
    }

    fn attempt_within(&mut self, response_bytes_max: usize) -> Attempt {
        let topics = self.broker.partitions.registry.topics();
        let image = self.broker.image();
        let mut state = AttemptState {
            topics: &topics,
            image: &image,
            pass: FetchPass::new(self.limits_within(response_bytes_max)),
            results: Vec::new(),
            pauses: BTreeMap::new(),
            has_revoked: false,
        };
        let pass_id = match self.responder.session().cloned() {
            Some(session) => {
                let parameters = self.parameters(&image);
                let has_space = state.pass.has_space();
                let mut session = session.lock();
                if session.partitions() > 0 {
                    state.pass.record_skipped_partitions();
                }
                session.pass(parameters, has_space, |key, wanted, subscription| {
                    self.read_partition(&mut state, (key.clone(), wanted), Some(subscription));
                    state.pass.has_space()
                })
            }
            None => {
                let all = self.responder.wanted_mut().to_vec();
                state.results.reserve_exact(all.len());
                for (key, wanted) in all {
                    self.read_partition(&mut state, (key, &wanted), None);
                }
                PassId::default()
            }
        };
        let AttemptState { pass, results, pauses, has_revoked, .. } = state;
        self.broker.node.metrics.totals.fetch_partition_checks.add(results.len() as u64);
        let needs_store =
            pass.is_empty() && results.iter().any(|result| result.remote_read().is_some());
        Attempt {
            results,
            pass: pass_id,
            response_bytes_max,
            needs_store,
            is_enough: (self.wait.is_zero() && !needs_store) || has_revoked || pass.is_enough(),
            resumes_in: pauses.into_values().filter(|pause| !pause.is_zero()).min(),
        }
    }

    /// Returns everything outside a partition that [`Self::read_partition`] depends on. Quotas and
    /// throttles do not count: they only withhold records, and a partition with records is not
    /// idle.
    fn parameters(&self, image: &Image) -> FetchParameters {
        let FetchLimits { reader, followers_serve, .. } = self.limits;
        let has_links = matches!(reader, Reader::Consumer(_)) && !image.links().is_empty();
        FetchParameters {
            reader,
            followers_serve,
            rack_peers: self.rack_peers.clone(),
            lease: self.lease.clone(),
            permissions: self.readable.decision_inputs(),
            links: has_links.then(|| image.links().clone()),
        }
    }

    /// Returns the changes after which a session must read a partition again.
    fn interests(&self) -> &'static [Interest] {
        match self.limits.reader {
            Reader::Replica { .. } => &[Interest::Appended, Interest::Any],
            Reader::Consumer(_) if self.rack_peers.is_empty() => &[Interest::Visible],
            // A redirect depends on the progress of the followers.
            Reader::Consumer(_) => &[Interest::Visible, Interest::Any],
        }
    }

    /// Authorizes, finds and reads one partition.
    fn read_partition(
        &mut self,
        state: &mut AttemptState<'_>,
        (key, wanted): (Key, &PartitionRequest),
        subscription: Option<Subscription<'_>>,
    ) {
        let topics = state.topics;
        let image = state.image;
        let hosted = self
            .readable
            .check(&key.0)
            .and_then(|()| self.broker.partitions.find(topics, key.0.as_ref(), key.1))
            .and_then(|hosted| self.check_current(image, hosted, wanted).map(|()| hosted));
        let is_revoked =
            hosted.is_ok_and(|hosted| self.readable.is_revoked(image, &hosted.id.topic));
        state.has_revoked |= is_revoked;
        let is_withheld = is_revoked
            || self.meter.as_ref().zip(hosted.ok()).is_some_and(|(meter, hosted)| {
                let pause = state.pauses.entry(hosted.topic_id);
                !pause.or_insert_with(|| meter.fetch_delay(&hosted.id.topic)).is_zero()
            });
        let outcome =
            self.read(topics, hosted, (wanted, is_withheld), subscription, &mut state.pass);
        state.results.push(PartitionResult { key, outcome: outcome.map(Box::new) });
    }

    /// Keeps consumers from mistaking a copy that a link has stopped for its original. They can
    /// still read its records, but do not wait for more.
    fn check_current(
        &self,
        image: &Image,
        hosted: &HostedPartition,
        wanted: &PartitionRequest,
    ) -> Result<(), ErrorCode> {
        let is_stopped =
            image.links().topic(hosted.topic_id).is_some_and(|linked| linked.stopped.is_some());
        let is_consumer = matches!(self.limits.reader, Reader::Consumer(_));
        if is_stopped && is_consumer && wanted.from >= hosted.lock_briefly()?.offsets().end {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        Ok(())
    }

    fn read(
        &self,
        topics: &Topics,
        hosted: Result<&Arc<HostedPartition>, ErrorCode>,
        (wanted, is_withheld): (&PartitionRequest, bool),
        subscription: Option<Subscription<'_>>,
        pass: &mut FetchPass,
    ) -> Result<Records, ErrorCode> {
        let throttled_follower =
            hosted.ok().and_then(|hosted| self.throttled_follower(topics, hosted));
        let now = || self.broker.node.platform.clock.instant();
        let fetched = pass.fetch_partition(wanted, |fetch| {
            let mut partition = hosted?.lock_briefly()?;
            if let Reader::Replica { id, broker_epoch } = fetch.reader
                && partition.following().is_none()
                && partition.update_follower(id, broker_epoch, wanted, now())?
            {
                self.broker.replication.isr_candidates.add(hosted?);
            }
            if let Some(subscription) = subscription {
                subscription.renew(hosted?, &partition, self.interests());
            }
            if partition.has_lost_lease(&self.lease) {
                return Err(ErrorCode::NotLeaderOrFollower);
            }
            if let Some(elsewhere) = partition.redirect(&self.rack_peers, wanted) {
                return Ok(elsewhere);
            }
            let fetched = match throttled_follower {
                _ if is_withheld => fetch_nothing(&partition, fetch),
                Some(follower) if !partition.has_in_sync(follower) => {
                    self.fetch_throttled(&partition, fetch)
                }
                _ if Format::of_fetch(self.version).is_some() => {
                    self.fetch_to_convert(topics, hosted?, &partition, fetch)
                }
                _ => partition.fetch(fetch),
            };
            self.with_remote_offsets(topics, hosted?, &partition, wanted, fetched)
        });
        let Fetched {
            plan,
            remote,
            offsets,
            diverging,
            is_sync_awaited,
            preferred_replica,
            aborted,
        } = fetched?;
        let mut records = Records {
            hosted: Arc::clone(hosted?),
            from: wanted.from,
            offsets,
            is_wanted: self.limits.wants_records(wanted, &offsets),
            diverging,
            is_sync_awaited,
            preferred_replica,
            bytes: Bytes::new(),
            aborted_search: aborted,
            aborted: Vec::new(),
            cold: None,
            remote_read: None,
            memory: None,
        };
        plan.map_or(Ok(()), |plan| self.load_resident(&mut records, plan))?;
        remote.map_or(Ok(()), |plan| self.load_remote(&mut records, &plan, pass))?;
        Ok(records)
    }

    /// Returns the follower's id if the fetch comes from a follower, and this broker's replica is
    /// throttled as a leader.
    fn throttled_follower(&self, topics: &Topics, hosted: &HostedPartition) -> Option<NodeId> {
        let Reader::Replica { id: follower, .. } = self.limits.reader else { return None };
        if self.broker.config().replication.leader_replication_throttled_rate == i64::MAX {
            return None;
        }
        let config = topics.by_id(hosted.topic_id)?.config();
        let throttled_replicas = &config.leader_replication_throttled_replicas;
        throttled_replicas.has(hosted.id.partition, self.broker.node.id).then_some(follower)
    }

    /// Fetches for a throttled follower. The follower gets no records while the throttle rate is
    /// exceeded.
    fn fetch_throttled(
        &self,
        partition: &Partition,
        fetch: &partition::Fetch,
    ) -> Result<Fetched, ErrorCode> {
        let sent = &self.broker.replication.throttles.sent;
        let now = self.broker.node.platform.clock.instant();
        let rate = self.broker.config().replication.leader_replication_throttled_rate as f64;
        if !sent.delay(rate, now).is_zero() {
            return fetch_nothing(partition, fetch);
        }
        let fetched = partition.fetch(fetch)?;
        let bytes = fetched.plan.as_ref().map_or(0, ReadPlan::bytes_len);
        sent.record(bytes, rate, now);
        Ok(fetched)
    }

    fn respond(&mut self, mut attempt: Attempt) -> FetchResponse {
        if let Some(permit) = self.oversize.take() {
            self.permit_slot.put(permit);
        }
        self.load_aborted(&mut attempt);
        self.count(&attempt);
        let mut response = self.responder.respond(self.limits.reader, attempt);
        leader_hints::in_fetch(&self.broker, &self.listener, self.version, &mut response);
        response
    }
}

/// Returns a partition's offsets, but none of its records.
fn fetch_nothing(partition: &Partition, fetch: &partition::Fetch) -> Result<Fetched, ErrorCode> {
    let wanted = PartitionRequest { bytes_max: 0, ..fetch.wanted };
    partition.fetch(&partition::Fetch { wanted, at_least_one: false, ..*fetch })
}
