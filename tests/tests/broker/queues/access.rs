//! Permissions and quotas.

use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use sapwood_tests::fixtures::acls::guard;

use super::*;

/// Starts a broker with ACLs, and returns a member that is logged in as `ada`.
async fn guarded(change: impl FnOnce(&mut Properties)) -> (Queue, Worker) {
    let mut address = String::new();
    let queue = Queue::start_with(&[], |properties| {
        address = guard(properties);
        change(properties);
    })
    .await;
    queue.run("user create ada --password hers");
    let client = RawClient::log_in(address.parse().expect("an address"), "ada", "hers");
    let worker = Worker { client, member: "ada", topic: queue.id, epoch: 0 };
    (queue, worker)
}

#[tokio::test]
async fn each_fetch_needs_the_group_and_the_topics_of_its_session() {
    let (queue, mut ada) = guarded(|_| {}).await;
    queue.write(3);
    assert_eq!(
        [ada.heartbeat(0).error_code, ada.fetch(1, 0).error_code].map(code),
        [ErrorCode::GroupAuthorizationFailed; 2]
    );
    queue.run("acl create --allow ada --operation read --group workers");
    assert_eq!(code(ada.heartbeat(0).error_code), ErrorCode::TopicAuthorizationFailed);
    queue.run("acl create --allow ada --operation read --topic jobs");
    ada.epoch = 0;
    ada.join();
    assert_eq!(ada.take(1), [(0, 1)]);
    // Another user's session with the same member id is another session.
    assert_eq!(queue.join("ada").take(1), [(1, 1)]);
    ada.decide(0..1, Verdict::Accept);
    queue.run("acl create --deny ada --operation read --topic jobs");
    let unnamed = ShareFetchRequest { topics: Vec::new(), ..ada.request(1, 0) };
    let response = ada.client.call(2, &unnamed);
    let results = results(&response).map(|it| (code(it.error_code), it.acquired_records.len()));
    assert_eq!(Vec::from_iter(results), [(ErrorCode::TopicAuthorizationFailed, 0)]);
}

#[tokio::test]
async fn dead_letters_need_the_permissions_that_they_would_bypass() {
    let dir = tempfile::TempDir::new().expect("a directory");
    let audit = dir.path().join("audit.log");
    let (queue, mut ada) =
        guarded(|it| _ = it.set("audit.log.file", &audit.display().to_string())).await;
    queue.create_dead_letter_topic().await;
    // No group exists yet.
    queue.run("group config set early errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true");
    queue.join("other");
    queue.run("acl create --allow ada --operation alter-configs --group workers");
    let mut set = |key: &str, value| {
        let config = AlterableConfig::default()
            .with_name(text(&format!("errors.deadletterqueue.{key}")))
            .with_value(Some(text(value)));
        let group = AlterConfigsResource::default()
            .with_resource_type(32)
            .with_resource_name(text(GROUP))
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![group]);
        let response = ada.client.call(1, &request).responses.remove(0);
        let message = response.error_message.unwrap_or_default();
        assert!(!message.replace(LETTERS, "").contains(TOPIC), "she may not see it: {message}");
        code(response.error_code)
    };
    assert_eq!(set("topic.name", LETTERS), ErrorCode::TopicAuthorizationFailed);
    let is_audited = || {
        std::fs::read_to_string(&audit)
            .ok()
            .filter(|log| log.lines().any(|it| it.contains("User:ada") && it.contains(LETTERS)))
    };
    wait::until("the audit log", LIMIT, is_audited).expect("it has the denial");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    assert_eq!(
        [set("topic.name", LETTERS), set("copy.record.enable", "true")],
        [ErrorCode::None, ErrorCode::TopicAuthorizationFailed]
    );
    queue.run("acl create --allow ada --operation read --topic jobs");
    assert_eq!(set("copy.record.enable", "true"), ErrorCode::None);
}

#[tokio::test]
async fn one_user_cannot_take_all_sessions() {
    let (queue, mut ada) = guarded(|it| _ = it.set("group.share.max.share.sessions", "4")).await;
    queue.run("acl create --allow ada --consumer --group workers --topic jobs");
    let mut others = ["a", "b", "c", "d"].map(|member| queue.join(member));
    others.iter_mut().for_each(Worker::assert_idle);
    ada.assert_idle();
}

#[tokio::test]
async fn a_quota_pauses_a_member_for_less_than_its_locks_last() {
    let queue = Queue::start(&[("share.record.lock.duration.ms", "4000")]).await;
    queue.run("quota set --user ANONYMOUS --fetch 1KB");
    (0..2).for_each(|_| queue.write_batch([Record::new(name(TOPIC), vec![b'x'; 500_000])]));
    let response = queue.join("ada").fetch(1, 30_000);
    assert_eq!((acquired(&response).len(), response.throttle_time_ms), (1, 2_000));
    queue.join("bob").assert_idle();
}
