//! Permissions and quotas.

use std::io::{Read, Write};
use std::sync::Barrier;

use client::admin::LinkSpec;
use protocol::codec::{RequestBody, encode_request};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::{
    AlterConfigsRequest, FetchRequest, IncrementalAlterConfigsRequest, alter_configs_request,
};
use sapwood_tests::fixtures::acls::enable_acls;
use sapwood_tests::raw_client::frame;

use super::*;

const TOPIC_GRANT: &str = "sapwood.grant.dead.letter.topic";

/// Starts a broker with ACLs, and returns a member that is logged in as `ada`.
async fn start_with_acls(change: impl FnOnce(&mut Properties)) -> (Queue, Worker) {
    let mut address = String::new();
    let queue = Queue::start_with(&[], |properties| {
        address = enable_acls(properties);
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
    let (queue, mut ada) = start_with_acls(|_| {}).await;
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
    ada.acknowledge(0..1, AcknowledgeType::Accept);
    queue.run("acl create --deny ada --operation read --topic jobs");
    let unnamed = ShareFetchRequest { topics: Vec::new(), ..ada.request(1, 0) };
    let response = ada.client.call(2, &unnamed);
    let results = results(&response).map(|it| (code(it.error_code), it.acquired_records.len()));
    assert_eq!(Vec::from_iter(results), [(ErrorCode::TopicAuthorizationFailed, 0)]);
}

/// Sends a request, and returns a function that waits for its response.
fn send_ahead<R: RequestBody>(
    client: RawClient,
    version: i16,
    request: &R,
) -> impl FnOnce() -> R::Response + use<R> {
    let mut stream = client.into_stream();
    stream.write_all(&frame(version, request)).expect("the request is sent");
    move || {
        let mut size = [0; 4];
        stream.read_exact(&mut size).expect("a response");
        let mut response = vec![0; usize::try_from(u32::from_be_bytes(size)).expect("a length")];
        stream.read_exact(&mut response).expect("the whole response");
        RawClient::decode::<R>(version, response)
    }
}

/// Regression test: a fetch was only authorized when it arrived, and its client chooses how long it
/// waits.
#[tokio::test]
async fn a_waiting_fetch_gets_no_record_that_is_written_after_a_revocation() {
    for revocation in ["acl create --deny ada --operation read --topic jobs", "user delete ada -y"]
    {
        let metrics = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let (queue, ada) =
            start_with_acls(|it| _ = it.set("metrics.listener", &metrics.to_string())).await;
        queue.run("acl create --allow ada --operation read --topic jobs");
        let first = FetchPartition::default().with_partition_max_bytes(1 << 20);
        let topic =
            FetchTopic::default().with_topic(text(TOPIC).into()).with_partitions(vec![first]);
        let request = FetchRequest::default()
            .with_max_wait_ms(100_000)
            .with_min_bytes(1)
            .with_topics(vec![topic]);
        let receive = send_ahead(ada.client, 12, &request);
        let waiting =
            || Samples::of(metrics).expect("the page").get("sapwood_waiting_fetch_requests");
        wait::until("the fetch", LIMIT, || waiting().filter(|count| *count > 0.0))
            .expect("it waits");
        queue.run(revocation);
        queue.write(1);
        let result = receive().responses.remove(0).partitions.remove(0);
        assert_eq!(result.records.unwrap_or_default().len(), 0, "{revocation}");
    }
}

#[tokio::test]
async fn a_waiting_member_gets_no_record_that_is_written_after_a_revocation() {
    for resource in ["--topic jobs", "--group workers"] {
        let (queue, mut ada) = start_with_acls(|_| {}).await;
        queue.run("acl create --allow ada --consumer --group workers --topic jobs");
        ada.join();
        let request = ada.request(1, 100_000);
        let receive = send_ahead(ada.client, 2, &request);
        let has_arrived = async || {
            let queues = queue.client().admin().describe_queues(GROUP).await;
            queues.is_ok_and(|all| all.items.iter().any(|(_, it)| it.sessions == 1))
        };
        wait::until_async("the fetch", LIMIT, has_arrived).await.expect("it waits");
        queue.run(&format!("acl create --deny ada --operation read {resource}"));
        queue.write(1);
        assert_eq!(acquired(&receive()), [], "{resource}");
        assert_eq!(queue.join("bob").take(1), [(0, 1)]);
    }
}

#[tokio::test]
async fn dead_letters_need_the_permissions_that_they_would_bypass() {
    let dir = tempfile::TempDir::new().expect("a directory");
    let audit = dir.path().join("audit.log");
    let (queue, mut ada) =
        start_with_acls(|it| _ = it.set("audit.log.file", &audit.display().to_string())).await;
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
        assert!(
            !message.replace(DEAD_LETTERS, "").contains(TOPIC),
            "she may not see it: {message}"
        );
        code(response.error_code)
    };
    assert_eq!(set("topic.name", DEAD_LETTERS), ErrorCode::TopicAuthorizationFailed);
    let is_audited = || {
        std::fs::read_to_string(&audit).ok().filter(|log| {
            log.lines().any(|it| it.contains("User:ada") && it.contains(DEAD_LETTERS))
        })
    };
    wait::until("the audit log", LIMIT, is_audited).expect("it has the denial");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    assert_eq!(
        [set("topic.name", DEAD_LETTERS), set("copy.record.enable", "true")],
        [ErrorCode::None, ErrorCode::TopicAuthorizationFailed]
    );
    queue.run("acl create --allow ada --operation read --topic jobs");
    assert_eq!(set("copy.record.enable", "true"), ErrorCode::None);
}

/// Sets a key of the group with the permissions of this member.
fn set_as(user: &mut Worker, key: &str, value: &str) -> ErrorCode {
    let config = AlterableConfig::default().with_name(text(key)).with_value(Some(text(value)));
    let group = AlterConfigsResource::default()
        .with_resource_type(32)
        .with_resource_name(text(GROUP))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![group]);
    code(user.client.call(1, &request).responses[0].error_code)
}

