//! The controller of the simulated replicas. Its decisions are committed at once, and brokers learn
//! of them later.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::{
    AnyConfig, Controller, CreateTopics, Input, NewTopic, Options, TypedRequest,
};
use engine::machine::{Effects, Instant, Machine, Now, Ticket};
use engine::metadata::{Image, Partition};
use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicId};
use uuid::Uuid;

/// The only topic, and its only partition.
pub(super) const TOPIC: &str = "log";
pub(super) const TOPIC_ID: TopicId = TopicId(Uuid::from_u128(7));
pub(super) const PARTITION: PartitionIndex = PartitionIndex(0);

/// The simulated controller.
pub(super) struct Control {
    controller: Controller,
    /// The image after each decision, oldest first.
    pub(super) images: Vec<Image>,
    now: Instant,
}

impl Control {
    pub(super) fn new() -> Self {
        let options = Arc::new(Options::default());
        let controller = Controller::new(Image::default(), options, Arc::new(AnyConfig));
        Self { controller, images: vec![Image::default()], now: Instant::default() }
    }

    pub(super) fn now(&self) -> Instant {
        self.now
    }

    /// Advances the time. Broker sessions never expire here: a separate simulation step fences
    /// brokers instead.
    pub(super) fn advance(&mut self, time: Duration) {
        self.now = self.now.after(time);
    }

    pub(super) fn create_topic(&mut self, replicas: usize, in_sync_min: usize) {
        let topic = NewTopic {
            name: TOPIC.into(),
            id: TOPIC_ID,
            partitions: 1,
            replication_factor: i16::try_from(replicas).expect("there are few replicas"),
            assignments: Vec::new(),
            configs: vec![("min.insync.replicas".into(), Some(in_sync_min.to_string().into()))],
        };
        let created = self.call(CreateTopics { topics: vec![topic], validate_only: false });
        assert!(created.iter().all(Result::is_ok), "{created:?}");
    }

    /// Lets the controller decide on a request, and returns the reply.
    pub(super) fn call<R: TypedRequest>(&mut self, request: R) -> R::Reply {
        let now = Now { instant: self.now, wall: TimestampMs(0) };
        let mut out = Effects::new();
        self.controller.handle(now, Input::Request(Ticket(1), request.into()), &mut out);
        let (records, mut responses) = out.into_parts();
        for record in records.iter() {
            self.controller.apply(record);
        }
        if !records.is_empty() {
            self.images.push(self.controller.image().clone());
        }
        let (_, response) = responses.pop().expect("every request gets a reply");
        R::reply(response.reply).expect("the reply matches the request")
    }

    /// Returns the newest image.
    pub(super) fn image(&self) -> &Image {
        self.controller.image()
    }

    pub(super) fn partition(&self) -> &Partition {
        self.image().partition(TOPIC, PARTITION).expect("the topic is never deleted")
    }

    /// Returns the partition as it was before the last decision.
    pub(super) fn previous_partition(&self) -> Option<&Partition> {
        self.images.iter().nth_back(1)?.partition(TOPIC, PARTITION).map(|it| &**it)
    }

    /// Returns the replicas that may lead without an unclean election.
    pub(super) fn electable_replicas(&self) -> Vec<NodeId> {
        let partition = self.partition();
        [&*partition.isr, &*partition.eligible].concat()
    }
}
