//! A link never widens access, on either side.

use sapwood_tests::process::Properties;

use super::{ClusterCli, Pair};

/// Returns the client settings of a user, each after `flag`.
fn login(flag: &str, user: &str) -> String {
    let user = format!("sasl.username={user}");
    let settings = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=SCRAM-SHA-256",
        &user,
        "sasl.password=secret",
    ];
    settings.map(|setting| format!("{flag} {setting}")).join(" ")
}

/// Starts a Kafka with ACLs, and returns the command that links it.
fn secured(ours: impl FnOnce(&mut Properties)) -> (Pair, String) {
    let pair = Pair::start_with(Properties::enable_scram_and_acls, ours);
    for words in [
        "topic create payments -p 1",
        "user create link --password secret",
        "acl create --allow link --topic * --operation read,describe-configs",
        "acl create --allow link --group * --operation describe",
        "acl create --allow link --transactional-id * --operation describe",
        "acl create --allow link --cluster --operation describe,describe-configs",
        "acl create --allow alice --topic orders --topic payments --operation read",
        "acl create --allow alice --cluster --operation alter",
    ] {
        pair.source.run(words);
    }
    let source = pair.kafka.properties().scram_address();
    let create =
        format!("link create kafka --source {source} {}", login("--source-setting", "link"));
    (pair, create)
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_cluster_without_an_authorizer_cannot_link_a_source_with_one() {
    let (pair, create) = secured(|properties| {
        properties.set("password.encoder.secret", "a long random text");
    });
    pair.target.refuses(&create, "authorizer.class.name is not set");
    // The anonymous user is a super user at the source.
    pair.target.refuses(
        &format!("link create kafka --source {}", pair.source.0),
        "authorizer.class.name is not set",
    );
    assert_eq!(pair.target.run("topic list -o name"), "");
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_revocation_at_the_source_applies_to_the_copy() {
    let (pair, create) = secured(Properties::enable_scram_and_acls);
    pair.target.run("user create alice --password secret");
    pair.target.run(&create);
    pair.target.awaits("topic list", "payments");
    pair.target.awaits("acl list", "alice");
    let alice = ClusterCli(pair.broker.properties().scram_address().into());
    let read = format!("topic consume orders -o start -e -q {}", login("-X", "alice"));
    alice.run(&read);
    pair.source.run("acl delete --user alice -y");
    pair.source.run("acl create --allow marker --topic orders --operation describe");
    pair.target.awaits("acl list", "marker");
    assert!(!alice.succeeds(&read));
    pair.target
        .refuses("acl create --allow alice --topic orders --producer", "make it at the source");
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_link_of_one_topic_brings_no_permissions_for_others() {
    let (pair, create) = secured(Properties::enable_scram_and_acls);
    pair.target.run(&format!("{create} --topic orders"));
    pair.target.awaits("topic list", "orders");
    pair.target.awaits("acl list", "alice");
    let acls = pair.target.run("acl list").to_lowercase();
    assert!(!acls.contains("payments") && !acls.contains("cluster"), "{acls}");
}
