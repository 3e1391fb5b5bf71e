//! Clients that Kafka 4 no longer serves. Each one exchanges records and committed offsets with a
//! current client, in both directions.
//!
//! Apache Kafka 4 cannot be the reference here. To compare with Kafka 3, start one and give its
//! address in `SAPWOOD_TEST_BROKER`.

use std::fs;
use std::path::Path;
use std::time::Duration;

use sapwood_tests::peers::{Broker, Peer, stored_codecs};
use sapwood_tests::process::{AccessLog, run_sapwood, wait};

/// The codecs of message formats 0 and 1, in the order of their numbers.
const CODECS: &[&str] = &["none", "gzip", "snappy", "lz4"];
const WITHOUT_LZ4: &[&str] = &["none", "gzip", "snappy"];
/// Enough records for several batches and several fetches in each partition.
const LINES: usize = 600;
const LIMIT: Duration = Duration::from_secs(300);

/// The message format that a client writes and reads. Format 1 adds timestamps.
#[derive(Debug, Clone, Copy)]
enum Format {
    V0,
    V1,
    /// Format 1 in a client that assumes consecutive offsets inside a compressed message. It
    /// misreads compacted topics of any broker.
    V1WithoutGaps,
}

/// The old and the current client take turns to write a topic with each codec and to commit offsets
/// inside its first batches. Both must then read the same records, from the start and from the
/// committed offsets.
fn exchange(old: &Peer, format: Format, codecs: &[&str]) {
    let current = Peer::current_client().expect("the current client");
    let broker = Broker::start_with(|properties| {
        properties.set("log.cleaner.backoff.ms", "100");
        properties.set("log.retention.check.interval.ms", "200");
    });
    let mut broker = broker.expect("a broker");
    let dir = tempfile::tempdir().expect("a directory");
    let lines = dir.path().join("access.tsv");
    AccessLog::of(LINES, 7).write_to(&lines).expect("write the lines");
    // A broker that is used for several tests still has the topics of earlier ones.
    let unique = dir.path().file_name().expect("a name").to_string_lossy();
    let read = match format {
        Format::V0 => "read",
        Format::V1 | Format::V1WithoutGaps => "timestamps",
    };
    for (writer, reader, origin) in [(old, &current, "old"), (&current, old, "current")] {
        let prefix = format!("{origin}{unique}-");
        let steps =
            [(writer, vec!["write", read, "commit", "resume"]), (reader, vec![read, "resume"])];
        for (peer, actions) in steps {
            let scenarios = scenarios(&actions, codecs);
            if let Err(error) = peer.run_on(&broker.bootstrap(), &lines, &prefix, &scenarios) {
                panic!("topics of the {origin} client: {error:#}\n{}", broker.output_tail());
            }
        }
        let Some(log_dir) = broker.log_dir() else { continue };
        for (number, codec) in (0_u8..).zip(codecs) {
            let mut stored = stored_codecs(&log_dir, &format!("{prefix}{codec}"));
            // librdkafka sends a batch uncompressed if the codec does not make it smaller.
            stored.retain(|&found| found != 0 || number == 0);
            assert_eq!(Vec::from_iter(stored), [number], "the codec of {prefix}{codec}");
        }
    }
    if matches!(format, Format::V1WithoutGaps) {
        return;
    }
    let prefix = format!("gaps{unique}-");
    let read = scenarios(&[read], &["sparse"]);
    write_sparse(&current, &broker.bootstrap(), &lines, &prefix);
    if let Err(error) = old.run_on(&broker.bootstrap(), &lines, &prefix, &read) {
        panic!("the compacted topic: {error:#}\n{}", broker.output_tail());
    }
}

