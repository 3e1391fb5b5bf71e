//! The controller has the state machine properties, and its state is the same when it is rebuilt
//! from the encoded log or from a snapshot.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use protocol::ConfigOperation;
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use sapwood_engine::controller::*;
use sapwood_engine::machine::Ticket;
use sapwood_engine::metadata::backup::Backup;
use sapwood_engine::metadata::{ConfigResource, Image, KnownFeature, MetadataVersion, framing};
use uuid::Uuid;

use super::{Step, Subject, TestHost, check_all_properties, run_steps};

/// A feature with three levels. A restore refuses a backup with an unknown one.
const FEATURE: &str = "transaction.version";

/// The controller with short sessions, starting with an empty cluster.
struct Controllers;

impl Subject for Controllers {
    type Machine = Controller;
    type HardState = Image;

    fn fresh(&self) -> Controller {
        let options = Options {
            session_timeout: Duration::from_secs(9),
            features: vec![KnownFeature { name: FEATURE.into(), levels: 0..=2 }],
            ..Options::default()
        };
        Controller::new(Image::default(), Arc::new(options), Arc::new(AnyConfig))
    }

    fn hard(&self, machine: &Controller) -> Image {
        machine.image().clone()
    }

    fn tick(&self) -> Option<Input> {
        Some(Input::Tick)
    }

    /// Checks nothing: this runs after each record, but the state is only consistent after all
    /// records of a decision are applied.
    fn check(&self, _: &Controller) -> Result<(), String> {
        Ok(())
    }
}

fn registration(id: i32, fenced: bool) -> RegisterBroker {
    RegisterBroker {
        id: NodeId(id),
        cluster_id: None,
        incarnation: Uuid::nil(),
        log_dirs: Vec::new(),
        endpoints: Vec::new(),
        rack: None,
        fenced,
    }
}

/// One of several possible ids for a topic of this name.
fn id_of(name: u8, number: u8) -> TopicId {
    TopicId(Uuid::from_u128(u128::from(name) * 16 + u128::from(number)))
}

