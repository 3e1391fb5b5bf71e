//! The values of the listener keys.
//!
//! Kafka spreads a listener over four keys: `listeners` has its address, `advertised.listeners` the
//! address for clients, `listener.security.protocol.map` its protocol, and
//! `controller.listener.names` says whether it is for controllers. [`super::cluster`] combines
//! them.

use std::collections::BTreeMap;
use std::fmt;

use super::value::{Kind, Value, choice, members};

/// A listener's name, in upper case: names are case-insensitive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerName(String);

impl ListenerName {
    /// Creates a name from text in any case.
    pub fn new(text: &str) -> Self {
        Self(text.trim().to_ascii_uppercase())
    }

    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the key that sets `general` for this listener.
    pub(crate) fn key(&self, general: &str) -> String {
        format!("listener.name.{}.{general}", self.0.to_ascii_lowercase())
    }
}

impl fmt::Display for ListenerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

choice! {
    /// The security protocol of a listener.
    SecurityProtocol {
        /// Plain connections.
        Plaintext = "PLAINTEXT",
        /// Connections over TLS.
        Ssl = "SSL",
        /// Plain connections with SASL authentication.
        SaslPlaintext = "SASL_PLAINTEXT",
        /// Connections over TLS with SASL authentication.
        SaslSsl = "SASL_SSL",
    }
}

impl SecurityProtocol {
    /// Returns whether connections are encrypted.
    pub(crate) const fn uses_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    /// Returns whether clients must authenticate with SASL.
    pub(crate) const fn uses_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }
}

/// A host and a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostPort {
    /// A name or an address, without brackets around an IPv6 address. Empty means all interfaces,
    /// or an unknown host.
    pub host: String,
    /// The port; 0 means any free port.
    pub port: u16,
}

impl HostPort {
    /// Parses `host:port`. An IPv6 address must be in brackets.
    pub fn parse(text: &str) -> Result<Self, String> {
        let refusal = || format!("{text:?} is not host:port, with a port from 0 to 65535");
        let (host, port) = text.trim().rsplit_once(':').ok_or_else(refusal)?;
        let port = port.parse().map_err(|_| refusal())?;
        let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        match bare {
            Some(address) => Ok(Self { host: address.into(), port }),
            None if host.contains([':', '/', ' ']) => Err(refusal()),
            None => Ok(Self { host: host.into(), port }),
        }
    }

    /// Returns the host and the port to bind. An empty host means all interfaces.
    pub fn to_bind(&self) -> (&str, u16) {
        (if self.host.is_empty() { "0.0.0.0" } else { self.host.as_str() }, self.port)
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// The value of `http.listener` or `schema.registry.listener`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpListener {
    /// The address; `None` if HTTP is disabled.
    pub address: Option<HostPort>,
    /// True if it uses TLS.
    pub is_secure: bool,
}

impl HttpListener {
    /// The default address. Redpanda and other newer brokers use the same port for their HTTP
    /// endpoints.
    pub const DEFAULT: &str = "127.0.0.1:9644";

    /// Returns whether this is the default address.
    pub fn is_default(&self) -> bool {
        Self::parse(Self::DEFAULT).as_ref() == Ok(self)
    }
}

impl Value for HttpListener {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let (text, is_secure) = match text.strip_prefix("https://") {
            Some(rest) => (rest, true),
            None => (text.strip_prefix("http://").unwrap_or(text), false),
        };
        let address = (!text.is_empty()).then(|| HostPort::parse(text)).transpose()?;
        Ok(Self { address, is_secure })
    }
}

/// The address of a service that is off by default; `None` if it is off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OptionalListener(pub Option<HostPort>);

impl Value for OptionalListener {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        (!text.trim().is_empty()).then(|| HostPort::parse(text)).transpose().map(Self)
    }
}

/// The value of `metrics.graphite`; `None` if metrics are not pushed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphiteAddress(pub Option<HostPort>);

impl Value for GraphiteAddress {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        match text.trim() {
            "" => Ok(Self(None)),
            text if text.starts_with(':') => Err(format!("{text:?} has a port but no host")),
            text => HostPort::parse(text).map(|address| Self(Some(address))),
        }
    }
}

