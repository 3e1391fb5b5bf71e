//! Tests with the files of real Kafka nodes, and with logs that are built record by record.

use std::path::Path;

use bytes::Bytes;
use engine::metadata::{
    AclRecord, ConfigRecord, ConfigResource, DelegationToken, DelegationTokenRecord, EntityName,
    Image, METADATA_VERSION, Quota, QuotaEntity, QuotaKey, QuotaRecord, Record,
};
use protocol::batch::batches;
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerId};
use protocol::kraft::{self as kafka, MetadataRecord, NoFields, RecordError};
use protocol::sasl::scram::ScramHash;
use storage::disk::{AnyDisk, Disk, MemDisk, read_file, write_file};
use uuid::Uuid;

use super::writer::BatchFile;
use super::*;

const LOG: &str = "00000000000000000000.log";
const INITIAL: &str = "00000000000000000000-0000000000.checkpoint";
const SNAPSHOT: &str = "00000000000000000041-0000000001.checkpoint";
const LOG_BYTES: &[u8] = include_bytes!("testdata/kafka-4.4/00000000000000000000.log");
const INITIAL_BYTES: &[u8] =
    include_bytes!("testdata/kafka-4.4/00000000000000000000-0000000000.checkpoint");
const SNAPSHOT_BYTES: &[u8] =
    include_bytes!("testdata/kafka-4.4/00000000000000000041-0000000001.checkpoint");
const EARLIER: [&str; 11] =
    ["3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9", "4.0", "4.1", "4.2", "4.3"];
const TOPIC_ID: Uuid = Uuid::from_u128(500);

fn read(files: &[(&str, &[u8])]) -> Result<KafkaMetadata, Problem> {
    let disk = MemDisk::new();
    let dir = Path::new("/metadata");
    disk.create_dir(dir).expect("the disk has space");
    for (name, bytes) in files {
        write_file(&disk.any(), &dir.join(name), bytes).expect("the disk has space");
    }
    read_dir(&disk.any(), dir).map_err(|error| error.problem)
}

fn golden() -> KafkaMetadata {
    read(&[(INITIAL, INITIAL_BYTES), (LOG, LOG_BYTES), (SNAPSHOT, SNAPSHOT_BYTES)]).expect("valid")
}

fn level(feature_level: i16) -> MetadataRecord {
    let name = text(METADATA_VERSION);
    MetadataRecord::FeatureLevel(kafka::FeatureLevelRecord { name, feature_level })
}

fn topic() -> MetadataRecord {
    MetadataRecord::Topic(kafka::TopicRecord { name: text("t"), topic_id: TOPIC_ID })
}

fn partition(partition_id: i32) -> MetadataRecord {
    MetadataRecord::Partition(kafka::PartitionRecord {
        partition_id,
        topic_id: TOPIC_ID,
        replicas: vec![1, 2],
        isr: vec![1, 2],
        leader: 1,
        leader_epoch: 4,
        partition_epoch: 7,
        directories: vec![Uuid::from_u128(101), Uuid::from_u128(102)],
        ..Default::default()
    })
}

fn change(edit: impl FnOnce(&mut kafka::PartitionChangeRecord)) -> MetadataRecord {
    let mut change =
        kafka::PartitionChangeRecord { partition_id: 0, topic_id: TOPIC_ID, ..Default::default() };
    edit(&mut change);
    MetadataRecord::PartitionChange(change)
}

fn replay(records: &[MetadataRecord]) -> Result<KafkaMetadata, Problem> {
    let mut log = BatchFile::new(Offset::ZERO, 1);
    log.data(records, 21);
    read(&[(LOG, log.bytes.as_slice())])
}

fn export(image: &Image, release: &str) -> Result<Export, ExportError> {
    Export::new(image, Vec::new(), named(release))
}

fn named(release: &str) -> releases::Release {
    releases::named(releases::stable(), release).expect("a known release")
}

#[test]
fn the_directory_of_a_real_kafka_is_read() {
    let kafka = golden();
    assert_eq!(kafka.release_name(), "4.4-IV2");
    assert_eq!(kafka.snapshot, Some(Position { epoch: 1, offset: Offset(41) }));
    assert_eq!(kafka.end, Position { epoch: 1, offset: Offset(42) });
    assert!(kafka.voters.keys().eq(&[NodeId(1)]) && kafka.controllers.contains(&NodeId(1)));
    assert_eq!(kafka.directories.len(), 3);
    let image = &kafka.image;
    assert_eq!((image.topics().len(), image.topics().partition_count()), (1, 3));
    let orders = image.topic("orders").expect("the topic");
    assert_eq!(orders.id.to_string(), "9SJhWI5dTz2q6BYuVu2mtQ");
    let first = &orders.partitions[0];
    assert_eq!((first.leader, first.leader_epoch), (None, LeaderEpoch(1)));
    assert_eq!(*first.eligible, [NodeId(1)]);
    let config = image.configs().of_topic(&orders.name).expect("a configuration");
    assert!(config.keys().map(|key| &**key).eq(["retention.ms"]));
    assert!(image.users().credential("ada", ScramHash::Sha256).is_some());
    assert!(image.users().get("bob").is_none());
    assert_eq!((image.acls().iter().count(), image.quotas().iter().count()), (1, 2));
    assert_eq!(image.producer_ids().next, ProducerId(1000));
}

