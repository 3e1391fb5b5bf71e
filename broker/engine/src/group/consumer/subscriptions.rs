//! The distinct subscriptions of a group. In a large group, very many members have the same one.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use protocol::ids::{TopicId, TopicName};

use crate::group::overlay::put;
use crate::group::records::Subscription;
use crate::metadata::{Image, Topic};

/// The distinct subscriptions of a group, and the topics that match their patterns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct Subscriptions {
    /// The number of members with each subscription, which is never 0.
    counts: BTreeMap<SubscriptionKey, usize>,
    /// The topics that match each subscribed pattern.
    pub(in crate::group) patterns: BTreeMap<Arc<str>, Arc<BTreeSet<TopicName>>>,
}

/// A member's subscription: topic names, and a pattern.
pub(super) type SubscriptionKey = (Arc<BTreeSet<TopicName>>, Option<Arc<str>>);

impl Subscription {
    pub(super) fn key(&self) -> SubscriptionKey {
        (Arc::clone(&self.topics), self.pattern.clone())
    }
}

impl Subscriptions {
    /// Counts a member under its `new` subscription instead of its `old` one.
    pub(super) fn replace(&mut self, old: Option<&Subscription>, new: Option<&Subscription>) {
        if let Some(key) = old.map(Subscription::key) {
            let count = self.counts[&key] - 1;
            put(&mut self.counts, &key, (count > 0).then_some(count));
        }
        if let Some(key) = new.map(Subscription::key) {
            *self.counts.entry(key).or_default() += 1;
        }
    }

    /// Returns a copy of a member that shares its topic names with the members that have the same
    /// subscription.
    pub(super) fn shared(&self, member: &Subscription) -> Subscription {
        let known = self.counts.get_key_value(&member.key());
        let topics = known.map_or(&member.topics, |((topics, _), _)| topics);
        Subscription { topics: Arc::clone(topics), ..member.clone() }
    }

    /// Sets the topics that match a pattern, or forgets the pattern.
    pub(super) fn set_pattern(&mut self, pattern: &Arc<str>, topics: Option<&BTreeSet<TopicName>>) {
        put(&mut self.patterns, pattern, topics.cloned().map(Arc::new));
    }

    pub(super) fn distinct(&self) -> impl Iterator<Item = &SubscriptionKey> {
        self.counts.keys()
    }

    /// Returns the number of names that the members list in all.
    pub(super) fn name_count(&self) -> usize {
        self.counts.iter().map(|((names, _), members)| names.len() * members).sum()
    }

    /// Returns the patterns that no member uses.
    pub(super) fn unused_patterns(&self) -> Vec<Arc<str>> {
        let used = self.used_patterns();
        self.patterns.keys().filter(|pattern| !used.contains(pattern)).cloned().collect()
    }

    fn used_patterns(&self) -> BTreeSet<&Arc<str>> {
        self.distinct().filter_map(|(_, pattern)| pattern.as_ref()).collect()
    }

    /// Returns the topics that any member subscribes to.
    pub(in crate::group) fn topics(&self) -> impl Iterator<Item = &TopicName> {
        let names = self.distinct().map(|(names, _)| names);
        let matched =
            self.used_patterns().into_iter().filter_map(|pattern| self.patterns.get(pattern));
        names.chain(matched).flat_map(|topics| topics.iter())
    }

    /// Returns an upper bound on the steps that an assignor takes for the subscriptions, apart from
    /// those for each partition.
    ///
    /// It visits the topics of each distinct subscription. It then visits each member once for each
    /// class of its topics, where a class has the same subscribers. The other subscriptions split a
    /// member's topics into at most two to the power of their number.
    pub(super) fn assignment_steps(&self) -> usize {
        let classes_max = 1_usize << self.counts.len().saturating_sub(1).min(30);
        let steps = self.counts.iter().map(|(key, members)| {
            let topics: usize = self.lists(key).map(BTreeSet::len).sum();
            topics.min(classes_max).saturating_mul(*members).saturating_add(topics)
        });
        steps.fold(0, usize::saturating_add)
    }

    /// Returns the existing topics that a subscription covers.
    pub(super) fn topics_of<'a>(
        &'a self,
        key: &'a SubscriptionKey,
        image: &'a Image,
    ) -> impl Iterator<Item = &'a Arc<Topic>> {
        self.lists(key).flat_map(move |names| existing(names, image))
    }

    /// Returns the names of a subscription, and the names that match its pattern.
    fn lists<'a>(
        &'a self,
        (names, pattern): &'a SubscriptionKey,
    ) -> impl Iterator<Item = &'a BTreeSet<TopicName>> {
        let matched = pattern.as_ref().and_then(|pattern| self.patterns.get(pattern));
        std::iter::once(names).chain(matched).map(|list| &**list)
    }

    /// Returns a hash of the subscribed topics and their numbers of partitions. If another release
    /// computes it differently, the targets are computed once more, with the same result.
    pub(super) fn fingerprint(&self, image: &Image) -> i64 {
        let wanted = self.distinct().flat_map(|key| self.topics_of(key, image));
        let topics: BTreeSet<(TopicId, usize)> =
            wanted.map(|topic| (topic.id, topic.partitions.len())).collect();
        let mut hasher = DefaultHasher::new();
        topics.hash(&mut hasher);
        hasher.finish().cast_signed()
    }
}

/// Returns the topics that have these names, sorted by name. It visits the names or the topics,
/// whichever are fewer.
fn existing<'a>(names: &BTreeSet<TopicName>, image: &'a Image) -> Vec<&'a Arc<Topic>> {
    if names.len() <= image.topics().len() {
        return names.iter().filter_map(|name| image.topic(name)).collect();
    }
    image.topics().iter().filter(|topic| names.contains(&topic.name)).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::heartbeat::check_assignment_steps;
    use super::*;

    /// Returns the subscriptions of 1,000 members with one pattern for 50,000 topics. Each also
    /// names one of `names` other topics.
    fn group(names: usize) -> Subscriptions {
        let name = |number: usize| TopicName::new(&format!("t{number}")).expect("a name");
        let pattern: Arc<str> = "t.*".into();
        let member = |number: usize| Subscription {
            instance_id: None,
            rack: None,
            client_id: "client".into(),
            client_host: "host".into(),
            topics: Arc::new(BTreeSet::from([name(50_000 + number % names)])),
            pattern: Some(Arc::clone(&pattern)),
            rebalance_timeout: Duration::ZERO,
            assignor: None,
            classic: None,
        };
        let mut all = Subscriptions::default();
        for number in 0..1_000 {
            all.replace(None, Some(&member(number)));
        }
        all.set_pattern(&pattern, Some(&BTreeSet::from_iter((0..50_000).map(name))));
        all
    }

    #[test]
    fn a_large_group_may_have_a_few_long_subscriptions_but_not_one_for_each_member() {
        let [few, many] = [4, 1_000].map(group);
        assert!(check_assignment_steps(&Subscriptions::default(), &few).is_ok());
        assert!(check_assignment_steps(&few, &many).is_err());
        assert!(check_assignment_steps(&many, &group(500)).is_ok(), "a group may always shrink");
    }
}
