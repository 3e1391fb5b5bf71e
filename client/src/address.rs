//! Broker addresses, as users write them.

use std::fmt;
use std::str::FromStr;

/// The default port of Kafka brokers.
pub const DEFAULT_PORT: u16 = 9092;

/// A host name or IP address, and a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// A host name or an IP address; IPv6 without brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl Address {
    /// Creates an address from a host and a port.
    pub fn new(host: impl Into<String>, port: u16) -> Self {
        Self { host: host.into(), port }
    }

    /// Parses a comma-separated list, as in `bootstrap.servers`. Ignores blanks and empty entries.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, InvalidAddress> {
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let list = entries.map(str::parse).collect::<Result<Vec<Self>, _>>()?;
        if list.is_empty() {
            return Err(InvalidAddress(text.into()));
        }
        Ok(list)
    }
}

impl FromStr for Address {
    type Err = InvalidAddress;

    /// Parses `host`, `host:port` or `[v6]:port`. Skips a scheme, such as `PLAINTEXT://` or Tansu's
    /// `tcp://`.
    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        let invalid = || InvalidAddress(text.into());
        let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
        let (host, port) = match rest.strip_prefix('[') {
            Some(v6) => {
                let (host, after) = v6.split_once(']').ok_or_else(invalid)?;
                let port = if after.is_empty() { None } else { Some(after.strip_prefix(':')) };
                (host, port.map(|port| port.ok_or_else(invalid)).transpose()?)
            }
            // More than one colon without brackets can only be a bare IPv6 address.
            None if rest.matches(':').count() > 1 => (rest, None),
            None => match rest.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (rest, None),
            },
        };
        let port = match port {
            Some(port) => port.parse().map_err(|_| invalid())?,
            None => DEFAULT_PORT,
        };
        if host.is_empty() || host.contains(['/', ' ', '@']) {
            return Err(invalid());
        }
        Ok(Self::new(host, port))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// A string that is not a valid broker address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid broker address {0:?}; write HOST:PORT, or several separated by commas")]
pub struct InvalidAddress(pub String);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_parse_in_common_forms_and_print_back() {
        let parsed = |text: &str| text.parse::<Address>().map(|address| address.to_string());
        assert_eq!(parsed("kafka"), Ok("kafka:9092".into()));
        assert_eq!(parsed("10.0.0.5:9093"), Ok("10.0.0.5:9093".into()));
        assert_eq!(parsed("[::1]:9094"), Ok("[::1]:9094".into()));
        assert_eq!(parsed("::1"), Ok("[::1]:9092".into()));
        assert_eq!(parsed("PLAINTEXT://a:1"), Ok("a:1".into()));
        for wrong in ["", ":9092", "a:b", "a:99999", "[::1", "a/b:1"] {
            assert_eq!(parsed(wrong), Err(InvalidAddress(wrong.into())), "{wrong}");
        }
    }

    #[test]
    fn a_list_may_contain_blanks_but_must_not_be_empty() {
        let list = Address::parse_list(" a:1 ,b:2,").expect("two addresses");
        assert_eq!(list, [Address::new("a", 1), Address::new("b", 2)]);
        assert!(Address::parse_list(" , ").is_err());
    }
}