/// Returns the name and content of each file that this release of Kafka has written.
/// `testdata/README.md` lists the operations.
fn files_of(release: &str) -> Vec<(String, Vec<u8>)> {
    let dir =
        format!("{}/src/migration/kraft/testdata/kafka-{release}", env!("CARGO_MANIFEST_DIR"));
    let entries = AnyDisk::OS.list(Path::new(&dir)).expect("a directory");
    let load = |name: &str| read_file(&AnyDisk::OS, &Path::new(&dir).join(name)).expect("a file");
    entries.iter().map(|entry| (entry.name.clone(), load(&entry.name))).collect()
}

#[test]
fn the_snapshot_and_the_log_of_every_earlier_release_are_read() {
    for release in EARLIER {
        let files = files_of(release);
        let files: Vec<(&str, &[u8])> = files.iter().map(|(name, it)| (&**name, &**it)).collect();
        let kafka = read(&files).expect(release);
        assert!(kafka.release_name().starts_with(release) && kafka.snapshot.is_some(), "{kafka:?}");
        let image = &kafka.image;
        assert_eq!((image.topics().len(), image.topics().partition_count()), (1, 3), "{release}");
        let config = image.configs().of_topic(&image.topic("orders").expect(release).name);
        assert!(config.expect(release).keys().map(|key| &**key).eq(["retention.ms"]), "{release}");
        let acls = image.acls().iter().flat_map(|(_, entries)| entries.iter());
        assert!(acls.map(|entry| &*entry.principal).eq(["User:ada"]), "{release}");
        assert_eq!(image.users().iter().count(), usize::from(release >= "3.5"), "{release}");
        assert_eq!(image.quotas().iter().count(), 1, "{release}");
        assert_eq!(image.producer_ids().next, ProducerId(1000), "{release}");
        assert_eq!(kafka.directories.len(), if release >= "3.7" { 3 } else { 0 }, "{release}");

        let log: Vec<_> = files.into_iter().filter(|(name, _)| *name == LOG).collect();
        assert_eq!(read(&log).expect(release), KafkaMetadata { snapshot: None, ..kafka });
    }
}

#[test]
fn replaying_kafkas_log_gives_the_same_as_its_snapshot() {
    let torn = &SNAPSHOT_BYTES[..SNAPSHOT_BYTES.len() - 9];
    let replayed = read(&[(INITIAL, INITIAL_BYTES), (LOG, LOG_BYTES), (SNAPSHOT, torn)]);
    assert_eq!(replayed.expect("valid"), KafkaMetadata { snapshot: None, ..golden() });
}

#[test]
fn every_record_of_kafka_is_encoded_to_the_same_bytes() {
    let earlier = EARLIER.into_iter().flat_map(files_of).map(|(_, bytes)| bytes);
    for file in earlier.chain([LOG_BYTES.to_vec(), SNAPSHOT_BYTES.to_vec()]) {
        let all = batches(Bytes::from(file)).map(|batch| batch.expect("a batch"));
        for batch in all.filter(|batch| !batch.header().is_control()) {
            for record in batch.records().expect("records") {
                let value = record.expect("a record").value.expect("a value");
                let (decoded, version) = MetadataRecord::decode(&value).expect("a known record");
                assert_eq!(decoded.encode(version as u8), value, "{decoded:?}");
            }
        }
    }
}

#[test]
fn a_torn_end_is_dropped_but_damage_before_an_intact_batch_is_an_error() {
    let torn = read(&[(LOG, &LOG_BYTES[..LOG_BYTES.len() - 1])]);
    assert_eq!(torn.expect("valid").end.offset, Offset(41));
    let mut damaged = LOG_BYTES.to_vec();
    damaged[100] ^= 1;
    assert!(matches!(read(&[(LOG, damaged.as_slice())]), Err(Problem::Damaged(_))));
}

