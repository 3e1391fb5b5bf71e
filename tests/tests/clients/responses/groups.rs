//! The requests about groups of both protocols, and their offsets.

use bytes::Bytes;
use protocol::messages::*;
use protocol::{ApiKey, StrBytes};

use super::records::Topic;
use super::session::{Session, TIMEOUT_MS, text, topic, when};
use super::topics::{UNKNOWN_ID, create};

/// A subscription to the topic `read`, in version 0 of the consumer protocol.
const SUBSCRIPTION: &[u8] = b"\0\0\0\0\0\x01\0\x04read\xff\xff\xff\xff";
/// An assignment without partitions.
const ASSIGNMENT: &[u8] = b"\0\0\0\0\0\0\xff\xff\xff\xff";

pub(crate) fn all(session: &mut Session) {
    let read = ("read", create(session, "read"));
    for (case, key_type) in [("", 0), ("transaction", 1)] {
        session.prepare(3, &new!(FindCoordinatorRequest { key: text("g"), key_type }));
        session.every(case, |version| {
            new!(FindCoordinatorRequest {
                key: when(version < 4, text("g")),
                key_type: when(version >= 1, key_type),
                coordinator_keys: when(version >= 4, vec![text("g")]),
            })
        });
    }
    session.every("internal topic", |_| {
        let name = Some(topic("__consumer_offsets"));
        new!(MetadataRequest {
            topics: Some(vec![new!(metadata_request::MetadataRequestTopic { name })])
        })
    });
    joins(session);
    members(session);
    consumers(session, read);
    commits(session, read);
    fetches(session, read);
    descriptions(session);
    deletions(session, read);
}

pub(crate) fn group(name: &str) -> GroupId {
    GroupId(text(name))
}

fn join(name: &str) -> JoinGroupRequest {
    let range = text("range");
    let metadata = Bytes::from_static(SUBSCRIPTION);
    new!(JoinGroupRequest {
        group_id: group(name),
        session_timeout_ms: 600_000,
        rebalance_timeout_ms: 600_000,
        protocol_type: text("consumer"),
        protocols: vec![new!(join_group_request::JoinGroupRequestProtocol {
            name: range,
            metadata
        })],
    })
}

fn sync(version: i16, name: &str, member_id: &StrBytes) -> SyncGroupRequest {
    let member_assignment = new!(sync_group_request::SyncGroupRequestAssignment {
        member_id: member_id.clone(),
        assignment: Bytes::from_static(ASSIGNMENT),
    });
    new!(SyncGroupRequest {
        group_id: group(name),
        generation_id: 1,
        member_id: member_id.clone(),
        protocol_type: when(version >= 5, Some(text("consumer"))),
        protocol_name: when(version >= 5, Some(text("range"))),
        assignments: vec![member_assignment],
    })
}

/// Creates a stable group with one member, and returns the member's id.
fn stable(session: &mut Session, name: &str) -> StrBytes {
    let member_id = session.prepare(3, &join(name)).member_id;
    session.prepare(3, &sync(3, name, &member_id));
    member_id
}

fn joins(session: &mut Session) {
    for version in session.versions(ApiKey::JoinGroup) {
        let request = join(&format!("join-{version}"));
        let member_id = session.check("without an id", version, &request).member_id;
        session.check("", version, &request.clone().with_member_id(member_id));
        session.check("unknown member", version, &request.with_member_id(text("unknown")));
        if version >= 5 {
            let name = format!("static-{version}");
            let request = join(&name).with_group_instance_id(Some(text("one")));
            let first = session.check("static", version, &request).member_id;
            session.prepare(3, &sync(3, &name, &first));
            session.check("static leader returns", version, &request);
            session.check("fenced", version, &request.with_member_id(first));
        }
    }
}

fn members(session: &mut Session) {
    for version in session.versions(ApiKey::SyncGroup) {
        let name = format!("sync-{version}");
        let member_id = session.prepare(3, &join(&name)).member_id;
        session.check("", version, &sync(version, &name, &member_id));
        session.check("unknown member", version, &sync(version, &name, &text("unknown")));
    }
    let member_id = stable(session, "classic");
    for (case, generation_id) in [("", 1), ("wrong generation", 7)] {
        let group_id = group("classic");
        let member_id = member_id.clone();
        let heartbeat = new!(HeartbeatRequest { group_id, member_id, generation_id });
        session.every(case, |_| heartbeat.clone());
    }
    for version in session.versions(ApiKey::LeaveGroup) {
        let name = format!("leave-{version}");
        let member_id = stable(session, &name);
        let member = new!(leave_group_request::MemberIdentity { member_id: member_id.clone() });
        let leave = new!(LeaveGroupRequest {
            group_id: group(&name),
            member_id: when(version < 3, member_id),
            members: when(version >= 3, vec![member]),
        });
        session.check("", version, &leave);
        session.check("unknown member", version, &leave);
        session.check("unknown group", version, &leave.with_group_id(group("unknown")));
    }
}

