//! Streams groups (KIP-1071), with heartbeats that the tests send one by one.

mod instance;

use protocol::ErrorCode;
use protocol::messages::streams::*;
use sapwood_tests::fixtures::acls::{enable_acls, operator};
use sapwood_tests::process::{Properties, Sapwood, run_sapwood, wait};
use sapwood_tests::raw_client::RawClient;

use instance::{Instance, LIMIT, internal, settle, topology};

/// Starts a broker with the topic `input`, which has four partitions.
fn start(change: impl FnOnce(&mut Properties)) -> Sapwood {
    let broker = Sapwood::start_with(|properties| {
        change(properties.set("group.streams.initial.rebalance.delay.ms", "0"));
    });
    let broker = broker.expect("a broker");
    run(&broker, "topic create input --partitions 4");
    broker
}

fn run(broker: &Sapwood, words: &str) {
    run_sapwood(&broker.address().to_string(), words).expect("the command succeeds");
}

fn counts(instance: &Instance) -> [usize; 3] {
    instance.tasks.each_ref().map(Vec::len)
}

#[test]
fn tasks_are_spread_evenly_and_move_only_if_they_must() {
    let broker = start(|_| ());
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|id| Instance::of(&broker, id).joined());
    settle([&mut a, &mut b, &mut c]);
    assert_eq!([&a, &b, &c].map(counts), [[2, 0, 0], [1, 0, 0], [1, 0, 0]]);
    let of_a = a.tasks.clone();
    let of_b = b.tasks[0][0];
    c.next.member_epoch = -1;
    c.send_heartbeat();
    settle([&mut a, &mut b]);
    assert!(a.tasks == of_a && b.tasks[0].contains(&of_b) && counts(&b) == [2, 0, 0]);

    run(&broker, "topic add-partitions input --to 6");
    let statuses = a.send_heartbeat();
    assert_eq!(statuses[0].status_code, 2, "the changelog is too narrow now: {statuses:?}");
}

#[test]
fn a_task_moves_only_after_its_owner_has_revoked_it() {
    let broker = start(|_| ());
    let [mut a, mut b] = ["a", "b"].map(|id| Instance::of(&broker, id).joined());
    for _ in 0..2 {
        let response = a.send();
        assert_eq!(response.member_epoch, a.next.member_epoch);
        assert_eq!(response.active_tasks.expect("the request to revoke")[0].partitions, [0, 1]);
        b.send_heartbeat();
        assert_eq!(counts(&b), [0, 0, 0]);
    }
    assert_eq!(b.describe().group_state.as_str(), "Reconciling");
    settle([&mut a, &mut b]);
    assert_eq!(b.tasks[0], [2, 3]);
}

#[test]
fn a_member_that_does_not_revoke_in_time_is_removed() {
    let broker = start(|_| ());
    let mut a = Instance::of(&broker, "a");
    a.next.rebalance_timeout_ms = 100;
    let mut a = a.joined();
    let mut b = Instance::of(&broker, "b").joined();
    let removed = || (a.send().error_code == ErrorCode::UnknownMemberId.code()).then_some(());
    wait::until("the removal", LIMIT, removed).expect("the member is removed");
    settle([&mut b]);
    assert_eq!(counts(&b), [4, 0, 0]);
}

#[test]
fn standbys_are_in_other_processes_and_take_over() {
    let broker = start(|properties| _ = properties.set("group.streams.num.standby.replicas", "2"));
    let [mut a, mut same_process, mut b] = ["a", "twin", "b"].map(|id| Instance::of(&broker, id));
    same_process.next.process_id = Some("a".into());
    a = a.joined();
    settle([&mut a, &mut same_process, &mut b]);
    for process in [[&a.tasks[..], &same_process.tasks[..]].concat(), b.tasks.to_vec()] {
        let mut tasks = process.concat();
        tasks.sort_unstable();
        assert_eq!(tasks, [0, 1, 2, 3], "{process:?}");
    }
    for gone in [&mut a, &mut same_process] {
        gone.next.member_epoch = -1;
        gone.send_heartbeat();
    }
    b.send_heartbeat();
    assert_eq!(counts(&b), [4, 0, 0], "a standby must become active without being closed");
}

