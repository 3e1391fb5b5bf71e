//! The facts behind the health report. A test in the system tier waits until the rules find
//! problems in them.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use bytes::Bytes;
use client::consumer::ConsumerOptions;
use client::offsets::CommittedOffset;
use client::producer::Record;
use protocol::ErrorCode;
use protocol::batch::validate::MISSING_KEY;
use protocol::extension::{DescribeBacklogs, DescribePipelines, Refusal};
use protocol::ids::Offset;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    GroupId, JoinGroupRequest, MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use sapwood_tests::authority::Authority;
use sapwood_tests::fixtures::doctor::doctor;
use sapwood_tests::fixtures::listeners::add_tls;
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::member::Member;
use sapwood_tests::process::{Properties, Terminal, free_port, http, sapwood_command, wait};
use sapwood_tests::raw_client::{RawClient, member, one_record};
use sapwood_tests::test_client::partition;

use super::{LIMIT, Pipeline, assert_has, name};

#[test]
fn a_failed_login_is_listed_until_it_succeeds_but_never_with_a_name_that_no_user_has() {
    let pipeline = Pipeline::start_with(Properties::enable_scram_and_acls);
    pipeline.run("user create shipper --password right");
    pipeline.run("user create eve --password hers");
    let run = |user: &str, password: &str, command: &[&str]| {
        let address = pipeline.0.properties().scram_address();
        let mut settings = login(address, "SCRAM-SHA-256", user, password);
        settings.push("client.id=logstash".into());
        with(&settings, command).out
    };
    run("shipper", "old", &["topic", "list"]);
    run("hunter2", "shipper", &["topic", "list"]);
    let errors = || pipeline.run("client list --errors -o csv");
    for (user, reason) in [("shipper", "wrong password"), ("(unknown)", "unknown user")] {
        let row = pipeline.await_row("client list --errors", |row| row["user"] == user);
        let expected = format!("SASL_AUTHENTICATION_FAILED: {reason} for SCRAM-SHA-256");
        assert_eq!((&row["client"], &row["last_error"]), (&"logstash".into(), &expected.into()));
    }
    assert!(!errors().contains("hunter2"), "{}", errors());
    assert!(!run("eve", "hers", &["client", "list", "--all"]).contains("SASL_AUTH"));
    let checks = doctor(&pipeline.0.address().to_string());
    assert!(checks.iter().any(|row| row.starts_with("pipelines | ok")), "{checks:#?}");

    run("shipper", "right", &["topic", "list"]);
    assert!(!errors().contains("wrong password"), "{}", errors());

    // A second program has the same name, and still the old password.
    run("shipper", "old", &["topic", "list"]);
    run("shipper", "right", &["topic", "list"]);
    assert_has(&errors(), "wrong password");
}

#[test]
fn invented_names_neither_fill_the_table_nor_hide_a_real_user() {
    let mut logins = String::new();
    let pipeline = Pipeline::start_with(|properties| {
        logins = add_logins(properties);
        properties.set("connection.failed.authentication.delay.ms", "0");
    });
    pipeline.run("user create shipper --password right");
    let address: SocketAddr = logins.parse().expect("an address");
    for number in 0..20 {
        let mut settings = login(&logins, "PLAIN", &format!("user{number}"), "guess");
        settings.push(format!("client.id=client{number}"));
        with(&settings, &["topic", "list"]);
    }
    let mut shipper = RawClient::connect(address);
    shipper.call(1, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into()));
    let token = Bytes::from_static(b"\0shipper\0old");
    shipper.call(2, &SaslAuthenticateRequest::default().with_auth_bytes(token));

    let facts = RawClient::connect(pipeline.0.address()).call(0, &DescribePipelines::default());
    let refusals = facts.content.expect("the response has content").refusals;
    assert_eq!(refusals.len(), 10, "eight names, all others, and the real user: {refusals:#?}");
    let id_of = |principal: &str| {
        let refusal = refusals.iter().find(|refusal| refusal.client.principal == principal);
        refusal.map(|it| it.client.client_id.as_str())
    };
    assert_eq!(id_of("User:shipper"), Some("raw"), "other users do not take its name");
    assert!(refusals.iter().all(|refusal| refusal.client.client_id != "(others)"), "{refusals:#?}");
    assert!(refusals.iter().all(|refusal| !refusal.is_configured_user));
}

#[test]
fn a_failed_login_says_if_its_user_is_in_the_configuration() {
    let mut logins = String::new();
    let pipeline = Pipeline::start_with(|properties| {
        logins = add_logins(properties);
        let users = "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"secret\";";
        properties.set("listener.name.sasl_plaintext.plain.sasl.jaas.config", users);
    });
    with(&login(&logins, "PLAIN", "admin", "guess"), &["topic", "list"]);
    let facts = RawClient::connect(pipeline.0.address()).call(0, &DescribePipelines::default());
    let refusals = facts.content.expect("the response has content").refusals;
    assert!(refusals.iter().any(|refusal| refusal.is_configured_user), "{refusals:#?}");
}

