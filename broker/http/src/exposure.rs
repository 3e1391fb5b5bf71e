//! The checks that keep a port from being more open than the listeners, and that protect it from
//! the pages of other sites (DNS rebinding and cross-site request forgery).

use std::net::IpAddr;

use axum::http::HeaderMap;
use client::platform::is_loopback;
use config::BrokerConfig;

/// Returns whether everyone who reaches a port can also use a listener without a login. `own` is
/// the host that the port binds.
pub fn has_open_listener(config: &BrokerConfig, own: Option<&String>, is_local: bool) -> bool {
    let listeners = &config.cluster.listeners;
    let has_clients = listeners.iter().any(|listener| !listener.for_controllers);
    listeners.iter().any(|listener| {
        let host = &listener.bind.host;
        let is_everywhere =
            host.is_empty() || host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified());
        listener.for_controllers != has_clients
            && !listener.authenticates()
            && (is_local || is_everywhere || Some(host) == own)
    })
}

/// Returns the host names of the broker that its configuration has.
pub fn configured_names(config: &BrokerConfig) -> impl Iterator<Item = String> {
    let listeners = config.cluster.listeners.iter();
    let advertised = listeners.filter_map(|listener| Some(&listener.advertised.as_ref()?.host));
    config.telemetry.http_allowed_hosts.iter().chain(advertised).cloned()
}

/// Returns whether a host has one of these names, or cannot be rebound.
pub fn is_among(host: &str, names: &[String]) -> bool {
    is_loopback(host)
        || host.parse::<IpAddr>().is_ok()
        || names.iter().any(|name| name.eq_ignore_ascii_case(host))
}

/// Returns whether a browser has sent the request on behalf of another site. Browsers send
/// `Sec-Fetch-Site` only to HTTPS and loopback addresses, and `Origin` to all. A request with
/// neither does not come from a current browser, and only the form's token protects it.
pub fn is_cross_site(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    match (text("sec-fetch-site"), text("origin")) {
        (Some(site), _) => site != "same-origin",
        (None, Some(origin)) => {
            origin.split_once("://").is_none_or(|(_, host)| Some(host) != text("host"))
        }
        (None, None) => false,
    }
}
