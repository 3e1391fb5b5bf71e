//! The SASL settings of a listener, and the credentials that this broker uses to log in to other
//! brokers.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use client::sasl::{Jaas, Login, Mechanism, Tokens, User};
use client::url::Url;

use super::definitions::{Controller, Network, Oauth, Sasl};
use super::listeners::{ListenerName, SecurityProtocol};
#[cfg(feature = "gssapi")]
use super::local_names::LocalNames;
use super::problem::{Problem, Severity};
use super::reader::Reader;

/// The SASL settings of a listener.
#[derive(Clone, PartialEq, Default)]
pub struct Logins {
    /// The enabled mechanisms.
    pub mechanisms: Vec<Mechanism>,
    /// The PLAIN passwords by user. Users that are stored in the cluster are not listed here.
    users: BTreeMap<String, String>,
    /// True if PLAIN accepts only `users`, and not the users that are stored in the cluster.
    pub rejects_stored_users: bool,
    /// The credentials of this broker.
    pub own: Option<Login>,
    /// The time after which clients must reauthenticate, by mechanism. Without an entry, sessions
    /// do not expire.
    pub reauth_after: BTreeMap<Mechanism, Duration>,
    /// The settings for validating tokens, if `OAUTHBEARER` is enabled.
    pub oauth: Option<Oauth>,
    /// The Kerberos settings, if `GSSAPI` is enabled.
    #[cfg(feature = "gssapi")]
    pub kerberos: Kerberos,
}

/// The settings of this broker as a service in a Kerberos realm.
#[cfg(feature = "gssapi")]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Kerberos {
    /// The path of the keytab. A process has only one.
    pub keytab: Option<String>,
    /// The realm of this broker.
    pub realm: String,
    /// The rules that map principals to user names.
    pub rules: LocalNames,
}

impl fmt::Debug for Logins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { mechanisms, users, .. } = self;
        let mut debug = f.debug_struct("Logins");
        debug.field("mechanisms", mechanisms).field("users", &users.keys()).finish_non_exhaustive()
    }
}

impl Logins {
    /// Returns the password of a user, if the configuration has one.
    pub fn password(&self, user: &str) -> Option<&str> {
        self.users.get(user).map(String::as_str)
    }

    /// Adds the users and credentials of a JAAS line. The first line with a username and password
    /// provides this broker's own login.
    fn add(&mut self, mechanism: Mechanism, jaas: &Jaas) {
        let user = |(name, password): (&String, &String)| {
            name.strip_prefix("user_").map(|name| (name.to_owned(), password.clone()))
        };
        if mechanism == Mechanism::Plain {
            self.users.extend(jaas.options.iter().filter_map(user));
        }
        #[cfg(feature = "gssapi")]
        if mechanism == Mechanism::Gssapi {
            self.kerberos.add(jaas);
        }
        if let (None, Some(user), Some(password)) =
            (&self.own, jaas.get("username"), jaas.get("password"))
        {
            let user = User { name: user.into(), password: password.into(), is_token: false };
            self.own = Login::of_user(mechanism, user);
        }
    }
}

#[cfg(feature = "gssapi")]
impl Kerberos {
    /// Reads the options of Java's `Krb5LoginModule`.
    fn add(&mut self, jaas: &Jaas) {
        self.keytab = jaas.get("keyTab").map(str::to_owned);
        let realm = jaas.get("principal").and_then(|principal| principal.rsplit_once('@'));
        self.realm = realm.map(|(_, realm)| realm.to_owned()).unwrap_or_default();
    }

    fn read_rules(&mut self, rules: &[String]) -> Result<(), Problem> {
        self.rules = LocalNames::parse(rules).map_err(|reason| {
            Problem::error(
                "sasl.kerberos.principal.to.local.rules",
                reason,
                "Correct the rule, or use DEFAULT",
            )
        })?;
        Ok(())
    }
}

/// Returns the SASL settings of a listener, if its protocol requires authentication.
pub(crate) fn of_listener(
    reader: &mut Reader<'_>,
    name: &ListenerName,
    protocol: SecurityProtocol,
    for_controllers: bool,
) -> Option<Logins> {
    if !protocol.uses_sasl() {
        return None;
    }
    let found = reader.for_listener(name, |reader| read(reader, name, for_controllers));
    Some(found.unwrap_or_else(|problem| {
        reader.report(problem);
        Logins::default()
    }))
}