#[test]
fn missing_records_are_an_error() {
    let mut later = BatchFile::new(Offset(50), 1);
    later.data(&[MetadataRecord::NoOp(NoFields)], 21);
    let gap =
        read(&[(SNAPSHOT, SNAPSHOT_BYTES), ("00000000000000000050.log", later.bytes.as_slice())]);
    assert!(matches!(gap, Err(Problem::Gap { from: Offset(41), to: Offset(50) })));
    let lost = read(&[(SNAPSHOT, &SNAPSHOT_BYTES[..100])]);
    assert!(matches!(lost, Err(Problem::Gap { from: Offset(0), to: Offset(41) })));
}

#[test]
fn a_formatted_directory_has_no_metadata_yet() {
    assert!(matches!(read(&[(INITIAL, INITIAL_BYTES)]), Err(Problem::NoVersion)));
}

#[test]
fn unknown_kinds_versions_and_levels_are_rejected() {
    let decode = |bytes: &'static [u8]| MetadataRecord::decode(&Bytes::from_static(bytes));
    assert_eq!(decode(&[1, 99, 0, 0]), Err(RecordError::Kind { kind: 99, version: 0 }));
    let newer = decode(&[1, 3, 3, 0]).expect_err("version 3 is unknown");
    assert_eq!(newer.to_string(), "the PartitionRecord (kind 3) has version 3; supported: 0 to 2");
    assert!(matches!(replay(&[level(6)]), Err(Problem::TooOld(6))));
    assert!(matches!(replay(&[level(34)]), Err(Problem::TooNew(34))));
    assert_eq!(replay(&[level(4), level(7)]).expect("valid").release_name(), "3.3-IV3");
}

#[test]
fn a_transaction_counts_only_with_its_end_record() {
    let begin = || MetadataRecord::BeginTransaction(kafka::BeginTransactionRecord::default());
    let abort = MetadataRecord::AbortTransaction(kafka::AbortTransactionRecord::default());
    for (last, topics) in [
        (MetadataRecord::EndTransaction(NoFields), 1),
        (abort, 0),
        (MetadataRecord::NoOp(NoFields), 0),
    ] {
        let kafka = replay(&[level(21), begin(), topic(), partition(0), last]).expect("valid");
        assert_eq!((kafka.image.topics().len(), kafka.end.offset), (topics, Offset(5)));
    }
}

#[test]
fn changes_imply_their_epochs_and_keep_the_log_dirs_of_remaining_replicas() {
    let kafka = replay(&[
        level(21),
        topic(),
        partition(1),
        partition(0),
        change(|it| it.isr = Some(vec![2])),
        change(|it| (it.leader, it.replicas) = (2, Some(vec![3, 2]))),
    ]);
    let kafka = kafka.expect("valid");
    let changed = kafka.image.partition("t", PartitionIndex(0)).expect("the partition");
    assert_eq!((changed.leader_epoch, changed.partition_epoch), (LeaderEpoch(5), 9));
    assert_eq!(*changed.replicas, [NodeId(3), NodeId(2)]);
    let dirs = kafka.directories.iter().filter(|((_, index, _), _)| index.get() == 0);
    assert!(dirs.map(|((.., node), dir)| (node.get(), dir.as_u128())).eq([(2, 102)]));
}

#[test]
fn records_that_do_not_fit_are_errors_instead_of_panics() {
    for records in [
        vec![partition(0)],
        vec![topic()],
        vec![topic(), topic()],
        vec![topic(), partition(1)],
        vec![topic(), change(|_| ())],
        vec![topic(), partition(0), change(|it| it.isr = Some(vec![9]))],
        vec![MetadataRecord::RemoveTopic(kafka::RemoveTopicRecord { topic_id: TOPIC_ID })],
        vec![MetadataRecord::EndTransaction(NoFields)],
    ] {
        let records = [vec![level(21)], records].concat();
        assert!(replay(&records).is_err(), "{records:?}");
    }
}

#[test]
fn only_an_unfinished_migration_from_zookeeper_is_reported() {
    let is_migrating = |zk_migration_state| {
        let state = kafka::ZkMigrationStateRecord { zk_migration_state };
        replay(&[level(21), MetadataRecord::ZkMigrationState(state)]).expect("valid").is_migrating
    };
    assert_eq!([0, 1, 2, 3, 4].map(is_migrating), [false, true, true, false, true]);
}

