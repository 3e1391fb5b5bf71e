//! The totals of the overview.

use sapwood_tests::fixtures::log_viewer::start;

use client::producer::Record;

#[tokio::test]
async fn the_overview_omits_internal_topics_as_the_list_of_topics_does() {
    let (_broker, client, topic, console_client) = start(3).await;
    let _open = client.leave_open("open", Record::new(topic, "v")).await.expect("a transaction");
    console_client.sees("/topics?internal=1", "__transaction_state");
    console_client.sees("/topics", "1 topic.");
    console_client.sees("/", "Topics 1 Partitions 3 Stored");
}
