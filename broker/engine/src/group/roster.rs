//! A roster: the stored state of a share group or a streams group. Both kinds have the same six
//! kinds of records, in Kafka's layouts.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use protocol::StrBytes;
use protocol::coordinator::{GroupKey, MemberKey, RecordValue};
use protocol::fields::{FieldError, Reader, text};

use super::ids::{GroupId, MemberId};
use super::multi_map::MultiMap;
use super::overlay::{Overlay, put};
use crate::machine::fields::{Encoded, decode};

/// The group epoch and the assignment epoch of a group without records. As in Kafka, the first
/// member raises them to 2.
const FIRST_EPOCH: i32 = 1;

/// A subtopology, a partition, and whether the task is active.
pub type HeldTask = (StrBytes, i32, bool);

/// The value of a record with this kind of key.
pub trait Value<K>: RecordValue<Key = K> + Clone + Debug + Default + Eq {}
impl<K, V: RecordValue<Key = K> + Clone + Debug + Default + Eq> Value<K> for V {}

/// The record layouts of one kind of group.
pub trait Kind: Clone + Debug + Default + Eq {
    /// The group epoch.
    type Group: Value<GroupKey>;
    /// The partitions in which a share group has a state, or the topology of a streams group.
    type PartitionsOrTopology: Value<GroupKey>;
    /// The group epoch that the targets were computed for.
    type TargetEpoch: Value<GroupKey>;
    /// A member.
    type Member: Value<MemberKey>;
    /// The target assignment of a member.
    type Target: Value<MemberKey>;
    /// The current assignment of a member.
    type Current: Value<MemberKey>;

    /// Returns the group epoch.
    fn epoch(group: &Self::Group) -> i32;

    /// Returns the group epoch that the targets were computed for.
    fn assignment_epoch(target_epoch: &Self::TargetEpoch) -> i32;

    /// Returns the number of topics or tags that a member lists.
    fn items(member: &Self::Member) -> usize;

    /// Returns the instance id of a static member.
    fn instance(_: &Self::Member) -> Option<StrBytes> {
        None
    }

    /// Returns the tasks that a member must revoke before others may have them.
    fn held(_: &Self::Current) -> Vec<HeldTask> {
        Vec::new()
    }

    /// Returns a member in the form in which the roster stores it.
    fn normalized(member: &Self::Member) -> Self::Member {
        member.clone()
    }
}

/// One record of a roster. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`Kind` describes the values")]
pub enum Entry<K: Kind> {
    Group(Option<K::Group>),
    PartitionsOrTopology(Option<K::PartitionsOrTopology>),
    TargetEpoch(Option<K::TargetEpoch>),
    Member(MemberId, Option<K::Member>),
    Target(MemberId, Option<K::Target>),
    Current(MemberId, Option<K::Current>),
}

/// The records of one group. Its copies share the members, whose lists may be long.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "`Kind` describes the values")]
pub struct Roster<K: Kind> {
    pub group: Option<K::Group>,
    pub partitions_or_topology: Option<K::PartitionsOrTopology>,
    pub target_epoch: Option<K::TargetEpoch>,
    pub members: BTreeMap<MemberId, Arc<K::Member>>,
    pub targets: BTreeMap<MemberId, K::Target>,
    pub current: BTreeMap<MemberId, K::Current>,
    /// The number of topics or tags that the members list in all.
    pub(super) items: usize,
    /// The static members, by instance id.
    pub(super) instances: MultiMap<StrBytes, MemberId>,
    /// The members that have each task, or have not revoked it yet.
    pub(super) holders: MultiMap<HeldTask, MemberId>,
}

impl<K: Kind> Entry<K> {
    pub(super) fn encode(&self, group: &str) -> Encoded {
        fn record<V: RecordValue + Clone>(key: &V::Key, value: &Option<V>) -> Encoded {
            Encoded::new(key, value.clone().map(|value| (0, value)))
        }
        let of_group = GroupKey { group_id: text(group) };
        let key_of = |member: &str| MemberKey { group_id: text(group), member_id: text(member) };
        match self {
            Self::Group(value) => record(&of_group, value),
            Self::PartitionsOrTopology(value) => record(&of_group, value),
            Self::TargetEpoch(value) => record(&of_group, value),
            Self::Member(id, value) => record(&key_of(id), value),
            Self::Target(id, value) => record(&key_of(id), value),
            Self::Current(id, value) => record(&key_of(id), value),
        }
    }

