//! The settings for SASL. They are evaluated together, like those for TLS.

use super::table::{Setting, row};
use super::tls::DEFERRED;
use super::{InvalidSetting, InvalidValue, Settings};
use crate::sasl::{Jaas, Login, Mechanism, Tokens, User};

/// The rows of the table, with librdkafka's names.
pub(super) const ROWS: &[Setting] = &[
    row("sasl.mechanism", &["sasl.mechanisms"], DEFERRED),
    row("sasl.jaas.config", &[], DEFERRED),
    row("sasl.username", &[], DEFERRED),
    row("sasl.password", &[], DEFERRED),
    row("sasl.oauthbearer.token.endpoint.url", &[], DEFERRED),
    row("sasl.oauthbearer.client.credentials.client.id", &["sasl.oauthbearer.client.id"], DEFERRED),
    row(
        "sasl.oauthbearer.client.credentials.client.secret",
        &["sasl.oauthbearer.client.secret"],
        DEFERRED,
    ),
    row("sasl.oauthbearer.scope", &[], DEFERRED),
];

impl Settings {
    /// Returns the credentials, if the security protocol uses SASL.
    pub(super) fn login(&self) -> Result<Option<Login>, InvalidSetting> {
        let protocol = self.get("security.protocol").unwrap_or_default().to_ascii_uppercase();
        if !protocol.starts_with("SASL_") {
            return Ok(None);
        }
        let refused = |key, value: &str, reason| InvalidSetting::Value {
            key,
            value: value.into(),
            cause: InvalidValue::Unsupported(reason),
        };
        // Java's default is Kerberos.
        let mechanism = self.get("sasl.mechanism").unwrap_or("GSSAPI");
        let Some(mechanism) = Mechanism::from_name(mechanism) else {
            let reason = "expected PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
            return Err(refused("sasl.mechanism", mechanism, reason));
        };
        let jaas = match self.get("sasl.jaas.config") {
            None => Jaas::default(),
            Some(line) => Jaas::parse(line).map_err(|_| {
                let reason = "expected org.apache.kafka.common.security.scram.ScramLoginModule (or plain.PlainLoginModule) required username=\"…\" password=\"…\";";
                refused("sasl.jaas.config", "[hidden]", reason)
            })?,
        };
        if mechanism == Mechanism::OauthBearer {
            return self.tokens(&jaas).map(|tokens| Some(Login::Bearer(tokens)));
        }
        let user = self.get("sasl.username").or_else(|| jaas.get("username"));
        let password = self.get("sasl.password").or_else(|| jaas.get("password"));
        let (Some(user), Some(password)) = (user, password) else {
            let reason = "set sasl.username and sasl.password, or sasl.jaas.config";
            return Err(refused("security.protocol", &protocol, reason));
        };
        let is_token = jaas.get("tokenauth") == Some("true");
        let user = User { name: user.into(), password: password.into(), is_token };
        Ok(Login::of_user(mechanism, user))
    }

    /// Returns the source of tokens. Older clients put the client id and secret in the JAAS line.
    fn tokens(&self, jaas: &Jaas) -> Result<Tokens, InvalidSetting> {
        const URL: &str = "sasl.oauthbearer.token.endpoint.url";
        let url = self.get(URL).unwrap_or_default();
        let from = url.parse().map_err(|_| InvalidSetting::Value {
            key: URL,
            value: url.into(),
            cause: InvalidValue::Unsupported(
                "expected the URL of a token endpoint (https://…) or of a token file (file://…)",
            ),
        })?;
        let one = |key, of_jaas| self.get(key).or_else(|| jaas.get(of_jaas)).map(str::to_owned);
        let client = one("sasl.oauthbearer.client.credentials.client.id", "clientId");
        let secret = one("sasl.oauthbearer.client.credentials.client.secret", "clientSecret");
        Ok(Tokens {
            from,
            client: client.unwrap_or_default(),
            secret: secret.unwrap_or_default(),
            scope: one("sasl.oauthbearer.scope", "scope"),
        })
    }
}
