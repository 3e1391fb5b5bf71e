//! Writes the fixture of this version, with every kind of state that one broker stores. The records
//! that only a cluster writes are in `broker/raft/tests/fixtures`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use client::share::AcknowledgeType;
use protocol::ErrorCode;
use sapwood_tests::fixtures::queue::Queue;
use sapwood_tests::fixtures::streams_member::StreamsMember;
use sapwood_tests::fixtures::tiers::await_backup;
use sapwood_tests::process::{Properties, Sapwood, free_port, wait, workspace};
use sapwood_tests::raw_client::{RawClient, member};
use sapwood_tests::raw_producer::RawProducer;
use sapwood_tests::zookeeper::ZkClient;
use serde_json::Map;

use super::{LIMIT, Shell, check_reports, configure, names, restore, start};

/// Creates the state that the command line can create.
const SCRIPT: &str = r#"
sapwood install-shims .
sapwood cluster config set --yes log.cleaner.backoff.ms=100 schema.registry.enable=true

sapwood topic create logs -p 2 -c max.message.bytes=500000
for codec in none gzip snappy lz4 zstd; do
    echo "$codec" | sapwood topic produce logs -p 0 -z "$codec" --key web -H source=test
done
seq 3 | sapwood topic produce logs -p 1
sapwood topic consume logs -g indexer -e
sapwood topic trim logs -p 1 -o 1 --yes

sapwood topic create prices -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0
for record in apple:1 pear:2 apple:3 plum:4; do
    echo "$record" | sapwood topic produce prices -k :
done
sapwood topic create archive -c remote.storage.enable=true -c local.retention.ms=1 -c segment.ms=1
for record in old older; do
    echo "$record" | sapwood topic produce archive
done

sapwood topic create mistake payments journaled
echo undeleted | sapwood topic produce mistake
sapwood topic consume mistake -g indexer -e
echo committed | sapwood topic produce payments --txn committed

echo '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}' > order.avsc
echo '{"type": "object", "properties": {"id": {"type": "integer"}}}' > order.json
echo 'syntax = "proto3"; message Order { int32 id = 1; }' > order.proto
sapwood topic create orders
for format in avsc json proto; do
    sapwood schema register "order-$format" "order.$format"
    echo '{"id": 700}' | sapwood topic produce orders --schema "order-$format"
done
sapwood schema config order-avsc --compatibility FULL

sapwood user create alice --password secret-of-alice
sapwood acl create --allow alice --consumer --topic logs --group indexer
sapwood quota set --user alice --produce 1MiB
sapwood quota set --topic logs --storage 1GiB
kafka-configs.sh --bootstrap-server "$SAPWOOD_BROKERS" --alter --entity-type client-metrics \
    --entity-name all --add-config interval.ms=60000
printf '%s\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-256 \
    'sasl.jaas.config=ScramLoginModule required username="alice" password="secret-of-alice";' > alice
kafka-delegation-tokens.sh --bootstrap-server "$SCRAM" --command-config alice \
    --create --max-life-time-period -1
"#;

/// The commands whose output a later version must reproduce. Those that change the state are last.
const COMMANDS: &[&str] = &[
    "sapwood -q txn list -o json",
    "sapwood -q cluster info -o json",
    "sapwood -q cluster export -o json",
    "sapwood -q topic list -o json",
    "sapwood -q topic list --deleted -o json",
    "sapwood -q topic describe logs -o json",
    "sapwood -q topic offsets logs prices archive payments -o json",
    "sapwood -q topic consume logs -p 0 -e -J",
    "sapwood -q topic consume logs -p 1 -e -J",
    "sapwood -q topic consume prices -o 1 -e -J",
    "sapwood -q topic consume archive -e -J",
    "sapwood -q topic consume journaled -e -J",
    "sapwood -q topic consume payments -e -J",
    "sapwood -q topic consume payments -e -J --read-committed",
    "sapwood -q topic consume orders -e",
    "sapwood -q topic consume dlq.jobs -e -J",
    "sapwood -q topic consume linked -e -J",
    "sapwood -q link list -o json",
    "sapwood -q group list -o json",
    "sapwood -q group describe indexer -o json",
    "sapwood -q group describe workers -o json",
    "sapwood -q schema list -o json",
    "sapwood -q schema get order-proto -o json",
    "sapwood -q schema config order-avsc -o json",
    "sapwood -q user list -o json",
    "sapwood -q acl list -o json",
    "sapwood -q quota list -o json",
    "sapwood -q topic list -o name -b $SCRAM -X security.protocol=SASL_PLAINTEXT \
     -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice -X sasl.password=secret-of-alice",
    "sapwood -q install-shims . > /dev/null; printf '%s\\n' security.protocol=SASL_PLAINTEXT \
     sasl.mechanism=SCRAM-SHA-256 sasl.username=alice sasl.password=secret-of-alice > alice; \
     kafka-delegation-tokens.sh --bootstrap-server $SCRAM --command-config alice --describe",
    "sapwood -q topic undelete mistake &> /dev/null; sapwood -q topic consume mistake -e -J",
    "sapwood -q group lag indexer -o json",
];

