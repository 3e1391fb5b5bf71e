//! A cluster query: the requests that one page sends to the cluster, within a common deadline.
//!
//! A query first finds out which brokers answer, and then asks only those. A request that fails or
//! takes too long adds a note, which the page shows above the data that did arrive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::admin::{Admin, Isolation, OffsetAt};
use client::cluster::{ConnectionType, Topic, TopicSelection};
use client::error::Kind;
use client::{Cluster, Error};
use engine::metadata::Image;
use futures::future::{join, join_all};
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;
use protocol::extension::Extension;
use protocol::ids::{NodeId, Offset, TimestampMs, TopicName, TopicPartition};
use protocol::messages::MetadataRequest;
use schemas::{Registry, RegistryError};
use server::Broker;
use tokio::time::{Instant, timeout, timeout_at};

use super::schema_cache::SchemaCache;

/// The time limit for all requests of a page.
const PAGE_TIME: Duration = Duration::from_secs(3);
/// The time limit for one step of a page, so that a slow step leaves time for the others.
const STEP_TIME: Duration = Duration::from_millis(1500);
/// The time limit for each step with which a stream or a download finds its offsets.
const STREAM_STEP_TIME: Duration = Duration::from_secs(30);
/// The time within which a broker must answer in order to be asked anything else.
const PROBE_TIME: Duration = Duration::from_secs(1);
/// The end of the note about a broker that does not answer.
const BROKER_IS_MISSING: &str = "Data that only it has is missing.";
/// The maximum number of notes on a page.
const NOTES_MAX: usize = 8;
/// The maximum number of concurrent requests in a step.
const CONCURRENT_MAX: usize = 32;

/// An offset for each partition whose leader has answered.
pub(crate) type Offsets = BTreeMap<TopicPartition, Offset>;

/// Sends the requests of one page to the cluster, within a common deadline.
#[derive(Debug)]
pub(crate) struct ClusterQuery {
    pub(crate) admin: Admin,
    /// The brokers that answer.
    pub(crate) reachable: BTreeSet<NodeId>,
    /// The wall-clock time at which the query began.
    pub(crate) now: TimestampMs,
    pub(crate) schemas: SchemaCache,
    image: Arc<Image>,
    /// The end of all steps, unless the query belongs to a stream.
    deadline: Option<Instant>,
    step_time: Duration,
    notes: Mutex<Vec<String>>,
    /// True if notes and errors must not tell which brokers exist or have a problem.
    is_redacted: bool,
}

impl ClusterQuery {
    /// Starts the clock, and probes all brokers. Fails if not even this broker answers.
    pub(crate) async fn begin(broker: &Broker, cluster: Cluster) -> Result<Self, Error> {
        let mut cluster_query = Self {
            admin: Admin::new(cluster.clone()),
            reachable: BTreeSet::new(),
            now: broker.wall_time(),
            schemas: SchemaCache::new(Registry::of_cluster(cluster.clone())),
            image: broker.image(),
            deadline: Some(Instant::now() + PAGE_TIME),
            step_time: STEP_TIME,
            notes: Mutex::default(),
            is_redacted: false,
        };
        let view = cluster_query.call(cluster.refresh(TopicSelection::Brokers)).await?;
        let ids: Vec<NodeId> = broker.image().brokers().iter().map(|one| one.id).collect();
        let probes: Vec<_> = ids.iter().map(|id| probe(&cluster, *id)).collect();
        for (id, probed) in ids.iter().zip(join_all(probes).await) {
            let reason = match probed {
                Ok(()) => {
                    cluster_query.reachable.insert(*id);
                    continue;
                }
                Err(_) if !view.brokers.contains_key(id) => "is down".to_owned(),
                Err(error) => format!("does not answer ({error})"),
            };
            cluster_query.add_note(format!("Broker {id} {reason}. {BROKER_IS_MISSING}"));
        }
        Ok(cluster_query)
    }

    /// Returns a query for a user who may not describe the cluster. It says that records are
    /// missing, but not why.
    pub(crate) fn into_redacted(self) -> Self {
        Self { notes: Mutex::default(), is_redacted: true, ..self }
    }

