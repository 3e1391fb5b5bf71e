//! Checks the certificates of a configuration, at startup and for `check-config`.

use std::sync::Arc;
use std::time::Duration;

use client::platform::{Connector, Tcp};
use client::tls::check_host;
use config::{BrokerConfig, Listener, Loaded, Problem, Severity, Sources, load};

use super::registration::host_name;
use crate::net::tls;
use crate::net::tls_error::TlsError;

/// Loads a configuration. If it is valid, also checks the keys and certificates that it names.
pub fn load_checked(sources: &Sources) -> Loaded {
    let mut loaded = load(sources);
    if loaded.report.is_startable() {
        let problems = problems(loaded.config());
        loaded.add_problems(problems);
    }
    loaded
}

/// Returns the name of each listener that uses TLS, with the time until its certificate expires.
pub fn certificate_validity(config: &BrokerConfig) -> Vec<(&str, Duration)> {
    let listeners = config.cluster.listeners.iter().map(|one| (one.name.as_str(), &one.tls));
    let all = listeners.chain([("HTTP", &config.http_tls), ("REGISTRY", &config.registry_tls)]);
    all.filter_map(|(name, tls)| Some((name, tls::remaining_validity(tls.as_ref()?)?))).collect()
}

fn problems(config: &BrokerConfig) -> Vec<Problem> {
    let cluster = &config.cluster;
    let mut problems: Vec<Problem> =
        cluster.listeners.iter().filter_map(|listener| of_listener(config, listener)).collect();
    if let Some(Err(error)) = config.http_tls.as_ref().map(tls::check) {
        problems.push(unusable("http.listener", &error));
    }
    if let Some(Err(error)) = config.registry_tls.as_ref().map(tls::check) {
        problems.push(unusable("schema.registry.listener", &error));
    }
    // Report each problem with a listener's files only once.
    let tcp: Arc<dyn Connector> = Arc::new(Tcp);
    if !problems.iter().any(|problem| problem.severity == Severity::Error) {
        for (peers, settings) in [
            ("other brokers", cluster.to_brokers()),
            ("the controllers", cluster.to_controllers.as_ref()),
        ] {
            if let Err(error) = tls::connector(settings, &tcp) {
                problems.push(unusable(peers, &error));
            }
        }
    }
    problems
}

fn unusable(subject: &str, error: &TlsError) -> Problem {
    let what = format!("cannot set up TLS for {subject}");
    Problem::error(what, error.to_string(), "Correct the file or the ssl.* settings")
}

/// Checks that the certificate is usable and names the host that peers connect to. A mismatch is an
/// error if other nodes use the listener, since they would reject this node. For clients it is only
/// a warning, because they have their own verification settings.
fn of_listener(config: &BrokerConfig, listener: &Listener) -> Option<Problem> {
    let cluster = &config.cluster;
    let settings = listener.tls.as_ref()?;
    let certificate = match tls::check(settings) {
        Ok(certificate) => certificate,
        Err(error) => return Some(unusable(listener.name.as_str(), &error)),
    };
    if settings.ssl_endpoint_identification_algorithm.is_empty() {
        return None;
    }
    let voter = cluster.voters.iter().find(|voter| voter.id == cluster.node_id);
    let voter = voter.filter(|_| listener.for_controllers).map(|voter| &voter.address);
    let address = voter.or(listener.advertised.as_ref())?;
    let host = if address.host.is_empty() { host_name() } else { address.host.clone() };
    let reason = check_host(&certificate, &host).err()?;

    let roles = config.node.process_roles;
    let is_alone = roles.broker && roles.controller && cluster.controllers().count() <= 1;
    let is_for_nodes = listener.for_controllers || listener.name == cluster.inter_broker;
    let (peers, severity) = if is_for_nodes && !is_alone {
        ("other nodes cannot", Severity::Error)
    } else {
        ("clients may be unable to", Severity::Warning)
    };
    let what = format!("{peers} connect to the listener {} at {host}", listener.name);
    let remedy = format!("Use a certificate whose subjectAltName contains {host}");
    Some(Problem::error(what, reason, remedy).with_severity(severity))
}
