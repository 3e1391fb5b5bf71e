//! The controller quorum, as set in the configuration.

use std::fmt;

use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::listeners::HostPort;
use super::value::{Kind, Value, members};

/// A controller of a static quorum: `1@host:9093`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// The node id.
    pub id: NodeId,
    /// The address at which the voter accepts connections from controllers and brokers.
    pub address: HostPort,
}

/// The value of `controller.quorum.voters`; empty if it is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voters(pub Vec<Voter>);

impl Value for Voters {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let mut voters: Vec<Voter> = Vec::new();
        for member in members(text) {
            let voter = voter(member)?;
            if voters.iter().any(|other| other.id == voter.id) {
                return Err(format!("duplicate voter {}", voter.id));
            }
            voters.push(voter);
        }
        Ok(Self(voters))
    }
}

fn voter(text: &str) -> Result<Voter, String> {
    let refusal = || format!("{text:?} is not id@host:port");
    let (id, address) = text.split_once('@').ok_or_else(refusal)?;
    match id.trim().parse::<i32>() {
        Ok(id) if id >= 0 => Ok(Voter { id: NodeId(id), address: parse_peer_address(address)? }),
        _ => Err(refusal()),
    }
}

/// The value of `controller.quorum.bootstrap.servers`; empty if it is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BootstrapServers(pub Vec<HostPort>);

impl Value for BootstrapServers {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        members(text).map(parse_peer_address).collect::<Result<_, _>>().map(Self)
    }
}

/// The initial controllers of a cluster, as passed to `kafka-storage.sh format` (KIP-853).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InitialControllers {
    /// This node alone (`--standalone`).
    Standalone,
    /// Other nodes; this node may join them later (`--no-initial-controllers`).
    Others,
    /// These controllers, as `id@host:port:directory-id` (`--initial-controllers`).
    Listed(Vec<(Voter, DirectoryId)>),
}

impl InitialControllers {
    /// Parses the output of [`fmt::Display`], and the list that `kafka-storage.sh` accepts.
    pub fn parse(text: &str) -> Result<Self, String> {
        match text.trim() {
            "standalone" => return Ok(Self::Standalone),
            "others" => return Ok(Self::Others),
            _ => {}
        }
        let refusal = |member: &str| format!("{member:?} is not id@host:port:directory-id");
        let controller = |member: &str| {
            let (address, id) = member.rsplit_once(':').ok_or_else(|| refusal(member))?;
            let id: DirectoryId = id.parse().map_err(|()| refusal(member))?;
            Ok((voter(address).map_err(|_| refusal(member))?, id))
        };
        let listed: Vec<_> = members(text).map(controller).collect::<Result<_, String>>()?;
        if listed.is_empty() {
            Err("the list of controllers is empty".into())
        } else {
            Ok(Self::Listed(listed))
        }
    }
}

impl fmt::Display for InitialControllers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Standalone => f.write_str("standalone"),
            Self::Others => f.write_str("others"),
            Self::Listed(listed) => {
                let one = |(voter, id): &(Voter, DirectoryId)| {
                    format!("{}@{}:{id}", voter.id, voter.address)
                };
                f.write_str(&listed.iter().map(one).collect::<Vec<_>>().join(","))
            }
        }
    }
}

/// Parses an address for other nodes to connect to, which requires a host.
fn parse_peer_address(text: &str) -> Result<HostPort, String> {
    let address = HostPort::parse(text)?;
    if address.host.is_empty() {
        return Err(format!("{text:?} has no host before the port"));
    }
    Ok(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn initial_controllers_can_be_formatted_and_parsed() {
        let listed = "1@a:9093:JEXY6aqzQY-32P5TStzaFg,2@[::1]:9093:MvDxzVmcRsaTz33bUuRU6A";
        for text in ["standalone", "others", listed] {
            let read = InitialControllers::parse(text).expect("valid controllers");
            assert_eq!(read.to_string(), text);
        }
        for bad in ["", "1@a:9093", "1@a:9093:x"] {
            assert!(InitialControllers::parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn voters_are_parsed_and_duplicates_are_rejected() {
        let voters = Voters::parse("1@a:9093,2@b:9093").expect("two valid voters");
        assert_eq!(voters.0.iter().map(|voter| voter.id.get()).collect::<Vec<_>>(), [1, 2]);
        assert_eq!(Voters::parse(""), Ok(Voters(Vec::new())));
        for bad in ["a:9093", "-1@a:9093", "1@:9093", "1@a:1,1@b:1"] {
            assert!(Voters::parse(bad).is_err(), "{bad:?}");
        }
    }
}
