//! Plans the steps from the state of a cluster to the state in a file.
//!
//! The order keeps the cluster usable at every point, and loses nothing if an early step fails:
//!
//! 1. Topics gain partitions, and then replicas, before any setting requires more replicas to be in
//!    sync.
//! 2. Topics get their new settings, the brokers' settings change, and then topics lose their old
//!    ones. A topic therefore never inherits a default, such as a short retention, that it has
//!    neither before nor after. Topics are created, and lose replicas, after that.
//! 3. Quotas and ACLs are created before their users can log in.
//! 4. Topics, users and ACLs are deleted. ACLs are deleted last, since the other deletions may need
//!    them.
//! 5. The caller's own password changes, after which it could not open another connection.

use std::collections::{BTreeMap, BTreeSet};

use client::admin::{Acl, NewTopic, Resource};
use client::sasl::scram::ScramHash;
use protocol::acl::{Permission, ResourceType};
use protocol::ids::TopicName;

use super::fetch::ITEMS_MAX;
use super::lockout::Caller;
use super::state::{State, Topic, User, Values, is_temporary};
use super::step::{BACKUP, Edit, Step, TIERING};

/// The keys that only an explicit `null` unsets. Without them, records could be lost, or be
/// uploaded although their owner has disabled that.
const NEVER_PRUNED: [&str; 3] = ["deletion.protection", TIERING, BACKUP];

/// The inputs of a plan.
#[derive(Clone, Copy, Debug)]
pub(super) struct Planner<'a> {
    pub(super) wanted: &'a State,
    /// The state of the cluster, with only the sections that `wanted` has. Other sections are
    /// therefore never pruned.
    pub(super) current: &'a State,
    pub(super) caller: &'a Caller,
    /// True to delete everything that is not in the file.
    pub(super) prune: bool,
    /// True to set passwords and secret settings that exist already. They cannot be compared.
    pub(super) update_passwords: bool,
}

/// Pairs the wanted and the current value of each key.
fn pairs<'a, K: Ord, V>(
    wanted: Option<&'a BTreeMap<K, V>>,
    current: Option<&'a BTreeMap<K, V>>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    let keys: BTreeSet<&K> = wanted.into_iter().chain(current).flat_map(BTreeMap::keys).collect();
    keys.into_iter().map(move |key| {
        (key, wanted.and_then(|all| all.get(key)), current.and_then(|all| all.get(key)))
    })
}