/// Replaces all settings of the group as the operator, with the legacy AlterConfigs.
fn replace_settings(queue: &Queue, settings: &[(&str, &str)]) -> ErrorCode {
    let configs = settings.iter().map(|&(key, value)| {
        alter_configs_request::AlterableConfig::default()
            .with_name(text(key))
            .with_value(Some(text(value)))
    });
    let group = alter_configs_request::AlterConfigsResource::default()
        .with_resource_type(32)
        .with_resource_name(text(GROUP))
        .with_configs(configs.collect());
    let request = AlterConfigsRequest::default().with_resources(vec![group]);
    code(RawClient::connect(queue.broker.address()).call(2, &request).responses[0].error_code)
}

/// Rejects the only record of the queue.
fn reject_one(queue: &Queue) -> Worker {
    let mut worker = queue.join("worker");
    worker.take(1);
    worker.acknowledge(0..1, AcknowledgeType::Reject);
    worker
}

/// Waits until the leader gives this reason for keeping the dead letter of the first record.
async fn await_refusal(queue: &Queue, reason: &str) {
    let is_explained =
        async || queue.describe().await.blockers.iter().any(|cause| cause.contains(reason));
    wait::until_async(reason, LIMIT, is_explained).await.expect("the leader gives it");
    assert_eq!(queue.progress().await, (Some(0), Some(1)), "the record waits");
}

