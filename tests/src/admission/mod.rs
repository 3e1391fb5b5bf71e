//! The matrix of admission: formats of stores × trust setups × protocols × general and prefixed
//! keys × clients' credentials.
//!
//! One broker has a listener for each row, and each client connects to each listener. The expectations
//! are Kafka's decisions. The clients tier checks them against a live Kafka, and the default tier
//! checks Sapwood against them.

mod certificates;
mod peer;
mod probe;
mod store;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use certificates::{MAPPING_RULES, NAMELESS, TRUST_SETUPS, TrustSetup, UNMAPPED};
pub use peer::Peer;
use probe::Probe;
pub use store::Store;

use crate::authority::text;
use crate::fixtures::listeners::MODULE;
use crate::peers::Kind;
use crate::process::{Properties, free_port};

const PASSWORD: &str = "hers";

/// The listeners and the certificates.
#[derive(Debug)]
pub struct Matrix {
    peers: BTreeMap<&'static str, Peer>,
    broker: Peer,
    rows: Vec<Row>,
}

/// A listener. The general keys require a certificate, and use the first trust setup.
#[derive(Debug)]
struct Row {
    address: SocketAddr,
    protocol: &'static str,
    /// Its own `ssl.client.auth`, if it has one.
    client_auth: Option<&'static str>,
    trust: &'static TrustSetup,
    /// The format of its own truststore, if it has one.
    format: Option<&'static str>,
}

impl Matrix {
    /// Creates the certificates, and chooses the ports.
    pub fn generate() -> Self {
        let mut rows = Vec::new();
        let mut add = |protocol, client_auth, trust, format| {
            let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
            rows.push(Row { address, protocol, client_auth, trust, format });
        };
        for protocol in ["SSL", "SASL_SSL"] {
            for client_auth in [None, Some("none"), Some("requested"), Some("required")] {
                add(protocol, client_auth, &TRUST_SETUPS[0], None);
            }
        }
        for trust in &TRUST_SETUPS {
            for format in ["PEM", "JKS", "PKCS12"] {
                if format != "PEM" || trust.keys.is_empty() {
                    add("SSL", None, trust, Some(format));
                }
            }
            add("SASL_SSL", Some("required"), trust, Some("JKS"));
        }
        let peers = certificates::create();
        Self { broker: peers["root"].sign("broker"), peers, rows }
    }

    /// Adds the listeners to the settings of a broker.
    pub fn configure(&self, properties: &mut Properties) {
        let truststore = self.broker.write("general", self.store(&TRUST_SETUPS[0]).pem());
        properties
            .set("num.network.threads", "1")
            .set("connection.failed.authentication.delay.ms", "0")
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("ssl.client.auth", "required")
            .set("ssl.principal.mapping.rules", MAPPING_RULES)
            .set("ssl.keystore.type", "PEM")
            .set("ssl.keystore.location", &text(&self.broker.pem()))
            .set("ssl.truststore.type", "PEM")
            .set("ssl.truststore.location", &text(&truststore));
        for (number, row) in self.rows.iter().enumerate() {
            let endpoint = format!("L{number}://{}", row.address);
            for (key, item) in [
                ("listeners", endpoint.clone()),
                ("advertised.listeners", endpoint),
                ("listener.security.protocol.map", format!("L{number}:{}", row.protocol)),
            ] {
                let list = format!("{},{item}", properties.get(key));
                properties.set(key, &list);
            }
            for (key, value) in self.own_keys(row) {
                properties.set(&format!("listener.name.l{number}.{key}"), &value);
            }
        }
    }

    /// Tries every cell on a running broker of this kind. Panics with a table of all cells that
    /// differ from the expectations.
    pub fn check(&self, kind: Kind) {
        let mut table = Vec::new();
        let mut clients = vec![(None, PASSWORD), (Some("leaf"), "wrong")];
        clients.extend(certificates::of_clients().map(|name| (Some(name), PASSWORD)));
        for (certificate, password) in clients {
            let own = certificate.map(|name| &self.peers[name]);
            let probe = Probe::new(&self.peers["root"], own);
            for row in &self.rows {
                let login = row.uses_sasl().then_some(password);
                let is_expected =
                    row.accepts(certificate) && login.is_none_or(|password| password == PASSWORD);
                if probe.is_admitted(row.address, login) != is_expected {
                    let outcome = if is_expected { "REJECTED" } else { "ADMITTED" };
                    let certificate = certificate.unwrap_or("-");
                    table
                        .push(format!("{outcome} {certificate:18} {password:8} {}", row.columns()));
                }
            }
        }
        let heading = "outcome  certificate        password protocol own auth  format  entries";
        assert!(table.is_empty(), "{kind:?} differs:\n{heading}\n{}", table.join("\n"));
    }

    fn own_keys(&self, row: &Row) -> Vec<(&'static str, String)> {
        let mut keys = Vec::new();
        keys.extend(row.client_auth.map(|mode| ("ssl.client.auth", mode.to_owned())));
        if row.uses_sasl() {
            keys.push(("plain.sasl.jaas.config", format!("{MODULE} user_ada=\"{PASSWORD}\";")));
        }
        let Some(format) = row.format else { return keys };
        let store = self.store(row.trust);
        let content = match format {
            "PEM" => store.pem(),
            "JKS" => store.jks(),
            _ => store.pkcs12(),
        };
        let file = self.broker.write(&row.address.port().to_string(), content);
        keys.push(("ssl.truststore.location", text(&file)));
        keys.push(("ssl.truststore.type", format.to_owned()));
        if format != "PEM" {
            keys.push(("ssl.truststore.password", Store::PASSWORD.to_owned()));
        }
        keys
    }

    fn store(&self, trust: &TrustSetup) -> Store<'_> {
        let peers = |names: &str| -> Vec<&Peer> {
            names.split_whitespace().map(|name| &self.peers[name]).collect()
        };
        Store { keys: peers(trust.keys), trusted: peers(trust.trusted) }
    }
}

impl Row {
    fn uses_sasl(&self) -> bool {
        self.protocol == "SASL_SSL"
    }

    /// Returns whether the listener should accept this certificate.
    fn accepts(&self, certificate: Option<&str>) -> bool {
        // The general key does not apply to SASL_SSL (KIP-684).
        let general = if self.uses_sasl() { "none" } else { "required" };
        match (self.client_auth.unwrap_or(general), certificate) {
            ("none", _) => true,
            (mode, None) => mode == "requested",
            // With a login, the certificate does not determine the principal.
            (_, Some(UNMAPPED | NAMELESS)) if !self.uses_sasl() => false,
            (_, Some(name)) => self.trust.admitted.split_whitespace().any(|one| one == name),
        }
    }

    fn columns(&self) -> String {
        let Self { protocol, trust: TrustSetup { keys, trusted, .. }, .. } = self;
        let client_auth = self.client_auth.unwrap_or("-");
        let format = self.format.unwrap_or("general");
        format!("{protocol:8} {client_auth:9} {format:7} keys [{keys}], certificates [{trusted}]")
    }
}
