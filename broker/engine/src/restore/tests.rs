use std::sync::Arc;
use std::time::Duration;

use protocol::coordinator::queues::{ShareGroupValue, SharePartitionsValue, ShareSnapshotValue};
use protocol::ids::{ProducerId, TimestampMs};
use protocol::link::{LinkSpec, LinkState};
use protocol::messages::share::NamedPartitions;
use protocol::messages::share_state::{EpochStart, StateBatch};
use storage::remote::{EpochRange, EpochRangeId, RemoteLog, RemoteUpdate};

use super::*;
use crate::controller::{self, AnyConfig, Controller, Options, RegisterBroker};
use crate::group::backup::Owners;
use crate::group::records::CommittedOffset;
use crate::group::roster::Entry;
use crate::group::share::{Share, ShareHeartbeat};
use crate::group::{Caller, GroupConfig, GroupId, MemberId};
use crate::machine::{Effects, Machine, Now, Producer, Ticket};
use crate::metadata::backup::{Backup, Coverage, LogBackup};
use crate::metadata::{
    BrokerRecord, ClusterRecord, ConfigRecord, ConfigResource, Link, LinkRecord, LinkedTopic,
    LinkedTopicRecord, PartitionRecord, ProducerIdsRecord, Record, TopicRecord, Trash, TrashState,
    TrashStateRecord, TrashTopicRecord,
};

/// Both topics are named `logs`.
const DELETED: TopicId = TopicId(Uuid::from_u128(1));
const LOGS: TopicId = TopicId(Uuid::from_u128(2));
const DELETED_AT: i64 = 1_000;
const FIRST: PartitionIndex = PartitionIndex(0);
const END: Offset = Offset(90);
const NEXT_PRODUCER: ProducerId = ProducerId(1 << 41);

fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("a valid name")
}

fn name() -> BackupName {
    let series = Uuid::from_u128(9);
    let kind = BackupKind::Consistent;
    BackupName {
        backup_generation: 7,
        series,
        time: TimestampMs(2_000),
        kind,
        cluster_id: "old".into(),
    }
}

fn to(brokers: &[i32]) -> Destination {
    let brokers = brokers.iter().map(|id| (NodeId(*id), None)).collect();
    Destination { cluster_id: "new".into(), brokers }
}

fn topic_records(id: TopicId) -> Vec<Record> {
    let replicas = [1, 2, 3].map(NodeId);
    let partition = |index| PartitionRecord {
        leader_epoch: LeaderEpoch(5),
        eligible: [NodeId(2)].into(),
        ..PartitionRecord::new(id, PartitionIndex(index), &replicas, &replicas[..1])
    };
    vec![TopicRecord { id, name: topic("logs") }.into(), partition(0).into(), partition(1).into()]
}

fn backup() -> Backup {
    let set = |resource, key: &str| {
        Record::from(ConfigRecord { resource, key: key.into(), value: Some("2".into()) })
    };
    let spec = LinkSpec { name: "kafka".into(), ..LinkSpec::default() };
    let link = Link { spec, source_cluster_id: "source".into() };
    let linked = LinkedTopic {
        link: "kafka".into(),
        source_id: LOGS,
        state: LinkState::Copying,
        since: TimestampMs(0),
        switch_offsets: Vec::new(),
        stopped: None,
    };
    let broker = BrokerRecord {
        id: NodeId(1),
        epoch: 1,
        incarnation: Uuid::nil(),
        log_dirs: vec![Uuid::from_u128(1)],
        endpoints: Vec::new(),
        rack: None,
        fenced: false,
    };
    let mut records = vec![Record::from(ClusterRecord { cluster_id: "old".into() }), broker.into()];
    records.extend(topic_records(DELETED));
    records.push(TrashTopicRecord { id: DELETED, deleted_at: TimestampMs(DELETED_AT) }.into());
    records.extend(topic_records(LOGS));
    records.extend([
        set(ConfigResource::topic(&topic("logs")), "min.insync.replicas"),
        set(ConfigResource::topic(&topic("logs")), "leader.replication.throttled.replicas"),
        set(ConfigResource::all_brokers(), "log.retention.ms"),
        set(ConfigResource::all_brokers(), "listener.name.outer.ssl.key.password"),
        set(ConfigResource::broker(NodeId(1)), "cordoned.log.dirs"),
        ProducerIdsRecord { next: NEXT_PRODUCER }.into(),
        LinkRecord { name: "kafka".into(), link: Some(Arc::new(link)) }.into(),
        LinkedTopicRecord { topic_id: LOGS, topic: linked }.into(),
    ]);
    let epoch = LeaderEpoch(5);
    let epoch_range =
        EpochRange { id: EpochRangeId { epoch, number: 1 }, first: Offset(10), end: END };
    let mut remote = RemoteLog::default();
    remote.apply(&RemoteUpdate {
        epoch_range: Some((epoch_range, epoch)),
        ..RemoteUpdate::start_at(Offset(20))
    });
    let logs = vec![
        LogBackup::of_remote_segments(((DELETED, FIRST), epoch), None, END, Coverage::Behind),
        LogBackup::of_remote_segments(
            ((LOGS, FIRST), epoch),
            Some(&remote),
            END,
            Coverage::Complete,
        ),
    ];
    Backup { records, logs, ..Backup::default() }
}

