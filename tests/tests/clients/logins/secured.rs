//! A broker that requires authentication, and the modes in which a client can connect.

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::peers::Peer;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, free_port};

const MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
const PASSWORD: &str = "it is hers";

/// A broker on which the user `ada` may write and read the topics `logs-…`, and nothing else.
pub(super) struct Secured {
    broker: Sapwood,
    authority: Authority,
    listeners: Vec<(&'static str, String)>,
}

/// The listener's protocol, and the SASL mechanism if there is one.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectionMode {
    pub(super) protocol: &'static str,
    pub(super) mechanism: Option<&'static str>,
}

/// The errors that a client reports when it is refused.
pub(super) struct ExpectedErrors {
    /// For a wrong password.
    pub(super) unauthenticated: &'static str,
    /// For a topic that the user may not access.
    pub(super) forbidden: &'static str,
}

impl Secured {
    pub(super) fn start() -> Self {
        let authority = Authority::new("ours").expect("an authority");
        let key_store = authority.sign("broker", &["localhost", "127.0.0.1"]);
        let key_store = text(&key_store.expect("a certificate"));
        let mut listeners = Vec::new();
        let broker = Sapwood::start_with(|properties| {
            for protocol in ["SASL_SSL", "SASL_PLAINTEXT", "SSL"] {
                listeners.push((protocol, add(properties, protocol)));
            }
            properties
                .set("ssl.keystore.location", &key_store)
                .set("listener.name.ssl.ssl.truststore.location", &text(&authority.certificate()))
                .set("listener.name.ssl.ssl.client.auth", "required")
                .set("ssl.principal.mapping.rules", "RULE:CN=(.*)/$1/,DEFAULT")
                .set("sasl.enabled.mechanisms", MECHANISMS)
                .set(
                    "authorizer.class.name",
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                )
                .set("super.users", "User:ANONYMOUS");
        });
        let secured = Self { broker: broker.expect("a broker"), authority, listeners };
        secured.operator(&["user", "create", "ada", "--password", PASSWORD]);
        let permissions = ["--producer", "--consumer", "--topic", "logs-", "--group", "logs-"];
        let allow = ["acl", "create", "--allow", "ada", "--prefixed"];
        secured.operator(&[&allow[..], &permissions].concat());
        secured
    }

    /// Runs a command through the listener without security, where every operation is allowed.
    fn operator(&self, command: &[&str]) {
        let open = self.broker.address().to_string();
        let output =
            CmdOutput::by_sapwood(&[&["-b", &open], command].concat()).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
    }

    pub(super) fn address(&self, protocol: &str) -> &str {
        let found = self.listeners.iter().find(|(name, _)| *name == protocol);
        &found.expect("the listener exists").1
    }

    /// The certificate file of the authority that signed this broker's certificate.
    pub(super) fn authority(&self) -> String {
        text(&self.authority.certificate())
    }

    /// The environment variables with which our peer programs connect.
    pub(super) fn variables(
        &self,
        mode: ConnectionMode,
        password: &str,
    ) -> Vec<(&'static str, String)> {
        let mut variables = vec![("PEER_PROTOCOL", mode.protocol.to_owned())];
        if mode.protocol.ends_with("SSL") {
            variables.push(("PEER_CA", self.authority()));
        }
        match mode.mechanism {
            Some(mechanism) => variables.extend([
                ("PEER_MECHANISM", mechanism.to_owned()),
                ("PEER_USER", "ada".to_owned()),
                ("PEER_PASSWORD", password.to_owned()),
            ]),
            None => {
                let certificate = self.authority.sign("ada", &[]).expect("a certificate");
                variables.push(("PEER_CERTIFICATE", text(&certificate)));
            }
        }
        variables
    }
}

/// Adds a listener for this protocol, named after it, on a free port. Returns its address.
fn add(properties: &mut Properties, protocol: &str) -> String {
    let address = format!("127.0.0.1:{}", free_port());
    for (key, more) in [
        ("listeners", format!("{protocol}://{address}")),
        ("advertised.listeners", format!("{protocol}://{address}")),
        ("listener.security.protocol.map", format!("{protocol}:{protocol}")),
    ] {
        let value = format!("{},{more}", properties.get(key));
        properties.set(key, &value);
    }
    address
}

/// All connection modes for a client that supports these mechanisms. The last mechanism is also
/// used without TLS.
pub(super) fn modes(mechanisms: &[&'static str]) -> Vec<ConnectionMode> {
    let logins = mechanisms
        .iter()
        .map(|&each| ConnectionMode { protocol: "SASL_SSL", mechanism: Some(each) });
    let last = mechanisms.last().copied();
    let open =
        last.map(|last| ConnectionMode { protocol: "SASL_PLAINTEXT", mechanism: Some(last) });
    let certificate = ConnectionMode { protocol: "SSL", mechanism: None };
    logins.chain(open).chain([certificate]).collect()
}

/// Runs the scenario once for each connection mode. Also checks the errors that the peer reports
/// for a wrong password and a forbidden topic.
pub(super) fn logs_in(
    peer: &Peer,
    scenario: &str,
    mechanisms: &[&'static str],
    errors: &ExpectedErrors,
) {
    let secured = Secured::start();
    connects(mechanisms, errors, |mode, password, prefix| {
        let variables = secured.variables(mode, password);
        let outcome = peer.try_as(&variables, secured.address(mode.protocol), prefix, scenario);
        outcome.expect("the peer runs")
    });
}

/// Like [`logs_in`], but `attempt` runs the client, given a password and a topic prefix.
pub(super) fn connects(
    mechanisms: &[&'static str],
    errors: &ExpectedErrors,
    mut attempt: impl FnMut(ConnectionMode, &str, &str) -> Result<(), String>,
) {
    let mut failures = Vec::new();
    let mut expect = |mode: ConnectionMode,
                      what: &str,
                      expected_error: Option<&str>,
                      password: &str,
                      topics: &str| {
        let outcome = attempt(mode, password, &format!("{topics}-{mode}-"));
        let is_right = match (&outcome, expected_error) {
            (Ok(()), None) => true,
            (Err(output), Some(expected_error)) => output.contains(expected_error),
            _ => false,
        };
        if !is_right {
            failures.push(format!("{mode}, {what}: {outcome:?}"));
        }
    };
    for mode in modes(mechanisms) {
        expect(mode, "as ada", None, PASSWORD, "logs");
        if mode.protocol == "SASL_SSL" {
            expect(mode, "a wrong password", Some(errors.unauthenticated), "it is not", "logs");
        } else {
            // Authorization does not depend on the mechanism: check it with one SASL login and with
            // the certificate.
            expect(mode, "a topic that is not hers", Some(errors.forbidden), PASSWORD, "secret");
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

impl std::fmt::Display for ConnectionMode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.protocol, self.mechanism.unwrap_or("certificate"))
    }
}
