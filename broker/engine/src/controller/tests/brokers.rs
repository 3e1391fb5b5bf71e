//! Tests of registration, sessions and fencing.

use super::*;
use crate::metadata::METADATA_VERSION;
use protocol::ids::LeaderEpoch;

#[test]
fn each_new_process_gets_a_higher_epoch_and_a_repeated_registration_the_same() {
    let mut harness = Harness::with_brokers(&[1]);
    assert_eq!(harness.call(registration(1, false)), Ok(1));
    assert_eq!(harness.call(registration(2, false)), Ok(2));
    assert_eq!(harness.log.len(), 2);
}

#[test]
fn a_second_process_with_the_id_of_a_live_broker_is_rejected_until_its_session_ends() {
    let mut harness = Harness::with_brokers(&[1]);
    let second = || RegisterBroker { incarnation: Uuid::from_u128(99), ..registration(1, false) };
    assert_eq!(code(harness.call(second())), ErrorCode::DuplicateBrokerRegistration);
    harness.later(Duration::from_secs(9));
    assert_eq!(harness.call(second()), Ok(2));
}

#[test]
fn a_single_broker_leads_again_immediately_after_a_restart_in_a_new_epoch() {
    let mut harness = Harness::new(Options { local: Some(NodeId(1)), ..Options::default() });
    harness.call(registration(1, false)).expect("registered");
    harness.create("logs", 3, 1);
    let restarted = RegisterBroker { incarnation: Uuid::from_u128(99), ..registration(1, false) };
    let before = harness.log.len();
    assert_eq!(harness.call(restarted), Ok(2));
    assert_eq!(harness.log.len(), before + 1 + 3, "one for the broker, one per partition");
    for index in 0..3 {
        let partition = harness.partition("logs", index);
        assert_eq!((partition.leader, partition.leader_epoch), (Some(NodeId(1)), LeaderEpoch(1)));
        assert_eq!(*partition.isr, nodes(&[1]));
    }
}

#[test]
fn a_broker_of_another_cluster_is_rejected() {
    let mut harness = Harness::new(Options::default());
    let bootstrap = |wanted: Option<&str>| Bootstrap {
        cluster_id: wanted.map(Arc::from),
        fresh_cluster_id: "generated".into(),
        users: Vec::new(),
    };
    assert_eq!(harness.call(bootstrap(Some("ours"))).as_deref(), Ok("ours"));
    assert_eq!(harness.call(bootstrap(None)).as_deref(), Ok("ours"), "generated once");
    assert_eq!(code(harness.call(bootstrap(Some("theirs")))), ErrorCode::InconsistentClusterId);
    let features = harness.controller.image().features();
    assert_eq!(features.level(METADATA_VERSION), 33, "the level is set from the start");
    let foreign = RegisterBroker { cluster_id: Some("theirs".into()), ..registration(1, false) };
    assert_eq!(code(harness.call(foreign)), ErrorCode::InconsistentClusterId);
    let enabled = KNOWN_FEATURES.iter().filter(|known| !known.is_on_demand());
    assert_eq!(harness.log.len(), 1 + enabled.count());
}

#[test]
fn a_silent_broker_is_fenced_unless_it_is_local_and_never_sent_a_heartbeat() {
    let mut harness = Harness::new(Options { local: Some(NodeId(1)), ..Options::default() });
    harness.call(registration(1, false)).expect("registered");
    harness.call(registration(2, false)).expect("registered");
    let wake = harness.controller.wake_at().expect("the session of broker 2 is tracked");
    assert_eq!(wake, harness.now.instant.after(Duration::from_secs(9)));
    harness.later(Duration::from_millis(8_999));
    harness.tick();
    assert!(harness.controller.image().brokers().is_active(NodeId(2)));
    harness.later(Duration::from_millis(1));
    harness.tick();
    assert!(!harness.controller.image().brokers().is_active(NodeId(2)));
    assert!(harness.controller.image().brokers().is_active(NodeId(1)));
    assert_eq!(harness.controller.wake_at(), None);
}