/// Regression test: the settings were only authorized when they were made, so two concurrent
/// requests both passed. Here they pass because the group has no topics yet.
#[tokio::test]
async fn a_record_is_copied_only_if_the_author_of_the_settings_may_read_it() {
    let (queue, mut ada) = start_with_acls(|_| {}).await;
    queue.create_dead_letter_topic().await;
    queue.run("acl create --allow ada --operation alter-configs --group workers");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    for (key, value) in [("copy.record.enable", "true"), ("topic.name", DEAD_LETTERS)] {
        let key = format!("errors.deadletterqueue.{key}");
        assert_eq!(set_as(&mut ada, &key, value), ErrorCode::None);
    }
    let forged = set_as(&mut ada, TOPIC_GRANT, "::1 User:ANONYMOUS");
    assert_eq!(forged, ErrorCode::InvalidConfig);
    queue.write(1);
    let _worker = reject_one(&queue);
    await_refusal(&queue, "topic.name lacks the permission").await;
    // The copy is still made on her behalf after an operator has taken the topic over.
    queue.set(&[(TOPIC_GRANT, "self")]).await.expect("it is allowed");
    await_refusal(&queue, "copy.record.enable lacks the permission").await;
    queue.run("acl create --allow ada --operation read --topic jobs");
    assert_eq!(queue.dead_letters(1).await[0].value.as_deref(), Some(&b"job"[..]));
}

/// Regression test: a tool that sent back the settings that it had read gave them the permissions
/// of its operator.
#[tokio::test]
async fn writing_an_unchanged_value_does_not_take_its_grant_over() {
    let (queue, mut ada) = start_with_acls(|_| {}).await;
    queue.create_dead_letter_topic().await;
    queue.run("acl create --allow ada --operation alter-configs --group workers");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    let name = ("errors.deadletterqueue.topic.name", DEAD_LETTERS);
    let copy = ("errors.deadletterqueue.copy.record.enable", "true");
    assert_eq!(set_as(&mut ada, name.0, DEAD_LETTERS), ErrorCode::None);
    assert_eq!(set_as(&mut ada, copy.0, "TRUE"), ErrorCode::None);
    let all = [name, copy, ("share.auto.offset.reset", "earliest")];
    assert_eq!(replace_settings(&queue, &all), ErrorCode::None);
    queue.set(&all).await.expect("it is allowed");
    queue.write(1);
    let _worker = reject_one(&queue);
    await_refusal(&queue, "topic.name lacks the permission").await;
    queue.set(&[(TOPIC_GRANT, "self")]).await.expect("it is allowed");
    await_refusal(&queue, "copy.record.enable lacks the permission").await;
    queue.set(&[("sapwood.grant.dead.letter.copy", "self")]).await.expect("it is allowed");
    assert_eq!(queue.dead_letters(1).await[0].value.as_deref(), Some(&b"job"[..]));
}

/// Regression test: such a request was refused for a duplicate key, so the legacy AlterConfigs
/// could not take a grant over.
#[tokio::test]
async fn one_request_can_repeat_a_setting_and_take_its_grant_over() {
    let (queue, mut ada) = start_with_acls(|_| {}).await;
    queue.create_dead_letter_topic().await;
    queue.run("acl create --allow ada --operation alter-configs --group workers");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    let name = ("errors.deadletterqueue.topic.name", DEAD_LETTERS);
    let copy = ("errors.deadletterqueue.copy.record.enable", "true");
    for (key, value) in [name, copy] {
        assert_eq!(set_as(&mut ada, key, value), ErrorCode::None);
    }
    let all = [name, copy, ("share.auto.offset.reset", "earliest"), (TOPIC_GRANT, "self")];
    assert_eq!(replace_settings(&queue, &all), ErrorCode::None);
    queue.write(1);
    let _worker = reject_one(&queue);
    await_refusal(&queue, "copy.record.enable lacks the permission").await;
    queue.set(&[copy, ("sapwood.grant.dead.letter.copy", "self")]).await.expect("it is allowed");
    assert_eq!(queue.dead_letters(1).await[0].value.as_deref(), Some(&b"job"[..]));
}