/// A listener's name and address: `NAME://host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The name of the listener.
    pub name: ListenerName,
    /// The address.
    pub address: HostPort,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, self.address)
    }
}

/// The value of `listeners` and of `advertised.listeners`: at least one endpoint, with unique
/// names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoints(pub Vec<Endpoint>);

impl Endpoints {
    /// Returns the endpoint with this name.
    pub fn of(&self, name: &ListenerName) -> Option<&Endpoint> {
        self.0.iter().find(|endpoint| endpoint.name == *name)
    }
}

impl Value for Endpoints {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let mut endpoints: Vec<Endpoint> = Vec::new();
        for member in members(text) {
            let endpoint = endpoint(member)?;
            if endpoints.iter().any(|other| other.name == endpoint.name) {
                return Err(format!("duplicate listener {}", endpoint.name));
            }
            endpoints.push(endpoint);
        }
        if endpoints.is_empty() {
            return Err("it must contain at least one NAME://host:port".into());
        }
        Ok(Self(endpoints))
    }
}

fn endpoint(text: &str) -> Result<Endpoint, String> {
    let (name, address) =
        text.split_once("://").ok_or_else(|| format!("{text:?} is not NAME://host:port"))?;
    if name.is_empty() {
        return Err(format!("{text:?} has no listener name before ://"));
    }
    Ok(Endpoint { name: ListenerName::new(name), address: HostPort::parse(address)? })
}

/// The value of `listener.security.protocol.map`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProtocolMap(pub BTreeMap<ListenerName, SecurityProtocol>);

impl ProtocolMap {
    /// Returns the protocol of a listener. Without an entry in the map, its name must be the name
    /// of a protocol.
    pub fn of(&self, name: &ListenerName) -> Option<SecurityProtocol> {
        self.0.get(name).copied().or_else(|| SecurityProtocol::parse(name.as_str()).ok())
    }
}

impl Value for ProtocolMap {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let mut map = BTreeMap::new();
        for member in members(text) {
            let (name, protocol) =
                member.split_once(':').ok_or_else(|| format!("{member:?} is not NAME:PROTOCOL"))?;
            let protocol = SecurityProtocol::parse(&protocol.trim().to_ascii_uppercase())
                .map_err(|reason| format!("the protocol of {name:?} is unknown: {reason}"))?;
            if map.insert(ListenerName::new(name), protocol).is_some() {
                return Err(format!("duplicate listener {name:?}"));
            }
        }
        Ok(Self(map))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listener_names_can_be_in_any_case_and_hosts_can_be_ipv6_addresses() {
        let endpoints = Endpoints::parse("plaintext://:9092, Controller://[::1]:9093,X://host:0")
            .expect("three valid endpoints");
        let texts: Vec<String> = endpoints.0.iter().map(Endpoint::to_string).collect();
        assert_eq!(texts, ["PLAINTEXT://:9092", "CONTROLLER://[::1]:9093", "X://host:0"]);
    }

    #[test]
    fn invalid_endpoints_are_rejected() {
        for bad in ["", "PLAINTEXT", "PLAINTEXT://host", "A://h:99999", "://h:1", "A://::1:9092"] {
            assert!(Endpoints::parse(bad).is_err(), "{bad:?}");
        }
        let twice = Endpoints::parse("A://:1,a://:2").expect_err("a duplicate name");
        assert!(twice.contains("duplicate listener A"), "{twice}");
    }

    #[test]
    fn a_listener_named_after_a_protocol_needs_no_entry_in_the_map() {
        let map = ProtocolMap::parse("CONTROLLER:PLAINTEXT").expect("a valid map");
        assert_eq!(map.of(&ListenerName::new("controller")), Some(SecurityProtocol::Plaintext));
        assert_eq!(map.of(&ListenerName::new("SSL")), Some(SecurityProtocol::Ssl));
        assert_eq!(map.of(&ListenerName::new("INSIDE")), None);
    }
}
