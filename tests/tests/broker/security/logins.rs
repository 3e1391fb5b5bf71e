//! The rules that apply to every method of password login: revocation, delay and audit.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::time::Duration;
use std::{fs, thread};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::admin::CredentialChange;
use protocol::messages::{CreateDelegationTokenRequest, MetadataRequest, SaslHandshakeRequest};
use protocol::sasl::scram::ScramHash;
use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::listeners::{MODULE, list, start_with_tls};
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::process::{Properties, Sapwood, free_port, http, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, frame};
use sapwood_tests::test_client::TestClient;
use serde_json::Value;

use super::LIMIT;

const DELAY: Duration = Duration::from_millis(150);

/// A method of presenting a password.
#[derive(Clone, Copy, Debug)]
enum LoginMethod {
    Sasl(&'static str),
    /// PLAIN after SaslHandshake version 0.
    BareToken,
    Http,
}

const LOGIN_METHODS: [LoginMethod; 5] = [
    LoginMethod::Sasl("PLAIN"),
    LoginMethod::Sasl("SCRAM-SHA-256"),
    LoginMethod::Sasl("SCRAM-SHA-512"),
    LoginMethod::BareToken,
    LoginMethod::Http,
];

/// A broker with the super user ada, whose password is "old".
struct Secured {
    broker: Sapwood,
    sasl: SocketAddr,
    http: SocketAddr,
}

impl Secured {
    fn start() -> Self {
        let mut sasl = String::new();
        let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let broker = Sapwood::start_with(|properties| {
            sasl = add_logins(properties);
            audit(properties);
            properties
                .set("authorizer.class.name", AUTHORIZER)
                .set("super.users", "User:ANONYMOUS;User:ada")
                .set("delegation.token.secret.key", "a long random text")
                .set("connection.failed.authentication.delay.ms", &DELAY.as_millis().to_string())
                .set("http.listener", &http.to_string());
        });
        let secured = Self {
            broker: broker.expect("a broker"),
            sasl: sasl.parse().expect("an address"),
            http,
        };
        secured.run("user create ada --password old");
        secured
    }

    fn run(&self, words: &str) -> String {
        run_sapwood(&self.broker.address().to_string(), words).expect(words)
    }

    fn accepts(&self, method: LoginMethod, password: &str) -> bool {
        match method {
            LoginMethod::Sasl(mechanism) => {
                with(&login(&self.sasl.to_string(), mechanism, "ada", password), &["topic", "list"])
                    .code
                    == Some(0)
            }
            LoginMethod::BareToken => accepts_bare_token(self.sasl, password),
            LoginMethod::Http => {
                let header = format!(
                    "authorization: Basic {}\r\n",
                    STANDARD.encode(format!("ada:{password}"))
                );
                http::request_with(self.http, "GET", "/metrics", &header)
                    .expect("a response")
                    .status
                    == 200
            }
        }
    }
}

fn accepts_bare_token(address: SocketAddr, password: &str) -> bool {
    let mut client = RawClient::connect(address);
    client.call(0, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into()));
    let token = format!("\0ada\0{password}");
    let length = u32::try_from(token.len()).expect("a short token").to_be_bytes();
    client.try_send(&[&length, token.as_bytes()].concat()).is_some()
}

fn audit(properties: &mut Properties) {
    properties.set("audit.log.file", &text(&properties.dir().join("audit.log")));
}

/// Waits until the audit log has this many lines with these fields.
fn await_audit(broker: &Sapwood, count: usize, fields: &[(&str, Value)]) {
    let log =
        || fs::read_to_string(broker.properties().dir().join("audit.log")).unwrap_or_default();
    let is_wanted = |line: &Value| fields.iter().all(|(key, value)| line[key] == *value);
    let has_lines = || {
        (log().lines().flat_map(serde_json::from_str).filter(is_wanted).count() >= count)
            .then_some(())
    };
    let found = wait::until("the audit log", LIMIT / 4, has_lines);
    assert!(found.is_ok(), "{fields:?} in {}", log());
}

fn is_served(client: &mut RawClient) -> bool {
    client.try_send(&frame(1, &MetadataRequest::default())).is_some()
}

#[tokio::test]
async fn a_new_password_for_one_mechanism_replaces_the_old_one_wherever_it_is_sent_in_clear() {
    for hash in ScramHash::ALL {
        let mut secured = Secured::start();
        let mut open = RawClient::log_in(secured.sasl, "ada", "old");
        let iterations = NonZeroU32::new(4_096).expect("not zero");
        let change = [CredentialChange::Set { hash, iterations, password: "new".into() }];
        TestClient::to(secured.broker.address())
            .admin()
            .alter_user("ada", &change)
            .await
            .expect("a change");
        for restarts in [false, true] {
            for method in [
                LoginMethod::Sasl("PLAIN"),
                LoginMethod::Sasl(hash.mechanism()),
                LoginMethod::BareToken,
                LoginMethod::Http,
            ] {
                assert_eq!(
                    ["old", "new"].map(|it| secured.accepts(method, it)),
                    [false, true],
                    "{hash:?} {method:?}"
                );
            }
            if !restarts {
                assert!(!is_served(&mut open), "the session ends with its password");
                secured.broker.stop().expect("a clean shutdown");
                secured.broker.restart().expect("a restart");
            }
        }
    }
}