/// Asks for the metadata of a topic.
fn ask_for(client: &mut RawClient, topic: &'static str, wants_creation: bool) {
    let name = protocol::messages::TopicName(topic.into());
    let topics = vec![MetadataRequestTopic::default().with_name(Some(name))];
    let request = MetadataRequest::default().with_topics(Some(topics));
    client.call(9, &request.with_allow_auto_topic_creation(wants_creation));
}

fn refusals(client: &mut RawClient) -> Vec<Refusal> {
    client
        .call(0, &DescribePipelines::default())
        .content
        .expect("the response has content")
        .refusals
}

/// Returns the topics of all refusals, sorted.
fn refused_topics(client: &mut RawClient) -> Vec<String> {
    let mut topics = Vec::from_iter(refusals(client).into_iter().map(|it| it.error.topic));
    topics.sort();
    topics
}

#[test]
fn a_missing_topic_is_a_refusal_until_it_exists_unless_a_tool_only_looks_for_it() {
    let pipeline = Pipeline::start_with(|it| _ = it.set("auto.create.topics.enable", "false"));
    let client = &mut RawClient::connect(pipeline.0.address());
    ask_for(client, "lgos", true);
    ask_for(client, "%{topic}", true);
    ask_for(client, "sought", false);
    client.call(9, &one_record("written", 30_000));
    assert_eq!(refused_topics(client), ["%{topic}", "lgos", "written"]);
    pipeline.run("topic create lgos written");
    let is_cleared = || (refused_topics(client) == ["%{topic}"]).then_some(());
    wait::until("the new topics", LIMIT, is_cleared).expect("their refusals end");
}

#[test]
fn a_topic_that_is_created_automatically_is_no_refusal() {
    let pipeline = Pipeline::start_with(|it| _ = it.set("auto.create.topics.enable", "true"));
    let client = &mut RawClient::connect(pipeline.0.address());
    ask_for(client, "logs", true);
    let is_clear = || refused_topics(client).is_empty().then_some(());
    wait::until("the new topic", LIMIT, is_clear).expect("the refusal clears");
}

#[test]
fn a_join_that_cannot_succeed_is_a_refusal_in_both_protocols() {
    let pipeline = Pipeline::start();
    let client = &mut RawClient::connect(pipeline.0.address());
    client.join(&member("indexer").with_server_assignor(Some("unknown".into())));
    let join_request = JoinGroupRequest::default().with_group_id(GroupId("indexer".into()));
    client.call(5, &join_request.with_session_timeout_ms(i32::MAX));
    client.join(&member("healthy"));
    let found = Vec::from_iter(refusals(client).into_iter().map(|it| (it.group, it.error.code)));
    let codes = [ErrorCode::InvalidSessionTimeout, ErrorCode::UnsupportedAssignor];
    assert_eq!(found, codes.map(|code| ("indexer".to_owned(), code.code())));
}

#[test]
fn a_refusal_of_invalid_records_says_why_they_are_invalid() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create states -c cleanup.policy=compact");
    let client = &mut RawClient::connect(pipeline.0.address());
    let has_reason = || {
        client.call(9, &one_record("states", 30_000));
        refusals(client).iter().any(|it| it.error.reason == MISSING_KEY).then_some(())
    };
    wait::until("a refusal", LIMIT, has_reason).expect("it names the missing key");
}