/// Regression test: a link set them with its own login, so dead letters that the source had denied
/// were written after the switch.
#[tokio::test]
async fn a_link_does_not_lend_its_permissions_to_the_settings_of_dead_letters() {
    let source = Queue::start(&[
        ("errors.deadletterqueue.topic.name", DEAD_LETTERS),
        ("errors.deadletterqueue.copy.record.enable", "true"),
        ("share.delivery.count.limit", "9"),
    ])
    .await;
    let target = Sapwood::start_with(|properties| _ = enable_acls(properties)).expect("a broker");
    let bootstrap = source.broker.address().to_string();
    let link = LinkSpec { name: "old".into(), bootstrap, ..LinkSpec::default() };
    let client = TestClient::to(target.address());
    client.admin().create_link(link).await.expect("a link");
    let group = client::admin::Resource::Group(GROUP.into());
    let value = async |key: &str| {
        let entries = client.admin().describe_configs_with_synonyms(&group).await;
        entries.expect("settings").into_iter().find(|entry| entry.name == key)?.value
    };
    let is_copied = async || value("share.delivery.count.limit").await.as_deref() == Some("9");
    wait::until_async("the other setting", LIMIT, is_copied).await.expect("it is copied");
    assert_ne!(value("errors.deadletterqueue.topic.name").await.as_deref(), Some(DEAD_LETTERS));
    assert_ne!(value("errors.deadletterqueue.copy.record.enable").await.as_deref(), Some("true"));
}

/// Each request is checked against the settings without the other one. The test repeats them until
/// both have passed.
#[tokio::test]
async fn two_requests_at_once_do_not_reveal_the_records_of_a_group() {
    const NAME: &str = "errors.deadletterqueue.topic.name";
    const COPY: &str = "errors.deadletterqueue.copy.record.enable";
    let (queue, ada) = start_with_acls(|_| {}).await;
    queue.create_dead_letter_topic().await;
    queue.join("other");
    queue.run("acl create --allow ada --operation alter-configs --group workers");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    let address = ada.client.into_stream().peer_addr().expect("the address for users");
    let set = |start: &Barrier, key: &str, value: &str| {
        let client = RawClient::log_in(address, "ada", "hers");
        let mut ada = Worker { client, member: "ada", topic: Uuid::nil(), epoch: 0 };
        start.wait();
        set_as(&mut ada, key, value)
    };
    let both_pass = async || {
        queue.set(&[(NAME, ""), (COPY, "false")]).await.expect("it is allowed");
        let start = Barrier::new(2);
        std::thread::scope(|scope| {
            let naming = scope.spawn(|| set(&start, NAME, DEAD_LETTERS));
            [set(&start, COPY, "true"), naming.join().expect("a response")] == [ErrorCode::None; 2]
        })
    };
    wait::until_async("both requests", LIMIT, both_pass).await.expect("they overlap");
    queue.write(1);
    let _worker = reject_one(&queue);
    await_refusal(&queue, "lacks the permission").await;
}

#[tokio::test]
async fn dead_letters_wait_while_their_permission_is_revoked_even_across_a_crash() {
    let (mut queue, mut ada) = start_with_acls(|_| {}).await;
    queue.create_dead_letter_topic().await;
    queue.run("acl create --allow ada --operation alter-configs --group workers");
    queue.run("acl create --allow ada --operation write --topic dlq.jobs");
    assert_eq!(
        set_as(&mut ada, "errors.deadletterqueue.topic.name", DEAD_LETTERS),
        ErrorCode::None
    );
    queue.run("acl create --deny ada --operation write --topic dlq.jobs");
    queue.write(1);
    queue.broker.kill();
    queue.broker.restart().expect("it starts");
    let _worker = reject_one(&queue);
    await_refusal(&queue, "on topic dlq.jobs").await;
    queue.run(&format!("group config set workers {TOPIC_GRANT}=self"));
    assert_eq!(queue.dead_letters(1).await.len(), 1);
}

