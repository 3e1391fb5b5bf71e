//! Tests of planning. Each case gives the state of a broker, an image, and the expected actions.

use proptest::prelude::*;
use protocol::ids::TopicId;
use uuid::Uuid;

use super::*;
use crate::metadata::{
    ConfigRecord, LeaderChange, PartitionChangeRecord, PartitionRecord, Reassignment, Record,
    RemoveTopicRecord, TopicRecord,
};

const ME: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);

fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("a valid topic name")
}

fn id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(number))
}

fn topic(number: u128, topic: &str) -> Record {
    TopicRecord { id: id(number), name: name(topic) }.into()
}

fn partition(number: u128, index: i32, replicas: &[NodeId], leader: Option<NodeId>) -> Record {
    let new = PartitionRecord::new(id(number), PartitionIndex(index), replicas, replicas);
    PartitionRecord { leader, leader_epoch: LeaderEpoch(5), partition_epoch: 7, ..new }.into()
}

fn lead(number: u128, index: i32, leader: Option<NodeId>, epoch: i32) -> Record {
    let record = PartitionChangeRecord {
        topic_id: id(number),
        partition: PartitionIndex(index),
        replicas: None,
        isr: None,
        leader: Some(LeaderChange { leader, epoch: LeaderEpoch(epoch) }),
        partition_epoch: 8,
        eligible: None,
        reassignment: Reassignment::none(),
    };
    record.into()
}

fn config(resource: ConfigResource, key: &str, value: &str) -> Record {
    ConfigRecord { resource, key: key.into(), value: Some(value.into()) }.into()
}

fn image(records: &[Record]) -> Image {
    Image::default().apply(records)
}

/// Carries out an action, as an executor would.
fn carry_out(local: &mut Local, action: &Action) {
    let (existing, role) = match action {
        Action::UnloadCoordinator { kind, partition } => {
            local.coordinators.remove(&(*kind, *partition));
            return;
        }
        Action::LoadCoordinator { kind, partition, epoch } => {
            local.coordinators.insert((*kind, *partition), *epoch);
            return;
        }
        Action::ConfigureBroker { all, own } => {
            local.all_brokers_config = all.clone();
            local.broker_config = own.clone();
            return;
        }
        Action::Configure { topic, values } => {
            local.topics.entry(topic.clone()).or_default().config = values.clone();
            return;
        }
        Action::Delete { partition, topic_id } | Action::SetAside { partition, topic_id } => {
            let topic = local.topics.get_mut(&partition.topic).expect("it exists");
            let removed = topic.partitions.remove(&partition.partition).expect("it exists");
            assert_eq!(removed.topic_id, *topic_id);
            if topic.partitions.is_empty() {
                local.topics.remove(&partition.topic);
            }
            return;
        }
        Action::Create { partition, topic_id } => {
            let topic = local.topics.entry(partition.topic.clone()).or_default();
            let role = Role::Idle { epoch: LeaderEpoch::NONE };
            let made = LocalPartition { topic_id: *topic_id, role, origin: Origin::Assigned };
            assert_eq!(topic.partitions.insert(partition.partition, made), None, "{partition}");
            return;
        }
        Action::Suspend { partition, epoch } => (partition, Role::Idle { epoch: *epoch }),
        Action::Follow { partition, leader, epoch } => {
            (partition, Role::Follower { leader: *leader, epoch: *epoch })
        }
        Action::Lead { partition, leadership: Leadership { epoch, partition_epoch, .. } } => {
            (partition, Role::Leader { epoch: *epoch, partition_epoch: *partition_epoch })
        }
    };
    let topic = local.topics.get_mut(&existing.topic).expect("logs are created before roles");
    let existing =
        topic.partitions.get_mut(&existing.partition).expect("logs are created before roles");
    (existing.role, existing.origin) = (role, Origin::Assigned);
}

/// Makes a plan, carries it out, and returns it as text.
fn reconcile(local: &mut Local, image: &Image) -> Vec<String> {
    let actions = plan(ME, local, image);
    for action in actions.iter() {
        carry_out(local, action);
    }
    assert_eq!(plan(ME, local, image), [], "the plan after that must be empty");
    actions.iter().map(line).collect()
}

