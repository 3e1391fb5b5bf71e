//! The quotas in an image: they limit the clients' use of a broker (KIP-13, KIP-124, KIP-546,
//! KIP-599, KIP-612).

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::TopicName;

use super::Topics;
use super::counts::Counts;
use crate::metadata::map::ChunkedMap;
use crate::metadata::quota::{EntityName, Quota, QuotaClient, QuotaEntity, QuotaKey};
use crate::metadata::record::{QuotaRecord, Record};

/// The quotas of one entity.
pub type QuotaValues = BTreeMap<QuotaKey, Quota>;

/// All quotas, by entity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quotas {
    by_entity: ChunkedMap<QuotaEntity, Arc<QuotaValues>>,
    /// The entities that are prefixes of topics, by prefix.
    prefixes: ChunkedMap<Arc<str>, QuotaEntity>,
    /// The partitions of the topics with each of those prefixes, without internal topics.
    partitions: Counts<QuotaEntity>,
    /// The number of entities with each key.
    keys: Counts<QuotaKey>,
}

impl Quotas {
    /// Returns whether there are no quotas.
    pub fn is_empty(&self) -> bool {
        self.by_entity.is_empty()
    }

    /// Returns the quotas of one entity.
    pub fn of(&self, entity: &QuotaEntity) -> Option<&Arc<QuotaValues>> {
        self.by_entity.get(entity)
    }

    /// Returns all quotas.
    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &Arc<QuotaValues>)> {
        self.by_entity.iter()
    }

    /// Returns the quotas of an entity. Those of a user come with the quotas of that user's
    /// clients.
    pub fn within(
        &self,
        wanted: &QuotaEntity,
    ) -> impl Iterator<Item = (&QuotaEntity, &Arc<QuotaValues>)> {
        self.by_entity.range(move |entity| match (entity, wanted) {
            (
                QuotaEntity::Client(it),
                QuotaEntity::Client(QuotaClient { user, client_id: None }),
            ) => it.user.cmp(user),
            _ => QuotaEntity::cmp(entity, wanted),
        })
    }

    /// Returns the quota for a user and client id, and the entity whose clients share it. The most
    /// specific quota takes precedence, and users take precedence over clients (KIP-55).
    pub fn find(&self, key: QuotaKey, user: &str, client: &str) -> Option<(Quota, QuotaEntity)> {
        if self.is_empty() {
            return None;
        }
        let user = || Some(EntityName::Name(user.into()));
        let client = || Some(EntityName::Name(client.into()));
        let default = || Some(EntityName::Default);
        let order = [
            (user(), client()),
            (user(), default()),
            (user(), None),
            (default(), client()),
            (default(), default()),
            (default(), None),
            (None, client()),
            (None, default()),
        ];
        order.into_iter().find_map(|(of_user, of_client)| {
            // A default applies to each user or client separately.
            let sharing = QuotaClient {
                user: of_user.as_ref().and_then(|_| user()),
                client_id: of_client.as_ref().and_then(|_| client()),
            };
            let entity = QuotaClient { user: of_user, client_id: of_client };
            let quota = self.get(key, &QuotaEntity::Client(entity))?;
            Some((quota, QuotaEntity::Client(sharing)))
        })
    }

    /// Returns the quota that applies to an address or a topic: its own, or the default.
    pub fn find_named(
        &self,
        key: QuotaKey,
        kind: fn(EntityName) -> QuotaEntity,
        name: &str,
    ) -> Option<(Quota, QuotaEntity)> {
        if self.is_empty() {
            return None;
        }
        let one = kind(EntityName::Name(name.into()));
        let quota = self.get(key, &one).or_else(|| self.get(key, &kind(EntityName::Default)))?;
        Some((quota, one))
    }

    /// Returns the quotas that apply to a topic: its own or the default, and that of its longest
    /// prefix with such a quota.
    pub fn of_topic(
        &self,
        key: QuotaKey,
        topic: &str,
    ) -> impl Iterator<Item = (Quota, QuotaEntity)> + use<> {
        let shared = self
            .prefixes_of(topic)
            .find_map(|entity| Some((self.get(key, entity)?, entity.clone())));
        self.find_named(key, QuotaEntity::Topic, topic).into_iter().chain(shared)
    }

    /// Returns the prefixes of a topic that have quotas, longest first.
    pub fn prefixes_of(&self, topic: &str) -> impl Iterator<Item = &QuotaEntity> {
        let longest = if self.prefixes.is_empty() { 0 } else { topic.len() };
        (0..=longest).rev().filter_map(move |length| self.prefixes.get(topic.get(..length)?))
    }

    /// Returns whether any entity has a quota with this key.
    pub fn has_any(&self, key: QuotaKey) -> bool {
        self.keys.of(&key) > 0
    }

    /// Returns whether any quota with this key differs from that in `old`.
    pub fn have_changed(&self, key: QuotaKey, old: &Self) -> bool {
        use crate::metadata::Change::{Added, Changed, Removed};
        let mut changes = self.by_entity.changes(&old.by_entity, Arc::ptr_eq).into_iter();
        changes.any(|(Added(it, _) | Changed(it, ..) | Removed(it, _))| {
            self.get(key, it) != old.get(key, it)
        })
    }

    /// Returns the number of partitions that count toward the quotas of a prefix; 0 if it has no
    /// quota.
    pub(in crate::metadata) fn partitions_of_prefix(&self, entity: &QuotaEntity) -> usize {
        self.partitions.of(entity)
    }

    /// Records that a topic has gained or lost partitions.
    pub(super) fn count_partitions(&mut self, topic: &TopicName, change: isize) {
        if !topic.is_internal() {
            for entity in Vec::from_iter(self.prefixes_of(topic).cloned()) {
                self.partitions.add(&entity, change);
            }
        }
    }

    /// Returns a prefix whose number of partitions differs from a scan of the topics.
    pub(super) fn miscounted(&self, topics: &Topics) -> Option<&Arc<str>> {
        let mut prefixes = self.prefixes.iter();
        let mismatch = prefixes.find(|(prefix, it)| self.partitions.of(it) != scan(topics, prefix));
        mismatch.map(|(prefix, _)| prefix)
    }

    fn get(&self, key: QuotaKey, entity: &QuotaEntity) -> Option<Quota> {
        self.of(entity)?.get(&key).copied()
    }

    pub(super) fn fold(&mut self, record: &QuotaRecord, topics: &Topics) {
        let QuotaRecord { entity, key, quota } = record;
        let had_quota = self.get(*key, entity).is_some();
        self.keys.add(key, isize::from(quota.is_some()) - isize::from(had_quota));
        self.by_entity.update(entity, |values| match quota {
            Some(quota) => values.insert(*key, *quota),
            None => values.remove(key),
        });
        let Some(prefix) = entity.prefix() else { return };
        if self.of(entity).is_none() {
            self.prefixes.remove(prefix);
            self.partitions.set(entity, 0);
        } else if self.prefixes.insert(prefix.into(), entity.clone()).is_none() {
            self.partitions.set(entity, scan(topics, prefix));
        }
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (entity, values) in self.iter() {
            let to_record = |(key, quota): (&QuotaKey, &Quota)| {
                QuotaRecord { entity: entity.clone(), key: *key, quota: Some(*quota) }.into()
            };
            records.extend(values.iter().map(to_record));
        }
    }
}