/// Writes a topic with zstd and transactions, and waits for its compaction, which leaves gaps in
/// batches and removes whole ones.
fn write_sparse(current: &Peer, bootstrap: &str, lines: &Path, prefix: &str) {
    let kept = (0..200_u32).filter(|&n| !matches!(n % 10, 3 | 6) && !(20..45).contains(&(n % 100)));
    let rows = kept.map(|n| format!("{n}\tkey {n}\t{}\n", "a line of a log ".repeat(20)));
    fs::write(lines, rows.collect::<String>()).expect("write the lines");
    let settings =
        "-c cleanup.policy=compact -c max.compaction.lag.ms=1000 -c min.cleanable.dirty.ratio=0";
    let create = format!("topic create {prefix}sparse -p 1 {settings}");
    run_sapwood(bootstrap, &create).expect("the topic");
    let run = |action| current.run_on(bootstrap, lines, prefix, &scenarios(&[action], &["sparse"]));
    run("write").expect("the records");
    wait::until("the compaction", LIMIT, || run("timestamps").ok())
        .expect("only the lines are left");
}

fn scenarios(actions: &[&str], codecs: &[&str]) -> Vec<String> {
    let pairs = actions.iter().flat_map(|action| codecs.iter().map(move |codec| (action, codec)));
    pairs.map(|(action, codec)| format!("{action}-{codec}")).collect()
}

#[test]
#[ignore = "slow: installs an old client"]
fn the_scala_producer_and_simple_consumer_of_0_8_exchange_records_with_a_current_client() {
    let peer = Peer::old_java("kafka_2.11:0.8.2.2", "Scala08").expect("the peer");
    exchange(&peer, Format::V0, CODECS);
}

#[test]
#[ignore = "slow: installs an old client"]
fn the_java_client_0_8_exchanges_records_with_a_current_client() {
    let peer = Peer::old_java("kafka_2.11:0.8.2.2", "Java08").expect("the peer");
    exchange(&peer, Format::V0, CODECS);
}

#[test]
#[ignore = "slow: installs an old client"]
fn the_java_client_0_9_exchanges_records_with_a_current_client() {
    let peer = Peer::old_java("kafka-clients:0.9.0.1", "Java09").expect("the peer");
    exchange(&peer, Format::V0, CODECS);
}

/// 0.10.0 sends Fetch version 2. 0.10.2 negotiates versions, and sends version 3.
#[test]
#[ignore = "slow: installs old clients"]
fn the_java_clients_0_10_exchange_records_with_a_current_client() {
    for artifact in ["kafka-clients:0.10.0.1", "kafka-clients:0.10.2.2"] {
        exchange(&Peer::old_java(artifact, "Java010").expect("the peer"), Format::V1, CODECS);
    }
}

#[test]
#[ignore = "slow: installs an old client"]
fn kafka_python_0_9_exchanges_records_with_a_current_client() {
    let peer = Peer::old_python("kafka-python==0.9.5", "exchange_kafka_python_0.py");
    exchange(&peer.expect("the peer"), Format::V0, WITHOUT_LZ4);
}

#[test]
#[ignore = "slow: installs an old client"]
fn kafka_python_1_3_exchanges_records_with_a_current_client() {
    let peer =
        || Peer::old_python("kafka-python==1.3.5", "exchange_kafka_python_1.py").expect("the peer");
    exchange(&peer(), Format::V1, CODECS);
    exchange(&peer().assuming_kafka("0.9"), Format::V0, CODECS);
}

#[test]
#[ignore = "slow: installs an old client"]
fn pykafka_exchanges_records_with_a_current_client() {
    let peer = || Peer::old_python("pykafka==2.8.0", "exchange_pykafka.py").expect("the peer");
    exchange(&peer(), Format::V0, CODECS);
    exchange(&peer().assuming_kafka("0.10.0"), Format::V1WithoutGaps, CODECS);
}

/// This release allows LZ4 only with message format 1.
#[test]
#[ignore = "slow: builds an old client"]
fn sarama_1_12_exchanges_records_with_a_current_client() {
    let peer = || Peer::go("old-sarama").expect("the peer");
    exchange(&peer(), Format::V0, WITHOUT_LZ4);
    exchange(&peer().assuming_kafka("0.10.2"), Format::V1, CODECS);
}
