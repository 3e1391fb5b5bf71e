//! The links in an image, with their topics and the items that they have copied.

use std::sync::Arc;

use protocol::ids::TopicId;
use protocol::link::LinkState;

use crate::metadata::link::{Link, LinkedItem, LinkedTopic};
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{LinkRecord, LinkedItemRecord, LinkedTopicRecord, Record};

/// All links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    links: ChunkedMap<Arc<str>, Arc<Link>>,
    topics: ChunkedMap<TopicId, LinkedTopic>,
    /// The name of the link that has copied each item.
    items: ChunkedMap<LinkedItem, Arc<str>>,
}

impl Links {
    /// Returns whether there are no links.
    pub fn is_empty(&self) -> bool {
        self.links.is_empty()
    }

    /// Returns the link with this name.
    pub fn get(&self, name: &str) -> Option<&Arc<Link>> {
        self.links.get(name)
    }

    /// Returns all links, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Link>> {
        self.links.values()
    }

    /// Returns the state of a link. A link without topics is copying.
    pub fn state(&self, link: &str) -> LinkState {
        self.topics_of(link).next().map_or(LinkState::Copying, |(_, topic)| topic.state)
    }

    /// Returns the link and the state of a topic, or `None` for an ordinary topic.
    pub fn topic(&self, id: TopicId) -> Option<&LinkedTopic> {
        self.topics.get(&id)
    }

    /// Returns whether new records of the topic originate at the source of a link.
    pub fn is_copy(&self, id: TopicId) -> bool {
        self.topic(id).is_some_and(|topic| topic.state.is_copy())
    }

    /// Returns the topics of a link.
    pub fn topics_of(&self, link: &str) -> impl Iterator<Item = (TopicId, &LinkedTopic)> {
        let all = self.topics.iter().map(|(id, topic)| (*id, topic));
        all.filter(move |(_, topic)| *topic.link == *link)
    }

    /// Returns the name of the link that has copied an item.
    pub fn owner(&self, item: &LinkedItem) -> Option<&str> {
        self.items.get(item).map(|link| &**link)
    }

    /// Returns the items that a link has copied.
    pub fn items_of(&self, link: &str) -> impl Iterator<Item = &LinkedItem> {
        self.items.iter().filter(move |(_, owner)| ***owner == *link).map(|(item, _)| item)
    }

    /// Returns whether a link has copied any ACL entry.
    pub fn has_acls(&self, link: &str) -> bool {
        self.items_of(link).any(|item| matches!(item, LinkedItem::Acl(_)))
    }

    pub(super) fn fold_link(&mut self, record: &LinkRecord) {
        if let Some(link) = &record.link {
            self.links.insert(record.name.clone(), Arc::clone(link));
            return;
        }
        self.links.remove(&record.name);
        let topics: Vec<TopicId> = self.topics_of(&record.name).map(|(id, _)| id).collect();
        for id in topics {
            self.forget_topic(id);
        }
        let items: Vec<LinkedItem> = self.items_of(&record.name).cloned().collect();
        for item in items {
            self.items.remove(&item);
        }
    }

    pub(super) fn fold_topic(&mut self, record: &LinkedTopicRecord) {
        self.topics.insert(record.topic_id, record.topic.clone());
    }

    pub(super) fn fold_item(&mut self, record: &LinkedItemRecord) {
        match &record.link {
            Some(link) => self.items.insert(record.item.clone(), link.clone()),
            None => self.items.remove(&record.item),
        };
    }

    pub(super) fn forget_topic(&mut self, id: TopicId) {
        self.topics.remove(&id);
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (name, link) in self.links.iter() {
            records.push(LinkRecord { name: name.clone(), link: Some(Arc::clone(link)) }.into());
        }
        for (id, topic) in self.topics.iter() {
            records.push(LinkedTopicRecord { topic_id: *id, topic: topic.clone() }.into());
        }
        for (item, link) in self.items.iter() {
            records.push(LinkedItemRecord { item: item.clone(), link: Some(link.clone()) }.into());
        }
    }
}
