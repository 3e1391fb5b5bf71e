//! Everything that a visitor keeps alive is charged to its account, and released afterwards.

use client::producer::Record;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::wait;

use super::records::start;
use super::visitor::{LIMIT, Visitor};

/// Waits until the console's holdings, which include the request for them, are above or below a megabyte.
fn await_holdings(visitor: &Visitor, are_large: bool) {
    let is_met = || {
        let samples = Samples::parse(&visitor.get("/metrics").body).expect("the metrics");
        let held = samples.get("sapwood_account_bytes{holding=\"console\"}")?;
        ((held > 1e6) == are_large).then_some(())
    };
    wait::until("the holdings", LIMIT, is_met).expect("they follow the visitor");
}

#[tokio::test]
async fn a_download_that_is_never_read_is_charged_until_its_connection_closes() {
    let (_broker, client, topic, visitor) = start(1).await;
    let records = (0..200).map(|_| Record::new(topic.clone(), "x".repeat(100_000)));
    client.write(records).await.expect("records");
    let open = || Some(visitor.open("/topics/t/download")).filter(|(_, it)| it.contains("200"));
    let unread = wait::until("a download to begin", LIMIT, open).expect("a download");
    await_holdings(&visitor, true);
    drop(unread);
    await_holdings(&visitor, false);
}

#[tokio::test]
async fn the_result_of_a_form_is_charged_until_it_is_shown_and_no_other_displaces_it() {
    let (_broker, _client, _, visitor) = start(1).await;
    let token = visitor.token();
    let fail = |padding: &str| {
        let answer = visitor.post("/topics/t/delete", &token, &[("padding", padding)]);
        answer.header("location").expect("a redirect").to_owned()
    };
    let padding = "x".repeat(300_000);
    let large = [(); 3].map(|()| fail(&padding));
    for _ in 0..32 {
        fail("");
    }
    await_holdings(&visitor, true);
    for result in large {
        assert!(visitor.get(&result).body.contains("was deleted: type"), "{result}");
    }
    await_holdings(&visitor, false);
}
