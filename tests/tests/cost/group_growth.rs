//! A group's cost depends on its own size, not on its coordinator's other groups. The tests count
//! allocated bytes, and names that are visited.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::group::share::{ShareAction, ShareAdmin};
use engine::group::{
    Caller, CommitPartition, CommitTopic, ConsumerHeartbeat, Coordinator, Generation, GroupConfig,
    GroupId, Input, MemberId, OffsetCommit, Reply, Request,
};
use engine::machine::fields::Encoded;
use engine::machine::{Effects, Instant, Machine, Now, Ticket};
use engine::metadata::{
    AclEntry, AclRecord, Image, PartitionRecord, Record, ResourcePattern, TopicRecord,
};
use protocol::acl::{Operation, Permission, ResourceType};
use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};
use uuid::Uuid;

use super::footprints::{Join, caller, classic, consumer, share, streams};
use super::{PROCESS, heap};

pub(super) const TYPES: [(&str, Join); 3] =
    [("consumer", consumer), ("share", share), ("streams", streams)];
pub(super) const GROUP: &str = "group";
pub(super) const TOPIC: &str = "load";

/// A coordinator whose records are committed at once. Each input takes a millisecond.
pub(super) struct Host {
    pub(super) coordinator: Coordinator,
    /// The bytes of the keys and values that it has written, and the number of inputs that wrote
    /// them.
    pub(super) bytes: usize,
    pub(super) writes: usize,
    image: Arc<Image>,
    now: Instant,
}

impl Host {
    pub(super) fn new(partitions: u64) -> Self {
        Self {
            coordinator: Coordinator::new(GroupConfig::default()),
            bytes: 0,
            writes: 0,
            image: Arc::new(Image::default().apply(&topic(TOPIC, 1, partitions))),
            now: Instant::default(),
        }
    }

    fn handle(&mut self, input: Input) -> Option<Reply> {
        self.now = self.now.after(Duration::from_millis(1));
        let mut out = Effects::new();
        self.coordinator.handle(Now { instant: self.now, wall: TimestampMs(1) }, input, &mut out);
        let (records, mut outputs) = out.into_parts();
        self.writes += usize::from(!records.is_empty());
        for record in records.iter() {
            let Encoded { key, value } = record.encode();
            self.bytes += key.len() + value.map_or(0, |value| value.len());
            self.coordinator.apply(record);
        }
        outputs.pop().map(|(_, output)| output.reply)
    }

    pub(super) fn call(&mut self, request: Request) -> Option<Reply> {
        // A broker estimates the growth of each request.
        self.coordinator.growth(&request);
        self.handle(Input::Request(Ticket(1), request))
    }

    pub(super) fn wait(&mut self, wait: Duration) {
        let until = self.now.after(wait);
        while let Some(due) = self.coordinator.wake_at().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            self.handle(Input::Tick);
        }
        self.now = self.now.max(until);
    }

    pub(super) fn caller(&self, number: u64) -> Caller {
        Caller { size_max: usize::MAX, ..caller(&GROUP.into(), number, &self.image) }
    }

    /// Lets a member join. One that joins again gives up its partitions, and takes those of its
    /// target that are free.
    pub(super) fn join(&mut self, join: Join, number: u64) {
        let reply = self.call(join(self.caller(number), &[TOPIC.into()]));
        if let Some(Reply::ShareHeartbeat(Ok(reply))) = reply
            && !reply.work.initialize.is_empty()
        {
            let action = ShareAction::Done(reply.work);
            let image = Arc::clone(&self.image);
            self.call(ShareAdmin { group: GROUP.into(), action, image }.into());
        }
    }

    fn consumer_join(&self, number: u64) -> ConsumerHeartbeat {
        match consumer(self.caller(number), &[TOPIC.into()]) {
            Request::ConsumerHeartbeat(heartbeat) => heartbeat,
            other => panic!("{other:?}"),
        }
    }

    fn commit(&mut self, group: &GroupId) {
        let offset = CommitPartition {
            partition: PartitionIndex(0),
            offset: Offset(1),
            leader_epoch: LeaderEpoch::NONE,
            metadata: "".into(),
        };
        let topic = CommitTopic { name: name(TOPIC), id: TopicId::ZERO, partitions: vec![offset] };
        self.call(Request::from(OffsetCommit {
            group: group.clone(),
            generation: Generation::NONE,
            member_id: MemberId::default(),
            instance_id: None,
            retention: None,
            knows_group_id_not_found: true,
            topics: vec![topic],
        }));
    }

    /// Returns the number of partitions that each member owns.
    pub(super) fn owned_counts(&self) -> Vec<usize> {
        let group = self.coordinator.stored().group(&GROUP.into()).expect("the group exists");
        let consumers = group.consumer.iter().flat_map(|it| it.current.values());
        let share_assignments = group.share().into_iter().flat_map(|it| it.current.values());
        let streams_assignments =
            group.streams().into_iter().flat_map(|stream| stream.current.values());
        let mut owned_counts = Vec::from_iter(consumers.map(|it| it.assigned.len()));
        for it in share_assignments {
            owned_counts
                .push(it.assigned_partitions.iter().map(|topic| topic.partitions.len()).sum());
        }
        for it in streams_assignments {
            owned_counts.push(it.active_tasks.iter().map(|tasks| tasks.partitions.len()).sum());
        }
        owned_counts
    }

    /// Returns whether the targets cover all changes of the group.
    fn is_assigned(&self) -> bool {
        let group = self.coordinator.stored().group(&GROUP.into()).expect("the group exists");
        group.consumer.as_ref().is_none_or(|it| it.epoch.epoch == it.assignment_epoch)
            && group.share().is_none_or(|it| it.epoch() == it.assignment_epoch())
            && group.streams().is_none_or(|it| it.epoch() == it.assignment_epoch())
    }
}

