//! The JAAS file that `-Djava.security.auth.login.config` names.
//!
//! As in Kafka, a listener uses the section `<listener>.KafkaServer`, or else `KafkaServer`. The
//! key `sasl.jaas.config` takes precedence.

use std::collections::BTreeMap;
use std::path::PathBuf;

use client::sasl::Jaas;

use super::{Translation, bitnami, java_options};
use crate::layers::Origin;
use crate::listeners::ListenerName;
use crate::problem::Problem;

const PROPERTY: &str = "java.security.auth.login.config";

/// The files that Bitnami's image uses without that property.
const BITNAMI_FILES: [&str; 2] =
    ["/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf"];

/// The login modules that the broker implements, with their mechanisms.
const MODULES: [(&str, &[&str]); 4] = [
    ("PlainLoginModule", &["plain"]),
    ("ScramLoginModule", &["scram-sha-256", "scram-sha-512"]),
    ("OAuthBearerLoginModule", &["oauthbearer"]),
    ("Krb5LoginModule", &["gssapi"]),
];

/// Sets `sasl.jaas.config` of the listeners from the file. Returns whether there is a file.
pub(super) fn read(translation: &mut Translation<'_>) -> bool {
    let mut listeners = translation.listeners();
    listeners.retain(|_, protocol| protocol.uses_sasl());
    let Some((path, variable)) = find(translation).filter(|_| !listeners.is_empty()) else {
        return false;
    };
    if !BITNAMI_FILES.iter().any(|file| translation.path(file) == path) {
        bitnami::check_foreign_jaas_file(translation, &path);
    }
    let Some(text) = translation.read(&path, variable) else { return true };
    let refuse = |reason: String, remedy| {
        Problem::error(format!("the JAAS file {}", path.display()), reason, remedy)
    };
    let Some(sections) = parse(&text) else {
        let example = "Example: KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ada=\"a password\"; };";
        translation.problems.push(refuse("its syntax is invalid".into(), example));
        return true;
    };
    for name in listeners.keys() {
        reject_stored_users(translation, name);
        let own = sections.get(&format!("{}.KafkaServer", name.as_str().to_ascii_lowercase()));
        for entry in own.or_else(|| sections.get("KafkaServer")).into_iter().flatten() {
            let module = &entry.module;
            let Some((_, mechanisms)) = MODULES.iter().find(|(class, _)| module.ends_with(class))
            else {
                let reason = format!("Sapwood cannot load the Java class {module}");
                translation.problems.push(refuse(reason, "Use one of Kafka's own login modules"));
                continue;
            };
            let line = match expanded(translation, entry) {
                Ok(entry) => entry.to_line(),
                Err(property) => {
                    let reason = format!("the placeholder ${{{property}}} has no value");
                    let remedy = "Add -DNAME=VALUE to KAFKA_OPTS, without quotation marks, or write the value in the file";
                    translation.problems.push(refuse(reason, remedy));
                    continue;
                }
            };
            for mechanism in *mechanisms {
                let key = name.key(&format!("{mechanism}.sasl.jaas.config"));
                translation.set_default(&key, &line, Origin::Environment(variable.into()));
            }
        }
    }
    true
}

/// Keeps stored users from using PLAIN, as in Kafka, even if the file has no entry for PLAIN.
fn reject_stored_users(translation: &mut Translation<'_>, listener: &ListenerName) {
    const KEY: &str = "sasl.plain.stored.users.enable";
    if translation.get(KEY).is_none() {
        translation.set_default(&listener.key(KEY), "false", Origin::Image);
    }
}

/// Replaces the placeholders in the values of an entry. The error is a system property that has no
/// value.
fn expanded<'e>(translation: &Translation<'_>, entry: &'e Jaas) -> Result<Jaas, &'e str> {
    let mut options = BTreeMap::new();
    for (name, value) in &entry.options {
        options.insert(name.clone(), java_options::expand(translation, value)?);
    }
    Ok(Jaas { module: entry.module.clone(), options })
}

/// Returns the file, and the variable that names it.
fn find(translation: &Translation<'_>) -> Option<(PathBuf, &'static str)> {
    let mounted =
        BITNAMI_FILES.iter().map(|path| translation.path(path)).find(|path| path.exists());
    let named = java_options::property(translation, PROPERTY).map(|(path, variable)| {
        (path.trim_matches(['=', '"', '\'']).trim_start_matches("file:"), variable)
    });
    // Older releases of Bitnami's image created their file from variables, and Compose files still
    // name it.
    let named = named.filter(|(path, _)| !BITNAMI_FILES.contains(path));
    let named = named.map(|(path, variable)| (PathBuf::from(path), variable));
    named.or_else(|| Some((mounted.filter(|_| translation.root().is_some())?, "KAFKA_OPTS")))
}

/// Returns the entries of each section. `None` if the syntax is invalid.
fn parse(text: &str) -> Option<BTreeMap<String, Vec<Jaas>>> {
    let mut sections = BTreeMap::new();
    let mut rest = text;
    let mut pending = String::new();
    let mut open: Option<(String, Vec<_>)> = None;
    while let Some(first) = rest.chars().next() {
        let (token, after) = rest.split_at(token_length(rest)?);
        rest = after;
        match (first, &mut open) {
            ('/', _) if token.len() > 1 => pending.push(' '),
            ('{', None) => {
                let name = std::mem::take(&mut pending);
                open = Some((name.trim().trim_matches('"').to_owned(), Vec::new()));
            }
            (';', Some((_, entries))) => {
                let line = std::mem::take(&mut pending).trim().to_owned() + ";";
                add(entries, Jaas::parse(&line).ok()?);
            }
            ('}', Some(_)) if pending.trim().is_empty() => sections.extend(open.take()),
            (';', None) if pending.trim().is_empty() => {}
            ('{' | '}' | ';', _) => return None,
            _ => pending.push_str(token),
        }
    }
    (open.is_none() && pending.trim().is_empty()).then_some(sections)
}

/// Adds an entry to a section. Kafka takes each option from the first entry of its module that has
/// it.
fn add(entries: &mut Vec<Jaas>, entry: Jaas) {
    match entries.iter_mut().find(|earlier| earlier.module == entry.module) {
        Some(earlier) => {
            for (name, value) in entry.options {
                earlier.options.entry(name).or_insert(value);
            }
        }
        None => entries.push(entry),
    }
}

/// Returns the length of the comment, quoted text or single character at the start. `None` if it
/// has no end.
fn token_length(text: &str) -> Option<usize> {
    if text.starts_with("//") {
        Some(text.find('\n').unwrap_or(text.len()))
    } else if let Some(comment) = text.strip_prefix("/*") {
        comment.find("*/").map(|end| end + 4)
    } else if let Some(quoted) = text.strip_prefix('"') {
        let mut is_escaped = false;
        let end = quoted.find(|c| {
            let is_end = c == '"' && !is_escaped;
            is_escaped = c == '\\' && !is_escaped;
            is_end
        });
        end.map(|end| end + 2)
    } else {
        text.chars().next().map(char::len_utf8)
    }
}
