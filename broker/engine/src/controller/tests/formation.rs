//! The default replication factor, while a cluster forms and afterwards.

use protocol::ids::TopicName;

use super::*;
use crate::metadata::ConfigResource;

fn cluster(voters: &[i32], options: Options) -> Harness {
    let mut harness = Harness::new(Options { configured_controllers: voters.len(), ..options });
    harness.controller.set_voters(nodes(voters));
    harness
}

fn join(harness: &mut Harness, id: i32) {
    harness.call(registration(id, true)).expect("registered");
    let heartbeat = harness.heartbeat(id);
    harness.call(heartbeat).expect("unfenced");
}

fn factor(harness: &mut Harness, name: &str, requested: i16) -> Result<i16, ErrorCode> {
    let topic = harness.new_topic(name, 1, requested);
    harness.create_one(topic).map(|created| created.replication_factor).map_err(|error| error.code)
}

#[test]
fn the_default_factor_is_the_number_of_brokers_up_to_three() {
    for (count, expected) in [(1, 1), (2, 2), (3, 3), (5, 3)] {
        let ids = Vec::from_iter(1..=count);
        let mut harness = cluster(&ids, Options::default());
        for id in ids {
            join(&mut harness, id);
        }
        assert_eq!(factor(&mut harness, "logs", -1), Ok(expected));
    }
}

#[test]
fn a_fenced_broker_counts_for_the_default_factor() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    let Heartbeat { id, epoch, .. } = harness.heartbeat(3);
    harness.call(BrokerGone { id, epoch }).expect("fenced");
    assert_eq!(factor(&mut harness, "logs", -1), Ok(3));
}

#[test]
fn a_topic_waits_for_a_voter_however_late_it_is() {
    let mut harness = cluster(&[1, 2, 3], Options::default());
    join(&mut harness, 1);
    join(&mut harness, 2);
    assert_eq!(factor(&mut harness, "chosen", 2), Ok(2));
    harness.later(Duration::from_secs(3_600));
    assert_eq!(factor(&mut harness, "logs", -1), Err(STILL_FORMING));
    assert_eq!(factor(&mut harness, TopicName::CONSUMER_OFFSETS, 3), Err(STILL_FORMING));
    join(&mut harness, 3);
    assert_eq!(factor(&mut harness, "logs", -1), Ok(3));
}

#[test]
fn the_first_voter_waits_for_the_controllers_that_its_configuration_lists() {
    let mut harness = cluster(&[1, 2, 3], Options::default());
    harness.controller.set_voters(nodes(&[1]));
    join(&mut harness, 1);
    assert_eq!(factor(&mut harness, "chosen", 1), Ok(1));
    assert_eq!(factor(&mut harness, "logs", -1), Err(STILL_FORMING));
}

#[test]
fn a_configured_factor_does_not_wait() {
    let options = Options { replication_factor_default: Some(1), ..Options::default() };
    let mut harness = cluster(&[1, 2, 3], options);
    join(&mut harness, 1);
    assert_eq!(factor(&mut harness, "logs", -1), Ok(1));
}

#[test]
fn separate_controllers_wait_a_session_timeout_for_the_next_broker() {
    let mut harness = cluster(&[7, 8, 9], Options::default());
    for id in [7, 8] {
        harness.call(ControllerOnly { id: NodeId(id) });
    }
    join(&mut harness, 1);
    harness.later(Duration::from_secs(8));
    join(&mut harness, 2);
    harness.later(Duration::from_secs(8));
    assert_eq!(factor(&mut harness, "logs", -1), Err(STILL_FORMING));
    harness.later(Duration::from_secs(1));
    assert_eq!(factor(&mut harness, "logs", -1), Ok(2), "although controller 9 is down");
}

#[test]
fn a_cluster_that_has_lost_a_broker_does_not_form_again() {
    let mut harness = cluster(&[1, 2, 3], Options::default());
    for id in 1..=3 {
        join(&mut harness, id);
    }
    assert_eq!(factor(&mut harness, "old", -1), Ok(3));
    harness.call(UnregisterBroker { id: NodeId(3) }).expect("removed");
    harness.controller = harness.controller.restart_from(harness.controller.image().clone());
    harness.controller.set_voters(nodes(&[1, 2, 3]));
    assert_eq!(factor(&mut harness, "new", -1), Ok(2));
}

#[test]
fn the_minimum_of_a_system_topic_grows_with_its_replicas() {
    let options = Options { transactions_replication_factor: 3, ..Options::default() };
    let mut harness = cluster(&[1], options);
    join(&mut harness, 1);
    let mut topic = harness.new_topic(TopicName::TRANSACTION_STATE, 1, 1);
    topic.configs = vec![("min.insync.replicas".into(), Some("1".into()))];
    let name = harness.create_one(topic).expect("created").name;
    join(&mut harness, 2);
    join(&mut harness, 3);
    let configs = harness.controller.image().configs();
    let stored = configs.value(&ConfigResource::topic(&name), "min.insync.replicas");
    assert_eq!(stored.map(|value| &**value), Some("2"));
    assert_eq!(harness.partition(&name, 0).replicas.len(), 3);
}
