//! The encoding of Raft's own data: log ids, votes, entries and memberships.
//!
//! openraft's types stay in memory. The files contain our own fields, in the codec of the metadata
//! records, so a new release of openraft cannot change them. The version is in the enclosing
//! journal record or snapshot. A membership, which can appear in either file, has its own version.

use std::collections::{BTreeMap, BTreeSet};

use engine::metadata::codec::{CodecError, Field, Reader, enums, structs};
use storage::dir::DirectoryId;

use super::types::{
    Batch, Entry, LeaderId, LogId, Member, Membership, Payload, StoredMembership, Vote,
};

/// The version in which a membership is written, and the newest that can be read.
const MEMBERSHIP_VERSION: u8 = 0;

/// The marker with which this crate implements [`Field`] for openraft's types.
pub(crate) enum Openraft {}

structs! {
    LeaderId via Openraft { term, node_id }
    LogId via Openraft { leader_id, index }
    Vote via Openraft { leader_id, committed }
    Entry via Openraft { log_id, payload }
    Batch { records }
    Member { node_id, endpoints, features }
}

enums! {
    Payload via Openraft: "unknown Raft entry type" {
        0 => Blank,
        1 => Normal(it),
        2 => Membership(it),
    }
}

/// The sets of voters (two during a change), and every member with its `node.id` and addresses.
impl Field<Openraft> for Membership {
    fn put(&self, out: &mut Vec<u8>) {
        MEMBERSHIP_VERSION.put(out);
        let voters = self.get_joint_config().iter();
        voters.map(|ids| ids.iter().copied().collect()).collect::<Vec<Vec<DirectoryId>>>().put(out);
        let members = self.nodes().map(|(id, member)| (*id, member.clone()));
        members.collect::<Vec<(DirectoryId, Member)>>().put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let version = u8::take(input)?;
        if version != MEMBERSHIP_VERSION {
            let known = MEMBERSHIP_VERSION;
            return Err(CodecError::UnknownVersion {
                what: "the quorum membership",
                version,
                known,
            });
        }
        let voters = Vec::<Vec<DirectoryId>>::take(input)?;
        let voters: Vec<BTreeSet<DirectoryId>> =
            voters.into_iter().map(BTreeSet::from_iter).collect();
        let members = Vec::<(DirectoryId, Member)>::take(input)?;
        let members: BTreeMap<DirectoryId, Member> = members.into_iter().collect();
        // The initial membership is empty, which openraft's own check rejects.
        if voters.is_empty() && members.is_empty() {
            return Ok(Self::default());
        }
        Self::new(voters, members).map_err(|_| CodecError::Invalid("quorum voter is not a member"))
    }
}

impl Field<Openraft> for StoredMembership {
    fn put(&self, out: &mut Vec<u8>) {
        self.log_id().put(out);
        self.membership().put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self::new(Field::take(input)?, Field::take(input)?))
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::{Endpoint, KNOWN_FEATURES};
    use protocol::ids::NodeId;

    use super::*;
    use crate::types::log_id;

    fn bytes(value: &impl Field<Openraft>) -> Vec<u8> {
        let mut out = Vec::new();
        value.put(&mut out);
        out
    }

    fn assert_round_trip<T: Field<Openraft> + PartialEq + std::fmt::Debug>(value: &T) {
        assert_eq!(T::take(&mut Reader::new(&bytes(value))).as_ref(), Ok(value));
    }

    fn dir(number: u128) -> DirectoryId {
        DirectoryId::from_random(number << 8)
    }

    fn membership() -> Membership {
        let endpoint = |host: &str| Endpoint {
            listener: "CONTROLLER".into(),
            host: host.into(),
            port: 9093,
            security_protocol: 0,
        };
        let members = [(1, "a"), (2, "b"), (3, "c")].map(|(id, host)| {
            let endpoints = vec![endpoint(host)];
            let features = KNOWN_FEATURES.to_vec();
            (dir(id as u128), Member { node_id: NodeId(id), endpoints, features })
        });
        let voters = vec![BTreeSet::from([dir(1)]), BTreeSet::from([dir(1), dir(2)])];
        Membership::new(voters, BTreeMap::from(members)).expect("every voter is a member")
    }

    #[test]
    fn votes_and_entries_are_read_back_as_written() {
        let log_id = log_id(7, dir(1), 42);
        assert_round_trip(&log_id);
        assert_round_trip(&Vote::new(7, dir(1)));
        assert_round_trip(&Vote::new_committed(8, dir(2)));
        assert_round_trip(&membership());
        assert_round_trip(&StoredMembership::new(Some(log_id), membership()));
        assert_round_trip(&StoredMembership::default());
        let payloads = [
            Payload::Blank,
            Payload::Normal(Batch { records: [1, 2, 3].into() }),
            Payload::Membership(membership()),
        ];
        for payload in payloads {
            assert_round_trip(&Entry { log_id, payload });
        }
    }

    #[test]
    fn the_encoding_of_an_entry_is_stable() {
        let log_id = log_id(7, DirectoryId::from_random(0xabcd << 64), 42);
        let payload = Payload::Normal(Batch { records: [0xaa, 0xbb].into() });
        let golden = [
            &[0, 0, 0, 0, 0, 0, 0, 7][..],
            &[0, 0, 0, 0, 0, 0, 0xab, 0xcd, 0, 0, 0, 0, 0, 0, 0, 0x64],
            &[0, 0, 0, 0, 0, 0, 0, 42],
            &[1, 2, 0xaa, 0xbb],
        ];
        assert_eq!(bytes(&Entry { log_id, payload }), golden.concat());
    }

    #[test]
    fn a_membership_that_lacks_a_voter_or_is_newer_is_rejected() {
        let mut out = vec![MEMBERSHIP_VERSION];
        vec![vec![dir(1)]].put(&mut out);
        Vec::<(DirectoryId, Member)>::new().put(&mut out);
        let lacking = Membership::take(&mut Reader::new(&out));
        assert!(matches!(lacking, Err(CodecError::Invalid(_))), "{lacking:?}");
        out[0] = MEMBERSHIP_VERSION + 1;
        let newer = Membership::take(&mut Reader::new(&out)).expect_err("the version is unknown");
        assert!(newer.to_string().contains("it comes from a newer release"), "{newer}");
    }
}
