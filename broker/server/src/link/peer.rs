//! The requests that the broker that changes a link sends to the other brokers, in a tagged field of DescribeCluster.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::machine::Producer;
use engine::metadata::Image;
use engine::metadata::codec::{Field, Reader, enums, structs};
use engine::switch::{MovingGroup, Progress};
use engine::txn::{ImportProducer, TransactionalId};
use protocol::control::Outcome;
use protocol::fields::Tags;
use protocol::ids::{NodeId, ProducerEpoch, ProducerId, TimestampMs, TopicId, TopicName};
use protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use tokio::time::{sleep, timeout};

use crate::node::Broker;
use crate::node::coordinators::groups::in_turn;
use crate::node::partitions::hosted::HostedPartition;

/// The tag of the field in the request and in the response.
pub(crate) const TAG: i32 = protocol::link::TAG + 1;
/// The maximum size of a request.
const REQUEST_BYTES_MAX: usize = 8 << 20;
/// The time limit for handling a request. New requests for linked topics wait meanwhile, if an earlier one is slow to finish.
const HANDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before an import is repeated at a coordinator that is still loading.
const IMPORT_BACKOFF: Duration = Duration::from_millis(20);

/// A request of the broker that runs a switch.
#[derive(Debug)]
pub(super) enum PeerRequest {
    /// Asks for the progress of the partitions that the broker leads.
    Report(Report),
    /// Stores transactional ids that the broker coordinates.
    Import(Vec<ImportedProducer>),
    /// Waits until the broker has finished its current round of copying this link's group offsets.
    AwaitOffsets(String),
    /// Announces the groups that move if the switch succeeds, with true if they move to the source.
    Announce((Vec<MovingGroup>, bool)),
    /// Starts a round of copying this link's settings, if the broker is the one that copies them.
    CopySettings(String),
}

#[derive(Debug)]
pub(super) struct Report {
    /// The topics, each with the change of state that the broker must have seen before it reports.
    pub(super) topics: Vec<(TopicId, TimestampMs)>,
    /// True if the broker must first finish the requests that it admitted before that change.
    pub(super) drains: bool,
}

/// A transactional id at the source.
#[derive(Clone, Debug)]
pub(super) struct ImportedProducer {
    pub(super) id: String,
    pub(super) producer: ProducerId,
    pub(super) epoch: i16,
    pub(super) timeout_ms: i32,
    /// The outcome of its last transaction, if it had one.
    pub(super) committed: Option<bool>,
}

type Reply = Result<Vec<Progress>, String>;

structs! {
    Report { topics, drains }
    ImportedProducer { id, producer, epoch, timeout_ms, committed }
}

enums! {
    PeerRequest: "unknown request of a switch" {
        0 => Report(it),
        1 => Import(it),
        2 => AwaitOffsets(it),
        3 => Announce(it),
        4 => CopySettings(it),
    }
}

/// Sends a request to a broker, which may be this one.
pub(super) async fn call(broker: &Broker, to: NodeId, request: &PeerRequest) -> Reply {
    let request = DescribeClusterRequest::default().with_unknown_tagged_fields(to_fields(request));
    let response = Box::pin(broker.peers.call(to, &request, 0)).await;
    let response = response.map_err(|_| format!("broker {to} does not respond"))?;
    let Some(field) = response.unknown_tagged_fields.get(&TAG) else {
        let why = response.error_message.as_deref().unwrap_or("it cannot take part in a switch");
        return Err(format!("broker {to}: {why}"));
    };
    let reply = Reply::take(&mut Reader::new(field)).unwrap_or_else(|error| Err(error.to_string()));
    reply.map_err(|why| format!("broker {to}: {why}"))
}

/// Handles a request that has been authorized.
pub(crate) async fn handle(broker: &Arc<Broker>, field: Bytes) -> DescribeClusterResponse {
    let handling = async {
        if field.len() > REQUEST_BYTES_MAX {
            return Err(format!("the request exceeds {REQUEST_BYTES_MAX} bytes"));
        }
        let request = PeerRequest::take(&mut Reader::new(&field));
        match request.map_err(|error| error.to_string())? {
            PeerRequest::Report(request) => report(broker, request).await,
            PeerRequest::Import(producers) => import(broker, &producers).await.map(|()| Vec::new()),
            PeerRequest::AwaitOffsets(link) => {
                let source = broker.link_source(&link).map_err(|refusal| refusal.message)?;
                drop(source.offsets.lock().await);
                Ok(Vec::new())
            }
            PeerRequest::CopySettings(link) => {
                broker
                    .link_source(&link)
                    .map_err(|refusal| refusal.message)?
                    .wants_settings
                    .notify_one();
                Ok(Vec::new())
            }
            PeerRequest::Announce((mut groups, to_source)) => {
                let (image, now) = (broker.image(), broker.platform.clock.instant());
                // A later coordinator would not know which members have released their partitions, and would revoke the new ones.
                groups.retain(|group| {
                    let coordinator = image.coordinator(TopicName::CONSUMER_OFFSETS, &group.id);
                    coordinator.is_some_and(|(_, leader)| leader == Some(broker.node_id))
                });
                broker.switching.arrivals.lock().announce(groups, to_source, now);
                Ok(Vec::new())
            }
        }
    };
    let late = |_| Err("earlier requests did not finish in time".to_owned());
    let reply: Reply = timeout(HANDLE_TIMEOUT, handling).await.unwrap_or_else(late);
    DescribeClusterResponse::default().with_unknown_tagged_fields(to_fields(&reply))
}

