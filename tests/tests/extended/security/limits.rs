//! Limits on the processor time and the memory that one client can make the broker spend.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use bytes::Bytes;
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::{
    CreateDelegationTokenRequest, ExpireDelegationTokenRequest, GroupId, JoinGroupRequest,
    ListGroupsRequest, ListTransactionsRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::fixtures::listeners::{MODULE, add};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Sapwood, free_port, wait};
use sapwood_tests::raw_client::{RawClient, frame, member};

use super::LIMIT;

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
        let errors = [client.call(2, &list).error_code, client.join(&heartbeat).error_code];
        assert_eq!(errors.map(|code| code == invalid.code()), [is_refused; 2], "{pattern}");
    }
}

#[test]
fn partial_logins_do_not_delay_the_requests_of_other_clients() {
    let mut address = String::new();
    let http = format!("127.0.0.1:{}", free_port());
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_PLAINTEXT");
        properties
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .set("http.listener", &http)
            .set("socket.request.max.bytes", "1048576")
            .set("client.memory.max.bytes", "2097152")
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
    let answer = RawClient::connect(broker.address()).call(2, &large(900_000));
    assert_eq!(answer.error_code, ErrorCode::IllegalSaslState.code());
}

#[test]
fn delegation_tokens_are_limited_per_owner_and_found_by_their_secrets() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_PLAINTEXT");
        let users = format!("{MODULE} user_ada=\"secret\" user_bob=\"secret\";");
        properties
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &users)
            .set("delegation.token.secret.key", "a key")
            .set("delegation.token.max.per.owner", "2");
    });
    let _broker = broker.expect("a broker");
    let [mut ada, mut bob] = ["ada", "bob"].map(|user| {
        let mut client = RawClient::connect(address.parse().expect("an address"));
        client.call(1, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into()));
        let token = format!("\0{user}\0secret").into();
        client.call(2, &SaslAuthenticateRequest::default().with_auth_bytes(token));
        client
    });
    let expire = |client: &mut RawClient, secret: &Bytes| {
        let request = ExpireDelegationTokenRequest::default().with_expiry_time_period_ms(-1);
        ErrorCode::from_code(client.call(2, &request.with_hmac(secret.clone())).error_code)
    };
    let create = CreateDelegationTokenRequest::default();
    let refused = ErrorCode::PolicyViolation;
    let [first, second, third] = [(); 3].map(|()| ada.call(2, &create));
    assert_eq!([first.error_code, second.error_code, third.error_code], [0, 0, refused.code()]);
    assert_eq!(bob.call(2, &create).error_code, 0, "each owner has its own limit");
    let renewer = CreatableRenewers::default().with_principal_type("User".into());
    let renewer = renewer.with_principal_name("x".repeat(10_000).into());
    assert_eq!(
        bob.call(2, &create.clone().with_renewers(vec![renewer])).error_code,
        refused.code()
    );

    assert_eq!(expire(&mut ada, &Bytes::new()), Some(ErrorCode::DelegationTokenNotFound));
    assert_eq!(expire(&mut bob, &first.hmac), Some(ErrorCode::DelegationTokenOwnerMismatch));
    assert_eq!(expire(&mut ada, &first.hmac), Some(ErrorCode::None));
    assert_eq!(expire(&mut bob, &first.hmac), Some(ErrorCode::DelegationTokenNotFound));
    let later = ada.call(2, &create);
    assert_eq!(expire(&mut ada, &later.hmac), Some(ErrorCode::None));
}

#[test]
fn long_group_ids_are_refused_and_pending_member_ids_create_no_group() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("offsets.topic.num.partitions", "1");
    });
    let broker = broker.expect("a broker");
    let mut client = RawClient::connect(broker.address());
    assert_eq!(client.join(&member("real")).error_code, 0);
    let id = |length| GroupId("x".repeat(length).into());
    let join = JoinGroupRequest::default()
        .with_session_timeout_ms(600_000)
        .with_protocol_type("consumer".into())
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name("range".into())]);
    let errors = [
        client.call(5, &join.clone().with_group_id(id(1_024))).error_code,
        client.call(5, &join.with_group_id(id(1_025))).error_code,
        client.call(1, &member("").with_group_id(id(1_025))).error_code,
    ];
    let pending = ErrorCode::MemberIdRequired;
    let invalid = ErrorCode::InvalidGroupId;
    assert_eq!(errors, [pending, invalid, invalid].map(ErrorCode::code));
    let listed = client.call(4, &ListGroupsRequest::default()).groups;
    assert_eq!(listed.iter().map(|group| group.group_id.as_str()).collect::<Vec<_>>(), ["real"]);
}
