//! Tests of the indexes that spare the controller from scanning the image.

use super::*;
use crate::metadata::{
    Anomaly, DelegationToken, DelegationTokenRecord, EntityName, Quota, QuotaEntity, QuotaKey,
    QuotaRecord,
};

fn anomalous(harness: &Harness, anomaly: Anomaly) -> usize {
    let image = harness.controller.image();
    assert_eq!(image.check(), Ok(()));
    image.topics().with_anomaly(anomaly).count()
}

#[test]
fn the_state_index_follows_a_failover_and_a_deletion() {
    let mut harness = Harness::with_brokers(&[1, 2, 3]);
    harness.create("wide", 6, 3);
    harness.create("single", 3, 1);
    assert_eq!(anomalous(&harness, Anomaly::NotPreferred), 0);

    harness.call(BrokerGone { id: NodeId(1), epoch: 1 }).expect("fenced");
    harness.shrink_isrs();
    assert!(!harness.controller.image().topics().state_index().leads_any(NodeId(1)));
    let kinds = [Anomaly::Leaderless, Anomaly::NotPreferred, Anomaly::UnderReplicated];
    assert_eq!(kinds.map(|it| anomalous(&harness, it)), [1, 3, 6]);

    let topics = ["wide", "single"].map(|name| TopicRef::Name(name.into())).to_vec();
    harness.call(DeleteTopics { topics });
    assert_eq!(kinds.map(|it| anomalous(&harness, it)), [0, 0, 0]);
    assert_eq!(
        harness.controller.image().topics().state_index().brokers_with_replicas().count(),
        0
    );
}

#[test]
fn the_partitions_of_a_prefix_follow_its_topics_and_its_quota() {
    let mut harness = Harness::with_brokers(&[1]);
    let entity = QuotaEntity::Topic(EntityName::Name("team-*".into()));
    let set_quota = |harness: &mut Harness, quota: Option<Quota>| {
        let record = QuotaRecord { entity: entity.clone(), key: QuotaKey::Partitions, quota };
        harness.controller.apply(&record.into());
    };
    let counted = |harness: &Harness| {
        let image = harness.controller.image();
        assert_eq!(Image::default().apply(&image.to_records()), *image);
        (image.partitions_of(&entity), image.quotas().has_any(QuotaKey::Partitions))
    };
    harness.create("team-old", 2, 1);
    set_quota(&mut harness, Some(Quota::new(9.0)));
    harness.create("team-new", 3, 1);
    harness.create("teams", 4, 1);
    set_quota(&mut harness, Some(Quota::new(8.0)));
    assert_eq!(counted(&harness), (5, true));
    harness.call(DeleteTopics { topics: vec![TopicRef::Name("team-old".into())] });
    assert_eq!(counted(&harness), (3, true));
    set_quota(&mut harness, None);
    assert_eq!(counted(&harness), (0, false));
}

#[test]
fn a_renewed_token_outlasts_its_first_expiry_time() {
    let mut harness = Harness::with_brokers(&[1]);
    let token = DelegationToken {
        owner: "User:ada".into(),
        requester: "User:ada".into(),
        renewers: Vec::new(),
        issued: 0,
        until: 10,
        latest: 100,
    };
    for id in ["old", "renewed"] {
        let record = DelegationTokenRecord { id: id.into(), token: Some(token.clone()) };
        harness.controller.apply(&record.into());
    }
    let token = Some(DelegationToken { until: 30, ..token });
    harness.controller.apply(&DelegationTokenRecord { id: "renewed".into(), token }.into());
    harness.now.wall = TimestampMs(20);
    harness.tick();
    let owned = harness.controller.image().tokens().owned_by("User:ada");
    assert_eq!(Vec::from_iter(owned.map(ToString::to_string)), ["renewed"]);
}
