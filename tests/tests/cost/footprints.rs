//! The footprint of a group, which is charged to its tenant, is at least the heap that its
//! coordinator keeps for it.

use std::sync::Arc;
use std::time::Duration;

use bytes::BufMut;
use engine::group::consumer::PartitionSet;
use engine::group::share::ShareHeartbeat;
use engine::group::streams::{StreamsHeartbeat, StreamsSettings};
use engine::group::{
    Caller, ConsumerHeartbeat, Coordinator, GroupConfig, GroupId, Input, JoinGroup, MemberId,
    Protocol, Request,
};
use engine::machine::{Effects, Instant, Machine, Now, Ticket};
use engine::metadata::Image;
use protocol::fields::text;
use protocol::ids::{TimestampMs, TopicName};
use protocol::messages::streams::{StreamsGroupHeartbeatRequest, Subtopology, Topology};

use super::{PROCESS, heap};

const TIMEOUT: Duration = Duration::from_secs(45);

/// Returns the request with which a member joins a group with these topics.
pub(super) type Join = fn(Caller, &[String]) -> Request;

pub(super) fn classic(caller: Caller, topics: &[String]) -> Request {
    let mut metadata = vec![0_u8, 0];
    metadata.put_i32(topics.len() as i32);
    for name in topics {
        metadata.put_i16(name.len() as i16);
        metadata.put_slice(name.as_bytes());
    }
    // The user data is null.
    metadata.put_i32(-1);
    metadata.shrink_to_fit();
    Request::from(JoinGroup {
        group: caller.group,
        member_id: MemberId::default(),
        instance_id: None,
        client_id: caller.client_id,
        client_host: caller.client_host,
        client_port: 50_000,
        unique: caller.member.as_str().into(),
        session_timeout: TIMEOUT,
        rebalance_timeout: TIMEOUT,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol { name: "range".into(), metadata: metadata.into() }],
        reason: None,
        requires_known_member_id: false,
        supports_skipping_assignment: true,
        image: caller.image,
    })
}

pub(super) fn consumer(caller: Caller, topics: &[String]) -> Request {
    Request::from(ConsumerHeartbeat {
        group: caller.group,
        member_id: caller.member,
        epoch: 0,
        instance_id: None,
        rack: None,
        client_id: caller.client_id,
        client_host: caller.client_host,
        rebalance_timeout: Some(TIMEOUT),
        topics: Some(topics.iter().map(|name| TopicName::new(name).expect("a name")).collect()),
        pattern: None,
        matched: None,
        assignor: None,
        owned: Some(PartitionSet::new()),
        session_timeout: TIMEOUT,
        assignment_interval: caller.assignment_interval,
        image: caller.image,
        classic: None,
    })
}

pub(super) fn share(caller: Caller, topics: &[String]) -> Request {
    let topics = Some(topics.iter().map(|name| text(name)).collect());
    Request::from(ShareHeartbeat { caller, epoch: 0, rack: None, topics })
}

pub(super) fn streams(caller: Caller, topics: &[String]) -> Request {
    let subtopology = Subtopology {
        subtopology_id: text("0"),
        source_topics: topics.iter().map(|name| text(name)).collect(),
        ..Subtopology::default()
    };
    let request = Box::new(StreamsGroupHeartbeatRequest {
        process_id: Some(text(&caller.member)),
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    });
    Request::from(StreamsHeartbeat { caller, request, settings: StreamsSettings::default() })
}

pub(super) fn caller(group: &GroupId, number: u64, image: &Arc<Image>) -> Caller {
    Caller {
        group: group.clone(),
        member: MemberId::new(&format!("member-{number}")),
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        session_timeout: TIMEOUT,
        assignment_interval: Duration::from_secs(1),
        size_max: 100,
        image: Arc::clone(image),
    }
}

fn handle(coordinator: &mut Coordinator, after: Duration, input: Input) {
    let now = Now { instant: Instant::default().after(after), wall: TimestampMs(1) };
    let mut out = Effects::new();
    coordinator.handle(now, input, &mut out);
    for record in out.into_parts().0 {
        coordinator.apply(&record);
    }
}

/// Lets members join 20 groups. Returns the heap that they keep, the growth that was charged for
/// them, and their footprint.
fn measure(join: Join, members: u64, topics: &[String]) -> [usize; 3] {
    let image = Arc::new(Image::default());
    let groups = Vec::from_iter((0..20).map(|number| GroupId::new(&format!("group-{number}"))));
    let mut coordinator = Coordinator::new(GroupConfig::default());
    let before = heap::held_by_this_thread();
    let mut growth = 0;
    for (group, first) in groups.iter().zip((0_u64..).step_by(100)) {
        for number in first..first + members {
            let caller = caller(group, number, &image);
            let request = join(caller, topics);
            growth += coordinator.growth(&request);
            handle(&mut coordinator, Duration::ZERO, Input::Request(Ticket(number), request));
        }
    }
    // Classic groups read their subscriptions after the initial delay.
    for seconds in [4, 8] {
        handle(&mut coordinator, Duration::from_secs(seconds), Input::Tick);
    }
    let held = (heap::held_by_this_thread() - before).cast_unsigned();
    let footprints = Vec::from_iter(groups.iter().map(|group| coordinator.footprint(group)));
    assert!(!footprints.contains(&0), "the members have joined");
    [held, growth, footprints.iter().sum()]
}

#[test]
fn the_charge_for_each_type_of_group_covers_its_heap_with_short_and_long_names() {
    let _shared = PROCESS.read();
    let types: [(&str, Join); 4] =
        [("classic", classic), ("consumer", consumer), ("share", share), ("streams", streams)];
    for (kind, join) in types {
        for (members, count, length) in [(1, 1, 1), (13, 1, 1), (3, 1_100, 1), (3, 300, 249)] {
            let topics = Vec::from_iter((0..count).map(|at: u32| format!("{at:x<length$}")));
            let [held, growth, footprint] = measure(join, members, &topics);
            assert!(
                held <= growth && held <= footprint,
                "{kind}, {members} members, {count} names of {length} bytes: {held} bytes, but a growth of {growth} and a footprint of {footprint}"
            );
        }
    }
}

/// Returns the bytes that a join with one topic allocates, in a group whose 20 members have `width`
/// topics each.
fn allocated_by_a_join(join: Join, width: usize) -> isize {
    let image = Arc::new(Image::default());
    let group = GroupId::new("group");
    let mut coordinator = Coordinator::new(GroupConfig::default());
    let mut add = |number: u64, count: usize| {
        let topics = Vec::from_iter((0..count).map(|at| format!("{number}-{at}")));
        let request = join(caller(&group, number, &image), &topics);
        let before = heap::allocated_by_this_thread();
        handle(&mut coordinator, Duration::ZERO, Input::Request(Ticket(number), request));
        heap::allocated_by_this_thread() - before
    };
    for number in 0..20 {
        add(number, width);
    }
    let bytes = add(20, 1);
    assert_eq!(coordinator.generations(), 21, "the members have joined");
    bytes
}

/// Regression: each change of a group copied the subscriptions of all its members.
#[test]
fn a_join_does_not_copy_the_subscriptions_of_other_members() {
    let _shared = PROCESS.read();
    let types: [(&str, Join); 2] = [("consumer", consumer), ("share", share)];
    for (kind, join) in types {
        let [narrow, wide] = [1, 2_000].map(|width| allocated_by_a_join(join, width));
        assert!(
            wide <= 2 * narrow,
            "{kind}: {wide} bytes in a wide group, {narrow} in a narrow one"
        );
    }
}
