//! Inputs that the broker refuses, because it could not give them the effect that they have in
//! Kafka.

use super::{Translation, java_options, mounted_files};
use crate::classify::{KeyKind, classify};
use crate::environment::{BITNAMI_PREFIX, KAFKA_PREFIX};
use crate::layers::{Origin, StaticValue};
use crate::problem::Problem;

/// Parts of the keys that decide who may do what.
const ACCESS_KEYS: [&str; 5] = ["allow.everyone", "authorizer.", "sasl.", "ssl.", "super.users"];

/// Parts of the keys for listeners, cluster membership and the data directories.
const CLUSTER_KEYS: [&str; 6] =
    ["listener", "controller.quorum", "node.id", "process.roles", "log.dir", "security."];

/// Options that make the JVM reject revoked certificates.
const REVOCATION_OPTIONS: [&str; 2] = ["checkRevocation=true", "enableCRLDP=true"];

/// System properties that restrict TLS, with the keys that replace them.
const TLS_PROPERTIES: [(&str, &str); 3] = [
    ("javax.net.ssl.trustStore", "ssl.truststore.location"),
    ("jdk.tls.server.cipherSuites", "ssl.cipher.suites"),
    ("jdk.tls.server.protocols", "ssl.enabled.protocols"),
];

/// The prefixes of the system properties that can restrict TLS.
const TLS_PREFIXES: [&str; 5] =
    ["java.security.", "jdk.certpath.", "jdk.disabled.", "jdk.security.", "jdk.tls."];

/// The prefixes of those among them that do not decide which clients complete a handshake.
const HARMLESS_PREFIXES: [&str; 11] = [
    "java.security.auth.",
    "java.security.debug",
    "java.security.egd",
    "java.security.krb5.",
    "java.security.manager",
    "java.security.policy",
    "jdk.tls.acknowledgeCloseNotify",
    "jdk.tls.client.",
    "jdk.tls.server.enableSessionTicketExtension",
    // Sapwood has neither finite-field Diffie-Hellman nor renegotiation.
    "jdk.tls.ephemeralDHKeySize",
    "jdk.tls.rejectClientInitiatedRenegotiation",
];

/// Refuses a variable that replaces an important setting, if Kafka might ignore that variable.
/// Bitnami's image and `kafka-server-start.sh` (`is_kafkas_script`) prefer the file.
pub(crate) fn conflict(
    key: &str,
    old: &StaticValue,
    new: &StaticValue,
    is_kafkas_script: bool,
) -> Option<Problem> {
    let is_among = |parts: &[&str]| parts.iter().any(|part| key.contains(part));
    let is_ambiguous = match &old.origin {
        Origin::File(path, _) => {
            (is_kafkas_script || path.iter().any(|part| part == "bitnami"))
                && (is_among(&ACCESS_KEYS) || is_among(&CLUSTER_KEYS))
        }
        _ => is_among(&ACCESS_KEYS),
    };
    let is_kafkas =
        matches!(&new.origin, Origin::Environment(name) if name.starts_with(KAFKA_PREFIX));
    (is_ambiguous && is_kafkas && old.text.trim() != new.text.trim()).then(|| {
        let reason = format!("{} and {} give it different values", old.origin, new.origin);
        Problem::error(key, reason, "Remove one of them")
    })
}

/// Refuses a variable such as `KAFKA_SSL_CLIENT_AUTH` beside `KAFKA_CFG_LISTENERS`. Only Bitnami's
/// image understands the latter, and it ignores the former.
pub(super) fn check_ignored_by_bitnami(translation: &mut Translation<'_>) {
    // The image accepts this key with either prefix.
    const ALIAS: &str = "ssl.endpoint.identification.algorithm";
    let is_secured =
        translation.get("authorizer.class.name").is_some_and(|class| !class.is_empty())
            || translation
                .listeners()
                .values()
                .any(|protocol| protocol.uses_tls() || protocol.uses_sasl());
    if !is_secured || translation.variable("KAFKA_CFG_LISTENERS").is_none() {
        return;
    }
    let is_for_access = |key: &&String| {
        *key != ALIAS
            && ACCESS_KEYS.iter().any(|part| key.contains(part))
            && matches!(classify(key), KeyKind::Broker(_) | KeyKind::Listener(_))
    };
    let ignored = |key: &String| {
        let variable =
            translation.variable_of(key).filter(|name| !name.starts_with(BITNAMI_PREFIX))?;
        let own = format!("{BITNAMI_PREFIX}{}", variable.strip_prefix(KAFKA_PREFIX)?);
        let reason = "Bitnami's image ignores it, and would admit other clients";
        let remedy = format!("Remove it, or rename it to {own}");
        translation.variable(&own).is_none().then(|| Problem::error(variable, reason, remedy))
    };
    let problems: Vec<Problem> =
        translation.settings.keys().filter(is_for_access).filter_map(ignored).collect();
    translation.problems.extend(problems);
}