#[test]
fn a_task_with_a_state_moves_when_it_is_warm_even_after_a_restart() {
    let mut broker =
        start(|properties| _ = properties.set("group.streams.num.warmup.replicas", "1"));
    let mut a = Instance::of(&broker, "a").joined();
    let mut b = Instance::of(&broker, "b");
    b.lags(10_001);
    settle([&mut a, &mut b]);
    assert_eq!([&a, &b].map(counts), [[4, 0, 0], [0, 0, 1]]);
    let warming = b.tasks[2].clone();

    broker.kill();
    broker.restart().expect("the broker restarts");
    [a.client, b.client] = [(); 2].map(|()| RawClient::connect(broker.address()));
    b.lags(10_000);
    for _ in 0..2 {
        b.send_heartbeat();
        assert_eq!(b.tasks[2], warming, "it must keep the state until the owner has revoked it");
    }
    settle([&mut a, &mut b]);
    assert_eq!([&a, &b].map(counts), [[2, 0, 0], [2, 0, 0]]);
    assert!(b.tasks[0].contains(&warming[0]));
}

/// Kafka Streams never learns the end of an empty changelog.
#[test]
fn a_warm_up_without_a_known_lag_ends_after_a_few_heartbeat_intervals() {
    let broker = start(|properties| {
        properties
            .set("group.streams.min.heartbeat.interval.ms", "100")
            .set("group.streams.heartbeat.interval.ms", "100");
    });
    let mut a = Instance::of(&broker, "a").joined();
    let mut b = Instance::of(&broker, "b");
    b.lags(i64::MAX);
    b.send_heartbeat();
    assert_eq!(counts(&b), [0, 0, 2]);
    let has_moved = wait::until("the warm-ups to end", LIMIT, || {
        a.send_heartbeat();
        b.send_heartbeat();
        (counts(&b) == [2, 0, 0]).then_some(())
    });
    has_moved.expect("the tasks move");
}

#[test]
fn an_older_epoch_commits_only_tasks_that_the_member_has_had_since() {
    let broker = start(|_| ());
    let [mut a, mut b] = ["a", "b"].map(|id| Instance::of(&broker, id).joined());
    let first = a.next.member_epoch;
    let stale = ErrorCode::StaleMemberEpoch.code();
    a.send();
    assert_eq!(a.commit(first, 3), 0, "a member commits a task before it revokes it");
    settle([&mut a, &mut b]);
    assert_eq!([0, 3].map(|partition| a.commit(first, partition)), [0, stale]);
    b.next.member_epoch = -1;
    b.send_heartbeat();
    settle([&mut a]);
    let last = a.next.member_epoch;
    assert_eq!([first, last, last + 1].map(|epoch| a.commit(epoch, 3)), [stale, 0, stale]);
    assert_eq!(b.commit(last, 3), ErrorCode::UnknownMemberId.code());
}

#[test]
fn a_new_coordinator_continues_a_rebalance_and_removes_silent_members() {
    let mut broker = start(|_| ());
    let [mut a, mut b] = ["a", "b"].map(|id| Instance::of(&broker, id).joined());
    a.send_heartbeat();
    let before = a.describe();
    broker.kill();
    broker.restart().expect("the broker restarts");
    [a.client, b.client] = [(); 2].map(|()| RawClient::connect(broker.address()));
    b.send_heartbeat();
    assert_eq!(b.describe(), before);
    settle([&mut a, &mut b]);
    assert_eq!(b.tasks[0], [2, 3]);

    broker.kill();
    broker.configure(|properties| {
        for key in ["session.timeout", "min.session.timeout"] {
            properties.set(&format!("group.streams.{key}.ms"), "500");
        }
        for key in ["heartbeat.interval", "min.heartbeat.interval"] {
            properties.set(&format!("group.streams.{key}.ms"), "100");
        }
    });
    broker.restart().expect("the broker restarts");
    a.client = RawClient::connect(broker.address());
    let is_empty = || (a.describe().group_state.as_str() == "Empty").then_some(());
    wait::until("the sessions to end", LIMIT / 2, is_empty).expect("the members are removed");
}