/// Returns the credentials for connections to controllers, if their listener uses SASL. A node that
/// is only a broker needs them too.
pub(crate) fn to_controllers(
    reader: &mut Reader<'_>,
    network: &Network,
    controller: &Controller,
) -> Option<Login> {
    let name = ListenerName::new(controller.controller_listener_names.first()?);
    network.listener_security_protocol_map.of(&name).filter(|protocol| protocol.uses_sasl())?;
    let mechanism = Sasl::read(reader).sasl_mechanism_controller_protocol;
    if Mechanism::from_name(&mechanism) != Some(Mechanism::Plain) {
        reader.report(Problem::error(
            format!("sasl.mechanism.controller.protocol={mechanism}, for the listener {name}"),
            "controllers connect to each other before the cluster has stored any users",
            "Set it to PLAIN, or use SSL for the listener, with ssl.client.auth=required",
        ));
        return None;
    }
    let line = reader.for_listener(&name, |reader| {
        reader.for_mechanism(Mechanism::Plain, |reader| reader.raw_value("sasl.jaas.config"))
    });
    let mut logins = Logins::default();
    logins.add(Mechanism::Plain, &line.and_then(|line| Jaas::parse(line).ok()).unwrap_or_default());
    if logins.own.is_none() {
        reader.report(Problem::error(
            format!("listener.name.{}.plain.sasl.jaas.config", name.as_str().to_ascii_lowercase()),
            "it has no username and password for connections to controllers",
            "Example: org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" password=\"a password\" user_node=\"a password\";",
        ));
    }
    logins.own
}

fn read(
    reader: &mut Reader<'_>,
    name: &ListenerName,
    for_controllers: bool,
) -> Result<Logins, Problem> {
    let sasl = Sasl::read(reader);
    // With a JAAS line, Kafka starts too, and accepts only the users of that line.
    let has_line = reader.is_set(&name.key("plain.sasl.jaas.config"));
    let accepts_stored_users = sasl.sasl_plain_stored_users_enable.unwrap_or(!has_line);
    let rejects_stored_users = for_controllers || !accepts_stored_users;
    let mut logins = Logins { rejects_stored_users, ..Logins::default() };
    for mechanism in &sasl.sasl_enabled_mechanisms {
        let known = by_name(mechanism).map_err(|reason| {
            Problem::error(
                format!("sasl.enabled.mechanisms={mechanism} for {name}"),
                format!("{reason}; supported: {}", Mechanism::names()),
                "Set sasl.enabled.mechanisms to supported mechanisms",
            )
        })?;
        logins.mechanisms.push(known);
        let reauth_after =
            reader.for_mechanism(known, |reader| Sasl::read(reader).connections_max_reauth);
        if !reauth_after.is_zero() {
            logins.reauth_after.insert(known, reauth_after);
        }
    }
    if logins.mechanisms.contains(&Mechanism::OauthBearer) {
        let oauth = reader.for_mechanism(Mechanism::OauthBearer, Oauth::read);
        check_oauth(&oauth, name)?;
        logins.own = tokens(&oauth)?.map(Login::Bearer);
        logins.oauth = Some(oauth);
    }
    let own = Mechanism::from_name(&sasl.sasl_mechanism_inter_broker_protocol);
    // Kafka's default, GSSAPI, is not supported between brokers, so fall back to the first
    // mechanism that has credentials.
    let others = logins.mechanisms.clone().into_iter().filter(|other| Some(*other) != own);
    for mechanism in own.into_iter().chain(others) {
        let key = format!("{}.sasl.jaas.config", mechanism.name().to_ascii_lowercase());
        let line =
            reader.raw_value(&key).or(sasl.sasl_jaas_config.as_ref().map(|line| line.reveal()));
        let Some(line) = line else { continue };
        let jaas = Jaas::parse(line).map_err(|reason| {
            Problem::error(
                format!("listener.name.{}.{key}", name.as_str().to_ascii_lowercase()),
                reason.to_string(),
                "Example: org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" password=\"a password\";",
            )
        })?;
        if mechanism == Mechanism::Plain {
            check_plain(reader, name, &jaas)?;
        }
        logins.add(mechanism, &jaas);
    }
    #[cfg(feature = "gssapi")]
    logins.kerberos.read_rules(&sasl.sasl_kerberos_principal_to_local_rules)?;
    Ok(logins)
}

