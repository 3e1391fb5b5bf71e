//! The subset of YAML that corresponds to JSON: documents are converted from and to [`Value`]s.
//!
//! Reading uses a library. Writing is simple enough to do here: strings are written without quotes
//! only if every version of YAML reads them as strings. All others are written as in JSON, which is
//! valid YAML.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::{Number, Value};
use yaml_rust2::parser::Parser;
use yaml_rust2::{Event, Yaml, YamlLoader};

/// The maximum depth of a document, which is that of serde_json. Deeper ones could overflow the
/// stack.
const DEPTH_MAX: usize = 128;
/// The maximum size of all copies that aliases make, in bytes.
const ALIASED_BYTES_MAX: usize = 256 << 20;

/// Reads a document in YAML or JSON.
///
/// # Errors
/// Returns the reason why the document is invalid.
pub fn read(text: &str) -> Result<Value, String> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    check_size(text)?;
    let loaded = YamlLoader::load_from_str(text);
    // The YAML parser does not read all of JSON, but only it notices a duplicate key.
    let has_duplicate = loaded.as_ref().is_err_and(|error| error.info().contains("duplicated key"));
    if let (Ok(json), false) = (serde_json::from_str(text), has_duplicate) {
        return Ok(json);
    }
    let mut documents = loaded.map_err(|error| error.to_string())?;
    match (documents.pop(), documents.is_empty()) {
        (None, _) => Ok(Value::Null),
        (Some(document), true) => value(document),
        (Some(_), false) => Err("there is more than one document".into()),
    }
}

/// Rejects a document that is nested too deeply, or whose aliases would fill the memory. Syntax
/// errors are left to the loader.
fn check_size(text: &str) -> Result<(), String> {
    let mut parser = Parser::new_from_str(text);
    // Each open collection has its anchor, and the size of the document where it began.
    let mut open = Vec::new();
    let mut anchors = BTreeMap::new();
    let mut size = 0;
    let mut aliased = 0;
    while let Ok((event, at)) = parser.next_token() {
        let start = size;
        size += size_of::<Yaml>();
        match event {
            Event::StreamEnd => break,
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                open.push((anchor, start))
            }
            Event::SequenceEnd | Event::MappingEnd => {
                anchors.extend(open.pop().map(|(anchor, start)| (anchor, size - start)));
            }
            Event::Scalar(text, _, anchor, _) => {
                size += text.len();
                anchors.insert(anchor, size - start);
            }
            Event::Alias(anchor) => {
                let copy = anchors.get(&anchor).copied().unwrap_or(0);
                size += copy;
                aliased += copy;
            }
            _ => {}
        }
        if open.len() > DEPTH_MAX {
            return Err(format!(
                "line {}: it is nested more than {DEPTH_MAX} levels deep",
                at.line()
            ));
        }
        if aliased > ALIASED_BYTES_MAX {
            return Err(format!(
                "line {}: aliases expand to more than {ALIASED_BYTES_MAX} bytes",
                at.line()
            ));
        }
    }
    Ok(())
}

fn value(yaml: Yaml) -> Result<Value, String> {
    Ok(match yaml {
        Yaml::Null => Value::Null,
        Yaml::Boolean(is_true) => is_true.into(),
        Yaml::Integer(number) => number.into(),
        Yaml::Real(text) => number(&text).map_or_else(|| text.into(), Value::Number),
        Yaml::String(text) => text.into(),
        Yaml::Array(items) => Value::Array(items.into_iter().map(value).collect::<Result<_, _>>()?),
        Yaml::Hash(fields) => {
            let field = |(name, given)| Ok((key(name)?, value(given)?));
            Value::Object(fields.into_iter().map(field).collect::<Result<_, String>>()?)
        }
        Yaml::Alias(_) | Yaml::BadValue => {
            return Err("a value does not match its type".into());
        }
    })
}

/// Parses a number that is not an `i64`. Returns `None` for values that JSON cannot represent, such
/// as infinity.
fn number(text: &str) -> Option<Number> {
    let integer = text.parse::<u64>().ok().map(Number::from);
    integer.or_else(|| Number::from_f64(text.parse().ok()?))
}

fn key(yaml: Yaml) -> Result<String, String> {
    match value(yaml)? {
        Value::String(name) => Ok(name),
        Value::Array(_) | Value::Object(_) => Err("a key is a list or a map".into()),
        other => Ok(other.to_string()),
    }
}