#[test]
fn a_static_member_keeps_its_tasks_while_it_is_away() {
    let broker = start(|_| ());
    let [a, mut again] = ["a", "again"].map(|id| {
        let mut instance = Instance::of(&broker, id);
        instance.next.instance_id = Some("static".into());
        instance
    });
    let mut a = a.joined();
    let mut b = Instance::of(&broker, "b");
    settle([&mut a, &mut b]);
    assert_eq!(again.send().error_code, ErrorCode::UnreleasedInstanceId.code());
    let epoch = std::mem::replace(&mut a.next.member_epoch, -2);
    a.send();
    b.send_heartbeat();
    again.send_heartbeat();
    assert_eq!((&again.tasks, counts(&b)), (&a.tasks, [2, 0, 0]));
    a.next.member_epoch = epoch;
    assert_eq!(a.send().error_code, ErrorCode::FencedInstanceId.code());
}

#[test]
fn a_malformed_topology_is_refused_and_leaves_no_trace() {
    let broker = start(|_| ());
    let changes: [fn(&mut Subtopology); 7] = [
        |subtopology| subtopology.source_topics.push("__consumer_offsets".into()),
        |subtopology| subtopology.source_topics.clear(),
        |subtopology| subtopology.repartition_sink_topics.push("no spaces".into()),
        |subtopology| subtopology.state_changelog_topics[0].partitions = 4,
        |subtopology| subtopology.repartition_source_topics.push(internal("without-a-writer")),
        |subtopology| {
            subtopology
                .repartition_source_topics
                .push(TopicInfo { partitions: i32::MAX, ..internal("wide") })
        },
        |subtopology| {
            subtopology
                .copartition_groups
                .push(CopartitionGroup { source_topics: vec![-1], ..Default::default() })
        },
    ];
    let mut a = Instance::of(&broker, "a");
    for change in changes {
        change(&mut a.next.topology.insert(topology()).subtopologies[0]);
        assert_eq!(a.send().error_code, ErrorCode::StreamsInvalidTopology.code(), "{:?}", a.next);
    }
    a.next.topology.insert(topology()).subtopologies[0].source_topic_regex.push(".*".into());
    assert_eq!(a.send().error_code, ErrorCode::InvalidRequest.code());
    assert_eq!(a.describe().error_code, ErrorCode::GroupIdNotFound.code());

    Instance::of(&broker, "b").joined();
    a.next.topology.insert(topology()).subtopologies[0].state_changelog_topics.clear();
    assert_eq!(
        a.send().error_code,
        ErrorCode::InvalidRequest.code(),
        "it differs from the group's"
    );
}

/// Regression: the coordinator compared such lists pairwise, for so long that the broker reported a
/// failed disk.
#[test]
fn a_topology_that_would_keep_the_coordinator_busy_is_refused() {
    let broker = start(|_| ());
    let changes: [fn(&mut Subtopology); 4] = [
        |subtopology| subtopology.subtopology_id = "0".repeat(30_000).into(),
        |subtopology| subtopology.repartition_sink_topics = vec!["unread".into(); 10_000],
        |subtopology| {
            let wide = TopicInfo { partitions: 50_000, ..internal("wide") };
            subtopology.repartition_source_topics = vec![wide; 5_000];
        },
        |subtopology| {
            subtopology.source_topics = vec!["input".into(); 59_000];
            subtopology.state_changelog_topics = vec![internal("app-changelog"); 59_000];
        },
    ];
    let mut a = Instance::of(&broker, "a");
    for (number, change) in changes.into_iter().enumerate() {
        change(&mut a.next.topology.insert(topology()).subtopologies[0]);
        assert_eq!(a.send().error_code, ErrorCode::StreamsInvalidTopology.code(), "{number}");
    }
}

