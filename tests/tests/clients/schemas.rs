//! Real serializers in four languages use the schema registry, and read each other's records.

use std::collections::BTreeSet;
use std::time::Duration;
use std::{fs, thread};

use base64::prelude::{BASE64_STANDARD, Engine};
use sapwood_tests::fixtures::acls;
use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::peers::{SerializerRun, Serializers};
use sapwood_tests::process::{Cluster, Properties, Sapwood, free_port, run_sapwood, wait};
use schemas::Registry;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

const LIMIT: Duration = Duration::from_secs(90);
/// The number of records in one cycle of a writer: two versions in each of three formats.
const RECORDS_PER_CYCLE: usize = 6;

#[tokio::test]
#[ignore = "slow: installs the serializers of four languages"]
async fn serializers_of_four_languages_read_each_other_although_the_leader_is_killed() {
    install_all();
    let mut cluster = three_brokers_with_the_first_as_leader();
    let urls: Vec<String> = cluster.brokers.iter().map(url).collect();

    // Some writers lose their broker, and the brokers of the others lose their leader.
    let mut writers = Vec::new();
    for (index, language) in Serializers::ALL.into_iter().enumerate() {
        let mut urls = urls.clone();
        urls.rotate_left(index % 3);
        writers.push(language.write(&urls.join(","), &[]).expect("a writer"));
    }
    await_more_records(&mut writers, RECORDS_PER_CYCLE);
    cluster.brokers[0].kill();
    await_more_records(&mut writers, 2 * RECORDS_PER_CYCLE);
    let finish = |writer: SerializerRun| writer.finish().expect("no registration fails");
    let records: Vec<Value> = writers.into_iter().flat_map(finish).collect();
    cluster.brokers[0].restart().expect("the broker restarts");

    let ids: BTreeSet<i32> = records.iter().map(id_of).collect();
    assert_eq!(ids.len(), records.len(), "each record has a schema of its own");
    for url in &urls {
        assert_each_id_has_one_schema(url, &records).await;
    }
    assert_workers_read(&Serializers::ALL, &urls.join(","), &records, &[]);
    assert_consume_decodes(&cluster.brokers[1], &records);
}

#[test]
#[ignore = "slow: installs the serializers of four languages"]
fn serializers_log_in_with_the_password_of_a_user_of_the_cluster() {
    install_all();
    let broker = Sapwood::start_with(|properties| {
        acls::enable_acls(properties);
        enable(properties);
    });
    let broker = broker.expect("a broker");
    run(&broker, "user create ada --password hers");
    run(&broker, "acl create --allow ada --topic * --operation write");
    let login = |password| [("PEER_USER", "ada"), ("PEER_PASSWORD", password)];
    let write = |language: Serializers, password| {
        language.write(&url(&broker), &login(password)).expect("a writer").finish()
    };

    let records = Serializers::ALL.map(|language| write(language, "hers").expect("ada may write"));
    assert_workers_read(&Serializers::ALL, &url(&broker), &records.concat(), &login("hers"));
    for language in Serializers::ALL {
        let error = write(language, "wrong").expect_err("the password is wrong").to_string();
        assert!(error.contains("401"), "{error}");
    }
}

#[test]
fn records_with_a_guid_in_a_header_are_decoded() {
    let broker = Sapwood::start_with(enable).expect("a broker");
    let writer = Serializers::Python.write(&url(&broker), &[("PEER_GUIDS", "1")]);
    let records = writer.and_then(SerializerRun::finish).expect("records");
    assert!(records.iter().all(|record| record["headers"][0]["key"] == "__value_schema_id"));
    assert_workers_read(&[Serializers::Python], &url(&broker), &records, &[]);
    assert_consume_decodes(&broker, &records);
}

#[test]
fn a_serializer_gets_the_same_ids_before_during_and_after_the_switch_of_a_link() {
    let [old, new] = [(); 2].map(|()| Sapwood::start_with(enable).expect("a broker"));
    let known = Serializers::Python.write(&url(&old), &[]).and_then(SerializerRun::finish);
    let known = known.expect("records");
    run(&new, &format!("link create old --source {}", old.address()));
    let versions = |broker| run(broker, "schema list --versions");
    let is_copied = || (versions(&new) == versions(&old)).then_some(());
    wait::until_slowly("the copy", LIMIT, is_copied).expect("in time");

    let writer = Serializers::Python.write(&url(&new), &[("PEER_REPEATS", "1")]);
    let mut writers = [writer.expect("a writer")];
    for step in ["switch old --wait 60s", "finish old --yes"] {
        await_more_records(&mut writers, RECORDS_PER_CYCLE);
        run(&new, &format!("link {step}"));
    }
    await_more_records(&mut writers, RECORDS_PER_CYCLE);
    let [records] = writers.map(|writer| writer.finish().expect("no registration fails"));
    for (record, first) in records.iter().zip(known[..RECORDS_PER_CYCLE].iter().cycle()) {
        assert_eq!(id_of(record), id_of(first), "{record}");
    }
}