fn line(action: &Action) -> String {
    match action {
        Action::UnloadCoordinator { kind, partition } => format!("unload {kind:?} {partition}"),
        Action::LoadCoordinator { kind, partition, epoch } => {
            format!("load {kind:?} {partition} epoch {epoch}")
        }
        Action::Delete { partition, .. } => format!("delete {partition}"),
        Action::SetAside { partition, .. } => format!("set aside {partition}"),
        Action::ConfigureBroker { all, own } => format!("configure broker {all:?} {own:?}"),
        Action::Configure { topic, values } => format!("configure {topic} {values:?}"),
        Action::Create { partition, .. } => format!("create {partition}"),
        Action::Suspend { partition, epoch } => format!("suspend {partition} epoch {epoch}"),
        Action::Follow { partition, leader, epoch } => {
            format!("follow {partition} leader {leader} epoch {epoch}")
        }
        Action::Lead { partition, leadership } => {
            format!("lead {partition} epoch {} isr {:?}", leadership.epoch, leadership.in_sync)
        }
    }
}

fn add_found_partition(local: &mut Local, topic: &str, index: i32, number: u128) {
    let role = Role::Idle { epoch: LeaderEpoch::NONE };
    let existing = LocalPartition { topic_id: id(number), role, origin: Origin::Found };
    let topic = local.topics.entry(name(topic)).or_default();
    topic.partitions.insert(PartitionIndex(index), existing);
}

#[test]
fn a_new_topic_is_created_and_configured_and_its_partitions_are_led_or_followed() {
    let resource = ConfigResource::topic(&name("logs"));
    let image = image(&[
        topic(1, "logs"),
        config(resource, "retention.ms", "1000"),
        partition(1, 0, &[ME], Some(ME)),
        partition(1, 1, &[OTHER, ME], Some(OTHER)),
        partition(1, 2, &[OTHER], Some(OTHER)),
        partition(1, 3, &[ME, OTHER], None),
    ]);
    let expected = [
        r#"configure logs {"retention.ms": "1000"}"#,
        "create logs-0",
        "create logs-1",
        "create logs-3",
        "suspend logs-3 epoch 5",
        "follow logs-1 leader 2 epoch 5",
        "lead logs-0 epoch 5 isr [NodeId(1)]",
    ];
    assert_eq!(reconcile(&mut Local::default(), &image), expected);
}

#[test]
fn a_partition_follows_each_change_of_its_leader() {
    let mut local = Local::default();
    let both = [ME, OTHER];
    let first = image(&[topic(1, "logs"), partition(1, 0, &both, Some(ME))]);
    reconcile(&mut local, &first);
    let moved = first.apply(&[lead(1, 0, Some(OTHER), 6)]);
    assert_eq!(reconcile(&mut local, &moved), ["follow logs-0 leader 2 epoch 6"]);
    let leaderless = moved.apply(&[lead(1, 0, None, 7)]);
    assert_eq!(reconcile(&mut local, &leaderless), ["suspend logs-0 epoch 7"]);
    let back = leaderless.apply(&[lead(1, 0, Some(ME), 8)]);
    assert_eq!(reconcile(&mut local, &back), ["lead logs-0 epoch 8 isr [NodeId(1), NodeId(2)]"]);
}

#[test]
fn the_old_partitions_of_a_recreated_topic_are_deleted_first() {
    let mut local = Local::default();
    let resource = ConfigResource::topic(&name("logs"));
    let first = image(&[
        topic(1, "logs"),
        config(resource, "retention.ms", "1"),
        partition(1, 0, &[ME], Some(ME)),
    ]);
    reconcile(&mut local, &first);
    let again = first.apply(&[
        RemoveTopicRecord { id: id(1) }.into(),
        topic(2, "logs"),
        config(ConfigResource::topic(&name("logs")), "retention.ms", "1"),
        partition(2, 0, &[ME], Some(ME)),
    ]);
    let expected = [
        "delete logs-0",
        r#"configure logs {"retention.ms": "1"}"#,
        "create logs-0",
        "lead logs-0 epoch 5 isr [NodeId(1)]",
    ];
    assert_eq!(reconcile(&mut local, &again), expected);
    let gone = again.apply(&[RemoveTopicRecord { id: id(2) }.into()]);
    assert_eq!(reconcile(&mut local, &gone), ["delete logs-0"]);
}

#[test]
fn partitions_found_at_startup_are_used_or_set_aside_but_never_deleted() {
    let mut local = Local::default();
    add_found_partition(&mut local, "logs", 0, 1);
    add_found_partition(&mut local, "logs", 1, 99);
    add_found_partition(&mut local, "unknown", 0, 7);
    let image = image(&[
        topic(1, "logs"),
        partition(1, 0, &[ME], Some(ME)),
        partition(1, 1, &[ME], Some(ME)),
    ]);
    let expected = [
        "set aside logs-1",
        "set aside unknown-0",
        "create logs-1",
        "lead logs-0 epoch 5 isr [NodeId(1)]",
        "lead logs-1 epoch 5 isr [NodeId(1)]",
    ];
    assert_eq!(reconcile(&mut local, &image), expected);
}