/// Rejects users that Kafka would not take from a JAAS line for PLAIN.
fn check_plain(reader: &Reader<'_>, name: &ListenerName, jaas: &Jaas) -> Result<(), Problem> {
    let key = name.key("plain.sasl.jaas.config");
    if !jaas.options.keys().any(|option| option.starts_with("user_")) {
        Ok(())
    } else if !reader.is_set(&key) {
        let reason = "Kafka ignores its users unless the key names a listener and a mechanism";
        Err(Problem::error("sasl.jaas.config", reason, format!("Set {key} instead")))
    } else if jaas.module.contains('.') && !jaas.module.ends_with(".PlainLoginModule") {
        let remedy = "Use org.apache.kafka.common.security.plain.PlainLoginModule";
        Err(Problem::error(key, "its login module is not the one for PLAIN", remedy))
    } else {
        Ok(())
    }
}

/// Returns the mechanism with this name, if clients can use it.
fn by_name(name: &str) -> Result<Mechanism, &'static str> {
    match Mechanism::from_name(name) {
        Some(mechanism) => Ok(mechanism),
        None if name != Mechanism::Gssapi.name() => Err("unknown mechanism"),
        None if cfg!(feature = "gssapi") => Ok(Mechanism::Gssapi),
        None => Err("Kerberos is only supported in builds with `--features gssapi`"),
    }
}

/// Rejects settings with which a listener would accept forged tokens, or tokens issued for other
/// services.
fn check_oauth(oauth: &Oauth, name: &ListenerName) -> Result<(), Problem> {
    let missing = |key: &str, reason: &str, remedy: &str| {
        Err(Problem::error(format!("{key}, for OAUTHBEARER on {name}"), reason, remedy))
    };
    let Some(url) = &oauth.sasl_oauthbearer_jwks_endpoint_url else {
        return missing(
            "sasl.oauthbearer.jwks.endpoint.url",
            "it is not set, and tokens cannot be validated without keys",
            "Set it to the URL of the provider's keys: https://… or file://…",
        );
    };
    if let Err(reason) = url.parse::<Url>() {
        return missing("sasl.oauthbearer.jwks.endpoint.url", &reason, "Use https://… or file://…");
    }
    if oauth.sasl_oauthbearer_expected_audience.is_empty()
        && !oauth.sasl_oauthbearer_allow_unverified_audience
    {
        return missing(
            "sasl.oauthbearer.expected.audience",
            "it is not set, so tokens for other services would be accepted",
            "Set it to the audience of this cluster's tokens, or set sasl.oauthbearer.allow.unverified.audience=true",
        );
    }
    if oauth.sasl_oauthbearer_expected_issuer.is_none()
        && !oauth.sasl_oauthbearer_allow_unverified_issuer
    {
        return missing(
            "sasl.oauthbearer.expected.issuer",
            "it is not set, so tokens from any issuer with a known key would be accepted",
            "Set it to the iss of the provider's tokens, or set sasl.oauthbearer.allow.unverified.issuer=true",
        );
    }
    Ok(())
}

/// Returns how this broker gets its own tokens.
fn tokens(oauth: &Oauth) -> Result<Option<Tokens>, Problem> {
    let Some(url) = &oauth.sasl_oauthbearer_token_endpoint_url else { return Ok(None) };
    let from = url.parse().map_err(|reason: String| {
        Problem::error(
            "sasl.oauthbearer.token.endpoint.url",
            reason,
            "Use https://… or file://…, or remove it if brokers authenticate in another way",
        )
    })?;
    let secret = oauth.sasl_oauthbearer_client_credentials_client_secret.as_ref();
    Ok(Some(Tokens {
        from,
        client: oauth.sasl_oauthbearer_client_credentials_client_id.clone().unwrap_or_default(),
        secret: secret.map(|secret| secret.reveal().to_owned()).unwrap_or_default(),
        scope: oauth.sasl_oauthbearer_scope.clone(),
    }))
}

/// Checks that this broker has credentials for other brokers. Without them, it could not replicate
/// anything.
pub(crate) fn check_own(reader: &mut Reader<'_>, name: &ListenerName, logins: &Logins) {
    let Logins { own: None, mechanisms, .. } = logins else { return };
    let Some(mechanism) = mechanisms.first() else { return };
    let name = name.as_str().to_ascii_lowercase();
    let mechanism = mechanism.name();
    reader.report(
        Problem::error(
            format!("listener.name.{name}.{}.sasl.jaas.config", mechanism.to_ascii_lowercase()),
            "it has no username and password for connections to other brokers",
            "Add username=\"broker\" password=\"a password\" to it, or let brokers connect over a listener without SASL",
        )
        .with_severity(Severity::Warning),
    );
}