/// Counts the partitions of the topics with a prefix, without internal topics.
fn scan(topics: &Topics, prefix: &str) -> usize {
    let matching = topics.iter_from(prefix).take_while(|topic| topic.name.starts_with(prefix));
    matching.filter(|topic| !topic.name.is_internal()).map(|topic| topic.partitions.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::Image;

    #[test]
    fn the_most_specific_client_quota_applies() {
        let named = |name: &str| match name {
            "" => None,
            "*" => Some(EntityName::Default),
            name => Some(EntityName::Name(name.into())),
        };
        let rows = [
            ("ada", "web", 1),
            ("ada", "*", 2),
            ("ada", "", 3),
            ("*", "web", 4),
            ("*", "", 6),
            ("", "web", 7),
            ("", "*", 8),
        ];
        let record = |(user, client, quota): &(&str, &str, i32)| {
            let entity =
                QuotaEntity::Client(QuotaClient { user: named(user), client_id: named(client) });
            let quota = Some(Quota::new(f64::from(*quota)));
            QuotaRecord { entity, key: QuotaKey::Produced, quota }.into()
        };
        let found = |left: &[(&str, &str, i32)], user: &str, client: &str| {
            let records: Vec<_> = left.iter().map(record).collect();
            let image = Image::default().apply(&records);
            assert_eq!(Image::default().apply(&image.to_records()), image);
            image.quotas().find(QuotaKey::Produced, user, client).map(|(quota, of)| match of {
                QuotaEntity::Client(of) => {
                    (quota.limit(), of.user.is_some(), of.client_id.is_some())
                }
                other => panic!("{other:?} is not a client"),
            })
        };
        assert_eq!(found(&rows, "ada", "web"), Some((1.0, true, true)));
        assert_eq!(found(&rows, "ada", "app"), Some((2.0, true, true)));
        assert_eq!(found(&rows[2..], "ada", "web"), Some((3.0, true, false)));
        assert_eq!(found(&rows, "bob", "web"), Some((4.0, true, true)));
        assert_eq!(found(&rows, "bob", "app"), Some((6.0, true, false)));
        assert_eq!(found(&rows[5..], "bob", "web"), Some((7.0, false, true)));
        assert_eq!(found(&rows[5..], "bob", "app"), Some((8.0, false, true)));
        assert_eq!(found(&rows[..2], "bob", "app"), None);
    }

    #[test]
    fn an_address_without_its_own_quota_gets_the_default() {
        let record = |named, quota| {
            let entity = QuotaEntity::Address(named);
            let quota = Some(Quota::new(quota));
            QuotaRecord { entity, key: QuotaKey::Connections, quota }.into()
        };
        let own = record(EntityName::Name("10.0.0.1".into()), 1.0);
        let image = Image::default().apply(&[own, record(EntityName::Default, 2.0)]);
        let find = |kind, name| {
            let found = image.quotas().find_named(QuotaKey::Connections, kind, name);
            found.map(|(quota, _)| quota.limit())
        };
        assert_eq!(find(QuotaEntity::Address, "10.0.0.1"), Some(1.0));
        assert_eq!(find(QuotaEntity::Address, "10.0.0.2"), Some(2.0));
        assert_eq!(find(QuotaEntity::Topic, "10.0.0.1"), None);
    }
}
