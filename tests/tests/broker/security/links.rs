//! Links: their permissions, their secrets, and a source with users and ACLs.

mod tls;

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use protocol::ErrorCode;
use protocol::link::{
    ChangeLink, CoordinateSwitch, DefineLink, DescribeLinks, ImportUsers, LinkUser,
};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, run_sapwood, wait, write_numbers};
use sapwood_tests::raw_client::RawClient;

use super::LIMIT;

const PASSWORD: &str = "the-password-of-the-link";
/// The key that lets a cluster without logins copy a source with logins.
const WIDER: &str = "link.allow.wider.access";

/// Runs a command as a super user. It must succeed.
fn run(broker: &Sapwood, words: &str) -> String {
    run_sapwood(&broker.address().to_string(), words).unwrap_or_else(|error| panic!("{error:#}"))
}

/// Repeats a command until its output satisfies `is_wanted`.
fn await_output(broker: &Sapwood, words: &str, is_wanted: impl Fn(&str) -> bool) {
    let address = broker.address().to_string();
    let mut last = None;
    let words: Vec<&str> = words.split(' ').chain(["-b", &address]).collect();
    let found = wait::until_slowly("the output", LIMIT, || {
        let output = last.insert(CmdOutput::by_sapwood(&words).expect("sapwood runs"));
        is_wanted(&output.out).then_some(())
    });
    assert!(found.is_ok(), "{words:?}: {last:#?}");
}

fn await_text(broker: &Sapwood, words: &str, text: &str) {
    await_output(broker, words, |output| output.contains(text));
}

/// Starts a source with records, and a user for the link that may only read. Returns it with the
/// flags of the link.
fn secured_source() -> (Sapwood, String) {
    let source = Sapwood::start_with(Properties::enable_scram_and_acls).expect("a source");
    for command in [
        format!("user create link --password {PASSWORD}").as_str(),
        "acl create --allow link --topic * --operation read,describe-configs",
        "acl create --allow link --cluster --operation describe,describe-configs",
        "topic create orders",
    ] {
        run(&source, command);
    }
    write_numbers(&source.address().to_string(), "orders", 0..3).expect("records");
    let settings = login(source.properties().scram_address(), "SCRAM-SHA-256", "link", PASSWORD);
    let flags: Vec<_> = settings.iter().map(|one| format!("--source-setting {one}")).collect();
    (source, flags.join(" "))
}

fn assert_no_file_has(dir: &Path, secret: &str) {
    for entry in std::fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            assert_no_file_has(&path, secret);
        } else {
            let bytes = std::fs::read(&path).expect("a file");
            assert!(!String::from_utf8_lossy(&bytes).contains(secret), "{}", path.display());
        }
    }
}

#[test]
fn describing_links_needs_one_permission_and_changing_them_needs_two() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        properties.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS");
        address = add_logins(properties);
    });
    let broker = broker.expect("a broker");
    run(&broker, "user create ada --password hers");
    let mut ada = RawClient::log_in(address.parse().expect("an address"), "ada", "hers");
    let denied = ErrorCode::ClusterAuthorizationFailed.code();
    for (operations, may_describe, may_change) in [
        ("describe", false, false),
        ("alter", false, false),
        ("describe-configs,alter", true, false),
        ("alter-configs", true, false),
        ("alter,alter-configs", true, true),
    ] {
        run(&broker, &format!("acl create --allow ada --cluster --operation {operations}"));
        let described = ada.call(0, &DescribeLinks::default()).error_code;
        assert_eq!(described != denied, may_describe, "{operations}");
        let changed = [
            ada.call(0, &DefineLink { is_new: true, ..DefineLink::default() }).error_code,
            ada.call(0, &DefineLink::default()).error_code,
            ada.call(0, &ChangeLink::default()).error_code,
            ada.call(0, &ImportUsers::default()).error_code,
        ];
        assert_eq!(changed.map(|code| code != denied), [may_change; 4], "{operations}");
        assert_eq!(
            ada.call(0, &CoordinateSwitch::default()).error_code,
            denied,
            "only brokers coordinate a switch"
        );
        run(&broker, "acl delete --user ada -y");
    }
}

#[test]
fn the_secrets_of_a_link_appear_in_no_response_and_in_no_file() {
    let (_source, flags) = secured_source();
    let target = Sapwood::start_in(vec![("SAPWOOD_LOG", "trace".into())], |properties| {
        properties.set("password.encoder.secret", "a long random text").set(WIDER, "true");
    });
    let mut target = target.expect("a broker");
    // Regression test: the client ignores this key, and its value was shown under the name `ssl.`.
    let ignored = format!("sasl.oauthbearer.assertion.private.key.passphrase={PASSWORD}");
    run(&target, &format!("link create old {flags} --source-setting {ignored}"));
    await_text(&target, "link list -o json", "\"lag\": 0");
    let described = run(&target, "link describe old -o json");
    assert!(described.contains("sasl.password=[hidden]"), "{described}");
    assert!(!described.contains(PASSWORD), "{described}");
    target.stop().expect("a clean shutdown");
    assert_no_file_has(target.properties().dir(), PASSWORD);
}

