//! The options for the JVM, of which system properties (`-Dname=value`) can affect access control.

use super::Translation;

/// The variables with options for the JVM. If several set a property, the first one counts.
pub(super) const VARIABLES: [&str; 10] = [
    "_JAVA_OPTIONS",
    "EXTRA_ARGS",
    "KAFKA_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_HEAP_OPTS",
    "JDK_JAVA_OPTIONS",
    "JAVA_TOOL_OPTIONS",
];

/// Returns the value of a system property, and the variable that sets it.
pub(super) fn property<'a>(
    translation: &Translation<'a>,
    name: &str,
) -> Option<(&'a str, &'static str)> {
    VARIABLES.into_iter().find_map(|variable| {
        let value = translation.variable(variable)?.split_whitespace().rev().find_map(|word| {
            let option = word.trim_start_matches(['"', '\'']);
            option.strip_prefix("-D")?.strip_prefix(name)?.strip_prefix('=')
        })?;
        Some((value, variable))
    })
}

/// Returns each option without its value, and the variable that has it.
pub(super) fn names<'a>(translation: &Translation<'a>) -> Vec<(&'a str, &'static str)> {
    let mut names = Vec::new();
    for variable in VARIABLES {
        for word in translation.variable(variable).unwrap_or_default().split_whitespace() {
            let name = word.split_once('=').map_or(word, |(name, _)| name);
            names.push((name.trim_matches(['"', '\'']), variable));
        }
    }
    names
}

/// Replaces each `${name}` with that system property, as Java does in a JAAS file. The error is a
/// name that has no value.
pub(super) fn expand<'t>(translation: &Translation<'_>, text: &'t str) -> Result<String, &'t str> {
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        let Some((name, after)) = after.split_once('}') else { break };
        // Java removes quotation marks in some variables and keeps them in others, so they are
        // ambiguous.
        let is_plain = |value: &&str| !value.is_empty() && !value.contains(['"', '\'']);
        let value = match name {
            "/" => Some("/"),
            _ => property(translation, name).map(|(value, _)| value).filter(is_plain),
        };
        expanded.push_str(before);
        expanded.push_str(value.ok_or(name)?);
        rest = after;
    }
    Ok(expanded + rest)
}