fn to_fields(message: &impl Field) -> Tags {
    let mut bytes = Vec::new();
    message.put(&mut bytes);
    Tags::from([(TAG, Bytes::from(bytes))])
}

async fn report(broker: &Arc<Broker>, request: Report) -> Reply {
    let has_seen = |image: &Arc<Image>| {
        let mut topics = request.topics.iter();
        topics.all(|(id, since)| image.links().topic(*id).is_some_and(|it| it.since >= *since))
    };
    let mut images = broker.controller.subscribe();
    if images.wait_for(has_seen).await.is_err() {
        return Err("it is shutting down".into());
    }
    let gate = Arc::clone(&broker.switching.gate);
    let drained = if request.drains { Some(gate.write_owned().await) } else { None };
    // A hung disk delays the lock of a partition.
    let reported = broker.blocking(move |broker| {
        let (registry, mut reported) = (broker.partitions.registry.topics(), Vec::new());
        for topic in request.topics.iter().filter_map(|(id, _)| registry.by_id(*id)) {
            let (replicas_min, hosted) =
                (topic.config.min_insync_replicas, topic.partitions.iter());
            let of = |hosted: &Arc<HostedPartition>| {
                progress(broker, hosted, replicas_min, drained.is_some())
            };
            reported.extend(hosted.flatten().filter_map(of));
        }
        reported
    });
    reported.await.map_err(|error| error.to_string())
}

/// Returns the progress of a partition, if this broker leads it.
fn progress(
    broker: &Broker,
    hosted: &Arc<HostedPartition>,
    replicas_min: i32,
    is_drained: bool,
) -> Option<Progress> {
    let partition = broker.partitions.observe(hosted).filter(|it| it.leader().is_ok())?;
    let (offsets, producers) = (partition.offsets(), partition.log().producers());
    let coordinator_epoch = producers.iter().map(|(_, state)| state.coordinator_epoch).max();
    let durable = offsets.acknowledged(partition.log().config().write_caching).max(offsets.start);
    drop(partition);
    if is_drained && durable < offsets.end {
        broker.partitions.flush_queue.enqueue(hosted);
    }
    let image = broker.image();
    let linked = image.links().topic(hosted.topic_id)?;
    let copied_back =
        broker.link_source(&linked.link).ok()?.copied_back.lock().get(&hosted.key()).copied();
    let known = image.partition(&hosted.id.topic, hosted.id.partition)?;
    let replicas_min = usize::try_from(replicas_min).unwrap_or(1).min(known.replicas.len());
    let (key, now) = (hosted.key(), broker.platform.clock.instant());
    let mut ledgers = broker.switching.ledgers.lock();
    let ledger = ledgers.entry(key).or_default();
    if is_drained {
        ledger.drained();
    }
    Some(Progress {
        topic: hosted.id.topic.clone(),
        index: hosted.id.partition,
        high_watermark: offsets.high_watermark,
        durable,
        end: offsets.end,
        awaits_copy: match linked.state.is_copy() {
            true => ledger.awaits_copy(offsets.end, now),
            false => copied_back != Some(offsets.end),
        },
        direct_writers: ledger.direct_writers(now),
        has_replicas: known.isr.len() >= replicas_min,
        has_space: broker.partitions.disk_space.has_space(hosted.log_dir()),
        coordinator_epoch: coordinator_epoch.unwrap_or(-1),
    })
}

async fn import(broker: &Broker, producers: &[ImportedProducer]) -> Result<(), String> {
    let mut left: Vec<&ImportedProducer> = producers.iter().collect();
    while !left.is_empty() {
        let send =
            |one: &&ImportedProducer| broker.coordinators.transactions.call(one.to_request());
        let calls: Vec<_> = left.iter().map(send).collect();
        let replies = in_turn(calls).await;
        for (one, reply) in std::mem::take(&mut left).into_iter().zip(replies) {
            match reply {
                Ok(()) => {}
                Err(code) if code.is_retriable() => left.push(one),
                Err(code) => return Err(format!("cannot import {:?}: {code}", one.id)),
            }
        }
        if !left.is_empty() {
            sleep(IMPORT_BACKOFF).await;
        }
    }
    Ok(())
}

impl ImportedProducer {
    fn to_request(&self) -> ImportProducer {
        ImportProducer {
            id: TransactionalId::new(&self.id),
            producer: Producer { id: self.producer, epoch: ProducerEpoch(self.epoch) },
            timeout: Duration::from_millis(self.timeout_ms.max(0).unsigned_abs().into()),
            outcome: self.committed.map(|it| if it { Outcome::Commit } else { Outcome::Abort }),
        }
    }
}
