//! A user without any permission sends the requests of the cost tests to Sapwood and to Kafka.

#[path = "../cost/fixture.rs"]
mod fixture;
#[path = "../cost/items.rs"]
#[expect(dead_code, reason = "only the cost tests send every kind of item")]
mod items;
#[path = "../cost/prober.rs"]
mod prober;
#[path = "../cost/recipes.rs"]
mod recipes;

use std::collections::BTreeSet;

use protocol::{ApiKey, ErrorCode};
use regex::Regex;
use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::RawClient;

use fixture::{enable_acls, populate};
use prober::{address, probe};

/// The APIs for which Kafka repeats the top-level error for each item. Clients only read the
/// top-level error.
const REPEATING: [ApiKey; 2] =
    [ApiKey::AlterPartitionReassignments, ApiKey::DescribeUserScramCredentials];

#[test]
fn a_user_without_permissions_gets_the_same_errors_as_from_apache_kafka() {
    let at_ours = address();
    let at_theirs = address();
    let sapwood =
        Sapwood::start_with(|properties| enable_acls(properties, at_ours)).expect("a broker");
    let kafka =
        ApacheKafka::start_with(|properties| enable_acls(properties, at_theirs)).expect("Kafka");
    let ours =
        probe(&sapwood, at_ours, &populate(&mut RawClient::connect(sapwood.address()), 3, 2));
    let theirs = probe(
        &sapwood,
        at_theirs,
        &populate(&mut RawClient::connect(kafka.properties().address()), 3, 2),
    );

    let pattern = Regex::new(r"error_code: (\d+)").expect("a valid pattern");
    let errors = |response: &str| {
        let codes = pattern
            .captures_iter(response)
            .filter_map(|found| ErrorCode::from_code(found[1].parse().ok()?));
        let mut errors: Vec<_> = codes.filter(|code| !code.is_none()).collect();
        errors.sort_by_key(|code| code.code());
        errors
    };
    let mut compared = BTreeSet::new();
    let mut differences = Vec::new();
    for (request @ (key, version, kind), ours) in &ours {
        let (Some(ours), Some(Some(theirs))) = (ours, theirs.get(request)) else { continue };
        let api = ApiKey::try_from(*key).expect("a known API");
        let ours = errors(ours);
        let mut theirs = errors(theirs);
        compared.insert(key);
        if REPEATING.contains(&api) {
            theirs.dedup();
        }
        if ours != theirs {
            differences.push(format!("{api:?} {version} {kind}: {ours:?}, but Kafka: {theirs:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert_eq!(
        compared,
        ours.keys().map(|(key, ..)| key).collect(),
        "Kafka has answered every API"
    );
}