fn restored(brokers: &[i32]) -> Image {
    image(&name(), &backup(), &to(brokers)).image
}

/// Lets a machine handle an input, and applies its records.
fn run<M: Machine>(machine: &mut M, now: Now, input: M::Input) -> Vec<M::Output> {
    let mut out = Effects::new();
    machine.handle(now, input, &mut out);
    let (records, outputs) = out.into_parts();
    for record in records.iter() {
        machine.apply(record);
    }
    outputs.into_iter().map(|(_, output)| output).collect()
}

/// Returns the machine that a restore builds from the records of a backup. Only the first
/// partitions have logs.
fn reloaded<M: PartitionMachine>(config: M::Config, records: &[M::Record]) -> M {
    let backup = CoordinatorBackup {
        topic: topic(M::TOPIC),
        partition: FIRST,
        leader_epoch: LeaderEpoch(0),
        records: records.iter().map(M::encode).filter_map(CoordinatorRecord::of).collect(),
    };
    let mut machine = M::new(config);
    for it in coordinator_records(&backup, &restored(&[4]), |it| (it.1 == FIRST).then_some(END)) {
        machine
            .apply(&M::decode(it.key, Some(it.value)).expect("it decodes").expect("a known kind"));
    }
    machine
}

fn reloaded_groups(records: &[group::Record]) -> group::Coordinator {
    let mut old = group::Coordinator::new(GroupConfig::default());
    for record in records.iter() {
        old.apply(record);
    }
    let image = Image::default().apply(&backup().records);
    reloaded(GroupConfig::default(), &Owners::new(&image).identify(old.backup_records()))
}

fn commit(group: &str, topic: TopicName, offset: i64, at: i64) -> group::Record {
    let value = Some(CommittedOffset {
        offset: Offset(offset),
        leader_epoch: LeaderEpoch(5),
        metadata: "stream time".into(),
        committed: TimestampMs(at),
        expires: TimestampMs::NONE,
        topic_id: TopicId::ZERO,
    });
    group::Record::Offset { group: GroupId::new(group), topic, partition: FIRST, value }
}

fn committed(
    coordinator: &group::Coordinator,
    group: &str,
    topic: &TopicName,
) -> Option<CommittedOffset> {
    coordinator.stored().group(&GroupId::new(group))?.offset(topic, FIRST).cloned()
}

#[test]
fn the_empty_backup_identifies_a_restore_and_is_the_only_own_backup() {
    let empty = empty_backup(&name(), &to(&[4, 5]));
    assert_eq!((empty.backup_generation, empty.kind), (8, BackupKind::Empty));
    let image = restored(&[5, 4]);
    assert!(empty.is_own(image.remote()) && !name().is_own(image.remote()));
    let racks = vec![(NodeId(4), None), (NodeId(5), Some("a".into()))];
    for other in [
        empty_backup(&name(), &to(&[4])),
        empty_backup(&name(), &Destination { brokers: racks, ..to(&[]) }),
        empty_backup(&name(), &Destination { cluster_id: "other".into(), ..to(&[4, 5]) }),
        empty_backup(&BackupName { backup_generation: 6, ..name() }, &to(&[4, 5])),
    ] {
        assert_ne!(other.series, empty.series);
    }
}

