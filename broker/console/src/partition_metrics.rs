//! The metrics of partitions: totals over all of them, and series for those that matter most.
//!
//! One broker reports the leader and the replicas of a partition. Each replica reports its own log.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use engine::metadata::{Image, Partition};
use engine::partition::{Offsets, Tier};
use protocol::ids::{NodeId, TopicPartition};
use protocol::replication::effective_min_in_sync;
use server::Broker;
use server::logs::hosted::HostedPartition;
use server::telemetry::definitions::*;
use server::telemetry::{OTHERS, Page};

use super::condition::replicas_of;

/// The partitions that concern this broker.
#[derive(Debug)]
pub(crate) struct PartitionMetrics<'a> {
    /// The listed ones come first.
    states: Vec<(TopicPartition, State<'a>)>,
    listed: usize,
    /// The number of replicas on this broker, including those that cannot be read.
    hosted: usize,
}

#[derive(Debug, Default)]
struct State<'a> {
    known: Option<&'a Partition>,
    /// The number of its topic's partitions, if this broker reports it for the cluster.
    topic_partition_count: Option<usize>,
    replica: Option<Replica>,
}

/// A replica on this broker.
#[derive(Debug)]
struct Replica {
    offsets: Offsets,
    size: u64,
    segments: usize,
    lost_records: Option<i64>,
    write_rate: u64,
    upload_lag: u64,
    remote_size: u64,
    /// The largest lag of a follower, without those that a reassignment is adding.
    follower_lag: i64,
    /// `min.insync.replicas`, if it is the leader.
    min_isr: Option<i32>,
}

/// Returns the broker that reports for the whole cluster where no other one is in charge.
pub(crate) fn reporter(image: &Image) -> Option<NodeId> {
    let brokers = image.brokers();
    brokers
        .active()
        .map(|broker| broker.id)
        .min()
        .or_else(|| brokers.iter().map(|broker| broker.id).min())
}

impl<'a> PartitionMetrics<'a> {
    /// Reads all partitions, and chooses at most `listed_max` of them.
    pub(crate) fn read(broker: &Broker, image: &'a Image, listed_max: usize) -> Self {
        let mut states = BTreeMap::<TopicPartition, State<'a>>::new();
        let all = broker.registry().partitions();
        for hosted in &all {
            let known =
                image.partition(&hosted.id.topic, hosted.id.partition).map(|state| &**state);
            let Some(replica) = Replica::read(broker, hosted, known) else { continue };
            let state = State { known, topic_partition_count: None, replica: Some(replica) };
            states.insert(hosted.id.clone(), state);
        }
        let reporter = reporter(image);
        for topic in image.topics().iter() {
            for (index, partition) in topic.numbered() {
                if partition.leader.or(reporter) == Some(broker.node_id()) {
                    let id = TopicPartition { topic: topic.name.clone(), partition: index };
                    let state = states.entry(id).or_default();
                    state.known = Some(&**partition);
                    state.topic_partition_count = Some(topic.partitions.len());
                }
            }
        }
        let mut states = Vec::from_iter(states);
        if states.len() > listed_max {
            states.sort_by_cached_key(|(_, state)| Reverse((state.problems(), state.load())));
        }
        Self { listed: states.len().min(listed_max), states, hosted: all.len() }
    }

    /// Returns the topics of the listed partitions.
    pub(crate) fn topics(&self) -> BTreeSet<&str> {
        self.states[..self.listed].iter().map(|(id, _)| &*id.topic).collect()
    }

    /// Adds the metrics.
    pub(crate) fn write(&self, page: &mut Page) {
        self.write_totals(page);
        let (listed, omitted) = self.states.split_at(self.listed);
        for (id, state) in listed {
            state.write(id, page);
        }
        page.sample(&OMITTED, &["partition"], omitted.len() as f64);
        if !omitted.is_empty() {
            let replicas = omitted.iter().filter_map(|(_, state)| state.replica.as_ref());
            let size: u64 = replicas.map(|replica| replica.size).sum();
            page.sample(&PARTITION_SIZE, &[OTHERS, OTHERS], size as f64);
        }
    }

    fn write_totals(&self, page: &mut Page) {
        let states = || self.states.iter().map(|(_, state)| state);
        let replicas = || states().filter_map(|state| state.replica.as_ref());
        let lag = replicas().map(|replica| replica.follower_lag).max().unwrap_or(0);
        page.sample(&FOLLOWER_LAG, &[], lag as f64);
        page.sample(&PARTITIONS, &[], self.hosted as f64);
        page.sample(
            &LEADERS,
            &[],
            replicas().filter(|replica| replica.min_isr.is_some()).count() as f64,
        );
        page.sample(
            &REMOTE_COPY_LAG,
            &[],
            replicas().map(|replica| replica.upload_lag).sum::<u64>() as f64,
        );
        page.sample(
            &REMOTE_LOG_SIZE,
            &[],
            replicas().map(|replica| replica.remote_size).sum::<u64>() as f64,
        );
        let mut under_replicated = 0;
        let mut reassigning = 0;
        let mut under_min = 0;
        let mut at_min = 0;
        for (known, min_isr) in states().filter_map(State::leadership) {
            let replicas = replicas_of(known);
            under_replicated += usize::from(replicas.is_under_replicated(|_| false));
            reassigning += usize::from(!known.reassignment.is_none());
            under_min += usize::from(replicas.is_under_min_isr(min_isr));
            at_min += usize::from(replicas.is_at_min_isr(min_isr));
        }
        page.sample(&UNDER_REPLICATED, &[], under_replicated as f64);
        page.sample(&REASSIGNING, &[], reassigning as f64);
        page.sample(&UNDER_MIN_ISR, &[], under_min as f64);
        page.sample(&AT_MIN_ISR, &[], at_min as f64);
    }
}

