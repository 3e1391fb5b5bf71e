//! The conventions of `bitnami/kafka`, besides its prefix `KAFKA_CFG_`: variables for users and
//! certificates, and some defaults.

use std::collections::BTreeMap;
use std::path::Path;

use client::sasl::Jaas;

use super::Translation;
use super::security_variables::{self, Image};
use crate::environment::{self, BITNAMI_PREFIX, SAPWOOD_PREFIX};
use crate::layers::Origin;
use crate::listeners::{ListenerName, SecurityProtocol};
use crate::problem::Problem;

/// The variables that are neither keys nor about security. Each can also be given in a file, which
/// `<variable>_FILE` names.
const VARIABLES: [&str; 4] = [
    "KAFKA_CLIENT_LISTENER_NAME",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_KRAFT_CLUSTER_ID",
];

/// The directories in which the image looks for stores.
const CERTIFICATES: [&str; 2] = ["/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"];

/// The variables that are other names of keys.
const ALIASES: [(&str, &str); 3] = [
    ("KAFKA_LOGS_DIRS", "log.dirs"),
    ("KAFKA_MAX_MESSAGE_BYTES", "message.max.bytes"),
    ("KAFKA_SEGMENT_BYTES", "log.segment.bytes"),
];

/// The variables that the image passes to a shell or to Kafka's command line, with their
/// replacements.
const COMMANDS: [(&str, &str); 7] = [
    ("KAFKA_NODE_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    ("KAFKA_BROKER_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    ("BROKER_ID_COMMAND", "KAFKA_CFG_NODE_ID"),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS"),
    (
        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND",
        "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
    ),
    ("KAFKA_INITIAL_CONTROLLERS_COMMAND", "KAFKA_INITIAL_CONTROLLERS"),
    ("KAFKA_EXTRA_FLAGS", "a KAFKA_CFG_ variable for each key"),
];

/// The variables that can affect access control, and that only the image also reads from
/// `<variable>_FILE`.
const NOT_FROM_FILES: [&str; 4] =
    ["JAVA_TOOL_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_MOUNTED_CONF_DIR", "KAFKA_OPTS"];

/// The password of each user whose variable is not set.
const DEFAULT_PASSWORD: &str = "bitnami";

/// A user's name and password.
type User = (String, String);

pub(super) fn reads(variable: &str) -> bool {
    VARIABLES.contains(&variable.strip_suffix("_FILE").unwrap_or(variable))
}

/// Returns whether the variables were written for Bitnami's image. A stray `KAFKA_CFG_` variable
/// must not enable its default users.
fn is_in_use(translation: &Translation<'_>) -> bool {
    let by_prefix =
        |key| translation.variable_of(key).is_some_and(|name| name.starts_with(BITNAMI_PREFIX));
    by_prefix("listeners")
        || ["KAFKA_CLIENT_USERS", "KAFKA_CLIENT_USERS_FILE"]
            .iter()
            .any(|name| translation.variable(name).is_some())
}

/// Returns whether a security variable or the certificates of Bitnami's image are present. That
/// image also accepts `KAFKA_LISTENERS`, so they may be meant for it, or be left over from it.
fn has_security_conventions(translation: &Translation<'_>) -> bool {
    let is_bitnamis = |(name, value): &(String, String)| {
        !value.is_empty() && security_variables::image_of(name) == Some(Image::Bitnami)
    };
    // With a mounted `server.properties`, the image does not configure the certificates.
    let uses_certificates =
        translation.root().is_some() && translation.variable_of("listeners").is_some();
    let has_files =
        |dir: &str| translation.path(dir).read_dir().is_ok_and(|mut files| files.next().is_some());
    translation.environment.iter().any(is_bitnamis)
        || uses_certificates && CERTIFICATES.into_iter().any(has_files)
}

/// Returns a default that the other images do not have. Refuses to guess if the variables may have
/// been written for one of them.
fn bitnami_default(
    translation: &mut Translation<'_>,
    variable: &str,
    value: &str,
) -> Option<String> {
    if is_in_use(translation) {
        return Some(value.into());
    }
    let reason =
        "it is not set, and the settings mix conventions of images whose defaults for it differ";
    translation.problems.push(Problem::error(variable, reason, format!("Set {variable}")));
    None
}

/// Returns the value of a variable, or the content of the file that `<variable>_FILE` names.
fn secret(translation: &mut Translation<'_>, variable: &str) -> Option<String> {
    let in_file = format!("{variable}_FILE");
    match translation.variable(&in_file) {
        Some(path) => {
            Some(translation.read(path.as_ref(), &in_file)?.trim_end_matches(['\r', '\n']).into())
        }
        None => translation.variable(variable).map(str::to_owned),
    }
}

/// Applies the variables that are not about security.
pub(super) fn defaults(translation: &mut Translation<'_>) {
    for (variable, replacement) in COMMANDS {
        if translation.variable(variable).is_some() {
            let reason = "Sapwood does not run commands or read flags from variables";
            translation.problems.push(Problem::error(
                variable,
                reason,
                format!("Set {replacement} instead"),
            ));
        }
    }
    for variable in NOT_FROM_FILES {
        let in_file = format!("{variable}_FILE");
        if translation.variable(&in_file).is_some() {
            let reason = "Sapwood does not read this variable from a file";
            translation.problems.push(Problem::error(
                in_file,
                reason,
                format!("Set {variable} instead"),
            ));
        }
    }
    if let Some(controllers) = secret(translation, "KAFKA_INITIAL_CONTROLLERS") {
        // The nodes tell each other their directory ids when they form the cluster.
        let voters =
            controllers.split(',').map(|one| one.rsplit_once(':').map_or(one, |(voter, _)| voter));
        let origin = Origin::Environment("KAFKA_INITIAL_CONTROLLERS".into());
        translation.set_default(
            "controller.quorum.voters",
            voters.collect::<Vec<_>>().join(","),
            origin,
        );
    }
    let in_files =
        translation.environment.iter().filter_map(|(name, _)| name.strip_suffix("_FILE"));
    for variable in in_files.filter(|name| name.starts_with(BITNAMI_PREFIX)) {
        let key = environment::key(variable, "")
            .filter(|key| !matches!(super::classify(key), super::KeyKind::Unknown));
        if let Some((key, value)) = key.and_then(|key| Some((key, secret(translation, variable)?)))
        {
            translation.settings.remove(&format!("{key}.file"));
            translation.set(&key, value, variable);
        }
    }
    for (variable, key) in ALIASES {
        if let Some(value) = translation.variable(variable).filter(|_| is_in_use(translation)) {
            translation.settings.remove(&environment::key(variable, value).unwrap_or_default());
            translation.set(key, value, variable);
        }
    }
}

/// Refuses a JAAS file other than `kafka_jaas.conf` beside variables with users. The image would
/// ignore the users of the file.
pub(super) fn check_foreign_jaas_file(translation: &mut Translation<'_>, file: &Path) {
    let variables =
        ["KAFKA_CLIENT_PASSWORDS", "KAFKA_CLIENT_PASSWORDS_FILE", "KAFKA_BROKER_PASSWORD"];
    let variable = variables.into_iter().find(|name| translation.variable(name).is_some());
    if let Some(variable) = variable.filter(|_| is_in_use(translation)) {
        translation.problems.push(Problem::error(
            format!("the JAAS file {}", file.display()),
            format!("Bitnami's image takes the users from {variable} instead"),
            "Remove one of them, or mount the file as /bitnami/kafka/config/kafka_jaas.conf",
        ));
    }
}

/// Sets the certificates and the users. A mounted JAAS file replaces the users for PLAIN.
pub(super) fn security(translation: &mut Translation<'_>, has_jaas_file: bool) {
    if !is_in_use(translation) && !has_security_conventions(translation) {
        return;
    }
    let listeners = translation.listeners();
    if listeners.values().any(|protocol| protocol.uses_tls()) {
        certificates(translation);
        check_listener_variables(translation);
        client_auth(translation, &listeners);
    }
    if listeners.values().any(|protocol| protocol.uses_sasl()) {
        let names =
            listeners.iter().filter(|(_, protocol)| protocol.uses_sasl()).map(|(name, _)| name);
        users(translation, names, has_jaas_file);
    }
}

/// Sets `ssl.client.auth` of the listeners.
fn client_auth(
    translation: &mut Translation<'_>,
    listeners: &BTreeMap<ListenerName, SecurityProtocol>,
) {
    const KEY: &str = "ssl.client.auth";
    const VARIABLE: &str = "KAFKA_TLS_CLIENT_AUTH";
    // The general key does not apply to SASL_SSL (KIP-684).
    let has_ssl = listeners.values().any(|protocol| *protocol == SecurityProtocol::Ssl);
    let general = secret(translation, VARIABLE);
    if let Some(value) = general.as_deref().filter(|_| has_ssl) {
        set_unless_contradicted(translation, KEY, value, VARIABLE);
    }
    // With an SSL listener, the key itself causes a warning.
    let is_ignored = !has_ssl && general.is_some_and(|value| !matches!(value.trim(), "" | "none"));
    for (name, protocol) in listeners {
        let key = name.key(KEY);
        let variable = format!("KAFKA_TLS_{name}_CLIENT_AUTH");
        if let Some(value) = secret(translation, &variable) {
            set_unless_contradicted(translation, &key, &value, &variable);
        }
        if is_ignored && protocol.uses_tls() && translation.get(&key).is_none() {
            let reason =
                format!("it does not apply to the SASL_SSL listener {name}, as in Bitnami's image");
            translation.warn(Problem::error(
                VARIABLE,
                reason,
                format!("Set {variable} to required or none"),
            ));
        }
        let lacks_client_auth =
            *protocol == SecurityProtocol::Ssl && translation.get_for(name, KEY).is_none();
        if lacks_client_auth && let Some(value) = bitnami_default(translation, VARIABLE, "required")
        {
            translation.set_default(&key, value, Origin::Image);
        }
    }
}

/// Sets a key, unless it is set. Refuses another value from a variable that only the other images
/// obey.
fn set_unless_contradicted(
    translation: &mut Translation<'_>,
    key: &str,
    value: &str,
    variable: &str,
) {
    let is_foreign =
        |name: &&str| !name.starts_with(BITNAMI_PREFIX) && !name.starts_with(SAPWOOD_PREFIX);
    let other = translation.variable_of(key).filter(is_foreign);
    if let Some(other) = other.filter(|_| translation.get(key) != Some(value.trim())) {
        let reason = format!("{other} and {variable} give it different values");
        translation.problems.push(Problem::error(key, reason, "Remove one of them"));
    }
    translation.set_default(key, value, Origin::Environment(variable.into()));
}

/// Refuses `KAFKA_TLS_<listener>_CLIENT_AUTH` for an unknown listener, because the intended
/// listener would not ask for certificates.
fn check_listener_variables(translation: &mut Translation<'_>) {
    let listeners = translation.listeners();
    // Nodes with different roles often share their variables, so a listener in the map may belong
    // to another node.
    let map = translation.get("listener.security.protocol.map").unwrap_or_default();
    let mapped = map.split(',').filter_map(|pair| pair.split_once(':'));
    let known: Vec<ListenerName> =
        mapped.map(|(name, _)| ListenerName::new(name)).chain(listeners.into_keys()).collect();
    for (variable, _) in translation.environment.iter().filter(|(_, value)| !value.is_empty()) {
        let rest = variable.trim_end_matches("_FILE").strip_prefix("KAFKA_TLS_");
        let Some(name) = rest.and_then(|rest| rest.strip_suffix("_CLIENT_AUTH")) else { continue };
        if !known.iter().any(|one| one.as_str() == name) {
            let reason = format!("there is no listener {name}");
            let remedy = "Use the name of a listener, in upper case";
            translation.problems.push(Problem::error(variable, reason, remedy));
        }
    }
}

fn certificates(translation: &mut Translation<'_>) {
    let format = secret(translation, "KAFKA_TLS_TYPE").unwrap_or("JKS".into());
    let is_pem = format.eq_ignore_ascii_case("PEM");
    if !is_pem && !format.eq_ignore_ascii_case("JKS") {
        let reason = "Bitnami's image has no such format";
        let what = format!("KAFKA_TLS_TYPE={format}");
        translation.problems.push(Problem::error(what, reason, "Set it to JKS or PEM"));
    }
    let kind = if is_pem { "pem" } else { "jks" };
    if let Some(path) = secret(translation, "KAFKA_TLS_TRUSTSTORE_FILE") {
        translation.set_default("ssl.truststore.location", path, Origin::Image);
    }
    for (key, file) in [
        ("ssl.keystore.location", format!("kafka.keystore.{kind}")),
        ("ssl.truststore.location", format!("kafka.truststore.{kind}")),
        ("ssl.key.location", "kafka.keystore.key".into()),
    ] {
        let found = CERTIFICATES
            .iter()
            .map(|dir| translation.path(dir).join(&file))
            .find(|path| path.exists());
        if let Some(path) = found.filter(|_| is_pem || key != "ssl.key.location") {
            translation.set_default(key, path.to_string_lossy(), Origin::Image);
        }
    }
    if let Some(password) = secret(translation, "KAFKA_CERTIFICATE_PASSWORD") {
        let keys = ["ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"];
        for key in keys.into_iter().take(if is_pem { 1 } else { keys.len() }) {
            translation.set_default(
                key,
                &password,
                Origin::Environment("KAFKA_CERTIFICATE_PASSWORD".into()),
            );
        }
    }
}

fn users<'a>(
    translation: &mut Translation<'_>,
    listeners: impl Iterator<Item = &'a ListenerName>,
    has_jaas_file: bool,
) {
    translation.set_default(
        "sasl.enabled.mechanisms",
        "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        Origin::Image,
    );
    // If the user's own file or keys name the users, a default user would be a back door.
    let has_configured_users =
        has_jaas_file || translation.settings.keys().any(|key| key.ends_with("sasl.jaas.config"));
    let clients = clients(translation, has_configured_users);
    let mut stored = clients.clone();
    for name in listeners {
        let (own, mut accepted) = if translation.controller_listeners().any(|one| one == *name) {
            let mechanism =
                translation.get("sasl.mechanism.controller.protocol").unwrap_or("PLAIN").to_owned();
            translation.set_default(&name.key("sasl.enabled.mechanisms"), mechanism, Origin::Image);
            (
                node_user(translation, "CONTROLLER", "controller_user", has_configured_users),
                Vec::new(),
            )
        } else if *name
            == ListenerName::new(
                translation.get("inter.broker.listener.name").unwrap_or("INTERNAL"),
            )
        {
            let own = node_user(translation, "INTER_BROKER", "user", has_configured_users);
            let mechanism = translation.get("sasl.mechanism.inter.broker.protocol");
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
            let key = name.key(&format!("{mechanism}.sasl.jaas.config"));
            translation.set_default(&key, jaas_line(own.as_ref(), &accepted), Origin::Image);
        }
    }
    if translation.get("sasl.enabled.mechanisms").is_some_and(|all| all.contains("SCRAM")) {
        translation.set_default("initial.scram.users", jaas_line(None, &stored), Origin::Image);
    }
}