fn consumers(session: &mut Session, (name, topic_id): Topic) {
    for version in session.versions(ApiKey::ConsumerGroupHeartbeat) {
        let group_id = group(&format!("consumer-{version}"));
        let member = new!(ConsumerGroupHeartbeatRequest { group_id, member_id: text("one") });
        let join = member
            .clone()
            .with_rebalance_timeout_ms(TIMEOUT_MS)
            .with_subscribed_topic_names(Some(vec![topic(name)]))
            .with_topic_partitions(Some(Vec::new()));
        let nameless = join
            .clone()
            .with_group_id(group(&format!("nameless-{version}")))
            .with_member_id(text(""));
        session.check("without an id", version, &nameless);
        let epoch = session.check("", version, &join).member_epoch;
        let partitions = vec![0, 1];
        let owned =
            new!(consumer_group_heartbeat_request::TopicPartitions { topic_id, partitions });
        let member = member.with_member_epoch(epoch);
        session.check("owns", version, &member.clone().with_topic_partitions(Some(vec![owned])));
        session.check("fenced", version, &member.clone().with_member_epoch(77));
        if version == 0 {
            session.check("leaves", version, &member.with_member_epoch(-1));
        }
    }
}

fn commit(version: i16, group_id: &str, (name, id): Topic) -> OffsetCommitRequest {
    let partition = new!(offset_commit_request::OffsetCommitRequestPartition {
        committed_offset: 5,
        committed_leader_epoch: if version >= 6 { 0 } else { -1 },
        committed_metadata: Some(text("note")),
    });
    let one = new!(offset_commit_request::OffsetCommitRequestTopic {
        name: when(version < 10, topic(name)),
        topic_id: when(version >= 10, id),
        partitions: vec![partition],
    });
    new!(OffsetCommitRequest { group_id: group(group_id), topics: vec![one] })
}

fn commits(session: &mut Session, read: Topic) {
    session.prepare(8, &commit(8, "offsets", read));
    for version in session.versions(ApiKey::OffsetCommit) {
        let request = commit(version, "offsets", read);
        if version == 0 {
            session.check("in ZooKeeper", version, &request);
            continue;
        }
        session.check("", version, &request);
        session.check("unknown topic", version, &commit(version, "offsets", ("no", UNKNOWN_ID)));
        let member = request.with_member_id(text("one")).with_generation_id_or_member_epoch(77);
        let request_for = |name| member.clone().with_group_id(group(name));
        session.check("unknown group", version, &request_for("unknown"));
        session.check("unknown member", version, &request_for("classic"));
        session.check("wrong member epoch", version, &request_for("consumer-1"));
    }
}

fn fetches(session: &mut Session, read: Topic) {
    let fetch = |version, group_id, (name, id): Topic, is_all: bool| {
        use offset_fetch_request::*;
        if version < 8 {
            let one =
                new!(OffsetFetchRequestTopic { name: topic(name), partition_indexes: vec![0, 1] });
            let topics = when(!is_all || version < 2, Some(vec![one]));
            return new!(OffsetFetchRequest { group_id: group(group_id), topics });
        }
        let one = new!(OffsetFetchRequestTopics {
            name: when(version < 10, topic(name)),
            topic_id: when(version >= 10, id),
            partition_indexes: vec![0, 1],
        });
        let group_id = group(group_id);
        let topics = when(!is_all, Some(vec![one]));
        new!(OffsetFetchRequest {
            groups: vec![new!(OffsetFetchRequestGroup { group_id, topics })]
        })
    };
    for version in session.versions(ApiKey::OffsetFetch) {
        if version == 0 {
            session.check("in ZooKeeper", version, &fetch(version, "offsets", read, false));
            continue;
        }
        session.check("", version, &fetch(version, "offsets", read, false));
        session.check("all topics", version, &fetch(version, "offsets", read, true));
        session.check("unknown group", version, &fetch(version, "unknown", read, false));
        session.check(
            "unknown topic",
            version,
            &fetch(version, "offsets", ("no", UNKNOWN_ID), false),
        );
    }
}

fn descriptions(session: &mut Session) {
    let classic = ["classic", "offsets", "join-5", "static-5", "leave-0"].map(group);
    let consumer = ["consumer-0", "consumer-1"].map(group);
    let describe = |version, groups: &[GroupId]| {
        let include_authorized_operations = version >= 3;
        new!(DescribeGroupsRequest { groups: groups.to_vec(), include_authorized_operations })
    };
    session.every("", |version| describe(version, &classic));
    session.every("unknown group", |version| describe(version, &[group("unknown")]));
    session.every("other protocol", |version| describe(version, &consumer));
    let describe = |groups: &[GroupId]| {
        let group_ids = groups.to_vec();
        new!(ConsumerGroupDescribeRequest { group_ids, include_authorized_operations: true })
    };
    session.every("", |_| describe(&consumer));
    session.every("unknown group", |_| describe(&[group("unknown"), group("classic")]));
    session.every("", |_| ListGroupsRequest::default());
    session.every("filtered", |version| {
        new!(ListGroupsRequest {
            states_filter: when(version >= 4, vec![text("stable")]),
            types_filter: when(version >= 5, vec![text("Consumer")]),
        })
    });
}

fn deletions(session: &mut Session, read: Topic) {
    for (case, name) in [("", "offsets"), ("subscribed", "classic"), ("unknown group", "unknown")] {
        session.every(case, |_| {
            use offset_delete_request::OffsetDeleteRequestTopic;
            let partitions = vec![Default::default()];
            let topics = vec![new!(OffsetDeleteRequestTopic { name: topic(read.0), partitions })];
            new!(OffsetDeleteRequest { group_id: group(name), topics })
        });
    }
    for version in session.versions(ApiKey::DeleteGroups) {
        session.prepare(8, &commit(8, "old", read));
        session.check("", version, &new!(DeleteGroupsRequest { groups_names: vec![group("old")] }));
        let groups_names = vec![group("old"), group("classic")];
        session.check("refused", version, &new!(DeleteGroupsRequest { groups_names }));
    }
}