#[test]
fn a_new_controller_gives_every_broker_a_full_session() {
    let mut harness = Harness::with_brokers(&[1]);
    harness.later(Duration::from_secs(60));
    let image = harness.controller.image().clone();
    harness.controller = Controller::new(image, Arc::default(), Arc::new(AnyConfig));
    harness.tick();
    assert!(harness.controller.image().brokers().is_active(NodeId(1)));
    assert_eq!(
        harness.controller.wake_at(),
        Some(harness.now.instant.after(Duration::from_secs(9)))
    );
}

#[test]
fn the_session_of_the_previous_controller_counts_from_its_last_message() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    let image = harness.controller.image().clone();
    let mut ends_after = |silence| {
        let controller = Controller::new(image.clone(), Arc::default(), Arc::new(AnyConfig));
        let last_contact = harness.now.instant;
        harness.later(Duration::from_secs(silence));
        harness.controller = controller.with_previous_controller(NodeId(1), last_contact);
        harness.tick();
        harness.controller.wake_at().expect("two sessions").since(last_contact).as_secs_f64()
    };
    assert_eq!(ends_after(3), 9.0, "a full session since the last heartbeat");
    assert_eq!(ends_after(8), 12.5, "half a session remains to send a heartbeat");
}

#[test]
fn the_other_brokers_get_three_quarters_of_a_session_to_find_a_new_controller() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    let image = harness.controller.image().clone();
    let controller = Controller::new(image, Arc::default(), Arc::new(AnyConfig));
    harness.controller = controller.with_previous_controller(NodeId(7), harness.now.instant);
    harness.later(Duration::from_secs(60));
    harness.tick();
    let expiry = harness.controller.wake_at().expect("two sessions");
    assert_eq!(expiry.since(harness.now.instant), Duration::from_millis(6_750));
}

#[test]
fn a_fenced_broker_is_unfenced_once_it_has_caught_up() {
    let mut harness = Harness::new(Options::default());
    let epoch = harness.call(registration(1, true)).expect("registered");
    let heartbeat = |caught_up| Heartbeat {
        id: NodeId(1),
        epoch,
        caught_up,
        want_fence: false,
        is_stopping: false,
        want_shut_down: false,
        read_only: false,
    };
    assert!(harness.call(heartbeat(false)).expect("a current epoch").fenced);
    assert!(!harness.call(heartbeat(true)).expect("a current epoch").fenced);
    let stale = Heartbeat { epoch: 0, ..heartbeat(true) };
    assert_eq!(code(harness.call(stale)), ErrorCode::StaleBrokerEpoch);
}

#[test]
fn producer_ids_are_allocated_in_blocks_and_never_twice() {
    let mut harness = Harness::with_brokers(&[1]);
    let request = AllocateProducerIds { broker: NodeId(1), broker_epoch: 1 };
    let blocks: Vec<i64> =
        (0..3).map(|_| harness.call(request).expect("a current epoch").first.get()).collect();
    assert!(blocks[0] >= 1 << 40, "the first id is above Kafka's: {blocks:?}");
    assert_eq!(blocks, [0, 1_000, 2_000].map(|distance| blocks[0] + distance));
    let stale = AllocateProducerIds { broker_epoch: 7, ..request };
    assert_eq!(code(harness.call(stale)), ErrorCode::StaleBrokerEpoch);
}

#[test]
fn an_unregistered_broker_leads_no_partitions() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    harness.create("logs", 4, 2);
    assert_eq!(harness.call(UnregisterBroker { id: NodeId(1) }), Ok(()));
    for index in 0..4 {
        assert_eq!(harness.partition("logs", index).leader, Some(NodeId(2)));
    }
    let unknown = harness.call(UnregisterBroker { id: NodeId(1) });
    assert_eq!(code(unknown), ErrorCode::BrokerIdNotRegistered);
}

