//! Features: capabilities that all nodes of a cluster share, so that old and new releases can run
//! side by side (KIP-584).
//!
//! Each release supports a set of features, each in a range of levels. The cluster has *finalized*
//! one level of each feature in its metadata, and no node writes anything that this level does not
//! allow. So an upgrade can be rolled back until an operator raises the levels. A node that does
//! not support a finalized level does not start.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::codec::{CodecError, Field, Reader};

/// Determines which records may be written, and in which layouts. The levels are Kafka's, and
/// clients and tools map them to names: 30 is `4.3-IV0`, 33 is `4.4-IV2`.
pub const METADATA_VERSION: &str = "metadata.version";

/// Determines how clients handle transactions: from level 2, ending a transaction bumps the epoch,
/// and partitions are added when they are written to (KIP-890).
const TRANSACTION_VERSION: &str = "transaction.version";

/// Determines whether groups may use the consumer protocol (KIP-848).
const GROUP_VERSION: &str = "group.version";

/// Determines whether there may be share groups (KIP-932) and, from level 2, dead letter topics
/// (KIP-1191).
pub const SHARE_VERSION: &str = "share.version";

/// Determines whether there may be streams groups (KIP-1071).
const STREAMS_VERSION: &str = "streams.version";

/// Determines whether the metadata may contain remote logs and backups. The first backup enables
/// it. Clients do not see it.
pub const REMOTE_VERSION: &str = "sapwood.remote.version";

/// Determines whether `_schemas` belongs to the brokers. The schema registry's first change enables
/// it. Clients do not see it.
pub const REGISTRY_VERSION: &str = "sapwood.registry.version";

/// A feature that a release supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownFeature {
    /// The name of the feature. It is the same as in Kafka, if Kafka has the feature.
    pub name: Cow<'static, str>,
    /// The supported levels.
    pub levels: RangeInclusive<i16>,
}

/// The features that this release supports. All others have to be at level 0.
pub const KNOWN_FEATURES: &[KnownFeature] = &[
    known(METADATA_VERSION, 30, 33),
    known(TRANSACTION_VERSION, 0, 2),
    known(GROUP_VERSION, 0, 1),
    known(SHARE_VERSION, 0, 2),
    known(STREAMS_VERSION, 0, 1),
    known(REMOTE_VERSION, 0, 1),
    known(REGISTRY_VERSION, 0, 1),
];

impl KnownFeature {
    /// Returns whether the feature stays off until its first use, so that a cluster which never
    /// uses it can be rolled back.
    pub fn is_on_demand(&self) -> bool {
        [REMOTE_VERSION, REGISTRY_VERSION].contains(&&*self.name)
    }
}

const fn known(name: &'static str, first: i16, last: i16) -> KnownFeature {
    KnownFeature { name: Cow::Borrowed(name), levels: RangeInclusive::new(first, last) }
}

impl Field for KnownFeature {
    fn put(&self, out: &mut Vec<u8>) {
        self.name.as_ref().to_owned().put(out);
        self.levels.start().put(out);
        self.levels.end().put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let name = Cow::Owned(String::take(input)?);
        Ok(Self { name, levels: i16::take(input)?..=i16::take(input)? })
    }
}

/// A finalized level of `metadata.version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MetadataVersion(i16);

impl MetadataVersion {
    /// The lowest supported level. It also applies before the cluster's first record is written.
    pub const FIRST: Self = Self(30);
    /// The first level with users and access control lists.
    pub const SECURITY: Self = Self(33);

    /// Returns the number of the level.
    pub const fn level(self) -> i16 {
        self.0
    }

    /// Returns the newest layout that may be written at this level. `since` contains the first
    /// level for each layout.
    ///
    /// # Panics
    ///
    /// Panics if this level allows no layout: the controller must not emit such a record.
    pub(super) fn newest(self, since: &[i16]) -> u8 {
        let newest = since.iter().rposition(|level| *level <= self.0);
        let newest = newest.expect("the cluster's level supports this record");
        u8::try_from(newest).expect("a record has few layouts")
    }
}

