//! Tests of the whole coordinator with large groups and records, which are hard to script. The
//! scripts are in `tests/scripts`.

use std::time::Duration;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};

use super::*;
use crate::machine::{Effects, Instant, Machine, Now, Ticket};

mod departures;

/// A coordinator with a host that commits everything at once.
struct Host {
    coordinator: Coordinator,
    now: Now,
    log: Vec<Record>,
    tickets: u64,
}

impl Host {
    fn new() -> Self {
        let now = Now { instant: Instant::default(), wall: TimestampMs(1_700_000_000_000) };
        Self {
            coordinator: Coordinator::new(GroupConfig::default()),
            now,
            log: Vec::new(),
            tickets: 0,
        }
    }

    fn handle(&mut self, input: Input) -> Vec<Reply> {
        let mut out = Effects::new();
        self.coordinator.handle(self.now, input, &mut out);
        let (records, outputs) = out.into_parts();
        for record in records {
            let bytes = record.encode();
            let read = Record::decode(bytes.key, bytes.value);
            assert_eq!(read, Ok(Some(record.clone())));
            self.coordinator.apply(&record);
            self.log.push(record);
        }
        self.coordinator.check().expect("the invariants hold");
        outputs.into_iter().map(|(_, output)| output.reply).collect()
    }

    fn call(&mut self, request: impl Into<Request>) -> Vec<Reply> {
        self.tickets += 1;
        self.handle(Input::Request(Ticket(self.tickets), request.into()))
    }

    fn wait(&mut self, wait: Duration) -> Vec<Reply> {
        let until = self.now.instant.after(wait);
        let mut replies = Vec::new();
        while let Some(due) = self.coordinator.wake_at().filter(|due| *due <= until) {
            self.now.instant = due.max(self.now.instant);
            replies.extend(self.handle(Input::Tick));
        }
        self.now.instant = until;
        replies
    }
}

fn join(client: &str, member: &str) -> JoinGroup {
    JoinGroup {
        group: "g".into(),
        member_id: member.into(),
        instance_id: None,
        client_id: client.into(),
        client_host: "/127.0.0.1".into(),
        client_port: 50_000,
        unique: "1".into(),
        session_timeout: Duration::from_secs(45),
        rebalance_timeout: Duration::from_secs(300),
        protocol_type: "consumer".into(),
        protocols: vec![Protocol {
            name: "range".into(),
            metadata: Bytes::from_static(b"\0\x01\0\0\0\0"),
        }],
        reason: None,
        requires_known_member_id: true,
        supports_skipping_assignment: true,
        image: Default::default(),
    }
}

fn joined(replies: &[Reply]) -> Vec<&JoinGroupReply> {
    let joined = replies.iter().filter_map(|reply| match reply {
        Reply::JoinGroup(reply) => Some(reply),
        _ => None,
    });
    joined.collect()
}

fn sync(leader: &JoinGroupReply, assignment: &Bytes) -> SyncGroup {
    SyncGroup {
        group: "g".into(),
        generation: leader.generation,
        member_id: leader.member_id.clone(),
        instance_id: None,
        protocol_type: Some("consumer".into()),
        protocol: Some("range".into()),
        assignments: leader
            .members
            .iter()
            .map(|member| (member.member_id.clone(), assignment.clone()))
            .collect(),
        image: Default::default(),
    }
}

/// Many consumers that start together must not cause one rebalance each.
#[test]
fn two_hundred_members_that_start_together_are_stable_after_one_generation() {
    let mut host = Host::new();
    let clients: Vec<_> = (0..200).map(|number| format!("c{number:03}")).collect();
    for client in &clients {
        let pending = host.call(join(client, ""));
        let id = joined(&pending).first().expect("a member id").member_id.clone();
        host.call(join(client, &id));
        host.wait(Duration::from_millis(10));
    }
    let replies = host.wait(Duration::from_secs(10));
    let replies = joined(&replies);
    assert_eq!(replies.len(), 200);
    assert!(replies.iter().all(|reply| reply.error.is_none() && reply.generation == Generation(1)));
    let leaders: Vec<_> = replies.iter().filter(|reply| !reply.members.is_empty()).collect();
    assert_eq!(leaders.len(), 1);

    host.call(sync(leaders[0], &Bytes::from_static(b"share")));
    assert_eq!(host.log.len(), 1, "one record for two hundred members");
}