    /// Decodes a record. Returns `None` if it is of another kind.
    pub(super) fn decode(
        key: &mut Reader,
        value: Option<&Bytes>,
    ) -> Result<Option<(GroupId, Self)>, FieldError> {
        // A decoded string would keep the whole chunk of the log in memory.
        let kind = key.version();
        let value = || value.map(|bytes| Bytes::copy_from_slice(bytes));
        if [K::Member::KIND, K::Target::KIND, K::Current::KIND].contains(&kind) {
            let MemberKey { group_id, member_id } = key.read()?;
            let id = MemberId::new(&member_id);
            let entry = match kind {
                _ if kind == K::Member::KIND => Self::Member(id, decode(value(), Ok)?),
                _ if kind == K::Target::KIND => Self::Target(id, decode(value(), Ok)?),
                _ => Self::Current(id, decode(value(), Ok)?),
            };
            return Ok(Some((GroupId::new(&group_id), entry)));
        }
        let entry = match kind {
            _ if kind == K::Group::KIND => Self::Group(decode(value(), Ok)?),
            _ if kind == K::PartitionsOrTopology::KIND => {
                Self::PartitionsOrTopology(decode(value(), Ok)?)
            }
            _ if kind == K::TargetEpoch::KIND => Self::TargetEpoch(decode(value(), Ok)?),
            _ => return Ok(None),
        };
        Ok(Some((GroupId::new(&key.read::<GroupKey>()?.group_id), entry)))
    }

    pub(super) fn size(&self) -> usize {
        let Encoded { key, value } = self.encode("");
        key.len() + value.map_or(0, |value| value.len())
    }

    /// Returns the tombstones of a member.
    pub(super) fn without(id: &MemberId) -> [Self; 3] {
        [
            Self::Current(id.clone(), None),
            Self::Target(id.clone(), None),
            Self::Member(id.clone(), None),
        ]
    }
}

impl<K: Kind> Roster<K> {
    /// Returns the group epoch.
    pub fn epoch(&self) -> i32 {
        self.group.as_ref().map_or(FIRST_EPOCH, K::epoch)
    }

    /// Returns the group epoch that the targets were computed for.
    pub fn assignment_epoch(&self) -> i32 {
        self.target_epoch.as_ref().map_or(FIRST_EPOCH, K::assignment_epoch)
    }

    /// Applies a record, and keeps the indexes up to date.
    fn apply(&mut self, entry: &Entry<K>) {
        match entry {
            Entry::Group(value) => self.group.clone_from(value),
            Entry::PartitionsOrTopology(value) => self.partitions_or_topology.clone_from(value),
            Entry::TargetEpoch(value) => self.target_epoch.clone_from(value),
            Entry::Member(id, value) => {
                let old = self.members.get(id).map(Arc::as_ref);
                let new = value.as_ref();
                self.items = self.items + new.map_or(0, K::items) - old.map_or(0, K::items);
                self.instances.replace(id, old.and_then(K::instance), new.and_then(K::instance));
                put(&mut self.members, id, new.map(K::normalized).map(Arc::new));
            }
            Entry::Target(id, value) => put(&mut self.targets, id, value.clone()),
            Entry::Current(id, value) => {
                let old = self.current.get(id).into_iter().flat_map(K::held);
                self.holders.replace(id, old, value.iter().flat_map(K::held));
                put(&mut self.current, id, value.clone());
            }
        }
    }

    /// Applies a record to a roster that exists as long as it has any.
    pub(super) fn apply_to(roster: &mut Option<Box<Self>>, entry: &Entry<K>) {
        roster.get_or_insert_default().apply(entry);
        roster.take_if(|roster| **roster == Self::default());
    }

    /// Returns the tombstones of all records.
    pub(super) fn tombstones(&self) -> impl Iterator<Item = Entry<K>> + use<K> {
        let ids = std::collections::BTreeSet::from_iter(
            self.members.keys().chain(self.targets.keys()).chain(self.current.keys()).cloned(),
        );
        ids.into_iter().flat_map(|id| Entry::without(&id)).chain([
            Entry::TargetEpoch(None),
            Entry::PartitionsOrTopology(None),
            Entry::Group(None),
        ])
    }
}

