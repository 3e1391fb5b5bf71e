//! Decides whom the HTTP port shows its pages without a login. It is never more open than the
//! listeners.

use std::net::SocketAddr;

use client::address::Address;
use config::BrokerConfig;
use http_server::{configured_names, has_open_listener, is_among};
use server::lifecycle::registration::host_name;

const METRICS_ONLY: &str = "This port serves only metrics and health checks (http.console.mode).";
/// The reason why pages are not served to users who could not use a listener.
pub(crate) const BYPASS: &str = "This port has no login, so its pages would bypass the TLS, the SASL or the bind address of the broker's \
     listeners. Enable access control lists (authorizer.class.name), or bind http.listener like a listener that requires no login.";

/// The part of the access rules that follows from the configuration.
#[derive(Debug)]
pub(crate) struct Exposure {
    /// True if the port can only be reached from this machine.
    pub(crate) is_local: bool,
    /// The reason why no pages are served.
    pub(crate) closed: Option<&'static str>,
    /// The names under which pages are served, or `None` for all names.
    hosts: Option<Vec<String>>,
}

impl Exposure {
    pub(crate) fn new(config: &BrokerConfig, address: Option<SocketAddr>) -> Self {
        let telemetry = &config.telemetry;
        let is_local = address.is_none_or(|address| address.ip().is_loopback());
        let has_login = !config.authorization.authorizer_class_name.is_empty();
        let own = telemetry.http_listener.address.as_ref().map(|address| &address.host);
        let closed = match telemetry.http_console_mode.as_str() {
            "metrics-only" => Some(METRICS_ONLY),
            _ => (!has_login && !has_open_listener(config, own, is_local)).then_some(BYPASS),
        };
        let hosts = configured_names(config).chain(own.cloned());
        // A browser does not send the password of one site to another.
        let hosts = (is_local || !has_login).then(|| hosts.chain([host_name()]).collect());
        Self { is_local, closed, hosts }
    }

    /// Returns whether pages are served for this `Host` header.
    ///
    /// This prevents DNS rebinding: a malicious site resolves its own name to the broker's address,
    /// and the browser lets it read the pages. The header then has the site's name. An IP address
    /// cannot be rebound.
    pub(crate) fn serves(&self, header: &str) -> bool {
        let Some(known) = &self.hosts else { return true };
        header.parse().is_ok_and(|Address { host, .. }| is_among(&host, known))
    }
}