#[test]
fn an_image_keeps_the_topics_and_nothing_of_the_old_brokers() {
    let Restored { image, notes } = image(&name(), &backup(), &to(&[4, 5]));
    assert_eq!(image.check(), Ok(()));
    assert_eq!(image, restored(&[5, 4]));
    assert_eq!((image.cluster_id(), image.brokers().len()), (Some("new"), 0));
    assert!(image.links().is_empty() && !image.links().is_copy(LOGS));
    assert!(image.producer_ids().next > NEXT_PRODUCER);
    let live = image.topics().by_id(LOGS).expect("it is kept");
    let deleted = &image.trash().get(DELETED).expect("it is kept").topic;
    for partition in live.partitions.iter().chain(&deleted.partitions) {
        assert!(
            *partition.replicas == [4, 5].map(NodeId) || *partition.replicas == [5, 4].map(NodeId)
        );
        assert_eq!((&partition.isr, partition.leader), (&partition.replicas, None));
        assert!(partition.eligible.is_empty() && write_epoch(partition) > LeaderEpoch(5));
    }
    let keys = image.configs().iter().flat_map(|(_, values)| values.keys().map(|key| &**key));
    assert_eq!(Vec::from_iter(keys), ["min.insync.replicas", "log.retention.ms"]);
    let remote = Vec::from_iter(image.remote().logs());
    assert_eq!(remote, [(&(LOGS, FIRST), &backup().logs[1].remote)]);
    assert_eq!(notes.len(), 3, "{notes:?}");
}

#[test]
fn two_restores_of_one_backup_give_the_schemas_different_epochs() {
    let mut backup = backup();
    let id = TopicId(Uuid::from_u128(3));
    backup.records.push(TopicRecord { id, name: topic(TopicName::SCHEMAS) }.into());
    backup.records.push(PartitionRecord::new(id, FIRST, &[NodeId(1)], &[NodeId(1)]).into());
    let [first, second] = ["new-1", "new-2"].map(|cluster_id| {
        let destination = Destination { cluster_id: cluster_id.into(), ..to(&[4]) };
        let restored = image(&name(), &backup, &destination).image;
        restored.partition(TopicName::SCHEMAS, FIRST).expect("it is kept").epoch_jumps()
    });
    assert!(first > 0 && second > 0 && first != second, "{first}, {second}");
}

#[test]
fn the_delay_of_a_deleted_topic_has_no_start_in_a_restored_image() {
    let mut backup = backup();
    backup.records.push(TrashStateRecord { id: DELETED, state: TrashState::default() }.into());
    let Restored { image, .. } = image(&name(), &backup, &to(&[4]));
    let trashed = image.trash().get(DELETED).expect("it is kept");
    assert_eq!(image.trash().kept_from(trashed), TimestampMs::NONE);
}

#[test]
fn the_first_broker_that_registers_leads_in_a_later_epoch() {
    let before = restored(&[1, 5, 6]);
    let mut controller =
        Controller::new(before.clone(), Arc::new(Options::default()), Arc::new(AnyConfig));
    let register = RegisterBroker {
        id: NodeId(1),
        cluster_id: Some("new".into()),
        incarnation: Uuid::from_u128(2),
        log_dirs: vec![Uuid::from_u128(2)],
        endpoints: Vec::new(),
        rack: None,
        fenced: false,
    };
    run(&mut controller, Now::default(), controller::Input::Request(Ticket(1), register.into()));
    assert_eq!(controller.image().check(), Ok(()));
    for index in [0, 1].map(PartitionIndex) {
        let was = before.partition("logs", index).expect("it exists");
        let is = controller.image().partition("logs", index).expect("it exists");
        assert_eq!((is.leader, is.isr.len()), (Some(NodeId(1)), 3));
        assert!(is.leader_epoch > write_epoch(was));
    }
}

#[test]
fn committed_offsets_are_capped_and_stay_with_their_topics() {
    let logs = topic("logs");
    let hidden = Trash::hidden_name(DELETED);
    let later = DELETED_AT + 1;
    let staged = commit("staged", logs.clone(), 1, later).staged(Producer::first(ProducerId(1)));
    let groups = reloaded_groups(&[
        commit("behind", logs.clone(), 30, later),
        commit("ahead", logs.clone(), 99, later),
        commit("moved", hidden.clone(), 40, DELETED_AT),
        commit("unmoved", logs.clone(), 50, DELETED_AT),
        commit("gone", topic("gone"), 60, later),
        staged.expect("an offset can be staged"),
    ]);
    for (group, expected) in [
        ("behind", [Some(30), None]),
        ("ahead", [Some(90), None]),
        ("moved", [None, Some(40)]),
        ("unmoved", [None, Some(50)]),
    ] {
        let offset = |topic| committed(&groups, group, topic).map(|it| it.offset.get());
        assert_eq!([&logs, &hidden].map(offset), expected, "{group}");
    }
    assert_eq!(groups.stored().groups().count(), 4);
    let kept = committed(&groups, "ahead", &logs).expect("it is kept");
    assert_eq!((kept.leader_epoch, &*kept.metadata), (LeaderEpoch::NONE, "stream time"));
}

