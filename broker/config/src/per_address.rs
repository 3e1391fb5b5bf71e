//! Limits for individual hosts.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};

use super::value::{Kind, Value, members};

/// The value of `max.connections.per.ip.overrides`: `host:count` pairs, split at the last colon to
/// allow IPv6 addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PerAddress(Vec<(String, usize)>);

impl PerAddress {
    /// Returns the limits by canonical address, and the hosts that have no address. Looking up a
    /// name blocks.
    pub fn resolve(&self) -> (BTreeMap<IpAddr, usize>, Vec<&str>) {
        let mut limits = BTreeMap::new();
        let mut unknown = Vec::new();
        for (host, limit) in &self.0 {
            match address_of(host) {
                Some(address) => limits.extend([(address, *limit)]),
                None => unknown.push(host.as_str()),
            }
        }
        (limits, unknown)
    }
}

/// Returns the address that Java picks for a host: its first one, with a preference for IPv4.
fn address_of(host: &str) -> Option<IpAddr> {
    let addresses = (host, 0).to_socket_addrs().ok()?;
    addresses.map(|socket| socket.ip().to_canonical()).min_by_key(IpAddr::is_ipv6)
}

impl Value for PerAddress {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let pair = |member: &str| {
            let pair = member.rsplit_once(':').and_then(|(host, count)| {
                let host = host.trim().trim_matches(['[', ']']);
                let count = count.trim().parse::<usize>().ok()?;
                (!host.is_empty()).then(|| (host.to_owned(), count))
            });
            pair.ok_or_else(|| format!("{member:?} is not host:count"))
        };
        members(text).map(pair).collect::<Result<_, _>>().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_or_host_name_has_its_own_limit() {
        let these = PerAddress::parse("::ffff:10.0.0.1:5, [::1]:7,localhost:9").expect("limits");
        let (limits, unknown) = these.resolve();
        let limit_of = |address: &str| limits.get(&address.parse::<IpAddr>().expect("an address"));
        assert_eq!(
            (limit_of("10.0.0.1"), limit_of("::1"), limit_of("127.0.0.1")),
            (Some(&5), Some(&7), Some(&9))
        );
        assert_eq!((limits.len(), unknown.len()), (3, 0));
        assert!(["10.0.0.1", ":5", "10.0.0.1:x"].iter().all(|bad| PerAddress::parse(bad).is_err()));
    }
}
