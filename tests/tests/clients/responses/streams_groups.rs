//! The requests about streams groups.

use protocol::ApiKey;
use protocol::messages::streams::*;

use super::session::{Session, TIMEOUT_MS, text};
use super::topics::create;

pub(crate) fn all(session: &mut Session) {
    create(session, "stream");
    for version in session.versions(ApiKey::StreamsGroupHeartbeat) {
        members(session, version);
        topologies(session, version);
    }
    for (case, groups) in [
        ("", ["streams-0", "streams-1"]),
        ("unknown group", ["unknown", "classic"]),
        ("not ready", ["missing source-1", "missing changelog-1"]),
    ] {
        let group_ids = groups.map(text).to_vec();
        session.every(case, |_| {
            new!(StreamsGroupDescribeRequest {
                group_ids: group_ids.clone(),
                include_authorized_operations: true
            })
        });
    }
}

fn member(group: &str, member_epoch: i32) -> StreamsGroupHeartbeatRequest {
    new!(StreamsGroupHeartbeatRequest {
        group_id: text(group),
        member_id: text("one"),
        member_epoch
    })
}

fn join(group: &str, change: fn(&mut Subtopology)) -> StreamsGroupHeartbeatRequest {
    let mut subtopology =
        new!(Subtopology { subtopology_id: text("0"), source_topics: vec![text("stream")] });
    change(&mut subtopology);
    StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: TIMEOUT_MS,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(text("process")),
        client_tags: Some(Vec::new()),
        ..member(group, 0)
    }
}

fn members(session: &mut Session, version: i16) {
    let group = &format!("streams-{version}");
    let epoch = session.check("", version, &join(group, |_| ())).member_epoch;
    let user_endpoint = Some(Endpoint { host: text("host"), port: 80 });
    let serving = StreamsGroupHeartbeatRequest {
        user_endpoint,
        endpoint_information_epoch: -1,
        ..join(&format!("serving-{version}"), |_| ())
    };
    session.check("endpoint", version, &serving);
    session.check("stays", version, &member(group, epoch));
    session.check("fenced", version, &member(group, 77));
    session.check("unknown group", version, &member("unknown", 1));
    session.check("other protocol", version, &join("classic", |_| ()));
    session.check("without a topology", version, &member(group, 0));
    session.check("not static", version, &member(group, -2));
    let other = |request| StreamsGroupHeartbeatRequest { member_id: text("two"), ..request };
    session.check("unknown member", version, &other(member(group, 1)));
    let changed = join(group, |subtopology| subtopology.subtopology_id = text("1"));
    session.check("other topology", version, &other(changed));
    if version == 0 {
        let last =
            StreamsGroupHeartbeatRequest { shutdown_application: true, ..member(group, epoch) };
        session.check("shuts down", version, &last);
        session.check("leaves", version, &member(group, -1));
    }
}

fn topologies(session: &mut Session, version: i16) {
    fn internal(name: &str, partitions: i32) -> TopicInfo {
        new!(TopicInfo { name: text(name), partitions })
    }
    let changes: [(_, fn(&mut Subtopology)); 8] = [
        ("missing source", |subtopology| subtopology.source_topics.push(text("unknown"))),
        // The topic cannot be created, so it stays missing.
        ("missing changelog", |subtopology| {
            subtopology
                .state_changelog_topics
                .push(TopicInfo { replication_factor: 9, ..internal("changelog", 0) });
        }),
        ("wrong partitions", |subtopology| {
            subtopology.repartition_source_topics.push(internal("read", 7));
        }),
        ("pattern", |subtopology| subtopology.source_topic_regex.push(text(".*"))),
        ("internal topic", |subtopology| {
            subtopology.source_topics.push(text("__consumer_offsets"))
        }),
        ("invalid name", |subtopology| subtopology.source_topics.push(text("no spaces"))),
        ("fixed changelog", |subtopology| {
            subtopology.state_changelog_topics.push(internal("fixed", 2))
        }),
        ("no writer", |subtopology| {
            subtopology.repartition_source_topics.push(internal("unwritten", 0))
        }),
    ];
    for (case, change) in changes {
        session.check(case, version, &join(&format!("{case}-{version}"), change));
    }
}
