//! The records that a large group writes. The tests count their bytes, and the heartbeats that
//! write any, because each of those waits for a sync.

use std::time::Duration;

use engine::group::consumer::ConsumerGroupState;
use engine::group::{MemberId, Reply, Request};

use super::PROCESS;
use super::footprints::{Join, classic, consumer, streams};
use super::group_growth::{GROUP, Host, TOPIC, TYPES};

/// The number of partitions up to which each member of a share group gets all of them.
const PARTITIONS: u64 = 256;

/// Sends the heartbeat of a member that has received each response, and has acted on it.
fn heartbeat(host: &mut Host, join: Join, number: u64) {
    let caller = host.caller(number);
    let id = caller.member.clone();
    let group = host.coordinator.stored().group(&GROUP.into()).expect("the group exists");
    let mut request = join(caller, &[TOPIC.into()]);
    match &mut request {
        Request::ConsumerHeartbeat(heartbeat) => {
            let current = &group.consumer.as_ref().expect("a consumer group").current[&id];
            heartbeat.epoch = current.epoch;
            heartbeat.owned = Some(current.assigned.keys().copied().collect());
        }
        Request::ShareHeartbeat(heartbeat) => {
            heartbeat.epoch = group.share().expect("a share group").current[&id].member_epoch;
        }
        Request::StreamsHeartbeat(heartbeat) => {
            let group = group.streams().expect("a streams group");
            heartbeat.request.member_epoch = group.current[&id].member_epoch;
            heartbeat.request.topology = None;
            heartbeat.request.active_tasks = Some(group.assignment(&id).active_tasks);
        }
        other => panic!("{other:?}"),
    }
    match host.call(request) {
        Some(
            Reply::ConsumerHeartbeat(Ok(_))
            | Reply::ShareHeartbeat(Ok(_))
            | Reply::StreamsHeartbeat(Ok(_)),
        ) => {}
        other => panic!("member {number}: {other:?}"),
    }
}

/// Sends rounds of heartbeats until one of them writes nothing. The group must then be stable.
fn settle(host: &mut Host, join: Join, members: u64) {
    loop {
        host.wait(Duration::from_secs(1));
        let writes = host.writes;
        for number in 0..members {
            heartbeat(host, join, number);
        }
        if host.writes == writes {
            break;
        }
    }
    assert!(is_stable(host));
    host.coordinator.check().expect("the invariants hold");
}

fn is_stable(host: &Host) -> bool {
    let group = host.coordinator.stored().group(&GROUP.into()).expect("the group exists");
    group.consumer.as_ref().is_none_or(|group| group.state() == ConsumerGroupState::Stable)
        && group.streams().is_none_or(|group| group.state() == "Stable")
}

fn form(join: Join, members: u64, partitions: u64) -> Host {
    let mut host = Host::new(partitions);
    for number in 0..members {
        host.join(join, number);
    }
    settle(&mut host, join, members);
    host
}

#[test]
fn forming_a_group_takes_at_most_three_writes_for_each_member() {
    let _shared = PROCESS.read();
    const MEMBERS: usize = 128;
    for ((kind, join), bytes_max) in TYPES.into_iter().zip([660, 2_500, 630]) {
        let host = form(join, MEMBERS as u64, PARTITIONS);
        // A member joins, waits for partitions or revokes some, and reaches its target.
        assert!(host.writes <= 3 * MEMBERS, "{kind}: {} writes", host.writes);
        assert!(host.bytes <= bytes_max * MEMBERS, "{kind}: {} bytes each", host.bytes / MEMBERS);
    }
}

/// Regression: each of the other members wrote its new epoch.
#[test]
fn one_more_member_writes_only_for_the_members_whose_assignment_changes() {
    let _shared = PROCESS.read();
    for ((kind, join), bytes_max) in TYPES.into_iter().zip([800, 2_400, 800]) {
        let mut host = form(join, 128, PARTITIONS);
        host.writes = 0;
        host.bytes = 0;
        host.join(join, 128);
        assert!(kind == "share" || !is_stable(&host), "{kind}: a partition has yet to move");
        settle(&mut host, join, 129);
        assert!(!host.owned_counts().contains(&0), "{kind}");
        // The join, the start and the end of a revocation, and the new member's assignment.
        assert!(host.writes <= 4, "{kind}: {} writes", host.writes);
        assert!(host.bytes <= bytes_max, "{kind}: {} bytes", host.bytes);
    }
}

#[test]
fn a_member_without_partitions_gets_an_epoch_whenever_it_joins() {
    let _shared = PROCESS.read();
    let mut host = form(consumer, 40, 1);
    for _ in 0..2 {
        let reply = host.call(consumer(host.caller(40), &[TOPIC.into()]));
        let Some(Reply::ConsumerHeartbeat(Ok(reply))) = reply else { panic!("{reply:?}") };
        assert!(reply.epoch > 0);
    }
}

/// Regression: a member that had left and rejoined within one assignment interval kept the epoch of
/// its earlier membership, whose late commits then overwrote those of the partition's new owner.
#[test]
fn a_member_does_not_keep_the_epoch_at_which_it_has_joined() {
    let _shared = PROCESS.read();
    let types: [(&str, Join); 2] = [("consumer", consumer), ("streams", streams)];
    for (kind, join) in types {
        let mut host = form(join, 40, 1);
        host.join(join, 40);
        let joined_at = member_epoch(&host, 40);
        host.join(join, 41);
        settle(&mut host, join, 42);
        assert!(member_epoch(&host, 40) > joined_at, "{kind}");
    }
}

fn member_epoch(host: &Host, number: u64) -> i32 {
    let id = host.caller(number).member;
    let group = host.coordinator.stored().group(&GROUP.into()).expect("the group exists");
    match &group.consumer {
        Some(group) => group.current[&id].epoch,
        None => group.streams().expect("a streams group").current[&id].member_epoch,
    }
}

/// A classic member with an older generation is told to rejoin, and would do so forever.
#[test]
fn a_classic_member_of_a_large_group_moves_to_each_epoch() {
    let _shared = PROCESS.read();
    let mut host = form(consumer, 40, 1);
    let mut member_id = MemberId::default();
    let mut generations = Vec::new();
    for number in 41..43 {
        let Request::JoinGroup(mut join) = classic(host.caller(40), &[TOPIC.into()]) else {
            panic!("a classic member sends JoinGroup");
        };
        join.member_id = member_id;
        let reply = host.call(Request::JoinGroup(join));
        let Some(Reply::JoinGroup(reply)) = reply else { panic!("{reply:?}") };
        member_id = reply.member_id;
        generations.push(reply.generation.0);
        host.join(consumer, number);
    }
    assert_eq!(generations[1], generations[0] + 1);
}
