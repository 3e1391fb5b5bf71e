//! Copying the message formats 0 and 1 from Kafka 2.8. kcat reads both clusters, since it has its
//! own decoder for every format.

use std::ops::Range;

use anyhow::Result;
use sapwood_tests::peers::{KafkaCluster, debian::Root};
use sapwood_tests::process::{Cluster, run_checked, run_sapwood, wait};

use super::migration::{LIMIT, Migration};

/// The codec of each partition.
const CODECS: [&str; 4] = ["none", "gzip", "snappy", "lz4"];

/// Compacted topics, with their formats and timestamp types.
const COMPACTED: [(&str, &str, &str); 3] = [
    ("format-0", "0.9.0", "CreateTime"),
    ("format-1", "0.10.2", "CreateTime"),
    ("append-time", "0.10.2", "LogAppendTime"),
];

/// A topic whose format changes several times within one segment.
const MIXED: &str = "mixed";

/// The old formats reject idempotent producers.
const OLD_PRODUCER: &str = "-X enable.idempotence=false";
const NEW_PRODUCER: &str = "-X enable.idempotence=true";

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn old_message_formats_are_copied_at_the_same_offsets_and_the_topics_can_switch() {
    let kafka = KafkaCluster::start_with("2.8.2", 1, |properties| {
        properties.set("log.cleaner.backoff.ms", "200");
    });
    let sapwood = Cluster::start(1).expect("Sapwood");
    let mut migration = Migration::between(kafka.expect("Apache Kafka"), sapwood);
    write_mixed(&migration);
    write_compacted(&migration);
    migration.link(&format!("--source {}", migration.source));
    await_same(&migration, MIXED, 4 * 12);
    for (topic, ..) in COMPACTED {
        await_same(&migration, topic, 4 * 11);
    }

    // The restart makes the link compare its copies with logs that have no leader epochs.
    migration.sapwood.brokers[0].kill();
    write(&migration.source, "format-0", 0..4, &[20, 21], OLD_PRODUCER).expect("records");
    migration.sapwood.brokers[0].restart().expect("a restart of Sapwood");
    await_same(&migration, "format-0", 4 * 13);

    // Partitions 2 and 3 still end with a message at the switch.
    for (topic, count) in [("format-0", 4 * 13), ("format-1", 4 * 11)] {
        raise_format(&migration, topic, 0..2, &[30, 31]);
        await_same(&migration, topic, count + 2 * 2);
    }
    migration.switch("switch");
    for (topic, count) in [("format-0", 4 * 14), ("format-1", 4 * 12)] {
        write(&migration.target, topic, 0..4, &[40, 41], NEW_PRODUCER).expect("records");
        let has_all = || records(&migration.target, topic).filter(|all| all.len() == count + 4 * 2);
        wait::until_slowly("the new records", LIMIT, has_all).expect("in time");
    }
    migration.on_target("link finish kafka --yes");
}

fn write_mixed(migration: &Migration) {
    migration.on_source(&format!("topic create {MIXED} -p 4 -c message.format.version=0.9.0"));
    write(&migration.source, MIXED, 0..4, &[0, 1, 2], OLD_PRODUCER).expect("records");
    raise_format(migration, MIXED, 0..4, &[3, 4, 5]);
    migration.on_source(&format!("topic alter {MIXED} -c message.format.version=0.10.2"));
    write(&migration.source, MIXED, 0..4, &[6, 7, 8], OLD_PRODUCER).expect("records");
    raise_format(migration, MIXED, 0..4, &[9, 10, 11]);
}

/// Leaves 11 records in each partition. Compaction removes records from the start, the middle and
/// the end of the first wrapper.
fn write_compacted(migration: &Migration) {
    for (topic, format, timestamps) in COMPACTED {
        migration.on_source(&format!(
            "topic create {topic} -p 4 -c message.format.version={format} -c message.timestamp.type={timestamps} \
             -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0"
        ));
        for keys in [&[0, 1, 2, 3, 4, 5, 6, 7, 8, 9][..], &[0, 4, 5, 9], &[10]] {
            write(&migration.source, topic, 0..4, keys, OLD_PRODUCER).expect("records");
        }
    }
    for (topic, ..) in COMPACTED {
        let is_compacted = || records(&migration.source, topic).filter(|all| all.len() == 4 * 11);
        wait::until_slowly("compaction at the source", LIMIT, is_compacted).expect("in time");
    }
}

/// Sets the current format, and writes records as soon as Kafka has applied it.
fn raise_format(migration: &Migration, topic: &str, partitions: Range<usize>, keys: &[u32]) {
    migration.on_source(&format!("topic alter {topic} -c message.format.version=2.8"));
    for one in partitions {
        let written = || write(&migration.source, topic, one..one + 1, keys, NEW_PRODUCER).ok();
        wait::until_slowly("the new format", LIMIT, written).expect("in time");
    }
}

/// Writes a record for each key to each of the partitions.
fn write(
    bootstrap: &str,
    topic: &str,
    mut partitions: Range<usize>,
    keys: &[u32],
    flags: &str,
) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let lines: Vec<String> = keys.iter().map(|key| format!("{key}:value {key}\n")).collect();
    std::fs::write(&file, lines.concat())?;
    partitions.try_for_each(|partition| {
        let codec = CODECS[partition];
        let file = file.path().display();
        let words = format!(
            "topic produce {topic} -q -k : -p {partition} -z {codec} --file {file} {flags}"
        );
        run_sapwood(bootstrap, &words).map(drop)
    })
}

/// Waits until both clusters have this many records, with the same offsets, timestamps, keys and
/// values.
fn await_same(migration: &Migration, topic: &str, count: usize) {
    let mut last = None;
    let same = wait::until_slowly(&format!("the same records in {topic}"), LIMIT, || {
        // librdkafka reports the missing timestamp of format 0 as 0. A batch has −1 in its place.
        let source = records(&migration.source, topic)?.into_iter();
        let source: Vec<String> = source.map(|line| line.replace(" at 0", " at -1")).collect();
        let both = (source, records(&migration.target, topic)?);
        let (source, target) = last.insert(both);
        (source == target && target.len() == count).then_some(())
    });
    same.unwrap_or_else(|timeout| {
        panic!("{timeout}\n{last:?}\n{}", migration.on_target("link describe kafka"))
    });
}

/// Returns the sorted records of a topic, or `None` if it is unavailable.
fn records(bootstrap: &str, topic: &str) -> Option<Vec<String>> {
    let root = Root::unpacked("kcat", &["kcat", "librdkafka1", "libyajl2"]).expect("kcat unpacks");
    let mut kcat = root.command("usr/bin/kcat");
    kcat.args(["-C", "-e", "-q", "-b", bootstrap, "-t", topic, "-f", "%p:%o:%k:%s at %T\\n"]);
    let printed = run_checked("kcat", &mut kcat, LIMIT).ok()?;
    let mut lines: Vec<String> = printed.lines().map(Into::into).collect();
    lines.sort();
    Some(lines)
}