/// Writes a document, including the final line break.
pub fn write(value: &Value) -> String {
    let mut out = String::new();
    node(&mut out, value, 0);
    out.push('\n');
    out
}

/// Writes a value at the current position. Further lines are indented by `indent`.
fn node(out: &mut String, value: &Value, indent: usize) {
    match value {
        Value::Array(items) if !items.is_empty() => {
            for (at, item) in items.iter().enumerate() {
                if at > 0 {
                    begin_line(out, indent);
                }
                out.push_str("- ");
                node(out, item, indent + 2);
            }
        }
        Value::Object(fields) if !fields.is_empty() => {
            for (at, (name, value)) in fields.iter().enumerate() {
                if at > 0 {
                    begin_line(out, indent);
                }
                text(out, name);
                out.push(':');
                if has_lines(value) {
                    begin_line(out, indent + 2);
                } else {
                    out.push(' ');
                }
                node(out, value, indent + 2);
            }
        }
        Value::String(string) => text(out, string),
        as_in_json => write!(out, "{as_in_json}").expect("writing to a string cannot fail"),
    }
}

fn begin_line(out: &mut String, indent: usize) {
    out.push('\n');
    out.extend(std::iter::repeat_n(' ', indent));
}

fn has_lines(value: &Value) -> bool {
    match value {
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => false,
    }
}

fn text(out: &mut String, text: &str) {
    if is_plain(text) {
        out.push_str(text);
    } else {
        write!(out, "{}", Value::from(text)).expect("writing to a string cannot fail");
    }
}

/// Returns whether every version of YAML reads this text as a string, even if it is not quoted.
fn is_plain(text: &str) -> bool {
    let begins = text
        .trim_start_matches('-')
        .starts_with(|c: char| c.is_ascii_alphanumeric() || "/_".contains(c));
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "/_-.:+@=() ".contains(c);
    begins
        && text.chars().all(is_safe)
        && !text.contains(": ")
        && !text.ends_with([':', ' '])
        && !text.starts_with("--")
        && !is_keyword(text)
        && !looks_like_a_number(text)
}

/// Returns whether YAML 1.1 or 1.2 reads this text as a boolean or null.
fn is_keyword(text: &str) -> bool {
    let words = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"];
    words.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Returns whether the text resembles a number in any base, or a YAML 1.1 time, date or number with
/// digit separators.
fn looks_like_a_number(text: &str) -> bool {
    let text = text.trim_start_matches('-');
    let without_radix = ["0x", "0o", "0b"].iter().find_map(|base| text.strip_prefix(base));
    without_radix.is_some_and(|digits| digits.chars().all(|c| c.is_ascii_hexdigit()))
        || text.split([':', '-', '_']).all(|part| part.parse::<f64>().is_ok())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn documents() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<u64>().prop_map(Value::from),
            any::<i32>().prop_map(|eighths| Value::from(f64::from(eighths) / 8.0)),
            "\\PC{0,12}".prop_map(Value::from),
            "[-+.:_ 0-9a-fxobyYnN#]{0,6}".prop_map(Value::from),
            any::<String>().prop_map(Value::from),
        ];
        leaf.prop_recursive(4, 32, 5, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
                prop::collection::btree_map("\\PC{0,8}", inner, 0..5)
                    .prop_map(|fields| Value::Object(fields.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn written_documents_read_back_unchanged(document in documents()) {
            let written = write(&document);
            prop_assert_eq!(read(&written), Ok(document), "{}", written);
        }
    }

    #[test]
    fn documents_are_written_in_block_style() {
        let document = json!([
            {"address": "127.0.0.1:9092", "rack": null, "leads": 2, "seen": "12:30", "is": "no"},
            {"file": "/var/lib/a b", "problems": [{"at": 1.5}], "none": [], "more": {"a": "x: y"}},
        ]);
        let written = "\
- address: 127.0.0.1:9092
  rack: null
  leads: 2
  seen: \"12:30\"
  is: \"no\"
- file: /var/lib/a b
  problems:
    - at: 1.5
  none: []
  more:
    a: \"x: y\"
";
        assert_eq!(write(&document), written);
    }

    #[test]
    fn values_that_json_lacks_are_rejected_or_become_strings() {
        assert_eq!(read("a: &x .5\n1: *x\nb: .inf"), Ok(json!({"a": 0.5, "1": 0.5, "b": ".inf"})));
        assert_eq!(read(""), Ok(Value::Null));
        for wrong in ["a: 1\na: 2", "? [a]\n: b", "a: !!int b", "--- a\n--- b", "{a", "a: *b"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