impl<'a> State<'a> {
    /// Returns the partition and its `min.insync.replicas`, if this broker leads it.
    fn leadership(&self) -> Option<(&'a Partition, i32)> {
        self.known.zip(self.replica.as_ref()?.min_isr)
    }

    /// Returns whether it has each kind of problem, the worst first.
    fn problems(&self) -> [bool; 4] {
        let reported = self.known.filter(|_| self.topic_partition_count.is_some());
        [
            self.replica.as_ref().is_some_and(|replica| replica.lost_records.is_some()),
            reported.is_some() && self.leadership().is_none(),
            self.leadership().is_some_and(|(known, min)| replicas_of(known).is_under_min_isr(min)),
            reported.is_some_and(|known| replicas_of(known).is_under_replicated(|_| false)),
        ]
    }

    /// Returns its write rate and its size.
    fn load(&self) -> (u64, u64) {
        self.replica.as_ref().map_or((0, 0), |replica| (replica.write_rate, replica.size))
    }

    fn write(&self, id: &TopicPartition, page: &mut Page) {
        let mut digits = itoa::Buffer::new();
        let labels: [&str; 2] = [&id.topic, digits.format(id.partition.get())];
        if let Some(replica) = &self.replica {
            replica.write(&labels, page);
        }
        if let Some((known, min_isr)) = self.leadership() {
            let replicas = replicas_of(known);
            let is_under = replicas.is_under_min_isr(min_isr);
            let is_at = replicas.is_at_min_isr(min_isr);
            page.sample(&PARTITION_UNDER_MIN_ISR, &labels, f64::from(is_under));
            page.sample(&PARTITION_AT_MIN_ISR, &labels, f64::from(is_at));
        }
        let Some((known, partitions)) = self.known.zip(self.topic_partition_count) else { return };
        if id.partition.get() == 0 {
            page.sample(&TOPIC_PARTITIONS, &[&id.topic], partitions as f64);
        }
        let replicas = replicas_of(known);
        for (definition, value) in [
            (&PARTITION_LEADER, f64::from(replicas.leader.map_or(-1, NodeId::get))),
            (&PARTITION_LEADER_PREFERRED, f64::from(replicas.has_preferred_leader())),
            (&PARTITION_REPLICAS, replicas.assigned.len() as f64),
            (&PARTITION_IN_SYNC, replicas.in_sync.len() as f64),
            (&PARTITION_UNDER_REPLICATED, f64::from(replicas.is_under_replicated(|_| false))),
        ] {
            page.sample(definition, &labels, value);
        }
    }
}

impl Replica {
    /// Returns `None` if the replica is out of service, or its disk hangs.
    fn read(broker: &Broker, hosted: &HostedPartition, known: Option<&Partition>) -> Option<Self> {
        let topics = broker.registry().topics();
        let configured =
            topics.by_id(hosted.topic_id).and_then(|topic| topic.config().min_insync_replicas);
        let replicas = known.map_or(1, Partition::original_replica_count);
        let min_isr = effective_min_in_sync(configured, replicas);
        let adding = known.map_or(&[][..], |known| &known.reassignment.adding);
        let write_rate = broker.partitions().write_rate(hosted);
        let partition = broker.partitions().observe(hosted)?;
        let offsets = partition.offsets();
        let log = partition.log();
        let mut follower_lag = 0;
        for (id, end) in partition.leader().iter().flat_map(|leader| leader.replicas().ends()) {
            if !adding.contains(&id) {
                follower_lag = (offsets.end.get() - end.get()).max(follower_lag);
            }
        }
        Some(Self {
            offsets,
            size: log.size_bytes(),
            segments: log.segments().count(),
            lost_records: log.lost().map(|lost| lost.up_to.get() - lost.from.get()),
            write_rate,
            upload_lag: hosted.upload_lag_bytes(),
            remote_size: partition.tier().and_then(Tier::stored_bytes).unwrap_or(0),
            follower_lag,
            min_isr: partition.leader().is_ok().then_some(min_isr),
        })
    }

    fn write(&self, labels: &[&str], page: &mut Page) {
        page.sample(&PARTITION_SIZE, labels, self.size as f64);
        page.sample(&PARTITION_SEGMENTS, labels, self.segments as f64);
        if let Some(lost) = self.lost_records {
            page.sample(&PARTITION_LOST, labels, lost as f64);
        }
        for (definition, offset) in [
            (&PARTITION_START, self.offsets.start),
            (&PARTITION_END, self.offsets.end),
            (&PARTITION_HIGH_WATERMARK, self.offsets.high_watermark),
            (&PARTITION_FLUSHED, self.offsets.durable),
        ] {
            page.sample(definition, labels, offset.get() as f64);
        }
    }
}