impl Planner<'_> {
    /// Returns the steps, in the order in which they must be executed.
    pub(super) fn steps(&self) -> Vec<Step> {
        let wanted = self.wanted;
        let current = self.current;
        let brokers =
            self.changes(wanted.brokers.as_ref(), current.brokers.as_ref(), |scope, edits| {
                Step::Configure(Resource::Broker(*scope), edits)
            });
        let topics = self.topics(!brokers.is_empty());
        let users = self.users();
        let (created_acls, deleted_acls) = self.acls();
        let mut steps = topics.growth;
        steps.extend(topics.settings);
        steps.extend(brokers);
        steps.extend(topics.resets);
        steps.extend(batches(&topics.created, Step::CreateTopics));
        steps.extend(topics.fewer_replicas);
        steps.extend(self.changes(
            wanted.groups.as_ref(),
            current.groups.as_ref(),
            |name, edits| Step::Configure(Resource::Group(name.clone()), edits),
        ));
        steps.extend(self.changes(
            wanted.quotas.as_ref(),
            current.quotas.as_ref(),
            |entity, edits| Step::AlterQuotas(entity.clone(), edits),
        ));
        steps.extend(batches(&created_acls, Step::CreateAcls));
        steps.extend(users.passwords);
        steps.extend(batches(&topics.deleted, Step::DeleteTopics));
        steps.extend(users.deletions);
        steps.extend(batches(&deleted_acls, Step::DeleteAcls));
        steps.extend(users.own);
        steps
    }

    /// Returns a step for each resource of a section whose values change.
    fn changes<K: Ord>(
        &self,
        wanted: Option<&BTreeMap<K, Values>>,
        current: Option<&BTreeMap<K, Values>>,
        step: impl Fn(&K, Vec<Edit>) -> Step,
    ) -> Vec<Step> {
        let all =
            pairs(wanted, current).map(|(key, wanted, current)| (key, self.edits(wanted, current)));
        all.filter(|(_, edits)| !edits.is_empty()).map(|(key, edits)| step(key, edits)).collect()
    }

    fn edits(&self, wanted: Option<&Values>, current: Option<&Values>) -> Vec<Edit> {
        let edits = pairs(wanted, current).filter_map(|(key, wanted, current)| {
            let is_needed = match (wanted, current) {
                (Some(Some(after)), Some(Some(before))) => !is_same(before, after),
                (Some(Some(_)), Some(None)) => self.update_passwords,
                (Some(Some(_)), None) | (Some(None), Some(_)) => true,
                (None, Some(Some(_))) => {
                    self.prune && !is_temporary(key) && !NEVER_PRUNED.contains(&key.as_str())
                }
                // A secret is never exported, so its absence from the file means nothing.
                (None, Some(None)) | (None | Some(None), None) => false,
            };
            let after = wanted.cloned().flatten();
            is_needed.then(|| Edit { key: key.clone(), before: current.cloned(), after })
        });
        edits.collect()
    }

    /// Plans the topics. The settings of a topic change in one step, unless the defaults that it
    /// inherits change too.
    fn topics(&self, defaults_change: bool) -> TopicSteps {
        let mut steps = TopicSteps::default();
        for (name, wanted, current) in
            pairs(self.wanted.topics.as_ref(), self.current.topics.as_ref())
        {
            match (wanted, current) {
                (Some(wanted), Some(current)) => {
                    steps.resize(name, wanted, current);
                    // The brokers choose the settings of internal topics, such as compaction.
                    let planner = Self { prune: self.prune && !current.is_internal, ..*self };
                    let edits = planner.edits(Some(&wanted.config), Some(&current.config));
                    let (resets, settings): (Vec<Edit>, Vec<Edit>) =
                        edits.into_iter().partition(|edit| defaults_change && edit.after.is_none());
                    let configure = |edits: Vec<Edit>| {
                        let resource = Resource::Topic(name.to_string());
                        (!edits.is_empty()).then_some(Step::Configure(resource, edits))
                    };
                    steps.settings.extend(configure(settings));
                    steps.resets.extend(configure(resets));
                }
                (Some(wanted), None) => steps.created.push(new_topic(name, wanted)),
                (None, Some(current)) if self.prune && !self.keeps(name, current) => {
                    steps.deleted.push(name.clone());
                }
                (None, _) => {}
            }
        }
        steps
    }

    fn keeps(&self, name: &TopicName, topic: &Topic) -> bool {
        let is_listed = self.wanted.keep_topics.iter().any(|pattern| pattern.is_match(name));
        // Schema registries and other services keep their state in topics such as `_schemas`.
        topic.is_internal || name.starts_with('_') || self.caller.is_audit_topic(name) || is_listed
    }

    fn users(&self) -> UserSteps {
        let mut steps = UserSteps::default();
        for (name, wanted, current) in
            pairs(self.wanted.users.as_ref(), self.current.users.as_ref())
        {
            let held = current.and_then(|user| user.mechanisms.as_deref()).unwrap_or_default();
            let kept = match wanted {
                Some(User { mechanisms: Some(listed), .. }) => listed.as_slice(),
                Some(_) if held.is_empty() => &ScramHash::ALL,
                Some(_) => held,
                None => &[],
            };
            let may_delete = |hash: ScramHash| {
                self.prune
                    && !self.caller.is_super_user(name)
                    && !self.caller.logs_in_with(name, hash)
            };
            let is_deleted =
                |hash: &ScramHash| held.contains(hash) && !kept.contains(hash) && may_delete(*hash);
            let password = wanted.and_then(|user| user.password.clone());
            // An old password must not stay valid for a mechanism that the file does not list.
            let is_set = |hash: &ScramHash| {
                if held.contains(hash) {
                    self.update_passwords && password.is_some() && !is_deleted(hash)
                } else {
                    kept.contains(hash)
                }
            };
            let hashes: Vec<ScramHash> = ScramHash::ALL.into_iter().filter(is_set).collect();
            let deleted: Vec<ScramHash> = ScramHash::ALL.into_iter().filter(is_deleted).collect();
            if !hashes.is_empty() {
                let list = if self.caller.is(name) { &mut steps.own } else { &mut steps.passwords };
                let user = name.clone();
                let is_new = held.is_empty();
                list.push(Step::SetPassword { user, hashes, password, is_new });
            }
            if !deleted.is_empty() {
                let are_all = wanted.is_none() && deleted == held;
                steps.deletions.push(Step::DeleteCredentials {
                    user: name.clone(),
                    hashes: deleted,
                    are_all,
                });
            }
        }
        steps
    }

    /// Returns the ACLs to create and to delete. Permissions on the cluster are created first and
    /// deleted last, because the caller needs them. Among the others, denials are created first and
    /// deleted last, so that no client has more access in between than before or after.
    fn acls(&self) -> (Vec<Acl>, Vec<Acl>) {
        let none = BTreeSet::new();
        let [wanted, current] =
            [self.wanted, self.current].map(|state| state.acls.as_ref().unwrap_or(&none));
        let rank = |acl: &Acl| match (acl.resource, acl.permission) {
            (ResourceType::Cluster, Permission::Allow) => 0,
            (_, Permission::Deny) => 1,
            (_, Permission::Allow) => 2,
        };
        let mut created: Vec<Acl> = wanted.difference(current).cloned().collect();
        let mut deleted: Vec<Acl> =
            current.difference(wanted).filter(|_| self.prune).cloned().collect();
        created.sort_by_key(rank);
        deleted.sort_by_key(|acl| std::cmp::Reverse(rank(acl)));
        (created, deleted)
    }
}

