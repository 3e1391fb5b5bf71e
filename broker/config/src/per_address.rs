//! Limits for individual IP addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::value::{Kind, Value, members};

/// The value of `max.connections.per.ip.overrides`: `address:count` pairs, split at the last colon to allow IPv6 addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PerAddress(BTreeMap<IpAddr, usize>);

impl PerAddress {
    /// Returns the limit for an address, if it has one.
    pub fn get(&self, address: IpAddr) -> Option<usize> {
        self.0.get(&address.to_canonical()).copied()
    }
}

impl Value for PerAddress {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let pair = |member: &str| {
            let pair = member.rsplit_once(':');
            let pair = pair.and_then(|(address, count)| {
                let address = address.trim().trim_matches(['[', ']']).parse::<IpAddr>().ok()?;
                Some((address.to_canonical(), count.trim().parse().ok()?))
            });
            pair.ok_or_else(|| format!("{member:?} is not address:count, with an IP address"))
        };
        members(text).map(pair).collect::<Result<_, _>>().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_has_its_own_limit() {
        let these = PerAddress::parse("10.0.0.1:5, [::1]:7").expect("valid limits");
        let of = |address: &str| these.get(address.parse().expect("an address"));
        assert_eq!((of("10.0.0.1"), of("::ffff:10.0.0.1"), of("::1")), (Some(5), Some(5), Some(7)));
        assert_eq!(of("10.0.0.2"), None);
        assert!(
            ["10.0.0.1", "a:5", "10.0.0.1:x"].iter().all(|bad| PerAddress::parse(bad).is_err())
        );
    }
}