#[test]
fn lowering_a_feature_requires_an_explicit_downgrade() {
    let known = KnownFeature { name: "group.version".into(), levels: 0..=2 };
    let mut harness = Harness::new(Options { features: vec![known], ..Options::default() });
    let update = |name: &str, level, allow_downgrade| {
        let update = FeatureUpdate { name: name.into(), level, allow_downgrade };
        UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() }
    };
    assert_eq!(harness.call(update("group.version", 2, false)), Ok(()));
    let refused = harness.call(update("group.version", 1, false));
    assert_eq!(code(refused), ErrorCode::InvalidUpdateVersion);
    assert_eq!(harness.call(update("group.version", 1, true)), Ok(()));
    let refused = harness.call(update("group.version", 2, true));
    assert_eq!(code(refused), ErrorCode::InvalidUpdateVersion, "this is not a downgrade");
    assert_eq!(harness.call(update("group.version", 0, true)), Ok(()));
    assert_eq!(harness.controller.image().features().level("group.version"), 0);
    assert_eq!(harness.controller.image().features().iter().count(), 0);
}

#[test]
fn an_unsupported_feature_level_is_never_finalized() {
    let mut harness = Harness::new(Options::default());
    for (name, level) in [(METADATA_VERSION, 34), (METADATA_VERSION, 0), ("x.version", 1)] {
        let update = FeatureUpdate { name: name.into(), level, allow_downgrade: true };
        let update =
            UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() };
        assert_eq!(code(harness.call(update)), ErrorCode::InvalidUpdateVersion);
    }
    let without = FeatureUpdate { name: "x.version".into(), level: 0, allow_downgrade: true };
    let without =
        UpdateFeatures { updates: vec![without], validate_only: false, known: Vec::new() };
    assert_eq!(harness.call(without), Ok(()), "the feature is already off");
    assert!(harness.log.is_empty());
}

#[test]
fn if_one_node_does_not_support_a_feature_none_of_the_requested_features_change() {
    let known = |last| KnownFeature { name: "group.version".into(), levels: 0..=last };
    let mut harness = Harness::new(Options { features: vec![known(2)], ..Options::default() });
    let update =
        |level| FeatureUpdate { name: "group.version".into(), level, allow_downgrade: false };
    let mut request = UpdateFeatures {
        updates: vec![update(1), update(2)],
        validate_only: false,
        known: vec![(NodeId(1), vec![known(2)]), (NodeId(7), vec![known(1)])],
    };
    let refusal = harness.call(request.clone()).expect_err("node 7 is older");
    let reason = "feature group.version cannot be set to level 2: node 7 supports levels 0 to 1";
    assert_eq!(refusal.message, reason);
    assert!(harness.log.is_empty(), "either all features change or none");
    request.known[1].1 = vec![known(2)];
    assert_eq!(harness.call(request), Ok(()));
}

#[test]
fn a_new_controller_completes_a_half_written_change() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    harness.create("logs", 4, 2);
    let before = harness.log.len();
    harness.call(UnregisterBroker { id: NodeId(1) }).expect("it is registered");
    // The entry with the broker's removal was committed, but not those with the changes of its
    // partitions.
    let half = Image::default().apply(&harness.log[..=before]);
    assert!(half.check().is_err(), "a partition has an unregistered leader");
    harness.controller = harness.controller.restart_from(half);
    harness.tick();
    assert_eq!(harness.controller.image().check(), Ok(()));
    assert!((0..4).all(|index| harness.partition("logs", index).leader == Some(NodeId(2))));
}

#[test]
fn a_broker_stops_leading_while_a_majority_of_the_others_cannot_reach_it() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let leads_after = |harness: &mut Harness, reports: &[(i32, i64)]| {
        for &(id, epoch) in reports {
            harness.call(BrokersUnreachable { id: NodeId(id), brokers: vec![(NodeId(1), epoch)] });
        }
        let id = NodeId(1);
        let want_fence = false;
        let want_shut_down = false;
        let read_only = false;
        let heartbeat = Heartbeat {
            id,
            epoch: 1,
            caught_up: true,
            want_fence,
            is_stopping: false,
            want_shut_down,
            read_only,
        };
        harness.call(heartbeat).expect("a current epoch");
        harness.controller.image().brokers().get(id).expect("it is registered").is_writable()
    };
    assert!(leads_after(&mut harness, &[(2, 1)]), "broker 2 may be at fault");
    assert!(leads_after(&mut harness, &[(3, 0), (9, 1)]), "an old epoch, and an unknown broker");
    assert!(!leads_after(&mut harness, &[(3, 1)]));
    harness.later(Duration::from_secs(14));
    assert!(leads_after(&mut harness, &[]), "the reports have expired");
    harness
        .call(BrokersUnreachable { id: NodeId(2), brokers: vec![(NodeId(1), 1), (NodeId(3), 3)] });
    assert!(leads_after(&mut harness, &[(3, 1)]), "broker 2 reaches no broker, so it is ignored");

    assert!(!leads_after(&mut harness, &[(2, 1), (3, 1)]));
    harness.call(BrokerGone { id: NodeId(3), epoch: 3 }).expect("a current epoch");
    assert!(
        !leads_after(&mut harness, &[(2, 1)]),
        "the loss of a reporting broker changes nothing"
    );
}

