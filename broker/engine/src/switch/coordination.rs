//! The place where the groups and transactional ids of a link are coordinated.
//!
//! A group may read many topics, so coordinators cannot move topic by topic. They are at the source as long as any topic of the link is
//! joined, and move with the last one.

use std::sync::Arc;

use protocol::link::LinkState;

use crate::metadata::{Image, LinkedTopic};

/// The link that determines where coordinators are. Only one link at a time has joined topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coordination {
    /// The name of the link.
    pub link: Arc<str>,
    /// The location of its coordinators.
    pub place: Place,
}

/// The location of a link's coordinators. If topics are in different states, the greatest variant applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// Here.
    Here,
    /// Here, but about to move to the source. Changes to offsets and transactions wait.
    MovingBack,
    /// At the source, but about to move here. Changes to offsets and new transactions wait.
    MovingHere,
    /// At the source.
    Source,
}

impl Coordination {
    /// Returns the coordination in an image, or `None` if no link has gone beyond copying.
    pub fn of(image: &Image) -> Option<Self> {
        let links = image.links();
        let topics = links.iter().flat_map(|link| links.topics_of(&link.spec.name));
        Self::among(topics.map(|(_, topic)| topic))
    }

    fn among<'a>(topics: impl Iterator<Item = &'a LinkedTopic>) -> Option<Self> {
        let places = topics.filter_map(|topic| Some((Place::of(topic)?, &topic.link)));
        places.max().map(|(place, link)| Self { link: Arc::clone(link), place })
    }
}

impl Place {
    fn of(topic: &LinkedTopic) -> Option<Self> {
        match topic.state {
            LinkState::Copying => None,
            LinkState::Joined => Some(Self::Source),
            LinkState::Switching => Some(Self::MovingHere),
            LinkState::Switched => Some(Self::Here),
            LinkState::SwitchingBack => Some(Self::MovingBack),
        }
    }

    /// Returns whether requests for coordinators are forwarded to the source.
    pub const fn is_at_source(self) -> bool {
        matches!(self, Self::Source | Self::MovingHere)
    }

    /// Returns whether the coordinators are about to move.
    pub const fn is_moving(self) -> bool {
        matches!(self, Self::MovingHere | Self::MovingBack)
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{TimestampMs, TopicId};
    use protocol::link::LinkState::{Copying, Joined, Switched, Switching, SwitchingBack};

    use super::*;

    fn place(states: &[LinkState]) -> Option<Place> {
        let topic = |state: &LinkState| LinkedTopic {
            link: "old".into(),
            source_id: TopicId::ZERO,
            state: *state,
            since: TimestampMs(7),
            epoch_shift: 0,
            stopped: None,
        };
        let topics: Vec<_> = states.iter().map(topic).collect();
        Coordination::among(topics.iter()).map(|coordination| coordination.place)
    }

    #[test]
    fn coordinators_move_with_the_last_joined_topic_and_back_with_the_first() {
        assert_eq!(place(&[Copying, Copying]), None);
        assert_eq!(place(&[Joined, Copying]), Some(Place::Source));
        assert_eq!(place(&[Joined, Switching]), Some(Place::Source));
        assert_eq!(place(&[Switching, Switched]), Some(Place::MovingHere));
        assert_eq!(place(&[Switched, Copying]), Some(Place::Here));
        assert_eq!(place(&[Switched, SwitchingBack]), Some(Place::MovingBack));
        assert_eq!(place(&[Switched, Joined]), Some(Place::Source));
    }
}