/// Refuses a mounted configuration file that the broker would not read.
pub(super) fn check_mounted_files(translation: &mut Translation<'_>) {
    const MOVED: &str = "KAFKA_MOUNTED_CONF_DIR";
    if translation.variable(MOVED).is_some_and(|dir| !dir.ends_with("/bitnami/kafka/config")) {
        let remedy = "Remove it, and mount the files in /bitnami/kafka/config";
        translation.problems.push(Problem::error(
            MOVED,
            "Sapwood does not read that directory",
            remedy,
        ));
    }
    let mut files = translation.root().into_iter().flat_map(mounted_files);
    let Some(first) = files.next() else { return };
    for other in files.filter(|other| std::fs::read(other).ok() != std::fs::read(&first).ok()) {
        let what = format!("{} and {} differ", first.display(), other.display());
        let reason = "the broker reads only one configuration file";
        translation.problems.push(Problem::error(what, reason, "Mount only one of them"));
    }
}

/// Refuses options for the JVM without which the broker would admit more clients.
pub(super) fn check_java_options(translation: &mut Translation<'_>) {
    for variable in java_options::VARIABLES {
        let options = translation.variable(variable).unwrap_or_default();
        for option in REVOCATION_OPTIONS.iter().filter(|option| options.contains(**option)) {
            translation.problems.push(Problem::error(
                format!("{option} in {variable}"),
                "Sapwood does not check whether a certificate is revoked",
                "Remove the option, and deny revoked principals with ACLs",
            ));
        }
    }
    check_option_files(translation);
    check_tls_properties(translation);
}

/// Refuses a file of further options beside a secured listener, because it could hold any of them.
fn check_option_files(translation: &mut Translation<'_>) {
    if !translation.listeners().values().any(|protocol| protocol.uses_tls() || protocol.uses_sasl())
    {
        return;
    }
    for (option, variable) in java_options::names(translation) {
        if option.starts_with('@') || option == "-XX:VMOptionsFile" {
            let reason = "Sapwood does not read that file, whose options may affect authentication";
            let remedy = format!("Write its options in {variable} instead");
            translation.problems.push(Problem::error(
                format!("{option} in {variable}"),
                reason,
                remedy,
            ));
        }
    }
}

fn check_tls_properties(translation: &mut Translation<'_>) {
    let mut listeners = translation.listeners();
    listeners.retain(|_, protocol| protocol.uses_tls());
    if listeners.is_empty() {
        return;
    }
    for (option, variable) in java_options::names(translation) {
        let Some(property) = option.strip_prefix("-D") else { continue };
        let is_among =
            |prefixes: &[&str]| prefixes.iter().any(|prefix| property.starts_with(prefix));
        let remedy = match TLS_PROPERTIES.iter().find(|(name, _)| *name == property) {
            Some((_, key))
                if listeners.keys().any(|name| translation.get_for(name, key).is_none()) =>
            {
                format!("Set {key} instead")
            }
            None if is_among(&TLS_PREFIXES) && !is_among(&HARMLESS_PREFIXES) => {
                "Remove it, and restrict TLS with ssl.enabled.protocols and ssl.cipher.suites"
                    .into()
            }
            _ => continue,
        };
        let reason = "Sapwood has no JVM, so its TLS listeners would ignore this option";
        translation.problems.push(Problem::error(
            format!("{option} in {variable}"),
            reason,
            remedy,
        ));
    }
}