/// Installs all workers at once, so that none of them starts late.
fn install_all() {
    thread::scope(|scope| {
        for language in Serializers::ALL {
            scope.spawn(move || language.install().expect("the worker is installed"));
        }
    });
}

fn enable(properties: &mut Properties) {
    properties
        .set("schema.registry.enable", "true")
        .set("schema.registry.listener", &format!("127.0.0.1:{}", free_port()));
}

fn three_brokers_with_the_first_as_leader() -> Cluster {
    let cluster = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        enable(properties);
    });
    let cluster = cluster.expect("three brokers");
    let options = "--replica-assignment 1:2:3 -c cleanup.policy=compact -c min.insync.replicas=2";
    run(&cluster.brokers[0], &format!("topic create _schemas {options}"));
    cluster
}

fn url(broker: &Sapwood) -> String {
    format!("http://{}", broker.properties().get("schema.registry.listener"))
}

#[track_caller]
fn run(broker: &Sapwood, words: &str) -> String {
    run_sapwood(&broker.address().to_string(), words).expect(words)
}

/// Waits until each writer has printed `count` more records.
fn await_more_records(writers: &mut [SerializerRun], count: usize) {
    let total = |writer: &mut SerializerRun| writer.printed().expect("no registration fails").len();
    let goals: Vec<usize> = writers.iter_mut().map(|writer| total(writer) + count).collect();
    for (writer, goal) in writers.iter_mut().zip(goals) {
        let has_enough = || (total(writer) >= goal).then_some(());
        wait::until_slowly("more records", LIMIT, has_enough).expect("the writer makes progress");
    }
}

fn id_of(record: &Value) -> i32 {
    let value = BASE64_STANDARD.decode(record["value"].as_str().expect("a value")).expect("Base64");
    i32::from_be_bytes(value[1..5].try_into().expect("four bytes"))
}

/// Asserts that the id of each record names only the version that its writer has registered.
async fn assert_each_id_has_one_schema(url: &str, records: &[Value]) {
    let registry = Registry::at_url(url).expect("a URL");
    let get = async |target: &str| registry.call("GET", target, None).await.expect(target);
    for record in records {
        let subject = format!("{}-value", record["topic"].as_str().expect("a topic"));
        let version = json!({"subject": subject, "version": record["order"]["version"]});
        let target = format!("/schemas/ids/{}/versions", id_of(record));
        assert_eq!(get(&target).await, json!([version]), "{url}{target}");
    }
    assert_eq!(get("/sapwood/check").await["problems"], json!([]), "{url}");
}

/// Asserts that a new worker of each language, which has cached nothing, decodes all records that
/// it supports.
fn assert_workers_read(
    languages: &[Serializers],
    urls: &str,
    records: &[Value],
    environment: &[(&str, &str)],
) {
    let file = file_with(records);
    let start = |language: &Serializers| language.read(urls, file.path(), environment);
    let readers: Vec<_> = languages.iter().map(start).collect();
    for (language, reader) in languages.iter().zip(readers) {
        let orders = reader.and_then(SerializerRun::finish).expect("each record is decoded");
        let supported: Vec<_> = records.iter().filter(|record| language.supports(record)).collect();
        assert_orders(&format!("{language:?}"), &orders, &supported);
    }
}

/// Writes the records to a topic as they are, and asserts that `sapwood topic consume` prints their
/// orders.
fn assert_consume_decodes(broker: &Sapwood, records: &[Value]) {
    let file = file_with(records);
    run(broker, "topic create orders -p 1");
    run(broker, &format!("topic produce orders -J --file {}", file.path().display()));
    let output = run(broker, "topic consume orders -o start -e");
    let orders: Vec<_> = output.lines().map(|it| serde_json::from_str(it).expect(it)).collect();
    assert_orders("topic consume", &orders, &Vec::from_iter(records));
}

fn assert_orders(reader: &str, orders: &[Value], records: &[&Value]) {
    assert!(!records.is_empty(), "{reader} has nothing to read");
    assert_eq!(orders.len(), records.len(), "{reader}");
    for (order, record) in orders.iter().zip(records) {
        assert_eq!(*order, record["order"], "{reader} has read {}", record["topic"]);
    }
}

fn file_with(records: &[Value]) -> NamedTempFile {
    let file = NamedTempFile::new().expect("a file");
    let lines: Vec<String> = records.iter().map(Value::to_string).collect();
    fs::write(file.path(), lines.join("\n") + "\n").expect("the records are written");
    file
}
