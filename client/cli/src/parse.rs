//! Parsers for `clap` arguments.

/// Parses `KEY=VALUE`.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().into(), value.trim().into()))
        }
        _ => Err("use the form KEY=VALUE".into()),
    }
}

/// Parses `KEY=VALUE` for a setting of a topic or a broker. The value may have a unit.
pub fn setting(text: &str) -> Result<(String, String), String> {
    key_value(text).map(|(key, value)| (key.clone(), client::quantity::without_unit(&key, &value)))
}

/// Parses a record header, `NAME=VALUE` or `NAME:VALUE`, and keeps all whitespace.
pub(crate) fn header(text: &str) -> Result<(String, String), String> {
    match text.split_once(['=', ':']) {
        Some((name, value)) if !name.is_empty() => Ok((name.into(), value.into())),
        _ => Err("use the form NAME=VALUE".into()),
    }
}
