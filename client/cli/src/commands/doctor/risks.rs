//! Collects the facts for [`client::warnings`] from the brokers that respond. The disks have a
//! check of their own.
//!
//! Errors are ignored: other checks report brokers that fail, and the user may not be authorized to
//! read settings.

use std::collections::BTreeMap;
use std::time::Duration;

use client::address::Address;
use client::admin::{Admin, ConfigEntry, Resource};
use client::cluster::{Broker, ClusterOptions};
use client::warnings::{Advertised, Certificate, Clock, Facts, Listener, Load};
use futures::future::join_all;
use protocol::ids::NodeId;
use tokio::time::timeout;

use super::finding::Finding;
use crate::clock::now;
use crate::commands::cluster::snapshot::{CONNECT_TIMEOUT, ClusterSnapshot};
use crate::commands::topic::facts::TopicConfigs;

/// Checks the addresses and certificates of the brokers, which needs no permissions.
pub(super) async fn of_connections(
    options: &ClusterOptions,
    snapshot: &ClusterSnapshot,
) -> Vec<Finding> {
    let brokers = snapshot.view.brokers.values();
    let hosts = brokers.clone().map(|broker| &broker.address).chain(&options.bootstrap);
    let peers: Vec<String> = hosts.map(|address| address.host.clone()).collect();
    let advertised = brokers.map(|broker| Advertised {
        owner: format!("broker {}", broker.id),
        host: broker.address.host.clone(),
        peers: peers.clone(),
    });
    // The certificates of the bootstrap addresses have been checked already.
    let others =
        snapshot.responding().filter(|broker| !options.bootstrap.contains(&broker.address));
    let certificates = join_all(others.map(|broker| certificate(options, &broker.address))).await;
    let facts = Facts {
        advertised: advertised.collect(),
        certificates: certificates.into_iter().flatten().collect(),
        ..Facts::default()
    };
    facts.warnings().into_iter().map(Finding::from).collect()
}

/// Returns the certificate of the broker at this address, if it uses TLS.
pub(super) async fn certificate(options: &ClusterOptions, at: &Address) -> Option<Certificate> {
    let expiry = options.platform.connector.certificate_expiry(at);
    let expiry = timeout(CONNECT_TIMEOUT, expiry).await.ok()??;
    let remaining = expiry.saturating_sub(Duration::from_millis(now().get().try_into().ok()?));
    Some(Certificate { owner: format!("broker at {at}"), remaining })
}

/// Checks the replication of each topic. A single broker has nothing to check.
pub(super) async fn of_topics(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Finding> {
    if snapshot.broker_count < 2 {
        return Vec::new();
    }
    let configs = TopicConfigs::of(admin, snapshot.view.topics.keys()).await.ok();
    let warnings = snapshot.replication_warnings(configs.as_ref());
    if warnings.is_empty() && configs.is_some() {
        return vec![Finding::ok("replication", "every topic tolerates the loss of a broker")];
    }
    warnings.into_iter().map(Finding::from).collect()
}

/// Checks the clock, the listeners and the number of replicas of each broker.
pub(super) async fn of_brokers(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Finding> {
    let skews = snapshot.responding().map(async |one| (one.id, admin.clock_skew(one.id).await));
    let listeners = snapshot.responding().map(|broker| plaintext_listeners(admin, broker));
    let (skews, listeners) = tokio::join!(join_all(skews), join_all(listeners));
    let agree = !skews.is_empty() && skews.iter().all(|(_, skew)| matches!(skew, Ok(None)));
    let clocks = skews
        .into_iter()
        .filter_map(|(broker, skew)| Some(Clock { broker, ahead_ms: skew.ok()??.ahead_ms }));
    let facts = Facts {
        clocks: clocks.collect(),
        listeners: listeners.into_iter().flatten().flatten().collect(),
        loads: loads(snapshot),
        ..Facts::default()
    };
    let agreement =
        agree.then(|| Finding::ok("clocks", "the clocks of all responding brokers agree"));
    facts.warnings().into_iter().map(Finding::from).chain(agreement).collect()
}

fn loads(snapshot: &ClusterSnapshot) -> Vec<Load> {
    let mut replicas: BTreeMap<NodeId, usize> = BTreeMap::new();
    let partitions = snapshot.view.topics.values().flat_map(|topic| &topic.partitions);
    for broker in partitions.flat_map(|partition| &partition.replicas) {
        *replicas.entry(*broker).or_default() += 1;
    }
    let load = |(broker, replicas)| Load { owner: format!("broker {broker}"), replicas };
    replicas.into_iter().map(load).collect()
}

/// Returns the PLAINTEXT listeners of a broker. DescribeConfigs does not show whether an SSL
/// listener requires client certificates.
async fn plaintext_listeners(admin: &Admin, broker: &Broker) -> Option<Vec<Listener>> {
    let mut described = admin.describe_configs(&[Resource::Broker(Some(broker.id))]).await.ok()?;
    let configs: Vec<ConfigEntry> = described.pop()?.1.ok()?;
    let value = |key: &str| {
        let entry = configs.iter().find(|entry| entry.name == key);
        entry.and_then(|entry| entry.value.as_deref()).unwrap_or_default()
    };
    let protocols = value("listener.security.protocol.map").split(',');
    let protocols = protocols.filter_map(|pair| pair.split_once(':'));
    let listeners = value("listeners").split(',').filter_map(|endpoint| {
        let (name, address) = endpoint.trim().split_once("://")?;
        let mapped = protocols.clone().find(|(key, _)| key.trim().eq_ignore_ascii_case(name));
        let protocol = mapped.map_or(name, |(_, protocol)| protocol.trim());
        let bind_host = address.rsplit_once(':')?.0.trim_matches(['[', ']']).to_owned();
        protocol.eq_ignore_ascii_case("PLAINTEXT").then(|| Listener {
            name: format!("{name} of broker {}", broker.id),
            bind_host,
            authenticates: false,
            has_authorizer: !value("authorizer.class.name").is_empty(),
        })
    });
    Some(listeners.collect())
}