#[test]
fn the_retention_of_offsets_begins_with_the_restored_cluster() {
    let logs = topic("logs");
    let config = GroupConfig::default();
    let mut groups = reloaded_groups(&[commit("g", logs.clone(), 30, DELETED_AT + 1)]);
    let first = Now { wall: TimestampMs(1_700_000_000_000), ..Now::default() };
    run(&mut groups, first, group::Input::Tick);
    assert_eq!(committed(&groups, "g", &logs).map(|it| it.committed), Some(first.wall));

    let retention = config.offsets_retention;
    let wall = TimestampMs(first.wall.get() + retention.as_millis() as i64);
    run(&mut groups, Now { instant: first.instant.after(retention), wall }, group::Input::Tick);
    assert_eq!(committed(&groups, "g", &logs), None);
}

#[test]
fn a_share_group_returns_with_its_partitions_and_without_members() {
    let id = GroupId::new("queue");
    let known =
        NamedPartitions { topic_id: LOGS.0, topic_name: "logs".into(), partitions: vec![0] };
    let state_partitions =
        SharePartitionsValue { initialized_topics: vec![known], ..Default::default() };
    let entries: [Entry<Share>; 3] = [
        Entry::Group(Some(ShareGroupValue { epoch: 8, metadata_hash: 0 })),
        Entry::PartitionsOrTopology(Some(state_partitions)),
        Entry::Member(MemberId::new("old"), Some(Default::default())),
    ];
    let mut groups =
        reloaded_groups(&entries.map(|it| group::Record::Share(id.clone(), Box::new(it))));
    let caller = Caller {
        group: id,
        member: MemberId::new("new"),
        client_id: "".into(),
        client_host: "".into(),
        session_timeout: Duration::from_secs(45),
        assignment_interval: Duration::ZERO,
        size_max: 1,
        image: Arc::new(restored(&[4])),
    };
    let join = ShareHeartbeat { caller, epoch: 0, rack: None, topics: Some(vec!["logs".into()]) };
    let outputs = run(&mut groups, Now::default(), group::Input::Request(Ticket(1), join.into()));
    let group::Reply::ShareHeartbeat(Ok(reply)) = &outputs[0].reply else { panic!("{outputs:?}") };
    assert_eq!(reply.epoch, 9);
    // The partition that was added to the topic is read from its start.
    assert_eq!(reply.work.initialize, [(LOGS, 1, 0)]);
}

#[test]
fn a_share_partition_continues_at_its_start_offset_in_any_epoch() {
    let config = share::ShareConfig { updates_max: 2, reply_timeout: Duration::from_secs(5) };
    let key = share::Key { group: "queue".into(), topic: LOGS, partition: FIRST };
    for (start_offset, start) in [(-1, -1), (30, 30), (99, 90)] {
        let accepted = StateBatch {
            first_offset: 100,
            last_offset: 110,
            delivery_state: 2,
            delivery_count: 1,
        };
        let state = ShareSnapshotValue {
            state_epoch: 8,
            leader_epoch: 5,
            start_offset,
            state_batches: vec![accepted],
            ..Default::default()
        };
        let mut old = share::Coordinator::new(config.clone());
        old.apply(&share::Record::Snapshot(key.clone(), Some(state)));
        let mut states: share::Coordinator = reloaded(config.clone(), &old.start_offsets());
        let epoch_starts = vec![EpochStart { epoch: 1, offset: 0 }];
        let read = share::Request::Read { leader_epoch: 1, epoch_starts };
        let read = share::Input::Request(Ticket(1), key.clone(), read);
        let expected = share::Stored { leader_epoch: 1, start, ..share::Stored::default() };
        assert_eq!(run(&mut states, Now::default(), read)[0].1, Ok(share::Reply::State(expected)));
    }
}
