//! The definitions of all broker keys, by section.
//!
//! Each section is a flat table, with its keys in reading order. Any key that is not in one of the
//! tables is unknown: a file that sets it is refused, with suggestions of similar names.

mod audit;
mod authorization;
mod controller;
mod delegation;
mod group;
mod links;
mod log;
mod network;
mod node;
mod oauth;
#[cfg(test)]
mod oracle;
#[cfg(test)]
mod oracle_values;
mod quotas;
pub(crate) mod reasons;
mod replication;
mod sasl;
mod schemas;
mod security;
mod share;
mod telemetry;
mod tiers;
mod tls;
mod topics;
mod transactions;
mod zookeeper;

use std::collections::BTreeMap;
use std::sync::OnceLock;

pub use audit::Audit;
pub use authorization::Authorization;
pub use controller::Controller;
pub use delegation::Delegation;
pub use group::Groups;
pub use links::Links;
pub use log::Log;
pub use network::Network;
pub use node::Node;
pub use oauth::Oauth;
pub use replication::Replication;
pub use sasl::Sasl;
pub use schemas::Schemas;
pub use share::Queues;
pub use telemetry::Telemetry;
pub use tiers::Remote;
pub use tls::{ClientAuth, Tls};
pub use topics::Topics;
pub use transactions::Transactions;
pub use zookeeper::Zookeeper;

use super::definition::{KeyDefinition, Section};

/// All sections of broker keys, in the order of `docs/reference/configuration.md`.
pub const SECTIONS: &[Section] = &[
    Node::SECTION,
    Network::SECTION,
    Log::SECTION,
    Topics::SECTION,
    Replication::SECTION,
    Controller::SECTION,
    Groups::SECTION,
    Queues::SECTION,
    Transactions::SECTION,
    Tls::SECTION,
    Sasl::SECTION,
    Oauth::SECTION,
    Delegation::SECTION,
    Authorization::SECTION,
    Audit::SECTION,
    security::SECTION,
    quotas::SECTION,
    Telemetry::SECTION,
    Links::SECTION,
    Schemas::SECTION,
    Zookeeper::SECTION,
    Remote::SECTION,
];

/// Returns the definitions of all broker keys, by key.
pub fn broker_definitions() -> &'static BTreeMap<&'static str, KeyDefinition> {
    static DEFINITIONS: OnceLock<BTreeMap<&'static str, KeyDefinition>> = OnceLock::new();
    DEFINITIONS.get_or_init(|| {
        SECTIONS
            .iter()
            .flat_map(|section| section.definitions)
            .map(|definition| (definition.key, *definition))
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_has_one_definition_with_a_valid_default_and_documentation() {
        let definitions: Vec<&KeyDefinition> =
            SECTIONS.iter().flat_map(|section| section.definitions).collect();
        assert_eq!(
            definitions.len(),
            broker_definitions().len(),
            "a key has more than one definition"
        );
        for definition in definitions {
            if let Some(default) = definition.default {
                assert_eq!(definition.accepts(default), Ok(()), "{}", definition.key);
            }
            assert!(
                definition.doc.trim().ends_with('.'),
                "{}: its documentation does not end with a full stop",
                definition.key
            );
        }
    }
}
