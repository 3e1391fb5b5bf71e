//! The round-robin assignor, which assigns each partition to the next member.

use std::collections::BTreeMap;

use protocol::ids::TopicName;

use super::{Assignment, Member, partitions};

pub(super) fn assign(
    members: &[&Member],
    counts: &BTreeMap<TopicName, i32>,
    assignment: &mut Assignment,
) {
    let mut rotation = members.iter().cycle();
    for (topic, count) in counts {
        if !members.iter().any(|member| member.subscribes_to(topic)) {
            continue;
        }
        for partition in partitions(topic, *count) {
            let subscriber = rotation.find(|member| member.subscribes_to(topic));
            let subscriber = subscriber.expect("a member subscribes to the topic");
            assignment.entry(subscriber.id.clone()).or_default().push(partition);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Assignor;
    use super::super::testing::{counts, member, shown};

    #[test]
    fn partitions_are_assigned_in_turn_across_all_topics() {
        let members = [member("a", &["t", "u"]), member("b", &["t", "u"])];
        let assignment = Assignor::RoundRobin.assign(&members, &counts(&[("t", 3), ("u", 3)]));
        assert_eq!(shown(&assignment), "a: t-0 t-2 u-1; b: t-1 u-0 u-2");
    }

    #[test]
    fn members_that_do_not_subscribe_to_a_topic_are_skipped() {
        let members = [member("a", &["t"]), member("b", &["t", "u"]), member("c", &["u"])];
        let assignment = Assignor::RoundRobin.assign(&members, &counts(&[("t", 2), ("u", 2)]));
        assert_eq!(shown(&assignment), "a: t-0; b: t-1 u-1; c: u-0");
    }
}