#[derive(Debug, Default)]
struct TopicSteps {
    growth: Vec<Step>,
    created: Vec<NewTopic>,
    settings: Vec<Step>,
    resets: Vec<Step>,
    fewer_replicas: Vec<Step>,
    deleted: Vec<TopicName>,
}

#[derive(Debug, Default)]
struct UserSteps {
    passwords: Vec<Step>,
    deletions: Vec<Step>,
    /// The change of the caller's own password.
    own: Vec<Step>,
}

impl TopicSteps {
    fn resize(&mut self, name: &TopicName, wanted: &Topic, current: &Topic) {
        if let Some((from, to)) =
            current.partitions.zip(wanted.partitions).filter(|(from, to)| from != to)
        {
            self.growth.push(Step::Partitions { topic: name.clone(), from, to });
        }
        if let Some(to) = wanted.replicas.filter(|to| Some(*to) != current.replicas) {
            let list = if current.replicas > Some(to) {
                &mut self.fewer_replicas
            } else {
                &mut self.growth
            };
            list.push(Step::Replicas { topic: name.clone(), from: current.replicas, to });
        }
    }
}

fn new_topic(name: &TopicName, topic: &Topic) -> NewTopic {
    let configs =
        topic.config.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
    NewTopic {
        partitions: topic.partitions,
        replicas: topic.replicas,
        configs: configs.collect(),
        ..NewTopic::new(name.as_str())
    }
}

fn batches<T: Clone>(items: &[T], step: fn(Vec<T>) -> Step) -> impl Iterator<Item = Step> {
    items.chunks(ITEMS_MAX).map(move |batch| step(batch.to_vec()))
}

/// Returns whether two values mean the same. Kafka reports a value in its own notation: `1.0` for
/// `1`, `a,b` for `a, b`.
fn is_same(a: &str, b: &str) -> bool {
    let a = a.trim();
    let b = b.trim();
    if let (Ok(a), Ok(b)) = (a.parse::<i64>(), b.parse::<i64>()) {
        return a == b;
    }
    let is_boolean = |word| a.eq_ignore_ascii_case(word) && b.eq_ignore_ascii_case(word);
    matches!((a.parse::<f64>(), b.parse::<f64>()), (Ok(a), Ok(b)) if a == b)
        || is_boolean("true")
        || is_boolean("false")
        || a.split(',').map(str::trim).eq(b.split(',').map(str::trim))
}