/// Regression: a broker that could not write kept its leaderships, and producers waited until
/// someone freed space.
#[test]
fn a_broker_that_cannot_write_leads_only_partitions_without_other_in_sync_replicas() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    for (name, replicas) in [("logs", nodes(&[1, 2])), ("single", nodes(&[1]))] {
        let mut topic = harness.new_topic(name, -1, -1);
        topic.assignments = vec![(PartitionIndex(0), replicas)];
        harness.create_one(topic).expect("created");
    }
    let heartbeat = |read_only| Heartbeat {
        id: NodeId(1),
        epoch: 1,
        caught_up: true,
        want_fence: false,
        is_stopping: false,
        want_shut_down: false,
        read_only,
    };
    assert!(!harness.call(heartbeat(true)).expect("a current epoch").fenced);
    assert_eq!(harness.partition("logs", 0).leader, Some(NodeId(1)), "it has to hand over");
    harness.hand_over("logs");
    harness.shrink_isrs();
    let leader_and_isr = |topic| {
        let partition = harness.partition(topic, 0);
        (partition.leader, partition.isr.to_vec())
    };
    assert_eq!(leader_and_isr("logs"), (Some(NodeId(2)), nodes(&[2])));
    assert_eq!(leader_and_isr("single"), (Some(NodeId(1)), nodes(&[1])), "it can still be read");
    harness.create("new", 2, 2);
    assert!((0..2).all(|index| !harness.partition("new", index).replicas.contains(&NodeId(1))));

    let join = |harness: &mut Harness| {
        let partition = harness.partition("logs", 0);
        let change = IsrChange {
            topic_id: harness.controller.image().topic("logs").expect("it exists").id,
            partition: PartitionIndex(0),
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: nodes(&[2, 1]),
            joining: vec![(NodeId(1), 1)],
        };
        let request =
            AlterPartition { broker: NodeId(2), broker_epoch: 2, partitions: vec![change] };
        harness.call(request).expect("a current epoch").remove(0).map(|state| state.isr.to_vec())
    };
    assert_eq!(code(join(&mut harness)), ErrorCode::IneligibleReplica);
    harness.call(heartbeat(false)).expect("a current epoch");
    assert_eq!(join(&mut harness), Ok(nodes(&[2, 1])));
}

#[test]
fn partitions_of_a_failed_disk_are_led_by_another_in_sync_replica() {
    let mut harness = Harness::with_brokers(&[1, 2]);
    harness.create("both", 2, 2);
    let topic = harness.controller.image().topic("both").expect("it exists").id;
    let partitions =
        (0..3).map(|index| ((topic, PartitionIndex(index)), Condition::Failed)).collect();
    let failed =
        ReplicaConditions { id: NodeId(1), epoch: 1, partitions, stalled_leaders: Vec::new() };
    for _again in 0..2 {
        assert_eq!(harness.call(failed.clone()), Ok(()));
        for index in 0..2 {
            let partition = harness.partition("both", index);
            assert_eq!((partition.leader, &*partition.isr), (Some(NodeId(2)), &nodes(&[2])[..]));
        }
    }
    let other = ReplicaConditions { id: NodeId(2), epoch: 2, ..failed };
    assert_eq!(harness.call(other.clone()), Ok(()));
    assert_eq!(harness.partition("both", 0).leader, None, "no other replica is complete");
    assert_eq!(harness.call(ReplicaConditions { partitions: Vec::new(), ..other }), Ok(()));
    assert_eq!(harness.partition("both", 0).leader, Some(NodeId(2)), "its disk works again");
}
