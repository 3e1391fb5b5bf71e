//! Sends the same requests to Sapwood and to Apache Kafka, in every version of every API, and
//! compares the responses field by field.
//!
//! One script runs against each broker and records the responses. Every difference must be in the
//! table of [`known`], and every row of that table must occur. Kafka 3.9 is the reference for the
//! versions that Kafka 4.0 has dropped.

/// Creates a message with these fields, and defaults for the others.
macro_rules! new {
    ($kind:ty { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let mut message = <$kind>::default();
        $(message.$field = new!(@value $field $(: $value)?);)*
        message
    }};
    (@value $field:ident) => { $field };
    (@value $field:ident: $value:expr) => { $value };
}

mod cluster;
mod field;
mod groups;
mod known;
mod old_versions;
mod records;
mod security;
mod session;
mod share_groups;
mod streams_groups;
mod topics;
mod transactions;

use std::collections::BTreeMap;
use std::time::Duration;

use sapwood_tests::peers::{KafkaRelease, apache};
use sapwood_tests::process::{Properties, Sapwood, wait_until_serving};
use sapwood_tests::raw_client::{Advertised, RawClient};

use session::{Session, Versions};

const START_LIMIT: Duration = Duration::from_secs(180);

#[test]
fn responses_are_those_of_kafka_except_for_the_listed_differences() {
    let mut found = compare(apache::VERSION, Versions::Current);
    found.extend(compare("3.9.1", Versions::Dropped));
    let (unlisted, stale) = known::unlisted_and_stale(&found);
    let mut versions: BTreeMap<String, Vec<i16>> = BTreeMap::new();
    for difference in unlisted {
        versions.entry(difference.to_string()).or_default().push(difference.version);
    }
    let unlisted = versions.iter().map(|(text, versions)| format!("{text}, in {versions:?}"));
    let stale = stale.iter().map(|row| format!("listed, but does not occur: {row:?}"));
    let failures: Vec<_> = unlisted.chain(stale).collect();
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// Runs the script against Sapwood and a release of Kafka, and returns the differences.
fn compare(release: &str, versions: Versions) -> Vec<known::Difference> {
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    configure(&mut properties);
    let release = KafkaRelease::install(release).expect("Kafka is installed");
    release.format(&properties, &["--standalone"]).expect("the directory is formatted");
    let kafka = release.launch(&properties).expect("Kafka starts");

    let sapwood = Sapwood::start_with(configure).expect("a broker");
    let advertised = || Advertised::by(&mut RawClient::connect(sapwood.address()));
    let for_sapwood = advertised();
    let for_kafka = advertised();
    let ours = run(Session::new("Sapwood", sapwood.properties(), for_sapwood, versions));
    let serving = wait_until_serving(properties.address(), START_LIMIT);
    serving.unwrap_or_else(|timeout| panic!("{timeout}\n{}", kafka.output_tail()));
    let theirs = run(Session::new("Kafka", &properties, for_kafka, versions));
    ours.differences(&theirs)
}

fn configure(properties: &mut Properties) {
    let plain =
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_ada=\"secret\";";
    properties.enable_scram_and_acls();
    properties
        .remove("password.encoder.secret")
        .set("super.users", "User:ANONYMOUS;User:ada")
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
        .set("listener.name.sasl.plain.sasl.jaas.config", plain)
        .set("delegation.token.secret.key", "the key for delegation tokens")
        .set("auto.create.topics.enable", "false")
        .set("share.coordinator.state.topic.replication.factor", "1")
        .set("share.coordinator.state.topic.min.isr", "1")
        .set("group.streams.initial.rebalance.delay.ms", "0");
    for kind in ["consumer", "share", "streams"] {
        properties
            .set(&format!("group.{kind}.assignment.interval.ms"), "0")
            .set(&format!("group.{kind}.assignor.offload.enable"), "false");
    }
}

fn run(mut session: Session) -> Session {
    cluster::describe(&mut session);
    topics::all(&mut session);
    records::all(&mut session);
    groups::all(&mut session);
    share_groups::all(&mut session);
    streams_groups::all(&mut session);
    transactions::all(&mut session);
    security::all(&mut session);
    cluster::change(&mut session);
    session.assert_complete();
    session
}