/// Regression test: all dead letters shared one connection, which the quota of the first topic
/// paused for five minutes.
#[tokio::test]
async fn the_quota_of_one_dead_letter_topic_does_not_delay_another() {
    let copy = ("errors.deadletterqueue.copy.record.enable", "true");
    let queue = Queue::start(&[copy]).await;
    queue.create_dead_letter_topic().await;
    queue.run("topic create dlq.slow -c errors.deadletterqueue.group.enable=true");
    queue.run("quota set --topic dlq.slow --produce 1KB");
    queue.set(&[("errors.deadletterqueue.topic.name", "dlq.slow")]).await.expect("it is allowed");
    queue.write_batch([Record::new(name(TOPIC), vec![b'x'; 500_000])]);
    queue.write(1);
    let mut ada = queue.join("ada");
    assert_eq!(ada.acquire_offsets(1), [0]);
    ada.acknowledge(0..1, AcknowledgeType::Reject);
    queue.await_count("dead_letters", "", 1.0);
    queue.set(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await.expect("it is allowed");
    assert_eq!(ada.acquire_offsets(1), [1]);
    ada.acknowledge(1..2, AcknowledgeType::Reject);
    queue.await_count("dead_letters", "", 2.0);
    assert_eq!(queue.dead_letters(1).await.len(), 1);
    let failures =
        format!("sapwood_share_dead_letter_failures_total{{group=\"{GROUP}\",topic=\"{TOPIC}\"}}");
    let failures = Samples::of(queue.http).expect("the page").get(&failures);
    assert_eq!(failures.unwrap_or(0.0), 0.0, "no write has timed out on a paused connection");
}

/// Regression test: the dead letters of one group used up the quota of the brokers' user, which
/// paused the dead letters of all groups.
#[tokio::test]
async fn a_default_quota_for_users_does_not_pause_dead_letters() {
    let queue = Queue::start(&[("errors.deadletterqueue.copy.record.enable", "true")]).await;
    queue.create_dead_letter_topic().await;
    queue.set(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await.expect("it is allowed");
    queue.write_batch([Record::new(name(TOPIC), vec![b'x'; 500_000])]);
    queue.write(1);
    queue.run("quota set --user * --produce 1KB");
    let mut ada = queue.join("ada");
    for (offset, dead_letter_count) in [(0, 1.0), (1, 2.0)] {
        assert_eq!(ada.acquire_offsets(1), [offset]);
        ada.acknowledge(offset..offset + 1, AcknowledgeType::Reject);
        queue.await_count("dead_letters", "", dead_letter_count);
    }
    let failures =
        format!("sapwood_share_dead_letter_failures_total{{group=\"{GROUP}\",topic=\"{TOPIC}\"}}");
    let failures = Samples::of(queue.http).expect("the page").get(&failures);
    assert_eq!(failures.unwrap_or(0.0), 0.0, "no write has timed out on a paused connection");
}

#[tokio::test]
async fn a_user_does_not_escape_its_quota_with_the_client_id_of_a_broker() {
    let (queue, mut ada) = start_with_acls(|_| {}).await;
    queue.run("acl create --allow ada --consumer --group workers --topic jobs");
    queue.run("quota set --user ada --fetch 1KB");
    queue.write_batch([Record::new(name(TOPIC), vec![b'x'; 500_000])]);
    ada.join();
    let request = ada.request(1, 30_000);
    let disguised = encode_request(2, 7, Some("broker-1-peer"), &request).expect("a frame");
    let response = ada.client.send(&disguised.into_bytes());
    assert!(RawClient::decode::<ShareFetchRequest>(2, response).throttle_time_ms > 0);
}

#[tokio::test]
async fn one_user_cannot_take_all_sessions() {
    let (queue, mut ada) =
        start_with_acls(|it| _ = it.set("group.share.max.share.sessions", "4")).await;
    queue.run("acl create --allow ada --consumer --group workers --topic jobs");
    let mut others = ["a", "b", "c", "d"].map(|member| queue.join(member));
    others.iter_mut().for_each(Worker::assert_idle);
    ada.assert_idle();
}

#[tokio::test]
async fn a_quota_pauses_a_member_for_less_than_its_locks_last() {
    let queue = Queue::start(&[("share.record.lock.duration.ms", "4000")]).await;
    queue.run("quota set --user ANONYMOUS --fetch 1KB");
    for _ in 0..2 {
        queue.write_batch([Record::new(name(TOPIC), vec![b'x'; 500_000])]);
    }
    let response = queue.join("ada").fetch(1, 30_000);
    assert_eq!((acquired(&response).len(), response.throttle_time_ms), (1, 2_000));
    queue.join("bob").assert_idle();
}