/// The cluster has finalized a level that this release does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster has feature {name} at level {level}, but this release supports {}: run the release that raised it, or a later one",
    known_levels(known)
)]
pub struct UnknownFeature {
    /// The feature.
    pub name: String,
    /// Its finalized level.
    pub level: i16,
    /// The levels that this release supports.
    pub known: Option<RangeInclusive<i16>>,
}

fn known_levels(known: &Option<RangeInclusive<i16>>) -> String {
    match known {
        Some(levels) => format!("levels {} to {}", levels.start(), levels.end()),
        None => "no such feature".into(),
    }
}

/// The levels of the cluster's features (KIP-584). A feature at level 0 is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Features(pub(super) BTreeMap<Arc<str>, i16>);

impl Features {
    /// Returns the level of a feature; 0 if the cluster does not have it.
    pub fn level(&self, name: &str) -> i16 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// Returns all features of the cluster, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, i16)> {
        self.0.iter().map(|(name, level)| (name, *level))
    }

    /// Returns the level that determines which records may be written, and in which layouts.
    pub fn metadata_version(&self) -> MetadataVersion {
        match self.level(METADATA_VERSION) {
            0 => MetadataVersion::FIRST,
            level => MetadataVersion(level),
        }
    }

    /// Returns whether members may use the consumer protocol.
    pub fn has_consumer_groups(&self) -> bool {
        self.level(GROUP_VERSION) > 0
    }

    /// Returns whether there may be share groups.
    pub fn has_share_groups(&self) -> bool {
        self.level(SHARE_VERSION) > 0
    }

    /// Returns whether share groups may have dead letter topics.
    pub fn has_dead_letters(&self) -> bool {
        self.level(SHARE_VERSION) > 1
    }

    /// Returns whether there may be streams groups.
    pub fn has_streams_groups(&self) -> bool {
        self.level(STREAMS_VERSION) > 0
    }

    /// Checks that a release with these features can join the cluster.
    ///
    /// # Errors
    /// Returns the first feature whose finalized level is not supported.
    pub fn check_known(&self, known: &[KnownFeature]) -> Result<(), UnknownFeature> {
        for (name, level) in self.iter() {
            let known = known.iter().find(|known| *known.name == **name);
            let known = known.map(|known| known.levels.clone());
            if !known.as_ref().is_some_and(|levels| levels.contains(&level)) {
                return Err(UnknownFeature { name: name.to_string(), level, known });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::{FeatureRecord, Image};

    fn finalized(name: &str, level: i16) -> Features {
        let record = FeatureRecord { name: name.into(), level };
        Image::default().apply(&[record.into()]).features().clone()
    }

    #[test]
    fn a_record_version_is_written_only_from_its_feature_level_on() {
        let since = [30, 33, 40];
        let newest = |level| MetadataVersion(level).newest(&since);
        assert_eq!([30, 32, 33, 39, 40, 99].map(newest), [0, 0, 1, 1, 2, 2]);
    }

    #[test]
    fn an_unknown_feature_level_is_rejected_with_advice() {
        assert_eq!(Features::default().check_known(KNOWN_FEATURES), Ok(()));
        assert_eq!(finalized(METADATA_VERSION, 30).check_known(KNOWN_FEATURES), Ok(()));
        let newer = finalized(METADATA_VERSION, 34)
            .check_known(KNOWN_FEATURES)
            .expect_err("level 34 is unknown");
        assert_eq!(
            newer.to_string(),
            "the cluster has feature metadata.version at level 34, but this release supports levels 30 to 33: run the release that raised \
             it, or a later one"
        );
        let foreign =
            finalized("x.version", 1).check_known(KNOWN_FEATURES).expect_err("unknown feature");
        assert!(foreign.to_string().contains("supports no such feature"), "{foreign}");
    }
}