/// A request. The numbers are small, so that requests refer to the same things.
fn request() -> impl Strategy<Value = Request> {
    let topic = |number: u8| format!("t{number}");
    prop_oneof![
        4 => (0u8..6, 1i32..4, 1i16..3, 0u8..8).prop_map(move |(number, partitions, copies, id)| {
            let topic = NewTopic {
                name: topic(number),
                id: id_of(number, id),
                partitions,
                replication_factor: copies,
                assignments: vec![],
                configs: vec![("k".into(), Some("v".into()))],
            };
            CreateTopics { topics: vec![topic], validate_only: id % 7 == 0 }.into()
        }),
        2 => (0u8..6).prop_map(move |number| {
            DeleteTopics { topics: vec![TopicRef::Name(topic(number))] }.into()
        }),
        2 => (0u8..6, 1i32..8).prop_map(move |(number, count)| {
            let more = MorePartitions { name: topic(number), count, assignments: None };
            CreatePartitions { topics: vec![more], validate_only: false }.into()
        }),
        3 => (1i32..4, any::<u8>(), any::<bool>()).prop_map(|(id, incarnation, fenced)| {
            let incarnation = Uuid::from_u128(u128::from(incarnation % 3));
            RegisterBroker { incarnation, ..registration(id, fenced) }.into()
        }),
        3 => (1i32..4, 1i64..8, any::<[bool; 4]>()).prop_map(|(id, epoch, [caught_up, want_fence, stop, read_only])| {
            let want_shut_down = stop && want_fence;
            Heartbeat { id: NodeId(id), epoch, caught_up, want_fence, is_stopping: stop, want_shut_down, read_only }.into()
        }),
        1 => (1i32..4, 1i64..8, 0u8..6, 0u8..8).prop_map(|(id, epoch, number, topic)| {
            let topic = id_of(number, topic);
            let partitions = (0..3).map(|index| ((topic, PartitionIndex(index)), Condition::Failed)).collect();
            ReplicaConditions { id: NodeId(id), epoch, partitions, stalled_leaders: Vec::new() }.into()
        }),
        1 => (1i32..4, 1i64..8, 1i32..4).prop_map(|(id, epoch, leader)| {
            let stalled_leaders = (1..8).map(|epoch| (NodeId(leader), epoch)).collect();
            ReplicaConditions { id: NodeId(id), epoch, partitions: Vec::new(), stalled_leaders }.into()
        }),
        3 => (1i32..4, 1i64..8, 0u8..6, 1i32..4).prop_map(|(id, epoch, number, caught_up)| {
            let mut partitions = Vec::new();
            for topic_id in (0..8).map(|topic| id_of(number, topic)) {
                for partition_epoch in 0..4 {
                    let caught_up = vec![NodeId(caught_up)];
                    partitions.push(SealedPartition { topic_id, partition: PartitionIndex(0), partition_epoch, caught_up });
                }
            }
            CompleteHandovers { id: NodeId(id), epoch, partitions }.into()
        }),
        1 => (1i32..4).prop_map(|id| UnregisterBroker { id: NodeId(id) }.into()),
        1 => (1i32..4, 1i64..8).prop_map(|(id, broker_epoch)| {
            AllocateProducerIds { broker: NodeId(id), broker_epoch }.into()
        }),
        1 => Just(ElectLeaders { partitions: None }.into()),
        1 => (0u8..6, 0i32..3).prop_map(move |(number, index)| {
            let election = UncleanElection {
                topic: topic(number),
                partition: PartitionIndex(index),
                replicas: (1..4).map(NodeId).collect(),
            };
            UncleanElections { partitions: vec![election], only_if_enabled: false }.into()
        }),
        2 => (0u8..6, 0i8..4, 0u8..3).prop_map(move |(number, operation, value)| {
            let resource = ConfigResource { kind: sapwood_engine::metadata::ResourceKind::Topic, name: topic(number).into() };
            let operation = ConfigOperation::from_code(operation).expect("0 to 3 are operations");
            let change = ConfigChange { key: "list".into(), operation, value: Some(value.to_string().into()) };
            IncrementalAlterConfigs { resources: vec![(resource, vec![change])], validate_only: false }.into()
        }),
        1 => (0i16..3, any::<bool>()).prop_map(|(level, allow_downgrade)| {
            let update = FeatureUpdate { name: FEATURE.into(), level, allow_downgrade };
            UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() }.into()
        }),
    ]
}

fn steps() -> impl Strategy<Value = Vec<Step<Input>>> {
    let step = (0u64..4_000, request()).prop_map(|(wait, request)| Step {
        wait: Duration::from_millis(wait),
        input: Input::Request(Ticket(0), request),
    });
    proptest::collection::vec(step, 0..60)
}

proptest! {
    #[test]
    fn the_controller_has_the_four_properties(steps in steps()) {
        prop_assert_eq!(check_all_properties(&Controllers, &steps), Ok(()));
    }

    #[test]
    fn every_request_leaves_a_valid_image(steps in steps()) {
        let mut host = TestHost::new(&Controllers);
        for step in &steps {
            prop_assert_eq!(host.step(step), Ok(()));
            prop_assert_eq!(host.machine.image().check(), Ok(()));
        }
    }

    #[test]
    fn encoded_logs_and_snapshots_restore_the_same_image(steps in steps()) {
        let host = run_steps(&Controllers, &steps).expect("the properties hold");
        let image = host.machine.image();
        let mut bytes = Vec::new();
        framing::encode(&host.log, MetadataVersion::FIRST, &mut bytes);
        let decoded = framing::decode(&bytes).expect("encoded records decode");
        prop_assert_eq!(&decoded, &host.log);
        let snapshot = image.to_records();
        let backup = Backup { records: snapshot.clone(), ..Backup::default() };
        prop_assert_eq!(backup.check(), Ok(()), "a restore must accept every image");
        prop_assert!(snapshot.len() <= host.log.len());
        prop_assert_eq!(&Image::default().apply(&snapshot), image);
    }
}