#[test]
fn a_group_record_of_a_megabyte_is_written_and_loaded() {
    let mut host = Host::new();
    let pending = host.call(join("a", ""));
    let id = joined(&pending).first().expect("a member id").member_id.clone();
    host.call(join("a", &id));
    let replies = host.wait(Duration::from_secs(3));
    let leader = joined(&replies)[0].clone();
    let assignment = Bytes::from(vec![7; 1_000_000]);
    host.call(sync(&leader, &assignment));

    let mut next = Host::new();
    for record in host.log.iter() {
        next.coordinator.apply(record);
    }
    let replies = next.call(DescribeGroup { group: "g".into() });
    let Some(Reply::DescribeGroup(group)) = replies.first() else { panic!("{replies:?}") };
    assert_eq!(group.members.first().map(|member| member.assignment.len()), Some(assignment.len()));
}

/// Newer request versions use compact strings, which can be longer than a string in a record may
/// be.
#[test]
fn strings_that_are_too_long_for_a_record_are_rejected() {
    let long = "x".repeat(32_767);
    let mut host = Host::new();
    let refused = |replies: &[Reply]| joined(replies).first().map(|reply| reply.error);
    for request in [
        JoinGroup { group: format!("{long}x").into(), ..join("a", "") },
        join(&long, ""),
        JoinGroup { instance_id: Some(long.as_str().into()), ..join("a", "") },
        JoinGroup { protocol_type: format!("{long}x").into(), ..join("a", "") },
        JoinGroup {
            protocols: vec![Protocol { name: format!("{long}x").into(), metadata: Bytes::new() }],
            ..join("a", "")
        },
    ] {
        assert_eq!(refused(&host.call(request)), Some(ErrorCode::InvalidRequest));
    }
    let commit = |group: &str, metadata: &str| OffsetCommit {
        group: group.into(),
        generation: Generation::NONE,
        member_id: MemberId::default(),
        instance_id: None,
        retention: None,
        knows_group_id_not_found: true,
        topics: vec![CommitTopic {
            name: TopicName::new("logs").expect("a valid topic name"),
            id: TopicId::ZERO,
            partitions: vec![CommitPartition {
                partition: PartitionIndex(0),
                offset: Offset(1),
                leader_epoch: LeaderEpoch::NONE,
                metadata: metadata.into(),
            }],
        }],
    };
    let long = format!("{long}x");
    host.coordinator
        .set_config(GroupConfig { offset_metadata_max: usize::MAX, ..GroupConfig::default() });
    for (request, error) in [
        (commit(&long, ""), ErrorCode::InvalidGroupId),
        (commit(&long[..=GroupId::LENGTH_MAX], ""), ErrorCode::InvalidGroupId),
        (commit("g", &long), ErrorCode::OffsetMetadataTooLarge),
    ] {
        let replies = host.call(request);
        let Some(Reply::OffsetCommit(reply)) = replies.first() else { panic!("{replies:?}") };
        assert_eq!(reply.topics[0].partitions[0].1, error);
    }
    assert_eq!(host.log, [], "nothing was stored");
}

/// The new subscription of a rejoining static member is recorded at once, without a new assignment,
/// so it must fit in a record.
#[test]
fn a_static_member_that_rejoins_with_an_oversized_subscription_is_removed() {
    let mut host = Host::new();
    let member = || JoinGroup { instance_id: Some("i".into()), ..join("a", "") };
    host.call(member());
    let replies = host.wait(Duration::from_secs(3));
    let leader = joined(&replies)[0].clone();
    let sync = SyncGroup { instance_id: Some("i".into()), ..sync(&leader, &Bytes::new()) };
    host.call(sync);

    let metadata = Bytes::from(vec![0; 2_000_000]);
    let protocols = vec![Protocol { name: "range".into(), metadata }];
    let replies = host.call(JoinGroup { protocols, unique: "2".into(), ..member() });
    assert_eq!(
        joined(&replies).first().map(|reply| reply.error),
        Some(ErrorCode::UnknownServerError)
    );
}
