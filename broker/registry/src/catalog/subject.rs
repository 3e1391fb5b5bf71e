//! The names of subjects and contexts.
//!
//! A subject in a context begins with the context's prefix, as in `:.staging:orders-value`. The
//! prefix stands for the context everywhere in this crate. The default context's prefix is empty.

/// The prefix of the context whose settings apply to all contexts.
pub(crate) const GLOBAL_CONTEXT: &str = ":.__GLOBAL:";

/// The name of the hidden subject that holds a context's placeholder.
pub(crate) const PLACEHOLDER: &str = "__sapwood_last_id";

/// Returns the prefix of a subject's context, and the rest of its name.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    subject.split_at(end.map_or(0, |end| end + ":.:".len()))
}

/// Returns the full name of a subject. It lies in `context`, unless it names its own.
pub(crate) fn qualify(context: &str, subject: &str) -> String {
    if !subject.starts_with(":.") {
        return format!("{context}{subject}");
    }
    let subject = subject.trim_start_matches(":.:");
    match subject.strip_prefix(":.") {
        Some(name) if !name.contains(':') => prefix_of(name),
        _ => subject.to_owned(),
    }
}

/// Returns the prefix of a context that is spelled `staging`, `.staging` or `:.staging:`.
pub(crate) fn prefix_of(context: &str) -> String {
    let name = context.trim_matches(':');
    match name.strip_prefix('.').unwrap_or(name) {
        "" => String::new(),
        name => format!(":.{name}:"),
    }
}

/// Returns the name of a context in the API, such as `.staging`.
pub(crate) fn context_name(prefix: &str) -> &str {
    if prefix.is_empty() { "." } else { prefix.trim_matches(':') }
}