fn clients(translation: &mut Translation<'_>, has_configured_users: bool) -> Vec<User> {
    let names = secret(translation, "KAFKA_BROKER_USER")
        .or_else(|| secret(translation, "KAFKA_CLIENT_USERS"));
    let passwords = secret(translation, "KAFKA_BROKER_PASSWORD")
        .or_else(|| secret(translation, "KAFKA_CLIENT_PASSWORDS"));
    let Some(passwords) = passwords
        .or_else(|| default_password(translation, "KAFKA_CLIENT_PASSWORDS", has_configured_users))
    else {
        return Vec::new();
    };
    let split = |list: &str| -> Vec<String> {
        list.split([',', ';', ' ']).filter(|one| !one.is_empty()).map(str::to_owned).collect()
    };
    let names = split(names.as_deref().unwrap_or("user"));
    let passwords = split(&passwords);
    if names.len() != passwords.len() {
        let reason = format!("it has {} passwords for {} users", passwords.len(), names.len());
        let remedy = "Give one password for each user in KAFKA_CLIENT_USERS";
        translation.problems.push(Problem::error("KAFKA_CLIENT_PASSWORDS", reason, remedy));
    }
    names.into_iter().zip(passwords).collect()
}

/// Returns the user with which nodes log in to each other. `role` is the middle of its variables'
/// names.
fn node_user(
    translation: &mut Translation<'_>,
    role: &str,
    default: &str,
    has_configured_users: bool,
) -> Option<User> {
    let variable = format!("KAFKA_{role}_PASSWORD");
    let password = secret(translation, &variable)
        .or_else(|| default_password(translation, &variable, has_configured_users))?;
    Some((secret(translation, &format!("KAFKA_{role}_USER")).unwrap_or(default.into()), password))
}

fn default_password(
    translation: &mut Translation<'_>,
    variable: &str,
    has_configured_users: bool,
) -> Option<String> {
    if has_configured_users {
        return None;
    }
    let password = bitnami_default(translation, variable, DEFAULT_PASSWORD)?;
    let reason = "it is not set, so the published default of Bitnami's image applies";
    translation.warn(Problem::error(
        variable,
        reason,
        "Set it before anyone else can reach this broker",
    ));
    Some(password)
}

fn jaas_line(own: Option<&User>, accepted: &[User]) -> String {
    let own = own
        .into_iter()
        .flat_map(|(name, password)| [("username".into(), name), ("password".into(), password)]);
    let accepted = accepted.iter().map(|(name, password)| (format!("user_{name}"), password));
    let options = own.chain(accepted).map(|(option, value)| (option, value.clone())).collect();
    Jaas { module: "PlainLoginModule".into(), options }.to_line()
}
