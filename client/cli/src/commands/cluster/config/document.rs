//! The file format of `export` and `import`.
//!
//! It is a list like the output of other commands. Each entry has a `key`, a `value`, and the `broker` that it applies
//! to, which is `all` or a number. YAML and JSON are accepted, since JSON is valid YAML. In a file for `import`,
//! `broker` defaults to `all`, and a `value` of null unsets the key.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use client::admin::{Admin, ConfigEntry, Resource};
use client::cluster::TopicSelection;
use protocol::ids::NodeId;
use serde::Deserialize;
use serde_json::Value;

use crate::commands::configs;
use crate::failure::Failure;
use crate::output::Cell;
use crate::yaml;

/// The maximum size of a file.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// The number up to which floating point represents every whole number: 2⁵³.
pub(crate) const EXACT_MAX: f64 = (1u64 << 53) as f64;

/// The broker that a setting applies to; `None` for all brokers, which sorts first.
pub(crate) type Scope = Option<NodeId>;

/// The settings of each scope, by key. `None` unsets a key.
pub(super) type Document = BTreeMap<Scope, BTreeMap<String, Option<String>>>;

/// An entry in a file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    key: String,
    value: Value,
    broker: Option<Value>,
}

/// Formats a scope as `all` or a number.
pub(super) fn cell(scope: Scope) -> Cell {
    scope.map_or("all".into(), Cell::from)
}

/// Reads a file.
pub(super) fn read(path: &Path) -> Result<Document, Failure> {
    parse(&text(path)?).map_err(|why| {
        Failure::usage(format!("{} is not a list of settings", path.display()))
            .because(why)
            .advise("`sapwood cluster config export` creates a valid file")
    })
}

/// Returns the text of a file.
pub(crate) fn text(path: &Path) -> Result<String, Failure> {
    let (doing, mut text) = (format!("read {}", path.display()), String::new());
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text));
    if read.map_err(|error| Failure::other(&doing, &error))? as u64 > FILE_BYTES_MAX {
        let why = format!("it is larger than {FILE_BYTES_MAX} bytes");
        return Err(Failure::failed(format!("cannot {doing}")).because(why));
    }
    Ok(text)
}

fn parse(text: &str) -> Result<Document, String> {
    let Value::Array(entries) = yaml::read(text)? else {
        return Err("expected a list".into());
    };
    let mut document = Document::new();
    for (at, entry) in entries.into_iter().enumerate() {
        let entry: Entry =
            serde_json::from_value(entry).map_err(|error| format!("entry {}: {error}", at + 1))?;
        let scope = scope(entry.broker.as_ref())?;
        let value = value(&entry.key, &entry.value)?;
        let of = document.entry(scope).or_default();
        if of.insert(entry.key.clone(), value).is_some() {
            return Err(format!("duplicate key \"{}\" for the same broker", entry.key));
        }
    }
    Ok(document)
}

fn scope(broker: Option<&Value>) -> Result<Scope, String> {
    let number = |value: &Value| i32::try_from(value.as_i64()?).ok().filter(|id| *id >= 0);
    match broker {
        None => Ok(None),
        Some(Value::String(all)) if all == "all" => Ok(None),
        Some(other) => number(other)
            .map(|id| Some(NodeId(id)))
            .ok_or_else(|| format!("invalid broker {other}: expected all or a number")),
    }
}

/// Returns the text of a setting's value, or `None` for null.
pub(crate) fn value(key: &str, value: &Value) -> Result<Option<String>, String> {
    match value {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text.clone())),
        Value::Bool(_) | Value::Number(_) => {
            // Templates such as Helm's write 604800000 as 6.048e+08.
            let whole =
                value.as_f64().filter(|number| number.fract() == 0.0 && number.abs() < EXACT_MAX);
            Ok(Some(whole.map_or_else(|| value.to_string(), |number| number.to_string())))
        }
        Value::Array(_) | Value::Object(_) => {
            Err(format!("the value of \"{key}\" must be a string or a number"))
        }
    }
}

/// Returns the settings that have been set for a scope. Secrets have no value.
pub(super) async fn own(admin: &Admin, scope: Scope) -> Result<Vec<ConfigEntry>, Failure> {
    let resource = Resource::Broker(scope);
    let mut all = configs::of(admin, resource.clone()).await?;
    all.retain(|config| configs::is_set_on(&resource, config));
    Ok(all)
}

/// Returns the scopes: the one for all brokers, and one for each live broker.
pub(super) async fn scopes(admin: &Admin) -> Result<Vec<Scope>, Failure> {
    let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
    Ok(std::iter::once(None).chain(view.brokers.keys().copied().map(Some)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yaml_and_json_are_read_and_invalid_documents_rejected() {
        let yaml = "- key: a\n  value: 1\n  broker: all\n- {key: b, value: null}\n- {key: a, value: x, broker: 2}\n";
        let json = r#"[{"key": "a", "value": "1"}, {"key": "b", "value": null},
            {"key": "a", "value": "x", "broker": 2}]"#;
        let all = BTreeMap::from([("a".into(), Some("1".into())), ("b".into(), None)]);
        let one = BTreeMap::from([("a".into(), Some("x".into()))]);
        let expected = Document::from([(None, all), (Some(NodeId(2)), one)]);
        assert_eq!(parse(yaml).as_ref(), Ok(&expected));
        assert_eq!(parse(json).as_ref(), Ok(&expected));
        for wrong in [
            "a: 1",
            "- a",
            "- {key: a}",
            "- {key: a, value: [1]}",
            "- {key: a, value: 1, broker: some}",
            "- {key: a, value: 1, broker: -1}",
            "- {key: a, value: 1, broekr: 1}",
            "[{key: a, value: 1}, {key: a, value: 2, broker: all}]",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
