//! The ACLs of this cluster apply to forwarded requests, and a fence locks producers out of the source.

use protocol::ids::TopicName;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, run_sapwood, wait};
use sapwood_tests::test_client::TestClient;

use super::{Joined, LIMIT};

/// The exit code of a command that is not authorized.
const DENIED: Option<i32> = Some(4);

/// Runs a command as a super user.
pub(super) fn administer(broker: &Sapwood, words: &str) -> String {
    run_sapwood(&broker.address().to_string(), words).unwrap_or_else(|error| panic!("{error:#}"))
}

/// Returns the client settings of a user, each after `flag`.
pub(super) fn login(flag: &str, user: &str) -> String {
    let settings = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=SCRAM-SHA-256",
        &format!("sasl.username={user}"),
        "sasl.password=a-long-secret",
    ];
    settings.map(|setting| format!("{flag} {setting}")).join(" ")
}

/// Runs a command as alice, and returns its exit code.
fn as_alice(broker: &Sapwood, words: &str) -> Option<i32> {
    let address = broker.properties().scram_address();
    let words = format!("{words} -b {address} {}", login("-X", "alice"));
    CmdOutput::by_sapwood(&words.split(' ').collect::<Vec<_>>()).expect("sapwood runs").code
}

/// Returns a source at which alice may write, and a cluster that has joined it and gives her no permission.
fn start() -> (Sapwood, Sapwood) {
    let secure = |properties: &mut Properties| {
        properties.set("link.allow.wider.access", "true").enable_scram_and_acls();
    };
    let start = || Sapwood::start_with(secure).expect("a broker");
    let (old, new) = (start(), start());
    administer(&new, "user create alice --password a-long-secret");
    for words in [
        "topic create orders -p 1",
        "user create link --password a-long-secret",
        "user create alice --password a-long-secret",
        "acl create --allow link --topic * --operation read,write,describe-configs",
        "acl create --allow link --group * --operation read",
        "acl create --allow link --transactional-id * --operation write",
        "acl create --allow link --cluster --operation describe,describe-configs,alter",
        "acl create --allow alice --topic orders --producer",
    ] {
        administer(&old, words);
    }
    let (source, settings) = (old.properties().scram_address(), login("--source-setting", "link"));
    administer(&new, &format!("link create old --source {source} --skip-acls {settings}"));
    let is_copied = || administer(&new, "topic list").contains("orders").then_some(());
    wait::until_slowly("the topic", LIMIT, is_copied).expect("in time");
    administer(&new, "link join old");
    (old, new)
}

#[test]
#[ignore = "slow: switches twice"]
fn forwarded_requests_need_permissions_here_and_a_fence_lasts_until_the_switch_back() {
    let (old, new) = start();
    let record = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&record, "hello\n").expect("a record");
    let write = format!("topic produce orders --file {}", record.path().display());
    let count = |broker| administer(broker, "topic consume orders -o start -e -q").lines().count();

    // She may look up the leader and get a producer id, so that the produce request itself is refused.
    administer(&new, "acl create --allow alice --topic orders --operation describe");
    administer(&new, "acl create --allow alice --topic other --operation write");
    assert_eq!(as_alice(&new, &write), DENIED);
    assert_eq!(count(&old), 0);
    administer(&new, "acl create --allow alice --topic orders --operation write");
    assert_eq!(as_alice(&new, &write), Some(0));
    assert_eq!(as_alice(&old, &write), Some(0));

    let acls = administer(&old, "acl list");
    administer(&new, "link switch old --fence --wait 1m");
    assert_eq!(as_alice(&old, &write), DENIED);
    assert_eq!(as_alice(&new, &write), Some(0));
    administer(&new, "link switch-back old --wait 1m");
    assert_eq!(administer(&old, "acl list"), acls);
    assert_eq!(as_alice(&old, &write), Some(0));
    assert_eq!(count(&old), 4);
}

#[tokio::test]
#[ignore = "slow: waits until a hold expires"]
async fn the_fence_of_an_abandoned_switch_is_removed() {
    let (old, new) = start();
    let (source, here) = (TestClient::to(old.address()), TestClient::to(new.address()));
    let topic = TopicName::new("orders").expect("a valid name");
    let mut link = Joined { source, here, topic, brokers: vec![old, new] };
    let acls = link.source_acls().await;
    let is_killed = async || link.kill_during_hold(true).await;
    wait::until_async("a fence", LIMIT, is_killed).await.expect("in time");
    let is_removed = async || link.source_acls().await == acls;
    wait::until_async("the removal", LIMIT, is_removed).await.expect("in time");
}
