//! The requests about share groups, their records and their state.

use protocol::ApiKey;
use protocol::batch::BatchOptions;
use protocol::messages::FindCoordinatorRequest;
use protocol::messages::share::*;
use protocol::messages::share_state::*;
use uuid::Uuid;

use super::records::{Topic, batch, produce};
use super::session::{Session, text};
use super::topics::create;

/// Kafka parses the member id of a share session as a UUID.
const MEMBER: &str = "AAAAAAAAAAAAAAAAAAAABw";

pub(crate) fn all(session: &mut Session) {
    if session.versions(ApiKey::ShareFetch).is_empty() {
        return;
    }
    let queue = ("queue", create(session, "queue"));
    for _ in 0..2 {
        session.prepare(9, &produce(9, queue, batch(BatchOptions::default())));
    }
    for version in session.versions(ApiKey::ShareFetch) {
        let group = format!("share-{version}");
        session.prepare(0, &alter(&group, "queue"));
        records(session, version, &group, queue);
    }
    members(session);
    offsets(session);
    states(session, queue.1);
}

fn alter(group: &str, topic: &str) -> AlterShareGroupOffsetsRequest {
    let partitions = [0, 1].map(|partition_index| new!(AlterPartition { partition_index })).into();
    let topics = vec![AlterTopic { topic_name: text(topic), partitions }];
    AlterShareGroupOffsetsRequest { group_id: text(group), topics }
}

/// Names the first partition of a topic, with acknowledgements of single offsets.
fn acknowledged(topic_id: Uuid, all: &[(i64, i8)]) -> Vec<AcknowledgeTopic> {
    let batches = all.iter().map(|&(offset, kind)| AcknowledgementBatch {
        first_offset: offset,
        last_offset: offset,
        acknowledge_types: vec![kind],
    });
    let partition = new!(AcknowledgePartition { acknowledgement_batches: batches.collect() });
    vec![AcknowledgeTopic { topic_id, partitions: vec![partition] }]
}

fn records(session: &mut Session, version: i16, group: &str, (_, id): Topic) {
    let fetch = |share_session_epoch, topics| {
        new!(ShareFetchRequest {
            group_id: Some(text(group)),
            member_id: Some(text(MEMBER)),
            share_session_epoch,
            max_wait_ms: 500,
            min_bytes: 1,
            max_records: 10,
            batch_size: 10,
            topics,
        })
    };
    let acknowledge = |share_session_epoch, all: &[(i64, i8)]| {
        let group_id = Some(text(group));
        let member_id = Some(text(MEMBER));
        new!(ShareAcknowledgeRequest {
            group_id,
            member_id,
            share_session_epoch,
            topics: acknowledged(id, all)
        })
    };
    let plain = || acknowledged(id, &[]);
    session.check("no session", version, &fetch(1, plain()));
    session.check("no session", version, &acknowledge(1, &[(0, 1)]));
    session.check("opens", version, &acknowledge(0, &[(0, 1)]));
    session.check("opens and acknowledges", version, &fetch(0, acknowledged(id, &[(0, 1)])));
    session.check("", version, &ShareFetchRequest { max_wait_ms: 60_000, ..fetch(0, plain()) });
    session.check("wrong epoch", version, &fetch(7, plain()));
    session.check("wrong epoch", version, &acknowledge(7, &[(0, 1)]));
    session.check("", version, &acknowledge(1, &[(1, 1)]));
    session.check("not held", version, &acknowledge(2, &[(1, 1)]));
    session.check("unknown type", version, &acknowledge(3, &[(0, 9)]));
    session.check("descending", version, &acknowledge(4, &[(1, 1), (0, 1)]));
    session.check("releases", version, &fetch(5, acknowledged(id, &[(0, 2)])));
    session.check("not held", version, &fetch(6, acknowledged(id, &[(1, 1)])));
    session.check("nothing new", version, &fetch(7, Vec::new()));
    session.check("closes", version, &acknowledge(-1, &[(0, 3)]));
}

