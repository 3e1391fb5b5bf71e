//! The conventions of `bitnami/kafka`, besides its prefix `KAFKA_CFG_`: variables for users and certificates, and some defaults.

use std::fmt::Write;

use super::{Translation, listener_key};
use crate::environment::{self, BITNAMI_PREFIX};
use crate::layers::Origin;
use crate::listeners::{ListenerName, SecurityProtocol};
use crate::problem::Problem;

/// The variables that this module reads. Each can also be given in a file, which `<variable>_FILE` names.
const VARIABLES: [&str; 16] = [
    "KAFKA_BROKER_PASSWORD",
    "KAFKA_BROKER_USER",
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_CLIENT_LISTENER_NAME",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_CLIENT_USERS",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_TLS_CLIENT_AUTH",
    "KAFKA_TLS_TRUSTSTORE",
    "KAFKA_TLS_TYPE",
];

/// The variables that are other names of keys.
const ALIASES: [(&str, &str); 3] = [
    ("KAFKA_LOGS_DIRS", "log.dirs"),
    ("KAFKA_MAX_MESSAGE_BYTES", "message.max.bytes"),
    ("KAFKA_SEGMENT_BYTES", "log.segment.bytes"),
];

/// The variables that the image passes to a shell or to Kafka's command line, with their replacements.
const COMMANDS: [(&str, &str); 5] = [
    ("KAFKA_NODE_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    ("KAFKA_BROKER_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    ("BROKER_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS"),
    ("KAFKA_EXTRA_FLAGS", "a KAFKA_CFG_ variable for each key"),
];

/// The password of each user whose variable is not set.
const DEFAULT_PASSWORD: &str = "bitnami";

/// A user's name and password.
type User = (String, String);

pub(super) fn reads(variable: &str) -> bool {
    VARIABLES.contains(&variable.strip_suffix("_FILE").unwrap_or(variable))
        || (variable.starts_with("KAFKA_TLS_") && variable.ends_with("_CLIENT_AUTH"))
}

/// Returns whether the variables were written for Bitnami's image. A stray `KAFKA_CFG_` variable must not enable its default users.
fn is_in_use(image: &Translation<'_>) -> bool {
    let by_prefix =
        |key| image.variable_of(key).is_some_and(|name| name.starts_with(BITNAMI_PREFIX));
    by_prefix("listeners")
        || ["KAFKA_CLIENT_USERS", "KAFKA_CLIENT_USERS_FILE"]
            .iter()
            .any(|name| image.variable(name).is_some())
}

/// Returns the value of a variable, or the content of the file that `<variable>_FILE` names.
fn secret(image: &mut Translation<'_>, variable: &str) -> Option<String> {
    let in_file = format!("{variable}_FILE");
    match image.variable(&in_file) {
        Some(path) => {
            Some(image.read(path.as_ref(), &in_file)?.trim_end_matches(['\r', '\n']).into())
        }
        None => image.variable(variable).map(str::to_owned),
    }
}

/// Applies the variables that are not about security.
pub(super) fn defaults(image: &mut Translation<'_>) {
    for (variable, replacement) in COMMANDS {
        if image.variable(variable).is_some() {
            let why = "Sapwood does not run commands or read flags from variables";
            image.problems.push(Problem::error(
                variable,
                why,
                format!("Set {replacement} instead"),
            ));
        }
    }
    if let Some(controllers) = secret(image, "KAFKA_INITIAL_CONTROLLERS") {
        // The nodes tell each other their directory ids when they form the cluster.
        let voters =
            controllers.split(',').map(|one| one.rsplit_once(':').map_or(one, |(voter, _)| voter));
        let origin = Origin::Environment("KAFKA_INITIAL_CONTROLLERS".into());
        image.set_default("controller.quorum.voters", voters.collect::<Vec<_>>().join(","), origin);
    }
    let in_files = image.environment.iter().filter_map(|(name, _)| name.strip_suffix("_FILE"));
    for variable in in_files.filter(|name| name.starts_with(BITNAMI_PREFIX)) {
        let key = environment::key(variable, "")
            .filter(|key| !matches!(super::classify(key), super::KeyKind::Unknown));
        if let Some((key, value)) = key.and_then(|key| Some((key, secret(image, variable)?))) {
            image.settings.remove(&format!("{key}.file"));
            image.set(&key, value, variable);
        }
    }
    for (variable, key) in ALIASES {
        if let Some(value) = image.variable(variable).filter(|_| is_in_use(image)) {
            image.settings.remove(&environment::key(variable, value).unwrap_or_default());
            image.set(key, value, variable);
        }
    }
}

/// Sets the certificates and the users. A mounted JAAS file replaces the users for PLAIN.
pub(super) fn security(image: &mut Translation<'_>, has_jaas_file: bool) {
    if !is_in_use(image) {
        return;
    }
    let listeners = image.listeners();
    if listeners.values().any(|protocol| protocol.uses_tls()) {
        certificates(image);
    }
    for (name, protocol) in &listeners {
        let own = secret(image, &format!("KAFKA_TLS_{name}_CLIENT_AUTH"));
        // In Kafka, the general `ssl.client.auth` does not apply to SASL_SSL (KIP-684).
        let is_general =
            *protocol == SecurityProtocol::Ssl && image.get("ssl.client.auth").is_none();
        let general =
            is_general.then(|| secret(image, "KAFKA_TLS_CLIENT_AUTH").unwrap_or("required".into()));
        if let Some(value) = own.or(general) {
            image.set_default(&listener_key(name, "ssl.client.auth"), value, Origin::Image);
        }
    }
    if listeners.values().any(|protocol| protocol.uses_sasl()) {
        let names =
            listeners.iter().filter(|(_, protocol)| protocol.uses_sasl()).map(|(name, _)| name);
        users(image, names, has_jaas_file);
    }
}

fn certificates(image: &mut Translation<'_>) {
    let is_pem =
        secret(image, "KAFKA_TLS_TYPE").is_some_and(|kind| kind.eq_ignore_ascii_case("PEM"));
    let kind = if is_pem { "pem" } else { "jks" };
    if let Some(path) = image.variable("KAFKA_TLS_TRUSTSTORE_FILE") {
        image.set_default("ssl.truststore.location", path, Origin::Image);
    }
    for (key, file) in [
        ("ssl.keystore.location", format!("kafka.keystore.{kind}")),
        ("ssl.truststore.location", format!("kafka.truststore.{kind}")),
        ("ssl.key.location", "kafka.keystore.key".into()),
    ] {
        let dirs = ["/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"];
        let found = dirs.iter().map(|dir| image.path(dir).join(&file)).find(|path| path.exists());
        if let Some(path) = found.filter(|_| is_pem || key != "ssl.key.location") {
            image.set_default(key, path.to_string_lossy(), Origin::Image);
        }
    }
    if let Some(password) = secret(image, "KAFKA_CERTIFICATE_PASSWORD") {
        let keys = ["ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"];
        for key in keys.into_iter().take(if is_pem { 1 } else { keys.len() }) {
            image.set_default(
                key,
                &password,
                Origin::Environment("KAFKA_CERTIFICATE_PASSWORD".into()),
            );
        }
    }
}

fn users<'a>(
    image: &mut Translation<'_>,
    listeners: impl Iterator<Item = &'a ListenerName>,
    has_jaas_file: bool,
) {
    image.set_default(
        "sasl.enabled.mechanisms",
        "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        Origin::Image,
    );
    // If the user's own file or keys name the users, a default user would be a back door.
    let has_own =
        has_jaas_file || image.settings.keys().any(|key| key.ends_with("sasl.jaas.config"));
    let clients = clients(image, has_own);
    let mut stored = clients.clone();
    for name in listeners {
        image.reject_stored_users(name);
        let (own, mut accepted) = if image.controller_listeners().any(|one| one == *name) {
            let mechanism =
                image.get("sasl.mechanism.controller.protocol").unwrap_or("PLAIN").to_owned();
            image.set_default(
                &listener_key(name, "sasl.enabled.mechanisms"),
                mechanism,
                Origin::Image,
            );
            (node_user(image, "CONTROLLER", "controller_user", has_own), Vec::new())
        } else if *name
            == ListenerName::new(image.get("inter.broker.listener.name").unwrap_or("INTERNAL"))
        {
            let own = node_user(image, "INTER_BROKER", "user", has_own);
            let mechanism = image.get("sasl.mechanism.inter.broker.protocol");
            stored.extend(
                own.clone().filter(|_| mechanism.is_some_and(|one| one.starts_with("SCRAM"))),
            );
            (own, clients.clone())
        } else {
            (None, clients.clone())
        };
        accepted.extend(own.clone());
        for mechanism in
            ["plain", "scram-sha-256", "scram-sha-512"].into_iter().filter(|_| !has_jaas_file)
        {
            let key = listener_key(name, &format!("{mechanism}.sasl.jaas.config"));
            image.set_default(&key, jaas_line(own.as_ref(), &accepted), Origin::Image);
        }
    }
    if image.get("sasl.enabled.mechanisms").is_some_and(|all| all.contains("SCRAM")) {
        image.set_default("initial.scram.users", jaas_line(None, &stored), Origin::Image);
    }
}