#[test]
fn a_failed_tls_handshake_is_listed() {
    let authority = Authority::new("ours").expect("an authority");
    let key_store = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
    let pipeline = Pipeline::start_with(|properties| _ = add_tls(properties, &key_store));
    let listeners = pipeline.0.properties().get("advertised.listeners");
    let (_, address) = listeners.rsplit_once("SSL://").expect("a TLS listener");
    let mut plaintext = TcpStream::connect(address).expect("a connection");
    plaintext.write_all(b"GET / HTTP/1.0\r\n\r\n").expect("a request");
    drop(plaintext.read_to_end(&mut Vec::new()));
    let error = "NETWORK_EXCEPTION: TLS fails (it does not speak TLS)";
    pipeline.await_row("client list --errors", |row| row["last_error"] == error);
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_never_commit_have_a_backlog_in_both_protocols() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    pipeline.write("logs", 7, 10).await;
    let options = ConsumerOptions { auto_commit: None, ..Member::options("classic") };
    let classic = Member::join(&pipeline.client(), &name("logs"), options);
    let has_joined = async || classic.events().assignment_size() > 0;
    wait::until_async("an assignment", LIMIT, has_joined).await.expect("it joins");
    let mut modern = RawClient::connect(pipeline.0.address());
    let topics = vec![protocol::messages::TopicName("logs".into())];
    modern.join(
        &member("modern")
            .with_subscribed_topic_regex(None)
            .with_subscribed_topic_names(Some(topics)),
    );
    // Only a record that arrives after the coordinator has seen the members gives them something to
    // commit.
    let mut written = 7;
    for group in ["classic", "modern"] {
        let lag = format!("group lag {group}");
        let has_backlog = || {
            pipeline.produce("logs", b"a line\n");
            written += 1;
            pipeline.rows(&lag).iter().any(|row| !row["trend"].is_null()).then_some(())
        };
        wait::until_slowly("a backlog", LIMIT, has_backlog).expect(group);
        let row = pipeline.await_row(&lag, |row| row["lag"] == written);
        assert_eq!(row["deleted_unread"], 0, "{row}");
        assert!(row["expires_ms"].is_null(), "its members may have read those records: {row}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_has_backlogs_in_its_old_topic_and_in_a_partition_that_it_never_commits() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create old");
    pipeline.run("topic create new -p 2");
    let client = pipeline.client();
    let at_start = |topic| (partition(&name(topic), 0), CommittedOffset::at(Offset::ZERO));
    let offsets = ["old", "new"].map(at_start).into();
    client.admin().commit_offsets("indexer", &offsets).await.expect("a commit");
    let options = ConsumerOptions { auto_commit: None, ..Member::options("indexer") };
    let _indexer = Member::join(&client, &name("new"), options);
    let mut raw = RawClient::connect(pipeline.0.address());
    let backlogs = wait::until_slowly("an uncommitted partition", LIMIT, || {
        pipeline.produce("new -p 1", b"a line\n");
        let backlogs = raw.call(0, &DescribeBacklogs::default()).content?;
        let facts = backlogs
            .iter()
            .map(|backlog| (&*backlog.topic, backlog.is_unassigned, backlog.uncommitted_lag > 0));
        facts.eq([("new", false, true), ("old", true, false)]).then_some(())
    });
    backlogs.expect("both backlogs");
}

#[test]
fn the_console_lists_the_topics_of_a_group_without_offsets() {
    let address = format!("127.0.0.1:{}", free_port());
    let pipeline = Pipeline::start_with(|properties| _ = properties.set("http.listener", &address));
    pipeline.run("topic create firewall");
    let mut raw = RawClient::connect(pipeline.0.address());
    let has_topic = || {
        raw.join(&member("indexer"));
        let page = http::get(address.parse().expect("an address"), "/groups").ok()?;
        page.body.contains(">firewall</td>").then_some(())
    };
    wait::until_slowly("the topic", LIMIT, has_topic).expect("it is in the group's row");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_group_that_has_reached_an_open_transaction_is_blocked_by_it() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    pipeline.write("logs", 2, 10).await;
    let client = pipeline.client();
    let open = client.leave_open("t", Record::new(name("logs"), "x")).await;
    let _open = open.expect("a transaction");
    for (group, offset) in [("slow", 1), ("waiting", 2)] {
        let offsets = [(partition(&name("logs"), 0), CommittedOffset::at(Offset(offset)))].into();
        client.admin().commit_offsets(group, &offsets).await.expect("a commit");
    }
    let mut raw = RawClient::connect(pipeline.0.address());
    let blocked = wait::until_slowly("two stalled groups", LIMIT, || {
        let mut backlogs = raw.call(0, &DescribeBacklogs::default()).content?;
        backlogs.retain(|backlog| backlog.stalled_ms > 0);
        backlogs.sort_by(|a, b| a.group.cmp(&b.group));
        (backlogs.len() == 2)
            .then(|| Vec::from_iter(backlogs.iter().map(|backlog| backlog.blocked_partition)))
    });
    assert_eq!(blocked.expect("their backlogs"), [None, Some(0)]);
}

#[test]
fn a_topic_and_a_client_show_their_last_write() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    assert!(pipeline.rows("topic describe logs")[0]["last_write_ms"].is_null());
    pipeline.produce("logs -X client.id=shipper", b"a line\n");
    for words in ["topic describe logs", "client list -t logs"] {
        assert!(pipeline.rows(words)[0]["last_write_ms"].is_i64(), "{words}");
    }
}

#[test]
fn on_a_terminal_doctor_opens_with_its_health_report_and_fits_80_columns() {
    let doctor = |address: &str| {
        let mut command = sapwood_command().expect("the binary");
        command.args(["doctor", "-b", address, "--timeout", "5s"]);
        let mut terminal = Terminal::start(command, 80, 60).expect("a terminal");
        terminal.wait().expect("it ends");
        let screen = terminal.text();
        assert!(screen.lines().all(|line| line.chars().count() <= 80), "{screen}");
        screen
    };
    let pipeline = Pipeline::start();
    let screen = doctor(&pipeline.0.address().to_string());
    // This machine's disk may be nearly full.
    let is_idle = screen.starts_with("The cluster is healthy. No client is writing records");
    assert!(is_idle || screen.contains("error    log dir"), "{screen}");
    assert_has(&screen, "a controller is active");
    assert!(doctor("127.0.0.1:1").starts_with("Something is broken. Found 2 problems"));
}
