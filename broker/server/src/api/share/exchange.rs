//! The part that ShareFetch and ShareAcknowledge have in common: the session, and the
//! acknowledgements.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::group::GroupId;
use engine::group::share::MEMBER_ID_MAX;
use engine::machine::ApiError;
use engine::metadata::TopicRef;
use engine::share::Window;
use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::share::{AcknowledgeTopic, AcknowledgementBatch};
use tokio::time::{Instant, timeout_at};

use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::prelude::*;
use crate::queues::partition::SharePartition;
use crate::queues::sessions::{PartitionKey, Session};

/// The session epoch of the request that opens a session, and of the one that ends it.
pub(super) const OPEN: i32 = 0;
pub(super) const CLOSE: i32 = -1;

/// The number of write timeouts for which a response waits for the share coordinator. That is
/// enough for a failover of the coordinator.
const WRITE_TIMEOUTS_MAX: u32 = 3;

/// A request within a session.
pub(super) struct Exchange {
    pub(super) broker: Arc<Broker>,
    pub(super) session: Arc<Session>,
    pub(super) listener: Arc<str>,
    permissions: Permissions,
    authorized: BTreeMap<TopicId, Result<(), ErrorCode>>,
    /// The results of the acknowledgements. Those that were applied wait for a round trip of their
    /// share-partition.
    acknowledged: BTreeMap<PartitionKey, Result<(Arc<SharePartition>, u64), ApiError>>,
}

/// Authorizes the group. A session has partitions that the request does not name, so its topics are
/// authorized as they are used.
pub(super) fn authorize(permissions: &Permissions, group: Option<&StrBytes>) -> Result<(), Denial> {
    permissions.require(Operation::Read, ResourceType::Group, group.map_or("", |group| group))
}

impl Exchange {
    /// Opens or resumes the member's session.
    pub(super) fn begin(
        call: &mut Call<'_>,
        ids: [&Option<StrBytes>; 2],
        epoch: i32,
    ) -> Result<Self, ApiError> {
        let [group, member] = ids.map(|id| id.as_deref().unwrap_or_default());
        if !(1..=GroupId::LENGTH_MAX).contains(&group.len())
            || !(1..=MEMBER_ID_MAX).contains(&member.len())
        {
            let reason = format!(
                "The request needs a group id, and a member id of at most {MEMBER_ID_MAX} characters."
            );
            return Err(ApiError::new(ErrorCode::InvalidRequest, reason));
        }
        let broker = Arc::clone(call.broker);
        let key = [call.peer.principal(), group.into(), member.into()];
        let session = if epoch == OPEN {
            let limit = broker.config().queues.share_max_share_sessions;
            let full = |code| {
                ApiError::new(
                    code,
                    format!(
                        "The broker has reached group.share.max.share.sessions={limit}, or the client its part of client.memory.max.bytes."
                    ),
                )
            };
            let memory_pool = call.peer.memory_pool(&broker);
            let guard = broker.queues.sessions.open(key, limit, &memory_pool).map_err(full)?;
            let session = Arc::clone(&guard.1);
            call.peer.share_sessions.retain(|earlier| !*earlier.1.has_ended.borrow());
            call.peer.share_sessions.push(guard);
            session
        } else {
            broker.queues.sessions.resume(&key, epoch).map_err(|code| ApiError::new(code, ""))?
        };
        let listener = Arc::clone(&call.peer.listener);
        let permissions = call.permissions.clone();
        Ok(Self {
            broker,
            session,
            listener,
            permissions,
            authorized: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
        })
    }

    /// Checks that the client may read a topic.
    pub(super) fn authorize_topic(&mut self, topic: TopicId) -> Result<(), ErrorCode> {
        let check =
            || self.permissions.require_topic(Operation::Read, "", topic.0).map_err(Denial::code);
        *self.authorized.entry(topic).or_insert_with(check)
    }

