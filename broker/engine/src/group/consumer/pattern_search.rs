//! The search for the topics that match a pattern. The host runs it, because it has the regular
//! expressions and the member's permissions.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ids::TopicName;

use super::PatternMatch;
use crate::metadata::Image;

/// A pattern whose topics must be found, with the result of the last search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternSearch {
    /// The pattern.
    pub pattern: Arc<str>,
    /// The metadata of the last search, and the topics that it has found.
    pub(super) last: Option<(Arc<Image>, Arc<BTreeSet<TopicName>>)>,
}

impl PatternSearch {
    /// Creates a search that tests all topics.
    pub fn new(pattern: Arc<str>) -> Self {
        Self { pattern, last: None }
    }

    /// Returns the topics that pass `is_match`. It tests only those that are new since the last
    /// search, unless the ACLs have changed.
    pub fn run(&self, image: &Image, mut is_match: impl FnMut(&TopicName) -> bool) -> PatternMatch {
        let last = self.last.as_ref().filter(|(last, _)| last.acls() == image.acls());
        let (mut found, names) = match last {
            Some((last, found)) => {
                (BTreeSet::clone(found), image.topics().names_changed_since(last.topics()))
            }
            None => {
                (BTreeSet::new(), Vec::from_iter(image.topics().iter().map(|topic| &topic.name)))
            }
        };
        for name in names {
            if image.topic(name).is_some() && is_match(name) {
                found.insert(name.clone());
            } else {
                found.remove(name);
            }
        }
        (Arc::clone(&self.pattern), found)
    }
}