#[test]
fn a_deleted_user_loses_every_login_session_and_delegation_token() {
    let secured = Secured::start();
    let mut open = RawClient::log_in(secured.sasl, "ada", "old");
    let token = open.call(2, &CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1));
    let mut by_token = login(&secured.sasl.to_string(), "SCRAM-SHA-256", "", "");
    by_token.truncate(3);
    let id = &token.token_id;
    let secret = STANDARD.encode(&token.hmac);
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule required";
    by_token.push(format!(
        "sasl.jaas.config={module} username=\"{id}\" password=\"{secret}\" tokenauth=\"true\";"
    ));
    assert_eq!(with(&by_token, &["topic", "list"]).code, Some(0));
    secured.run("user delete ada -y");
    assert_eq!(with(&by_token, &["topic", "list"]).code, Some(4));
    assert!(
        !is_served(&mut open)
            && !LOGIN_METHODS.iter().any(|method| secured.accepts(*method, "old"))
    );
}

/// Asserts that the delays of wrong passwords are serialized, even on separate connections. A slow
/// machine only takes longer.
fn assert_delayed(method: &str, accepts: impl Fn(&str) -> bool + Sync) {
    const GUESSES: u32 = 5;
    let began = wait::now();
    thread::scope(|scope| {
        (0..GUESSES).for_each(|_| drop(scope.spawn(|| assert!(!accepts("guess")))))
    });
    assert!(began.elapsed() >= DELAY * GUESSES, "{method}: {:?}", began.elapsed());
    assert!(accepts("old"), "{method}");
}

#[test]
fn every_login_method_delays_wrong_passwords_and_is_audited() {
    let secured = Secured::start();
    for method in LOGIN_METHODS.into_iter().rev() {
        assert_delayed(&format!("{method:?}"), |password| secured.accepts(method, password));
    }
    for (listener, methods) in [("HTTP", 1), ("SASL_PLAINTEXT", 4)] {
        let login = |is_allowed: bool| {
            [
                ("operation", "LOGIN".into()),
                ("name", listener.into()),
                ("allowed", is_allowed.into()),
            ]
        };
        await_audit(&secured.broker, 5 * methods, &login(false));
        await_audit(&secured.broker, methods, &login(true));
    }
    await_audit(&secured.broker, 5, &[("login", "SCRAM-SHA-256 as ada".into())]);
}

#[test]
fn a_controller_delays_wrong_passwords_before_it_has_a_quorum() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    let address = properties.address();
    properties
        .set("process.roles", "controller")
        .set("listeners", &format!("CONTROLLER://{address}"))
        .set("controller.quorum.voters", &format!("1@{address},2@127.0.0.1:{}", free_port()))
        .set("listener.security.protocol.map", "CONTROLLER:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.controller.protocol", "PLAIN")
        .set(
            "listener.name.controller.plain.sasl.jaas.config",
            &format!("{MODULE} username=\"ada\" password=\"old\" user_ada=\"old\";"),
        )
        .set("connection.failed.authentication.delay.ms", &DELAY.as_millis().to_string())
        .remove("advertised.listeners")
        .remove("controller.quorum.bootstrap.servers");
    let _node = Sapwood::launch(
        &properties,
        sapwood_tests::process::sapwood_command().expect("the binary"),
    )
    .expect("a node");
    wait::until("the port", LIMIT, || std::net::TcpStream::connect(address).ok()).expect("in time");
    assert_delayed("a controller", |password| {
        let mut client = RawClient::connect(address);
        client.call(1, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into()));
        let token = format!("\0ada\0{password}").into();
        client
            .call(1, &protocol::messages::SaslAuthenticateRequest::default().with_auth_bytes(token))
            .error_code
            == 0
    });
}

#[test]
fn logins_by_certificate_are_audited() {
    let authority = Authority::new("ours").expect("an authority");
    let ca = authority.certificate();
    let (broker, address) = start_with_tls(&authority, |properties| {
        properties.set("ssl.client.auth", "required").set("ssl.truststore.location", &text(&ca));
        audit(properties);
    });
    let client = authority.sign("client", &[]).expect("a certificate");
    list(&address, &[("ssl.ca.location", &ca), ("ssl.keystore.location", &client)]);
    list(&address, &[("ssl.ca.location", &ca)]);
    for (principal, is_allowed) in [("User:CN=client", true), ("User:ANONYMOUS", false)] {
        await_audit(
            &broker,
            1,
            &[
                ("operation", "LOGIN".into()),
                ("principal", principal.into()),
                ("allowed", is_allowed.into()),
            ],
        );
    }
}

#[test]
fn the_changes_of_a_link_are_audited() {
    let source = Sapwood::start().expect("a source");
    let here = Sapwood::start_with(audit).expect("a broker");
    let there = source.address().to_string();
    let address = here.address().to_string();
    run_sapwood(&there, "topic create orders").expect("a topic");
    run_sapwood(&address, &format!("link create old --source {there}")).expect("a link");
    await_audit(&here, 1, &[("resource", "LINK".into()), ("principal", "User:ANONYMOUS".into())]);
    await_audit(&here, 1, &[("principal", "Link:old".into()), ("name", "orders".into())]);
}

#[test]
fn a_broker_does_not_start_without_its_audit_log() {
    for (key, value) in
        [("audit.log.file", "/proc/missing/audit.log"), ("audit.log.topic", "bad topic!")]
    {
        let started = Sapwood::start_with(|properties| {
            properties.set(key, value);
        });
        let reason = format!("{:#}", started.expect_err(value));
        assert!(reason.contains("cannot write the audit log"), "{reason}");
    }
}

#[test]
fn a_short_key_gets_a_warning() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("password.encoder.secret", "k").set("delegation.token.secret.key", "k");
    });
    let log = broker.expect("a broker").child().output();
    assert_eq!(log.matches("short enough to be guessed").count(), 2, "{log}");
}