#[test]
#[ignore = "slow: restarts the broker with other keys"]
fn a_link_with_secrets_needs_the_key_that_encrypted_them() {
    let (source, flags) = secured_source();
    let target = Sapwood::start_with(|properties| {
        properties.set(WIDER, "true");
    });
    let mut target = target.expect("a broker");
    let refused = run_sapwood(&target.address().to_string(), &format!("link create old {flags}"));
    let refused = refused.expect_err("there is no key").to_string();
    assert!(refused.contains("password.encoder.secret is not set"), "{refused}");
    let restart_with = |target: &mut Sapwood, secret: &str| {
        target.stop().expect("a clean shutdown");
        target.configure(|properties| {
            properties.set("password.encoder.secret", secret);
        });
        target.restart().expect("the broker restarts");
    };
    restart_with(&mut target, "k");
    let refused = run_sapwood(&target.address().to_string(), &format!("link create old {flags}"));
    assert!(refused.expect_err("the key is weak").to_string().contains("is too short"));
    restart_with(&mut target, "the first long secret");
    run(&target, &format!("link create old {flags}"));
    restart_with(&mut target, "the second long secret");
    await_text(&target, "link describe old -o json", "cannot decrypt sasl.password");
    run(&target, &format!("link update old {flags}"));
    restart_with(&mut target, "the second long secret");
    write_numbers(&source.address().to_string(), "orders", 777..778).expect("a record");
    await_text(&target, "topic consume orders -o start -e -q", "777");
}

#[test]
#[ignore = "slow: waits for rounds of copying settings"]
fn an_imported_user_has_the_password_the_acls_and_the_quotas_of_the_source() {
    let (source, flags) = secured_source();
    run(&source, "acl create --allow ada --topic orders --operation describe,describe-configs");
    run(&source, "quota set --user ada --produce 10MiB");
    let target = Sapwood::start_with(Properties::enable_scram_and_acls).expect("a broker");
    run(&target, "acl create --allow local --topic orders --operation describe");
    run(&target, &format!("link create old {flags}"));
    // The credential in the example of RFC 7677.
    let bytes = |text: &str| Bytes::from(STANDARD.decode(text).expect("Base64"));
    let import = ImportUsers {
        users: vec![LinkUser {
            name: "ada".into(),
            mechanism: 1,
            iterations: 4_096,
            salt: bytes("W22ZaJ0SNY7soEsUEjb6gQ=="),
            stored_key: bytes("WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY="),
            server_key: bytes("wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="),
        }],
    };
    assert_eq!(RawClient::connect(target.address()).call(0, &import).error_code, 0);
    await_text(&target, "topic list", "orders");
    let ada = login(target.properties().scram_address(), "SCRAM-SHA-256", "ada", "pencil");
    let describe = || with(&ada, &["topic", "describe", "orders"]).code;
    assert_eq!(describe(), Some(0));
    assert_eq!(run(&target, "quota list"), run(&source, "quota list"));

    run(&target, "acl delete --user link -y");
    run(&source, "acl delete --user ada -y");
    run(&source, "quota unset --user ada");
    await_output(&target, "acl list", |acls| {
        acls.contains("User:link") && !acls.contains("User:ada")
    });
    await_output(&target, "quota list", |quotas| !quotas.contains("ada"));
    assert_eq!(describe(), Some(4));
    assert!(run(&target, "acl list").contains("User:local"), "a link removes only its own entries");
    await_text(&target, "link describe old -o json", "reverted a change to the ACL of User:link");
}

#[test]
fn a_link_requests_tokens_only_from_the_configured_urls() {
    let target = Sapwood::start_with(Properties::enable_scram_and_acls).expect("a broker");
    let server = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    server.set_nonblocking(true).expect("a socket option");
    let url = format!("http://{}/token", server.local_addr().expect("an address"));
    let settings = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=OAUTHBEARER",
        "sasl.oauthbearer.client.id=link",
        "sasl.oauthbearer.client.secret=secret",
        &format!("sasl.oauthbearer.token.endpoint.url={url}"),
    ];
    let flags = settings.map(|one| format!("--source-setting {one}")).join(" ");
    let create =
        format!("link create old --source {} {flags}", target.properties().scram_address());
    let refused =
        run_sapwood(&target.address().to_string(), &create).expect_err("the URL is not listed");
    assert!(server.accept().is_err(), "the broker has sent a request to the URL");
    assert!(refused.to_string().contains("link.oauthbearer.allowed.urls"), "{refused}");
}

#[test]
#[ignore = "slow: starts three brokers"]
fn copied_wildcards_do_not_open_local_resources() {
    let start = || Sapwood::start_with(Properties::enable_scram_and_acls).expect("a broker");
    let first = start();
    let second = start();
    let target = start();
    let link = |target: &Sapwood, name: &str, source: &Sapwood| {
        run(source, &format!("topic create {name}"));
        run(
            source,
            &format!(
                "acl create --allow {name} --operation all --topic {name} --group * --transactional-id *"
            ),
        );
        run(target, &format!("link create {name} --source {} --topic {name}", source.address()));
        await_text(target, "acl list", &format!("User:{name}"));
        let acls = run(target, &format!("acl list --user {name} -o csv --no-headers"));
        // Every entry has the host `*`.
        acls.lines().filter(|line| line.matches('*').count() > 1).count()
    };
    assert_eq!(link(&target, "ada", &first), 2);

    let busy = start();
    for command in [
        "topic create own",
        "group seek own -t own --to end --execute",
        "topic produce own --txn own",
    ] {
        run(&busy, command);
    }
    assert_eq!(link(&busy, "eve", &second), 0);
}
