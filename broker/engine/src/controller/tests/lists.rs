//! Tests of requests with long lists. Each took work in proportion to the square of its length.

use protocol::acl::{Operation, Permission, ResourceType};

use super::*;
use crate::metadata::{
    AclEntry, AclRecord, EntityName, Quota, QuotaEntity, QuotaKey, QuotaRecord, ResourcePattern,
};

/// Regression: the search for a collision visited every existing variant of a name's prefix with
/// dots and underscores.
#[test]
fn many_names_whose_prefixes_differ_only_in_dots_and_underscores_do_not_collide() {
    let mut harness = Harness::with_brokers(&[1]);
    let name = |number: usize| {
        let separator = |bit: usize| if number & (1 << bit) == 0 { "a." } else { "a_" };
        (0..13).map(separator).collect::<String>() + &number.to_string()
    };
    let topics = (0..8_000).map(|number| harness.new_topic(&name(number), 1, 1)).collect();
    let reply = harness.call(CreateTopics { topics, validate_only: false });
    assert!(reply.iter().all(Result::is_ok));

    let colliding = harness.new_topic(&name(6).replace('_', "."), 1, 1);
    assert_eq!(code(harness.create_one(colliding.clone())), ErrorCode::InvalidTopicException);
    harness.call(DeleteTopics { topics: vec![TopicRef::Name(name(6))] });
    harness.create_one(colliding).expect("the colliding topic is deleted");
}

/// Regression: each entry copied all entries of its resource.
#[test]
fn one_resource_gets_many_acls() {
    let mut image = Image::default();
    let pattern = ResourcePattern::literal(ResourceType::Topic, "logs");
    for number in 0..20_000 {
        let entry = AclEntry {
            principal: format!("User:{number}").into(),
            host: "*".into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        };
        let pattern = pattern.clone();
        image.fold(&AclRecord { pattern, entry, is_present: true }.into());
    }
    assert_eq!(image.acls().of(&pattern).map(|entries| entries.len()), Some(20_000));
}

/// Regression: each topic counted all topics with its prefix.
#[test]
fn the_quota_of_a_prefix_counts_the_topics_that_a_request_has_created_so_far() {
    let mut harness = Harness::with_brokers(&[1]);
    harness.create("team-old", 2, 1);
    let entity = QuotaEntity::Topic(EntityName::Name("team-*".into()));
    let quota = QuotaRecord { entity, key: QuotaKey::Partitions, quota: Some(Quota::new(5_000.0)) };
    harness.controller.apply(&quota.into());
    let mut topics =
        Vec::from_iter((0..6_000).map(|at| harness.new_topic(&format!("team-{at}"), 1, 1)));
    // This topic is refused after its quota was checked.
    topics[0].configs.push(("retention.ms".into(), None));
    let reply = harness.call(CreateTopics { topics, validate_only: false });
    assert_eq!(reply.iter().filter(|outcome| outcome.is_ok()).count(), 4_998);
}
