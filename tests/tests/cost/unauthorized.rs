//! A user without any permission learns nothing from any version of any API.

use std::collections::BTreeMap;

use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::RawClient;

use super::fixture::{enable_acls, populate};
use super::prober::{address, probe};

/// If no response changes when topics, groups and transactional ids are created, then no response
/// reveals their names, number or settings.
#[test]
fn a_user_without_permissions_cannot_tell_what_exists() {
    let _shared = super::PROCESS.read();
    let sasl_address = address();
    let broker =
        Sapwood::start_with(|properties| enable_acls(properties, sasl_address)).expect("a broker");
    let before = probe(&broker, sasl_address, &BTreeMap::new());
    populate(&mut RawClient::connect(broker.address()), 3, 2);
    let after = probe(&broker, sasl_address, &BTreeMap::new());
    assert!(before.values().all(Option::is_some), "the broker closed a connection");
    let changed = before.iter().zip(after.values()).filter(|((_, before), after)| before != after);
    let changed: Vec<_> = changed.collect();
    assert!(changed.is_empty(), "{changed:#?}");
}