    /// Returns a query whose steps may wait for the object store. A stream that gave up on finding
    /// its time range would read the whole log instead.
    pub(crate) fn for_stream(self) -> Self {
        Self { deadline: None, step_time: STREAM_STEP_TIME, ..self }
    }

    pub(crate) fn cluster(&self) -> &Cluster {
        self.admin.cluster()
    }

    /// Returns the schema registry, as the user sees it.
    pub(crate) fn registry(&self) -> Registry {
        Registry::of_cluster(self.cluster().clone())
    }

    /// Returns the time at which a step that begins now must end.
    pub(crate) fn step_deadline(&self) -> Instant {
        let end = Instant::now() + self.step_time;
        self.deadline.map_or(end, |deadline| deadline.min(end))
    }

    /// Runs one step within its time limit.
    pub(crate) async fn call<T>(
        &self,
        step: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let answer = timeout_at(self.step_deadline(), Box::pin(step)).await;
        match answer {
            Ok(Err(error)) if self.is_redacted && error.kind() == Kind::Unreachable => {
                Err(timed_out(self.step_time))
            }
            Ok(answer) => answer,
            Err(_) => Err(timed_out(self.step_time)),
        }
    }

    /// Like [`Self::call`], for requests to the schema registry.
    pub(crate) fn ask_registry<T>(
        &self,
        step: impl Future<Output = Result<T, RegistryError>>,
    ) -> impl Future<Output = Result<T, RegistryError>> {
        let answer = timeout_at(self.step_deadline(), Box::pin(step));
        async { answer.await.unwrap_or_else(|_| Err(RegistryError::Cluster(timed_out(STEP_TIME)))) }
    }

    /// Like [`Self::call`], but adds a note about a failure.
    pub(crate) async fn get<T>(&self, step: impl Future<Output = Result<T, Error>>) -> Option<T> {
        self.call(step).await.inspect_err(|error| self.add_note(sentence(error))).ok()
    }

    /// Runs requests concurrently, as one step. Returns the results of those that succeed in time,
    /// in any order.
    pub(crate) async fn get_all<T>(
        &self,
        requests: Vec<impl Future<Output = Result<T, Error>>>,
    ) -> Vec<T> {
        let mut answers = Vec::with_capacity(requests.len());
        let mut pending = stream::iter(requests).buffer_unordered(CONCURRENT_MAX);
        let step = async {
            while let Some(answer) = pending.next().await {
                answers.extend(answer.inspect_err(|error| self.add_note(sentence(error))));
            }
            Ok(())
        };
        self.get(step).await;
        answers
    }

    /// Sends an extension to all brokers that answer, and returns their items, each with its
    /// broker.
    pub(crate) async fn ask_all<T, E: Extension<Response = Vec<T>>>(
        &self,
        request: &E,
        operation: &str,
    ) -> Vec<(NodeId, T)> {
        let mut requests = Vec::new();
        for &id in &self.reachable {
            requests.push(async move { Ok((id, self.admin.ask(id, request, operation).await?)) });
        }
        self.get_all(requests)
            .await
            .into_iter()
            .flat_map(|(id, items)| items.into_iter().map(move |item| (id, item)))
            .collect()
    }

    /// Returns a topic with its current leaders.
    pub(crate) async fn topic(&self, name: &str) -> Result<Arc<Topic>, Error> {
        self.call(require_topic(self.cluster(), name)).await
    }

    /// Lists an offset of each partition that has a reachable leader. The partitions' topics must
    /// be in the cluster's view.
    pub(crate) async fn offsets(
        &self,
        partitions: &[TopicPartition],
        at: OffsetAt,
        isolation: Isolation,
    ) -> Offsets {
        let listed = self.listed(partitions, at, isolation).await.into_iter();
        listed.filter_map(|(partition, offset)| Some((partition, offset?))).collect()
    }

    /// Like [`Self::offsets`], but also returns the partitions that have no matching offset, with
    /// `None`.
    pub(crate) async fn listed(
        &self,
        partitions: &[TopicPartition],
        at: OffsetAt,
        isolation: Isolation,
    ) -> BTreeMap<TopicPartition, Option<Offset>> {
        let mut requests = Vec::new();
        for led in self.by_leader(partitions).into_values() {
            let wanted: BTreeMap<_, _> = led.into_iter().map(|partition| (partition, at)).collect();
            requests.push(async move { self.admin.list_offsets(&wanted, isolation).await });
        }
        let mut offsets = BTreeMap::new();
        for (partition, listed) in self.get_all(requests).await.into_iter().flatten() {
            match listed {
                Ok(listed) => offsets.extend([(partition, listed.offset)]),
                Err(error) => self.add_note(sentence(&error)),
            }
        }
        offsets
    }