#[test]
fn a_written_snapshot_has_the_image_and_the_voters() {
    let token = DelegationToken {
        owner: "User:ada".into(),
        requester: "User:bob".into(),
        renewers: vec!["User:eve".into()],
        issued: 1,
        until: 2,
        latest: 3,
    };
    let token = DelegationTokenRecord { id: "id".into(), token: Some(token) };
    let image = golden().image.apply(&[token.into()]);
    let voter = Voter { id: NodeId(7), directory: TOPIC_ID, endpoints: Vec::new() };
    let dynamic = |release| Export::new(&image, vec![voter.clone()], named(release));
    assert!(matches!(dynamic("3.8"), Err(ExportError::DynamicQuorum(_))));
    let bytes = write_snapshot(&dynamic("4.3").expect("possible"), 3);
    let back = read_snapshot(bytes.into()).expect("valid");
    assert_eq!((back.release_name(), back.voters.get(&NodeId(7))), ("4.3-IV0", Some(&TOPIC_ID)));
    let features = ["group", "metadata", "share", "streams", "transaction"];
    assert!(back.features.keys().cloned().eq(features.map(|name| format!("{name}.version"))));
    assert_eq!(back.features["share.version"], 1, "dead letters need Kafka 4.4");
    let first = back.image.partition("orders", PartitionIndex(0)).expect("the partition");
    assert_eq!(*first.isr, [NodeId(1)], "the eligible replica stands in for the empty ISR");
    let rest = |image: &Image| {
        let mut records = image.to_records();
        records.retain(|record| !matches!(record, Record::Broker(_) | Record::Partition(_)));
        records
    };
    assert_eq!(rest(&back.image), rest(&image));
}

#[test]
fn settings_that_kafka_lacks_are_omitted_and_listed() {
    let image = golden().image;
    let resource = ConfigResource::topic(&image.topic("orders").expect("the topic").name);
    let caching =
        ConfigRecord { resource, key: "write.caching".into(), value: Some("true".into()) };
    let entity = QuotaEntity::Topic(EntityName::Default);
    let quota = QuotaRecord { entity, key: QuotaKey::Produced, quota: Some(Quota::new(1.0)) };
    let with = export(&image.apply(&[caching.into(), quota.into()]), "4.4").expect("possible");
    assert_eq!(
        with.omitted,
        ["write.caching of topic orders", "the default quota producer_byte_rate of topics"]
    );
    assert_eq!(with.records, export(&image, "4.4").expect("possible").records);
}

#[test]
fn a_released_topic_is_not_tiered() {
    let image = golden().image;
    let resource = ConfigResource::topic(&image.topic("orders").expect("the topic").name);
    let keys = ["remote.backup.enable", "remote.log.copy.disable", "remote.storage.enable"];
    let settings = keys.map(|key| {
        let resource = resource.clone();
        let value = Some("true".into());
        Record::from(ConfigRecord { resource, key: key.into(), value })
    });
    let tiered = export(&image.apply(&settings), "4.4").expect("possible");
    assert_eq!(tiered.omitted, keys.map(|key| format!("{key} of topic orders")));
    assert_eq!(tiered.records, export(&image, "4.4").expect("possible").records);
}

#[test]
fn an_acl_that_an_older_kafka_would_ignore_is_refused() {
    let image = golden().image;
    let (pattern, entries) = image.acls().iter().next().expect("an ACL");
    let mut entry = entries.iter().next().expect("an entry").clone();
    entry.host = "10.0.0.0/8".into();
    let ranged =
        image.apply(&[AclRecord { pattern: pattern.clone(), entry, is_present: true }.into()]);
    assert!(matches!(export(&ranged, "4.3"), Err(ExportError::AddressRange { .. })));
    assert!(export(&ranged, "4.4").is_ok());
}

#[test]
fn a_topic_key_is_omitted_for_releases_that_do_not_know_it() {
    let image = golden().image;
    let resource = ConfigResource::topic(&image.topic("orders").expect("the topic").name);
    let key = "compression.zstd.level".into();
    let image = image.apply(&[ConfigRecord { resource, key, value: Some("9".into()) }.into()]);
    let omitted = |release| export(&image, release).expect("possible").omitted;
    assert_eq!(omitted("3.7"), ["compression.zstd.level of topic orders"]);
    assert!(omitted("3.8").is_empty());
}

#[test]
fn released_voters_share_an_epoch_above_their_terms_and_rank_as_in_an_election() {
    for first in [1, 1_000_001] {
        let ends = [(first, 40), (first, 45), (first + 1, 42), (first + 900, 43)];
        let positions = ends.map(|(term, index)| Position::of_voter(term, index).expect("small"));
        let [lowest, ..] = positions;
        assert!(positions.is_sorted_by(|one, next| one < next && one.epoch == next.epoch));
        assert!(u64::from(lowest.epoch.unsigned_abs()) > first + 900);
        assert!(positions.iter().all(|position| position.of_observer() < lowest));
    }
    assert_eq!(Position::of_voter(1 << 31, 0), None);
}