    /// Applies acknowledgements, and asks for their changes to be stored.
    pub(super) fn acknowledge(&mut self, topics: &[AcknowledgeTopic], may_renew: bool) {
        let mut all = BTreeMap::<PartitionKey, Vec<_>>::new();
        for (topic, partition) in topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)))
        {
            if !partition.acknowledgement_batches.is_empty() {
                let partition_key =
                    (TopicId(topic.topic_id), PartitionIndex(partition.partition_index));
                all.entry(partition_key)
                    .or_default()
                    .extend_from_slice(&partition.acknowledgement_batches);
            }
        }
        for (partition_key, batches) in all {
            let applied = self.apply(partition_key, &batches, may_renew);
            self.acknowledged.insert(partition_key, applied);
        }
    }

    fn apply(
        &mut self,
        partition_key: PartitionKey,
        batches: &[AcknowledgementBatch],
        may_renew: bool,
    ) -> Result<(Arc<SharePartition>, u64), ApiError> {
        let plain = |code| ApiError::new(code, "");
        self.authorize_topic(partition_key.0).map_err(plain)?;
        let attachment = self
            .session
            .state
            .lock()
            .partitions
            .get(&partition_key)
            .and_then(|partition| partition.attachment.clone());
        let not_held = || {
            ApiError::new(
                ErrorCode::InvalidRecordState,
                "The member holds no records of this partition.",
            )
        };
        let Some(attachment) = attachment else {
            Window::check_acknowledgements(batches, may_renew)?;
            let topics = self.broker.partitions.registry.topics();
            let hosted = self
                .broker
                .partitions
                .find(&topics, TopicRef::Id(partition_key.0), partition_key.1)
                .map_err(plain)?;
            hosted
                .lock_briefly()
                .and_then(|partition| partition.leader().map(drop))
                .map_err(plain)?;
            return Err(not_held());
        };
        let share = &attachment.share;
        let now = self.broker.node.platform.clock.instant();
        share.check_leader().map_err(plain)?;
        let round_trip = share.with(|state| {
            state.window.as_mut().ok_or_else(not_held)?.acknowledge(
                &attachment.holder,
                now,
                batches,
                may_renew,
            )?;
            Ok(state.request_round_trip())
        });
        round_trip.map(|round_trip| (Arc::clone(share), round_trip))
    }

    /// Returns the time until which a response may wait for the share coordinators.
    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + WRITE_TIMEOUTS_MAX * self.broker.config().queues.write_timeout
    }

    /// Waits until the acknowledgements are stored, and returns their results.
    pub(super) async fn await_stored(
        &mut self,
        deadline: Instant,
    ) -> BTreeMap<PartitionKey, Result<(), ApiError>> {
        let mut results = BTreeMap::new();
        for (partition_key, applied) in std::mem::take(&mut self.acknowledged) {
            let stored = async {
                let (share, round_trip) = applied?;
                match timeout_at(deadline, share.confirmed(round_trip)).await {
                    Ok(confirmed) => confirmed.map_err(|code| ApiError::new(code, "")),
                    Err(_) => Err(ApiError::new(
                        ErrorCode::CoordinatorNotAvailable,
                        "The acknowledgements are not stored yet.",
                    )),
                }
            };
            let stored = stored.await;
            if let Some(topic) = self.broker.partitions.registry.topics().by_id(partition_key.0) {
                topic.metrics.share_acknowledge_requests.increment();
                topic.metrics.failed_share_acknowledge_requests.add(stored.is_err().into());
            }
            results.insert(partition_key, stored);
        }
        results
    }

    /// Returns the lock duration of the group.
    pub(super) fn lock_duration(&self) -> std::time::Duration {
        let state = self.session.state.lock();
        let known = state.partitions.values().find_map(|partition| {
            partition.attachment.as_ref().filter(|attached| !attached.share.is_closed())
        });
        let resolve =
            || self.broker.resolve_group(&self.broker.image(), self.session.group()).lock_duration;
        known.map_or_else(resolve, |attached| attached.share.with(|state| state.rules.lock))
    }
}

/// Groups the results of partitions by topic.
pub(super) fn by_topic<P, T>(
    results: impl IntoIterator<Item = (PartitionKey, P)>,
    topic: impl Fn(uuid::Uuid, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics = BTreeMap::<TopicId, Vec<P>>::new();
    for ((id, _), result) in results {
        topics.entry(id).or_default().push(result);
    }
    topics.into_iter().map(|(id, partitions)| topic(id.0, partitions)).collect()
}