/// A roster with the changes of one input, in which each step of a decision sees the earlier ones.
pub(super) struct Draft<'a, K: Kind> {
    /// The roster without the changes; `None` for a new group.
    pub(super) before: Option<&'a Roster<K>>,
    pub(super) group: Option<K::Group>,
    partitions_or_topology: Option<Cow<'a, K::PartitionsOrTopology>>,
    pub(super) target_epoch: Option<K::TargetEpoch>,
    pub(super) members: Overlay<'a, Arc<K::Member>>,
    pub(super) targets: Overlay<'a, K::Target>,
    pub(super) current: Overlay<'a, K::Current>,
    entries: Vec<Entry<K>>,
}

impl<'a, K: Kind> Draft<'a, K> {
    pub(super) fn of(roster: Option<&'a Roster<K>>) -> Self {
        Self {
            before: roster,
            group: roster.and_then(|stored| stored.group.clone()),
            partitions_or_topology: roster
                .and_then(|stored| stored.partitions_or_topology.as_ref())
                .map(Cow::Borrowed),
            target_epoch: roster.and_then(|stored| stored.target_epoch.clone()),
            members: Overlay::of(roster.map(|stored| &stored.members)),
            targets: Overlay::of(roster.map(|stored| &stored.targets)),
            current: Overlay::of(roster.map(|stored| &stored.current)),
            entries: Vec::new(),
        }
    }

    pub(super) fn epoch(&self) -> i32 {
        self.group.as_ref().map_or(FIRST_EPOCH, K::epoch)
    }

    pub(super) fn assignment_epoch(&self) -> i32 {
        self.target_epoch.as_ref().map_or(FIRST_EPOCH, K::assignment_epoch)
    }

    pub(super) fn partitions_or_topology(&self) -> Option<&K::PartitionsOrTopology> {
        self.partitions_or_topology.as_deref()
    }

    pub(super) fn is_unchanged(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the roster with the changes so far. This copies all members if there are any
    /// changes.
    pub(super) fn materialize(&self) -> Cow<'a, Roster<K>> {
        let mut roster = self.before.map_or_else(Cow::default, Cow::Borrowed);
        for entry in &self.entries {
            roster.to_mut().apply(entry);
        }
        roster
    }

    /// Adds a record, unless it changes nothing. Returns whether it did.
    pub(super) fn add(&mut self, mut entry: Entry<K>) -> bool {
        let is_known = match &entry {
            Entry::Group(value) => self.group == *value,
            Entry::PartitionsOrTopology(value) => self.partitions_or_topology() == value.as_ref(),
            Entry::TargetEpoch(value) => self.target_epoch == *value,
            Entry::Member(id, value) => self.members.get(id).map(Arc::as_ref) == value.as_ref(),
            Entry::Target(id, value) => self.targets.get(id) == value.as_ref(),
            Entry::Current(id, value) => self.current.get(id) == value.as_ref(),
        };
        if !is_known {
            // Its strings may be slices of a request's frame. Decoding replaces them with copies.
            let Encoded { key, value } = entry.encode("");
            let copy = Reader::versioned(key, None)
                .and_then(|mut key| Entry::decode(&mut key, value.as_ref()));
            (_, entry) = copy.ok().flatten().expect("a record decodes");
            self.apply(&entry);
            self.entries.push(entry);
        }
        !is_known
    }

    fn apply(&mut self, entry: &Entry<K>) {
        match entry {
            Entry::Group(value) => self.group.clone_from(value),
            Entry::PartitionsOrTopology(value) => {
                self.partitions_or_topology = value.clone().map(Cow::Owned)
            }
            Entry::TargetEpoch(value) => self.target_epoch.clone_from(value),
            Entry::Member(id, value) => {
                self.members.set(id, value.as_ref().map(K::normalized).map(Arc::new));
            }
            Entry::Target(id, value) => self.targets.set(id, value.clone()),
            Entry::Current(id, value) => self.current.set(id, value.clone()),
        }
    }

    pub(super) fn remove(&mut self, id: &MemberId) {
        for entry in Entry::without(id) {
            _ = self.add(entry);
        }
    }

    /// Returns the records, or `None` if one is too large. The group epoch comes first: if only
    /// some records survive a crash, the next heartbeat does the rest.
    pub(super) fn finish(mut self, record_bytes_max: usize) -> Option<Vec<Entry<K>>> {
        self.entries.sort_by_key(|entry| !matches!(entry, Entry::Group(Some(_))));
        self.entries
            .iter()
            .all(|entry| entry.size() + 2 * GroupId::LENGTH_MAX <= record_bytes_max)
            .then_some(self.entries)
    }
}