fn name(text: &str) -> TopicName {
    TopicName::new(text).expect("a name")
}

fn topic(text: &str, id: u128, partitions: u64) -> Vec<Record> {
    let id = TopicId(Uuid::from_u128(id));
    let replicas = [NodeId(1)];
    let mut records: Vec<Record> = vec![TopicRecord { id, name: name(text) }.into()];
    for index in (0..partitions as i32).map(PartitionIndex) {
        records.push(PartitionRecord::new(id, index, &replicas, &replicas).into());
    }
    records
}

fn allocated_by(work: impl FnOnce()) -> isize {
    let before = heap::allocated_by_this_thread();
    work();
    heap::allocated_by_this_thread() - before
}

/// Forms a group with two partitions for each member. Returns it, and the bytes that this has
/// allocated. Each member must end with `owned` partitions.
fn form(join: Join, members: u64, owned: usize) -> (Host, isize) {
    let mut host = Host::new(2 * members);
    let bytes = allocated_by(|| {
        for _ in 0..3 {
            for number in 0..members {
                host.join(join, number);
            }
            host.wait(Duration::from_secs(1));
        }
    });
    assert_eq!(host.owned_counts(), vec![owned; members as usize]);
    host.coordinator.check().expect("the invariants hold");
    (host, bytes)
}

#[test]
fn forming_a_group_costs_the_same_for_each_member() {
    let _shared = PROCESS.read();
    for (kind, join) in TYPES {
        // The members of a share group get all partitions up to 256, so both of its sizes must
        // reach that.
        let (sizes, owned) = if kind == "share" { ([128, 2_048], 256) } else { ([64, 1_024], 2) };
        let [small, large] = sizes.map(|members| form(join, members, owned).1);
        // The exponent is at most 1.15.
        assert!(large <= 24 * small, "{kind}: {small} and {large} bytes for {sizes:?} members");
    }
}

#[test]
fn a_departure_does_not_copy_the_group() {
    let _shared = PROCESS.read();
    let [small, large] = [64, 1_024].map(|members| {
        let (mut host, _) = form(consumer, members, 2);
        let leave = ConsumerHeartbeat { epoch: -1, ..host.consumer_join(0) };
        allocated_by(|| drop(host.call(leave.into())))
    });
    assert!(large <= 2 * small, "{small} bytes in a small group, {large} in a large one");
}

#[test]
fn only_a_large_group_waits_for_its_assignment_and_for_at_most_a_second() {
    let _shared = PROCESS.read();
    for (kind, join) in TYPES {
        let mut host = Host::new(64);
        for number in 0..1_000 {
            host.join(join, number);
            assert!(host.is_assigned() || number >= 32, "{kind}: member {number} waits");
            assert!(!host.is_assigned() || number != 32, "{kind}: the joins are not batched");
        }
        host.wait(Duration::from_secs(1));
        host.join(join, 0);
        assert!(host.is_assigned(), "{kind}");
    }
}

/// Regression: in a share group of 100, the last members got their first records after five
/// seconds.
#[test]
fn a_new_member_is_told_when_its_assignment_is_due() {
    let _shared = PROCESS.read();
    for (kind, join) in TYPES {
        let mut host = Host::new(64);
        for number in 0..40 {
            host.join(join, number);
        }
        let retry_in = match host.call(join(host.caller(40), &[TOPIC.into()])) {
            Some(Reply::ConsumerHeartbeat(Ok(reply))) => reply.retry_in,
            Some(Reply::ShareHeartbeat(Ok(reply))) => reply.retry_in,
            Some(Reply::StreamsHeartbeat(Ok(reply))) => reply.retry_in,
            other => panic!("{kind}: {other:?}"),
        };
        let wait = retry_in.expect("the group is large");
        assert!(wait < Duration::from_millis(100), "{kind}: {wait:?}");
        host.wait(wait);
        host.join(join, 40);
        assert!(host.is_assigned(), "{kind}");
    }
}

#[test]
fn a_member_that_drops_a_topic_does_not_wait_for_the_next_assignment() {
    let _shared = PROCESS.read();
    let types: [(&str, Join); 2] = [("consumer", consumer), ("share", share)];
    for (kind, join) in types {
        let mut host = Host::new(64);
        for number in 0..40 {
            host.join(join, number);
        }
        assert!(!host.is_assigned(), "{kind}");
        host.call(join(host.caller(0), &["other".into()]));
        assert!(host.is_assigned(), "{kind}");
    }
}