fn members(session: &mut Session) {
    let member = |group, member_epoch| {
        new!(ShareGroupHeartbeatRequest {
            group_id: text(group),
            member_id: text(MEMBER),
            member_epoch
        })
    };
    let join = |group| ShareGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec![text("queue")]),
        ..member(group, 0)
    };
    let epoch = session.check("", 1, &join("share-1")).member_epoch;
    session.check("stays", 1, &member("share-1", epoch));
    session.check("fenced", 1, &member("share-1", 77));
    session.check("unknown member", 1, &member("share-2", 1));
    session.check("unknown group", 1, &member("unknown", 1));
    session.check("without topics", 1, &member("share-2", 0));
    session.check("other protocol", 1, &join("classic"));
    for (case, groups) in [("", ["share-1", "share-2"]), ("unknown group", ["unknown", "classic"])]
    {
        let group_ids = groups.map(text).into();
        session.check(
            case,
            1,
            &ShareGroupDescribeRequest { group_ids, include_authorized_operations: true },
        );
    }
    session.prepare(1, &join("share-3"));
    session.check("leaves", 1, &member("share-3", -1));
}

fn offsets(session: &mut Session) {
    for (case, group, topic) in [
        ("", "share-2", "queue"),
        ("has members", "share-1", "queue"),
        ("unknown topic", "share-2", "unknown"),
        ("other protocol", "classic", "queue"),
    ] {
        let topics = Some(vec![WantedTopic { topic_name: text(topic), partitions: vec![0] }]);
        let groups = vec![WantedGroup { group_id: text(group), topics }];
        session.check(case, 0, &alter(group, topic));
        session.every(case, |_| DescribeShareGroupOffsetsRequest { groups: groups.clone() });
        let topics = vec![DeleteTopic { topic_name: text(topic) }];
        session.check(case, 0, &DeleteShareGroupOffsetsRequest { group_id: text(group), topics });
    }
    for (case, group) in [("all topics", "share-1"), ("unknown group", "unknown")] {
        let groups = vec![WantedGroup { group_id: text(group), topics: None }];
        session.every(case, |_| DescribeShareGroupOffsetsRequest { groups: groups.clone() });
    }
}

fn states(session: &mut Session, topic_id: Uuid) {
    for (case, key) in [("share", format!("state:{MEMBER}:0")), ("malformed share key", "g".into())]
    {
        session.check(
            case,
            6,
            &new!(FindCoordinatorRequest { key_type: 2, coordinator_keys: vec![text(&key)] }),
        );
    }
    let group_id = || text("state");
    let initialize = |state_epoch| {
        let partitions = vec![new!(InitialState { state_epoch })];
        new!(InitializeShareGroupStateRequest {
            group_id: group_id(),
            topics: vec![InitializeStateData { topic_id, partitions }]
        })
    };
    let reading = |leader_epoch| {
        vec![ReadStateData { topic_id, partitions: vec![new!(Reading { leader_epoch })] }]
    };
    let read = |epoch| ReadShareGroupStateRequest { group_id: group_id(), topics: reading(epoch) };
    let summary =
        |_| ReadShareGroupStateSummaryRequest { group_id: group_id(), topics: reading(3) };
    let write = |state_epoch, leader_epoch| {
        let state_batches = vec![StateBatch {
            first_offset: 1,
            last_offset: 1,
            delivery_state: 2,
            delivery_count: 1,
        }];
        let partitions = vec![new!(StateChange {
            state_epoch,
            leader_epoch,
            delivery_complete_count: 1,
            state_batches
        })];
        WriteShareGroupStateRequest {
            group_id: group_id(),
            topics: vec![WriteStateData { topic_id, partitions }],
        }
    };
    session.every("no state", summary);
    session.every("no state", |_| read(3));
    session.every("no state", |_| write(5, 3));
    session.every("", |_| initialize(5));
    session.every("fenced", |_| initialize(4));
    session.prepare(0, &read(3));
    session.every("", |_| write(5, 3));
    session.every("fenced state", |_| write(4, 3));
    session.every("fenced leader", |_| write(5, 2));
    session.every("", |_| read(3));
    session.every("fenced leader", |_| read(2));
    session.every("", summary);
    let topics = vec![DeleteStateData { topic_id, partitions: vec![Deleting::default()] }];
    session.check("", 0, &DeleteShareGroupStateRequest { group_id: group_id(), topics });
}
