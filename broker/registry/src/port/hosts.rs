//! The host names under which the port serves. They prevent DNS rebinding, as those of the console
//! do.
//!
//! Only a browser can be tricked in that way. A program may use any name, such as
//! `SERVICE.NAMESPACE` in Kubernetes, which looks like a public one.

use std::net::SocketAddr;

use axum::http::{HeaderMap, header};
use client::Address;
use config::{BrokerConfig, HostPort};
use http_server::{configured_names, is_among};
use server::lifecycle::registration::host_name;

/// A public name cannot have one of these suffixes. Kubernetes and container engines
/// use them.
const PRIVATE_SUFFIXES: [&str; 4] = [".svc", ".local", ".internal", ".localhost"];

/// The names that a request may have in its `Host` header. IP addresses and `localhost` are always
/// among them.
#[derive(Debug)]
pub(super) enum Hosts {
    All,
    /// Only these names.
    Named(Vec<String>),
    /// These names, and those that cannot be public, such as `schema-registry`.
    NamedOrPrivate(Vec<String>),
}

impl Hosts {
    /// Returns the names of a port that was asked to bind `wanted`, and listens on `address`.
    pub(super) fn new(mut names: Vec<String>, wanted: &HostPort, address: SocketAddr) -> Self {
        names.extend([wanted.host.clone(), host_name()]);
        if address.ip().is_loopback() { Self::Named(names) } else { Self::NamedOrPrivate(names) }
    }

    pub(super) fn of_broker(config: &BrokerConfig, wanted: &HostPort, address: SocketAddr) -> Self {
        Self::new(configured_names(config).collect(), wanted, address)
    }

    /// Returns whether a request is served. Simple probes omit the header, and browsers never do.
    pub(super) fn serves(&self, headers: &HeaderMap) -> bool {
        let Some(value) = headers.get(header::HOST).filter(|_| may_be_browser(headers)) else {
            return true;
        };
        let address = value.to_str().ok().and_then(|text| text.parse::<Address>().ok());
        match (self, address) {
            (Self::All, _) => true,
            (_, None) => false,
            (Self::Named(names), Some(address)) => is_among(&address.host, names),
            (Self::NamedOrPrivate(names), Some(address)) => {
                is_among(&address.host, names) || is_private(&address.host)
            }
        }
    }
}

/// Returns whether a request may come from a browser.
///
/// A page can replace `User-Agent` and `Accept-Language`, but it can remove neither. Node's `fetch`
/// sends `Accept-Language` too, but with `Sec-Fetch-Mode`, which a page cannot set, and which a
/// browser never sends without `Sec-Fetch-Site`.
fn may_be_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT);
    agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
        || headers.contains_key(header::ORIGIN)
        || headers.contains_key("sec-fetch-site")
        || (headers.contains_key(header::ACCEPT_LANGUAGE)
            && !headers.contains_key("sec-fetch-mode"))
}

fn is_private(host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    !host.contains('.') || PRIVATE_SUFFIXES.iter().any(|suffix| host.ends_with(suffix))
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn a_port_on_the_network_serves_private_names_but_no_foreign_site() {
        let hosts = Hosts::NamedOrPrivate(vec!["schemas.example.com".into()]);
        let serves = |name| {
            hosts.serves(&HeaderMap::from_iter([
                (header::HOST, HeaderValue::from_static(name)),
                (header::ACCEPT_LANGUAGE, HeaderValue::from_static("en")),
            ]))
        };
        for name in [
            "schema-registry:8081",
            "schema_registry",
            "kafka.logs.svc.cluster.local:8081",
            "schemas.example.com",
            "10.0.0.1:8081",
            "[::1]:8081",
        ] {
            assert!(serves(name), "{name}");
        }
        assert!(!serves("example.com:8081") && !serves("kafka.svc.example.com"));
    }
}
