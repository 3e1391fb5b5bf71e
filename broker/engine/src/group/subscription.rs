//! Subscriptions of the protocol type `consumer`: the lists of topics that members send to the
//! group leader.
//!
//! Subscriptions are opaque to the broker, with one exception: the broker must know the subscribed
//! topics. A stable group's offsets expire for topics that it no longer subscribes to (KIP-211),
//! and must not be deleted for topics that it does (KIP-496). So we read the list of topics, which
//! comes first in every version of the format, and nothing else.

use std::collections::BTreeSet;

use bytes::Bytes;
use protocol::{StrBytes, consumer};

/// The topics that a group subscribes to. `None` if we cannot read them: then every topic counts as
/// subscribed.
pub(super) type Subscribed = Option<BTreeSet<Box<str>>>;

/// The protocol type whose subscriptions we can read.
pub(super) const CONSUMER: &str = "consumer";

/// The maximum number of names that are read for one generation. The other groups of the
/// coordinator wait meanwhile.
const NAMES_MAX: usize = 100_000;

/// Returns the number of topics that a subscription declares after its version, or `None` if they
/// are too many to read.
pub(super) fn topic_count(subscription: &[u8]) -> Option<usize> {
    let count = u32::from_be_bytes(*subscription.get(2..)?.first_chunk()?);
    usize::try_from(count).ok().filter(|count| *count <= NAMES_MAX.min(subscription.len()))
}

/// Returns all topics of these subscriptions, or `None` if one of them cannot be read, or if they
/// are too many.
pub(super) fn union<'a>(subscriptions: impl Iterator<Item = &'a Bytes>) -> Subscribed {
    let subscriptions = Vec::from_iter(subscriptions);
    let names: Option<usize> =
        subscriptions.iter().map(|subscription| topic_count(subscription)).sum();
    if names? > NAMES_MAX {
        return None;
    }
    let mut all = BTreeSet::new();
    for subscription in subscriptions {
        let (_, topics): (_, Vec<StrBytes>) = consumer::decode(subscription.clone()).ok()?;
        all.extend(topics.iter().map(|topic| Box::from(topic.as_str())));
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Version 1 with one topic, user data and no owned partitions.
    const LOGS: &[u8] = b"\0\x01\0\0\0\x01\0\x04logs\xff\xff\xff\xff\0\0\0\0";

    #[test]
    fn the_union_contains_the_topics_of_all_members() {
        let other = Bytes::from_static(b"\0\0\0\0\0\x02\0\x01a\0\x01b");
        let wanted = union([&Bytes::from_static(LOGS), &other].into_iter());
        let wanted: Vec<_> = wanted.expect("both can be read").into_iter().collect();
        assert_eq!(wanted, ["a".into(), "b".into(), Box::<str>::from("logs")]);
    }

    #[test]
    fn too_many_names_make_the_union_unknown() {
        let one = Bytes::from_static(LOGS);
        assert!(union(std::iter::repeat_n(&one, NAMES_MAX)).is_some());
        assert_eq!(union(std::iter::repeat_n(&one, NAMES_MAX + 1)), None);
    }

    #[test]
    fn one_unreadable_subscription_makes_the_union_unknown() {
        for broken in
            [&b""[..], b"\0\x01", b"\0\x01\x7f\xff\xff\xff", b"\xff\xff\0\0\0\0", &LOGS[..11]]
        {
            let members = [Bytes::from_static(LOGS), Bytes::copy_from_slice(broken)];
            assert_eq!(union(members.iter()), None, "{broken:?}");
        }
    }
}