fn clients(image: &mut Translation<'_>, has_own: bool) -> Vec<User> {
    let names = secret(image, "KAFKA_BROKER_USER").or_else(|| secret(image, "KAFKA_CLIENT_USERS"));
    let passwords =
        secret(image, "KAFKA_BROKER_PASSWORD").or_else(|| secret(image, "KAFKA_CLIENT_PASSWORDS"));
    let Some(passwords) =
        passwords.or_else(|| default_password(image, "KAFKA_CLIENT_PASSWORDS", has_own))
    else {
        return Vec::new();
    };
    let split = |list: &str| -> Vec<String> {
        list.split([',', ';', ' ']).filter(|one| !one.is_empty()).map(str::to_owned).collect()
    };
    let (names, passwords) = (split(names.as_deref().unwrap_or("user")), split(&passwords));
    if names.len() != passwords.len() {
        let why = format!("it has {} passwords for {} users", passwords.len(), names.len());
        let remedy = "Give one password for each user in KAFKA_CLIENT_USERS";
        image.problems.push(Problem::error("KAFKA_CLIENT_PASSWORDS", why, remedy));
    }
    names.into_iter().zip(passwords).collect()
}

/// Returns the user with which nodes log in to each other. `role` is the middle of its variables' names.
fn node_user(
    image: &mut Translation<'_>,
    role: &str,
    default: &str,
    has_own: bool,
) -> Option<User> {
    let variable = format!("KAFKA_{role}_PASSWORD");
    let password =
        secret(image, &variable).or_else(|| default_password(image, &variable, has_own))?;
    Some((secret(image, &format!("KAFKA_{role}_USER")).unwrap_or(default.into()), password))
}

fn default_password(image: &mut Translation<'_>, variable: &str, has_own: bool) -> Option<String> {
    if has_own {
        return None;
    }
    let why = "it is not set, so the published default of Bitnami's image applies";
    image.warn(Problem::error(variable, why, "Set it before anyone else can reach this broker"));
    Some(DEFAULT_PASSWORD.into())
}

fn jaas_line(own: Option<&User>, accepted: &[User]) -> String {
    let own = own
        .into_iter()
        .flat_map(|(name, password)| [("username".into(), name), ("password".into(), password)]);
    let accepted = accepted.iter().map(|(name, password)| (format!("user_{name}"), password));
    let mut line = "LoginModule required".to_owned();
    for (option, value) in own.chain(accepted) {
        let _ = write!(line, " {option}=\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""));
    }
    line + ";"
}