    /// Returns the start and end offset of each partition that has a reachable leader.
    pub(crate) async fn extents(
        &self,
        partitions: &[TopicPartition],
        isolation: Isolation,
    ) -> BTreeMap<TopicPartition, (Offset, Offset)> {
        let starts = self.offsets(partitions, OffsetAt::Start, isolation);
        let (starts, ends) = join(starts, self.offsets(partitions, OffsetAt::End, isolation)).await;
        let extent = |(partition, start): (TopicPartition, Offset)| {
            let end = *ends.get(&partition)?;
            Some((partition, (start.min(end), end)))
        };
        starts.into_iter().filter_map(extent).collect()
    }

    /// Groups partitions by their leaders, and leaves out those without a reachable one.
    pub(crate) fn by_leader(
        &self,
        partitions: &[TopicPartition],
    ) -> BTreeMap<NodeId, Vec<TopicPartition>> {
        let view = self.cluster().view();
        let mut led = BTreeMap::<_, Vec<_>>::new();
        for topic_partition in partitions {
            match view.partition(topic_partition).map(|partition| partition.leader) {
                Some(Some(leader)) if self.reachable.contains(&leader) => {
                    led.entry(leader).or_default().push(topic_partition.clone());
                }
                Some(None) => self.add_note(format!(
                    "Some partitions of {} have no leader.",
                    topic_partition.topic
                )),
                _ => {}
            }
        }
        led
    }

    /// Adds a note if some of the coordinators that store their state in `topic` have no broker.
    pub(crate) fn check_coordinators(&self, topic: &str) {
        let Some(known) = self.image.topic(topic) else { return };
        if known.partitions.iter().any(|one| one.leader.is_none()) {
            self.add_note(format!(
                "Some coordinators are missing: {topic} has offline partitions."
            ));
        }
    }

    /// Returns whether all requests so far were answered. Otherwise an empty list proves nothing.
    pub(crate) fn is_complete(&self) -> bool {
        self.notes.lock().is_empty()
    }

    pub(crate) fn add_note(&self, note: String) {
        let note = if self.is_redacted { "Some records cannot be read.".to_owned() } else { note };
        let mut notes = self.notes.lock();
        if notes.len() < NOTES_MAX && !notes.contains(&note) {
            notes.push(note);
        }
    }

    /// Withdraws the notes about brokers that do not answer, because the page needs nothing from
    /// them.
    pub(crate) fn drop_broker_notes(&self) {
        self.notes.lock().retain(|note| !note.ends_with(BROKER_IS_MISSING));
    }

    /// Returns the reasons why the page is incomplete.
    pub(crate) fn notes(&self) -> Vec<String> {
        self.notes.lock().clone()
    }
}

/// Fetches the metadata of a topic. Fails if the topic does not exist, or if the user may not
/// describe it.
pub(crate) async fn require_topic(cluster: &Cluster, name: &str) -> Result<Arc<Topic>, Error> {
    let operation = || format!("find topic \"{name}\"");
    let missing =
        || Error::refused(operation(), protocol::ErrorCode::UnknownTopicOrPartition, None);
    let name = TopicName::new(name).map_err(|_| missing())?;
    let view = cluster.require(std::slice::from_ref(&name)).await?;
    view.topics.get(&name).cloned().ok_or_else(missing)
}

async fn probe(cluster: &Cluster, id: NodeId) -> Result<(), Error> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    let call =
        async { cluster.node(id, ConnectionType::Ordinary).await?.call(&request).await.map(drop) };
    timeout(PROBE_TIME, call).await.unwrap_or_else(|_| Err(timed_out(PROBE_TIME)))
}

pub(crate) fn timed_out(after: Duration) -> Error {
    Error::TimedOut { operation: "waiting for a broker".into(), after }
}

/// Formats an error as a sentence.
pub(crate) fn sentence(error: &Error) -> String {
    let mut text = format!("{error}.");
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}
