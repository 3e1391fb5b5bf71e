//! The port with TLS, and its three kinds of login.

use std::path::Path;

use client::tls::{Passwords, Store, TlsOptions};
use client::url::{exchange, http_client};
use reqwest::{Client, RequestBuilder};
use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls;
use sapwood_tests::process::{Properties, Sapwood};
use sapwood_tests::provider::{AUDIENCE, Provider};
use serde_json::Value;

use super::{enable, record, run};

/// A broker whose registry has TLS, and the authority that has signed its certificate.
struct Secured {
    broker: Sapwood,
    authority: Authority,
}

impl Secured {
    /// Starts a broker on which `user` may write to `orders`.
    fn start(user: &str, change: impl FnOnce(&mut Properties, &Authority)) -> Self {
        let authority = Authority::new("ours").expect("an authority");
        let key_store = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
        let broker = Sapwood::start_with(|properties| {
            acls::enable_acls(properties);
            enable(properties);
            let url = format!("https://{}", properties.get("schema.registry.listener"));
            properties
                .set("schema.registry.listener", &url)
                .set("listener.name.registry.ssl.keystore.location", &text(&key_store));
            change(properties, &authority);
        });
        let broker = broker.expect("a broker");
        run(&broker, &format!("acl create --allow {user} --topic orders --operation write"));
        Self { broker, authority }
    }

    /// Returns a client that trusts the authority, and presents the certificate in `key_store`.
    fn client(&self, key_store: Option<&Path>) -> Client {
        let open = |path: &Path| Store::of(None, path.to_str()).ok().flatten().expect("a file");
        let trusted = open(&self.authority.certificate()).trusted(Passwords::default());
        let identity = key_store.map(|path| open(path).identity(None, Passwords::default()));
        let options = TlsOptions {
            trusted: Some(trusted.expect("a certificate")),
            identity: identity.transpose().expect("a key"),
            ..TlsOptions::default()
        };
        let config = options.into_config().expect("valid options");
        http_client(config).no_proxy().build().expect("a client")
    }

    /// Registers a schema for `orders`, and one for another topic. Returns the statuses, or 0
    /// without a response.
    async fn statuses(
        &self,
        key_store: Option<&Path>,
        log_in: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> [u16; 2] {
        let url = self.broker.properties().get("schema.registry.listener");
        let register = async |topic: &str| {
            let request = log_in(
                self.client(key_store).post(format!("{url}/subjects/{topic}-value/versions")),
            )
            .header("content-type", "application/json")
            .body(record("a", "int").to_string());
            request.send().await.map_or(0, |response| response.status().as_u16())
        };
        [register("orders").await, register("other").await]
    }
}

#[tokio::test]
async fn a_password_over_tls_has_the_permissions_of_its_user() {
    let port = Secured::start("ada", |_, _| {});
    run(&port.broker, "user create ada --password hers");
    assert_eq!(port.statuses(None, |it| it.basic_auth("ada", Some("hers"))).await, [200, 403]);
    assert_eq!(port.statuses(None, |it| it.basic_auth("ada", Some("wrong"))).await, [401, 401]);
    assert_eq!(port.statuses(None, |it| it).await, [401, 401]);
}

#[tokio::test]
async fn a_client_certificate_has_the_permissions_of_its_subject() {
    let port = Secured::start("CN=ada", |properties, authority| {
        properties
            .set("listener.name.registry.ssl.client.auth", "required")
            .set("listener.name.registry.ssl.truststore.location", &text(&authority.certificate()));
    });
    let foreign = Authority::new("others").expect("an authority");
    for (authority, name, statuses) in [
        (&port.authority, "ada", [200, 403]),
        (&port.authority, "eve", [403, 403]),
        (&foreign, "ada", [0, 0]),
    ] {
        let key_store = authority.sign(name, &[]).expect("a certificate");
        assert_eq!(port.statuses(Some(&key_store), |it| it).await, statuses, "{name}");
    }
    assert_eq!(port.statuses(None, |it| it).await, [0, 0]);
}

#[tokio::test]
async fn a_bearer_token_has_the_permissions_of_its_subject() {
    let [ours, foreign] = [(); 2].map(|()| Provider::start("ada", 600).expect("a provider"));
    let port = Secured::start("ada", |properties, _| {
        properties
            .set("sasl.enabled.mechanisms", "OAUTHBEARER")
            .set("sasl.oauthbearer.jwks.endpoint.url", &ours.keys())
            .set("sasl.oauthbearer.expected.audience", AUDIENCE)
            .set("sasl.oauthbearer.expected.issuer", "us");
    });
    for (provider, statuses) in [(ours, [200, 403]), (foreign, [401, 401])] {
        let (_, body) =
            exchange(port.client(None).get(provider.tokens())).await.expect("a response");
        let body: Value = serde_json::from_slice(&body).expect("JSON");
        let token = body["access_token"].as_str().expect("a token");
        assert_eq!(port.statuses(None, |it| it.bearer_auth(token)).await, statuses);
    }
}