#[test]
fn a_pattern_is_matched_only_against_new_topics() {
    let _shared = PROCESS.read();
    let mut host = Host::new(1);
    let others = (2..1_000_u128).flat_map(|id| topic(&format!("other-{id}"), id, 1));
    let others = Image::default().apply(&Vec::from_iter(others));
    host.image = Arc::new(others.apply(&topic(TOPIC, 1, 1)));
    let join = ConsumerHeartbeat {
        topics: None,
        pattern: Some(Some("lo.*".into())),
        matched: Some(("lo.*".into(), BTreeSet::from([name(TOPIC)]))),
        ..host.consumer_join(0)
    };
    host.call(join.clone().into());

    let added = [topic("logs", 1_000, 1), topic("news", 1_001, 1)].concat();
    let image = Arc::new(others.apply(&added));
    let again = ConsumerHeartbeat { matched: None, image: Arc::clone(&image), ..join };
    let Some(Reply::ConsumerHeartbeat(Ok(reply))) = host.call(again.into()) else {
        panic!("the member stays");
    };
    let mut tested = 0;
    let (_, found) = reply.stale_pattern.expect("the topics have changed").run(&image, |name| {
        tested += 1;
        name.starts_with("lo")
    });
    assert_eq!((tested, found), (2, BTreeSet::from([name("logs")])));
}

#[test]
fn a_pattern_is_matched_once_more_after_a_change_of_the_acls() {
    let _shared = PROCESS.read();
    let mut host = Host::new(1);
    let join = ConsumerHeartbeat {
        topics: None,
        pattern: Some(Some("lo.*".into())),
        matched: Some(("lo.*".into(), BTreeSet::from([name(TOPIC)]))),
        ..host.consumer_join(0)
    };
    host.call(join.clone().into());

    let entry = AclEntry {
        principal: "User:ada".into(),
        host: "*".into(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    let pattern = ResourcePattern::literal(ResourceType::Topic, TOPIC);
    let denial: Record = AclRecord { pattern, entry, is_present: true }.into();
    let image = Arc::new(join.image.apply(&[denial]));
    let mut search = |matched| {
        let again = ConsumerHeartbeat { matched, image: Arc::clone(&image), ..join.clone() };
        let Some(Reply::ConsumerHeartbeat(Ok(reply))) = host.call(again.into()) else {
            panic!("the member stays");
        };
        reply.stale_pattern
    };
    let matched = search(None).expect("the ACLs have changed").run(&image, |_| false);
    assert!(matched.1.is_empty());
    assert!(search(Some(matched)).is_none());
    assert!(search(None).is_none());
}

#[test]
fn an_abandoned_group_is_small_and_is_not_measured_again() {
    let _shared = PROCESS.read();
    let mut host = Host::new(1);
    let before = heap::held_by_this_thread();
    for number in 0..1_000 {
        host.commit(&format!("group-{number}").into());
    }
    assert_eq!(host.coordinator.take_resized().len(), 1_000);
    let held = (heap::held_by_this_thread() - before).cast_unsigned() / 1_000;
    let footprint = host.coordinator.footprint(&"group-0".into());
    assert!(held <= footprint && footprint <= 2_500, "{held} bytes, charged as {footprint}");

    host.wait(Duration::from_secs(3_600));
    assert!(host.coordinator.take_resized().is_empty());
    host.handle(Input::TopicsDeleted(vec![name(TOPIC)]));
    host.wait(Duration::from_secs(1));
    assert_eq!(host.coordinator.take_resized().len(), 1_000);
}

/// A change that is not reported would leave its tenant with a wrong charge.
#[test]
fn a_group_whose_sessions_expire_is_measured_again() {
    let _shared = PROCESS.read();
    let group = GroupId::new(GROUP);
    let types: [Join; 4] = [classic, consumer, share, streams];
    for join in types {
        let mut host = Host::new(4);
        for number in 0..2 {
            host.join(join, number);
        }
        let mut charged = 0;
        for second in 0..700 {
            if host.coordinator.take_resized().contains(&group) {
                charged = host.coordinator.footprint(&group);
            }
            assert_eq!(charged, host.coordinator.footprint(&group), "after {second} seconds");
            host.wait(Duration::from_secs(1));
        }
    }
}

#[test]
fn a_large_group_waits_no_longer_than_its_assignment_interval() {
    let _shared = PROCESS.read();
    for (kind, join) in TYPES {
        for (assignment_interval, is_assigned) in
            [(Duration::ZERO, true), (Duration::from_secs(1), false)]
        {
            let mut host = Host::new(64);
            for number in 0..40 {
                host.join(join, number);
            }
            let caller = Caller { assignment_interval, ..host.caller(40) };
            host.call(join(caller, &[TOPIC.into()]));
            assert_eq!(host.is_assigned(), is_assigned, "{kind}, {assignment_interval:?}");
        }
    }
}
