//! Blocking access to a topic and a group.

use std::net::SocketAddr;

use client::consumer::Record;
use sapwood_tests::fixtures::pipeline::name;
use sapwood_tests::test_client::TestClient;

/// Runs a function with a new client of this broker.
pub(super) fn with_client<T>(broker: SocketAddr, action: impl AsyncFnOnce(TestClient) -> T) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime").block_on(Box::pin(async { action(TestClient::to(broker)).await }))
}

/// Returns the records of a topic with this many partitions.
pub(super) fn records(broker: SocketAddr, topic: &str, partitions: i32) -> Vec<Record> {
    let topic = name(topic);
    let read = with_client(broker, async |client| client.read_all(&topic, partitions).await);
    read.expect("the topic is read").into_values().flatten().collect()
}

/// Returns the sum of a group's committed offsets.
pub(super) fn committed(broker: SocketAddr, group: &str) -> i64 {
    let offsets = with_client(broker, async |client| client.admin().committed_offsets(group).await);
    let offsets = offsets.expect("the committed offsets").into_values().flatten();
    offsets.map(|committed| committed.offset.get()).sum()
}

/// Returns whether a group has a member with this client id.
pub(super) fn has_member(broker: SocketAddr, group: &str, client_id: &str) -> bool {
    let group = with_client(broker, async |client| client.admin().describe_any_group(group).await);
    group.is_ok_and(|group| group.members.iter().any(|member| member.client_id == client_id))
}

/// Returns the value of one of the headers that describe a dead letter, such as `offset`.
pub(super) fn error_header(dead_letter: &Record, name: &str) -> String {
    let key = format!("__dlq.errors.{name}");
    let header = dead_letter.headers.iter().rfind(|header| header.key == key);
    let value = header.and_then(|header| header.value.as_deref()).expect(&key);
    String::from_utf8_lossy(value).into_owned()
}
