//! Limits on the processor time and the memory that one client can make the broker spend.

use protocol::messages::ListTransactionsRequest;
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::{RawClient, member};

#[test]
fn every_api_that_takes_a_pattern_refuses_costly_ones() {
    let broker = Sapwood::start().expect("a broker");
    let mut client = RawClient::connect(broker.address());
    let invalid = ErrorCode::InvalidRegularExpression;
    for (pattern, is_refused) in [
        (r"\w{1,249}".to_owned(), false),
        ("(.{1,50}){1,20}".to_owned(), true),
        (r"(?i)\p{Any}".to_owned(), true),
        ("a".repeat(10_000), true),
    ] {
        let text = Some(StrBytes::from_string(pattern.clone()));
        let list = ListTransactionsRequest::default().with_transactional_id_pattern(text.clone());
        let heartbeat = member("g").with_subscribed_topic_regex(text);
        let errors = [client.ask(2, &list).error_code, client.join(&heartbeat).error_code];
        assert_eq!(errors.map(|code| code == invalid.code()), [is_refused; 2], "{pattern}");
    }
}
