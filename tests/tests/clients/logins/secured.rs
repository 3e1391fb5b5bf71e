//! A broker that requires authentication, and the ways in which a client can connect.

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

/// A way to connect: the listener's protocol, and the SASL mechanism if there is one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Way {
    pub(super) protocol: &'static str,
    pub(super) mechanism: Option<&'static str>,
}

/// The errors that a client reports when it is refused.
pub(super) struct Refusals {
    /// For a wrong password.
    pub(super) stranger: &'static str,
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
        let rights = ["--producer", "--consumer", "--topic", "logs-", "--group", "logs-"];
        let allow = ["acl", "create", "--allow", "ada", "--prefixed"];
        secured.operator(&[&allow[..], &rights].concat());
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
    pub(super) fn variables(&self, way: Way, password: &str) -> Vec<(&'static str, String)> {
        let mut variables = vec![("PEER_PROTOCOL", way.protocol.to_owned())];
        if way.protocol.ends_with("SSL") {
            variables.push(("PEER_CA", self.authority()));
        }
        match way.mechanism {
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

/// All ways to connect for a client that supports these mechanisms. The last mechanism is also used
/// without TLS.
pub(super) fn ways(mechanisms: &[&'static str]) -> Vec<Way> {
    let logins = mechanisms.iter().map(|&each| Way { protocol: "SASL_SSL", mechanism: Some(each) });
    let last = mechanisms.last().copied();
    let open = last.map(|last| Way { protocol: "SASL_PLAINTEXT", mechanism: Some(last) });
    let certificate = Way { protocol: "SSL", mechanism: None };
    logins.chain(open).chain([certificate]).collect()
}

/// Runs the scenario once for each way to connect. Also checks the errors that the peer reports for
/// a wrong password and a forbidden topic.
pub(super) fn logs_in(peer: &Peer, scenario: &str, mechanisms: &[&'static str], words: &Refusals) {
    let secured = Secured::start();
    connects(mechanisms, words, |way, password, prefix| {
        let variables = secured.variables(way, password);
        let outcome = peer.try_as(&variables, secured.address(way.protocol), prefix, scenario);
        outcome.expect("the peer runs")
    });
}

/// Like [`logs_in`], but `attempt` runs the client, given a password and a topic prefix.
pub(super) fn connects(
    mechanisms: &[&'static str],
    words: &Refusals,
    mut attempt: impl FnMut(Way, &str, &str) -> Result<(), String>,
) {
    let mut faults = Vec::new();
    let mut expect = |way: Way, what: &str, word: Option<&str>, password: &str, topics: &str| {
        let outcome = attempt(way, password, &format!("{topics}-{way}-"));
        let is_right = match (&outcome, word) {
            (Ok(()), None) => true,
            (Err(output), Some(word)) => output.contains(word),
            _ => false,
        };
        if !is_right {
            faults.push(format!("{way}, {what}: {outcome:?}"));
        }
    };
    for way in ways(mechanisms) {
        expect(way, "as ada", None, PASSWORD, "logs");
        if way.protocol == "SASL_SSL" {
            expect(way, "a wrong password", Some(words.stranger), "it is not", "logs");
        } else {
            // Authorization does not depend on the mechanism: check it with one SASL login and with
            // the certificate.
            expect(way, "a topic that is not hers", Some(words.forbidden), PASSWORD, "secret");
        }
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}

impl std::fmt::Display for Way {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.protocol, self.mechanism.unwrap_or("certificate"))
    }
}