#[test]
fn a_partition_count_passes_along_the_longest_chain_of_repartitions() {
    let broker = start(|_| ());
    let topic = |number: usize| TopicInfo { name: format!("r{number}").into(), ..internal("") };
    let subtopology = |number: usize| Subtopology {
        subtopology_id: number.to_string().into(),
        source_topics: Vec::from_iter((number == 0).then(|| "input".into())),
        repartition_source_topics: Vec::from_iter(number.checked_sub(1).map(topic)),
        repartition_sink_topics: vec![topic(number).name],
        ..Subtopology::default()
    };
    // The wrong count keeps the broker from creating the others.
    run(&broker, "topic create r998 --partitions 1");
    let mut a = Instance::of(&broker, "a");
    a.next.topology =
        Some(Topology { epoch: 0, subtopologies: (0..1_000).rev().map(subtopology).collect() });
    let statuses = a.send_heartbeat();
    assert!(statuses[0].status_detail.contains("expected 4, found 1"), "{statuses:?}");
}

#[test]
fn a_group_has_no_tasks_until_its_sources_exist_and_match() {
    let broker = start(|_| ());
    let mut a = Instance::of(&broker, "a");
    let subtopology = &mut a.next.topology.insert(topology()).subtopologies[0];
    subtopology.source_topics.push("other".into());
    subtopology
        .copartition_groups
        .push(CopartitionGroup { source_topics: vec![0, 1], ..Default::default() });
    for (status, remedy) in [(1, "create other --partitions 3"), (2, "add-partitions other --to 4")]
    {
        assert_eq!((a.send_heartbeat()[0].status_code, counts(&a)), (status, [0, 0, 0]));
        assert_eq!(a.describe().group_state.as_str(), "NotReady");
        run(&broker, &format!("topic {remedy}"));
    }
    assert_eq!(counts(&a.joined()), [4, 0, 0]);
}

#[test]
fn a_new_group_shortens_its_initial_delay_unless_a_source_is_missing() {
    let broker = start(|properties| {
        _ = properties.set("group.streams.initial.rebalance.delay.ms", "600000")
    });
    let mut a = Instance::of(&broker, "a");
    let delayed = a.send();
    assert_eq!((delayed.heartbeat_interval_ms, delayed.active_tasks), (200, Some(Vec::new())));
    assert!(delayed.status.iter().flatten().any(|it| it.status_code == 5));
    run(&broker, "topic delete input -y");
    assert_eq!(a.send().heartbeat_interval_ms, 5000);
}

#[test]
fn a_member_needs_permissions_for_its_group_and_for_each_topic() {
    let mut address = String::new();
    let broker = start(|properties| address = enable_acls(properties));
    let open = broker.address().to_string();
    operator(&open, &["user", "create", "ada", "--password", "hers"]);
    let allow = |what| run(&broker, &format!("acl create --allow ada --operation {what}"));
    let ada = RawClient::log_in(address.parse().expect("an address"), "ada", "hers");
    let mut a = Instance::new(ada, "a");
    let denied = [ErrorCode::GroupAuthorizationFailed.code(); 2];
    assert_eq!([a.send().error_code, a.describe().error_code], denied);

    Instance::of(&broker, "b").joined();
    run(&broker, "topic delete app-changelog -y");
    allow("read --group app");
    allow("describe --topic input");
    let denied = ErrorCode::TopicAuthorizationFailed.code();
    let hidden = a.describe();
    assert_eq!((a.send().error_code, hidden.error_code), (denied, denied));
    assert!(hidden.members.is_empty() && hidden.topology.is_none(), "{hidden:?}");

    allow("describe --topic app-changelog");
    for _ in 0..2 {
        let statuses = a.send_heartbeat();
        assert!(
            statuses[0].status_detail.contains("app-changelog cannot be created"),
            "{statuses:?}"
        );
    }
    allow("create --topic app-changelog");
    assert_eq!(a.joined().describe().members.len(), 2);
}
