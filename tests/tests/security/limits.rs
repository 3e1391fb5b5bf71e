//! Limits on the processor time and the memory that one client can make the broker spend.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use protocol::messages::{ListTransactionsRequest, SaslAuthenticateRequest};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Sapwood, free_port, wait};
use sapwood_tests::raw_client::{RawClient, frame, member};

use super::{LIMIT, add};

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

#[test]
fn partial_logins_do_not_delay_the_requests_of_other_clients() {
    let (mut address, http) = (String::new(), format!("127.0.0.1:{}", free_port()));
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_PLAINTEXT");
        properties
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .set("http.listener", &http)
            .set("socket.request.max.bytes", "1048576")
            .set("queued.max.request.bytes", "1048576")
            .set("connection.first.request.timeout.ms", "3600000")
            .set("connection.stall.timeout.ms", "3600000");
    });
    let broker = broker.expect("a broker");
    let large = |bytes| SaslAuthenticateRequest::default().with_auth_bytes(vec![0; bytes].into());
    let login = frame(2, &large(500_000));
    let stall = |_| {
        let mut stream = TcpStream::connect(&address).expect("the broker accepts");
        stream.set_write_timeout(Some(Duration::from_millis(100))).expect("a write timeout");
        // The broker may stop reading before this much has arrived.
        let _ = stream.write_all(&login[..login.len() / 2]);
        stream
    };
    let _stalled: Vec<TcpStream> = (0..20).map(stall).collect();
    let paused = wait::until("paused reads", LIMIT, || {
        let samples = Samples::of(http.parse().expect("an address")).ok()?;
        (samples.get("sapwood_network_reads_paused_total")? >= 10.0).then_some(())
    });
    paused.expect("the logins use up their budget");
    let answer = RawClient::connect(broker.address()).ask(2, &large(900_000));
    assert_eq!(answer.error_code, ErrorCode::IllegalSaslState.code());
}
