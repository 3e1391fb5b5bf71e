//! The list of clients.

use sapwood_tests::fixtures::log_viewer::start;
use sapwood_tests::process::run_sapwood;

use super::console_client::between;

#[tokio::test]
async fn the_console_is_the_last_client_even_if_it_is_the_busiest() {
    let (broker, _client, _, console_client) = start(1).await;
    let write = "bench produce -t t --no-create -n 20 -s 1000 -X client.id=writer";
    run_sapwood(&broker.address().to_string(), write).expect("records");
    for _ in 0..3 {
        console_client.complete("/topics/t/records");
    }
    let page = console_client.complete("/clients?topic=t");
    let names = between(&page, "<td class=\"name\"><span class=\"unbroken\">", "<");
    assert!(names.iter().any(|name| name == "writer"), "{names:?}");
    assert_eq!(names.last().map(String::as_str), Some("sapwood-console"), "{names:?}");
}