/// With `SAPWOOD_REGENERATE`, the fixture is kept in the repository, unless this version has one.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "only a release needs it"]
async fn this_version_writes_a_fixture_and_reads_it() {
    let temporary = tempfile::tempdir().expect("a directory");
    let mut fixture = temporary.path().join("fixture");
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
        fixture = workspace().join("tests/fixtures").join(env!("CARGO_PKG_VERSION"));
    }
    fs::create_dir(&fixture).expect("this version has no fixture yet");
    write_state(&fixture).await;
    let names = Vec::from_iter(names()).join("\n") + "\n";
    fs::write(fixture.join("names.txt"), names).expect("the directory is writable");

    for (open, name) in [(start as fn(&Path) -> _, "started.json"), (restore, "restored.json")] {
        let file = fixture.join(name);
        let (shell, broker) = open(&fixture);
        write_reports(&shell, &broker, &file);
        // A second broker reveals the fields that vary.
        let (shell, broker) = open(&fixture);
        check_reports(&shell, &broker, &file);
    }
}

async fn write_state(fixture: &Path) {
    let shell = Shell::new();
    let bucket = fixture.join("bucket");
    let mut queue = Queue::start_with(&[], |properties| {
        configure(properties, &bucket);
        properties
            .set("remote.backup.interval.ms", "1000")
            .set("log.remote.copy.lag.ms", "100")
            .set("log.retention.check.interval.ms", "100")
            // The metadata then has both a snapshot and later records.
            .set("metadata.log.max.record.bytes.between.snapshots", "1024");
    })
    .await;
    let broker = &queue.broker;
    shell.run(broker, SCRIPT);
    write_link(&shell, broker);
    write_jobs(&queue).await;
    write_members(broker);
    let mut aborted = RawProducer::connect(broker.address(), "aborted", "payments");
    let producer = aborted.init(60_000);
    assert_eq!(aborted.write(producer, 0), ErrorCode::None);
    aborted.end(producer, false).expect("the transaction is open");
    await_output(&shell, broker, "sapwood -q topic consume prices -e", "2\n3\n4\n");
    let offloaded = broker.properties().log_dir().join("archive-0/00000000000000000000.log");
    wait::until("the offload", LIMIT, || (!offloaded.exists()).then_some(())).expect("it ends");
    // A backup has only those records of a deleted topic that an earlier one had.
    await_backup(broker.address());
    shell.run(broker, "sapwood topic delete mistake --yes");
    await_backup(broker.address());

    // The power fails while a transaction is open, and only the journal has the last record.
    let mut open = RawProducer::connect(broker.address(), "open", "payments");
    let producer = open.init(2_000);
    assert_eq!(open.write(producer, 0), ErrorCode::None);
    shell.run(broker, "echo journaled | sapwood topic produce journaled");
    queue.broker.kill();
    let data = queue.broker.properties().log_dir();
    fs::write(data.join("journaled-0/00000000000000000000.log"), "").expect("the segment exists");
    // Most of these files are preallocated zeros.
    let archive = format!("--owner=0 --group=0 -czf '{}/data.tar.gz'", fixture.display());
    shell.laptop.shell(&format!("cd '{}/..' && tar {archive} data", data.display()));
}

/// Links a second broker, which is gone afterwards.
fn write_link(shell: &Shell, broker: &Sapwood) {
    // The brokers of other tests never listen on this address.
    let address = SocketAddr::from(([127, 0, 0, 77], free_port()));
    let properties = Properties::at(address, free_port(), shell.laptop.home());
    let _source = Sapwood::start_from(properties).expect("the source starts");
    let script = format!(
        "sapwood topic create linked -p 1 -c retention.ms=-1 -b {address}
        echo copied | sapwood topic produce linked -b {address}
        sapwood link create old --source {address} --skip-acls"
    );
    shell.run(broker, &script);
    await_output(shell, broker, "sapwood -q topic consume linked -e", "copied\n");
}

/// Leaves a queue with an accepted job, a dead letter, a released job and a new one.
async fn write_jobs(queue: &Queue) {
    queue.create_dead_letter_topic().await;
    let settings = [("errors.deadletterqueue.topic.name", "dlq.jobs")];
    queue.set(&settings).await.expect("the topic exists");
    queue.write(3);
    let mut worker = queue.join("worker");
    assert_eq!(worker.acquire_offsets(3), [0, 1, 2]);
    worker.acknowledge(0..1, AcknowledgeType::Accept);
    worker.acknowledge(1..2, AcknowledgeType::Reject);
    worker.acknowledge(2..3, AcknowledgeType::Release);
    worker.leave();
    queue.dead_letters(1).await;
    queue.write(1);
}

/// Leaves members in a consumer group, a streams group and the ZooKeeper service.
fn write_members(broker: &Sapwood) {
    assert_eq!(RawClient::connect(broker.address()).join(&member("readers")).error_code, 0);
    StreamsMember::join(broker.address(), "counters", "logs").expect("the member joins");
    let mut client = ZkClient::to(broker);
    client.create("/storm", "", 0).expect("the path is free");
    client.create("/storm/offsets", "42", 0).expect("the path is free");
}

fn write_reports(shell: &Shell, broker: &Sapwood, file: &Path) {
    let is_settled = || {
        let transactions = shell.run(broker, "sapwood txn list");
        (!transactions.contains("Ongoing") && !transactions.contains("Prepare")).then_some(())
    };
    wait::until("the open transaction's abort", LIMIT, is_settled).expect("it times out");
    let mut reports = Map::new();
    for command in COMMANDS {
        reports.insert((*command).to_owned(), shell.report(broker, command));
    }
    let text = serde_json::to_string_pretty(&reports).expect("the values are JSON");
    fs::write(file, text + "\n").expect("the directory is writable");
}

fn await_output(shell: &Shell, broker: &Sapwood, command: &str, expected: &str) {
    let script = format!("{command} || true");
    let has_printed = || (shell.run(broker, &script) == expected).then_some(());
    wait::until(command, LIMIT, has_printed).expect("the broker gets there");
}