#[test]
fn coordinators_follow_the_leadership_of_their_partitions() {
    let mut local = Local::default();
    let offsets = TopicName::CONSUMER_OFFSETS;
    let both = [ME, OTHER];
    let first = image(&[
        topic(1, offsets),
        partition(1, 0, &both, Some(ME)),
        partition(1, 1, &both, Some(OTHER)),
    ]);
    let planned = reconcile(&mut local, &first);
    assert_eq!(planned.last().map(String::as_str), Some("load Group 0 epoch 5"));
    let swapped = first.apply(&[lead(1, 0, Some(OTHER), 6), lead(1, 1, Some(ME), 6)]);
    let expected = [
        "unload Group 0",
        "follow __consumer_offsets-0 leader 2 epoch 6",
        "lead __consumer_offsets-1 epoch 6 isr [NodeId(1), NodeId(2)]",
        "load Group 1 epoch 6",
    ];
    assert_eq!(reconcile(&mut local, &swapped), expected);
    let reelected = swapped.apply(&[lead(1, 1, Some(ME), 7)]);
    let expected = [
        "unload Group 1",
        "lead __consumer_offsets-1 epoch 7 isr [NodeId(1), NodeId(2)]",
        "load Group 1 epoch 7",
    ];
    assert_eq!(reconcile(&mut local, &reelected), expected);
}

#[test]
fn only_configurations_that_affect_this_broker_are_applied() {
    let mut local = Local::default();
    let first = image(&[
        topic(1, "logs"),
        partition(1, 0, &[ME], Some(ME)),
        topic(2, "theirs"),
        partition(2, 0, &[OTHER], Some(OTHER)),
    ]);
    reconcile(&mut local, &first);
    let next = first.apply(&[
        config(ConfigResource::topic(&name("logs")), "retention.ms", "1"),
        config(ConfigResource::topic(&name("theirs")), "retention.ms", "1"),
        config(ConfigResource::all_brokers(), "log.retention.ms", "2"),
        config(ConfigResource::broker(ME), "log.retention.ms", "3"),
        config(ConfigResource::broker(OTHER), "log.retention.ms", "4"),
    ]);
    let expected = [
        r#"configure broker {"log.retention.ms": "2"} {"log.retention.ms": "3"}"#,
        r#"configure logs {"retention.ms": "1"}"#,
    ];
    assert_eq!(reconcile(&mut local, &next), expected);
}

/// A step in the life of a cluster: its kind, the number of a topic, and a flag.
fn step() -> impl Strategy<Value = (u8, u8, bool)> {
    (0u8..5, 0u8..4, any::<bool>())
}

/// Returns the records of a step, if `image` allows it.
fn records(image: &Image, nth: usize, (kind, number, flag): (u8, u8, bool)) -> Vec<Record> {
    let topic_name = format!("t{number}");
    let existing = image.topic(&topic_name).map(|topic| topic.id);
    let leader = Some(if flag { ME } else { OTHER });
    match (kind, existing) {
        (0, None) => {
            let fresh = nth as u128 + 1_000;
            vec![topic(fresh, &topic_name), partition(fresh, 0, &[ME, OTHER], leader)]
        }
        (1, Some(existing)) => vec![RemoveTopicRecord { id: existing }.into()],
        (2, Some(existing)) => vec![lead(existing.0.as_u128(), 0, leader, 6 + nth as i32)],
        (3, Some(_)) => {
            vec![config(ConfigResource::topic(&name(&topic_name)), "k", &nth.to_string())]
        }
        (4, _) => vec![config(ConfigResource::broker(ME), "k", &nth.to_string())],
        _ => vec![],
    }
}

proptest! {
    #[test]
    fn a_plan_from_a_diff_equals_the_full_plan_and_reaches_the_image(
        steps in prop::collection::vec(step(), 1..40),
        every in 1usize..5,
    ) {
        let mut local = Local::default();
        let mut before = Image::default();
        let mut image = Image::default();
        for (nth, step) in steps.into_iter().enumerate() {
            image = image.apply(&records(&image, nth, step));
            if nth % every == 0 {
                let changed = plan_changed(ME, &local, &image, &Diff::between(&before, &image));
                prop_assert_eq!(&changed, &plan(ME, &local, &image));
                for action in changed.iter() {
carry_out(&mut local, action);
}
                prop_assert_eq!(plan(ME, &local, &image), vec![]);
                before = image.clone();
            }
        }
    }
}
