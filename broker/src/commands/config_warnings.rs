//! Applies the rules of [`client::warnings`] to a configuration, for `sapwood server check-config`.

use client::warnings::{Certificate, Facts, Listener, Load, Replication, Warning};
use config::{BrokerConfig, Problem, Severity};
use protocol::replication::{default_replication_factor, effective_min_in_sync};
use server::lifecycle::certificate_validity;

/// Returns the warnings for a configuration with which a broker would start.
pub(super) fn of(config: &BrokerConfig) -> Vec<Problem> {
    // A file does not list the brokers, so the controllers stand in for them.
    let brokers = config.cluster.controllers().count().max(1);
    let certificate =
        |(name, remaining)| Certificate { owner: format!("listener {name}"), remaining };
    let mut facts = Facts {
        brokers,
        listeners: listeners(config),
        certificates: certificate_validity(config).into_iter().map(certificate).collect(),
        ..Facts::default()
    };
    // The controllers apply the defaults when they create a topic.
    if config.node.process_roles.controller {
        let count = |value: i32| usize::try_from(value).unwrap_or(1);
        let set_factor = config.topics.default_replication_factor;
        let factor = set_factor.map_or(default_replication_factor(brokers), count);
        let min_in_sync = effective_min_in_sync(config.replication.min_insync_replicas, factor);
        let min_in_sync = Some(count(min_in_sync));
        facts.defaults = Some(Replication { factor, min_in_sync });
        let partitions = count(config.topics.num_partitions);
        facts.loads.push(Load {
            owner: format!("a broker after one topic is created with num.partitions={partitions}"),
            replicas: partitions.saturating_mul(factor) / brokers.max(factor),
        });
    }
    facts.warnings().into_iter().map(problem).collect()
}

fn listeners(config: &BrokerConfig) -> Vec<Listener> {
    let has_authorizer = !config.authorization.authorizer_class_name.is_empty();
    config.cluster.listeners.iter().map(|listener| listener.facts(has_authorizer)).collect()
}

fn problem(Warning { subject, detail, mut advice, .. }: Warning) -> Problem {
    if let Some(first) = advice.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    Problem::error(subject, detail, advice).with_severity(Severity::Warning)
}
