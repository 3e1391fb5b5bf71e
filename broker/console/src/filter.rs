//! Filters on the JSON fields and the headers of records, such as `log.level=error message~"timed out" header:source!=web`.

use client::consumer::Record;
use serde_json::Value;

/// The maximum number of conditions.
const CONDITIONS_MAX: usize = 20;

/// The size of the largest value that is parsed. Its tree takes many times as much memory.
const PARSED_BYTES_MAX: usize = 2 << 20;

/// The operators, the longer ones first.
const OPERATORS: [&str; 8] = ["!=", "!~", ">=", "<=", "=", "~", ">", "<"];

/// Conditions that a record must all meet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Filter(Vec<Condition>);

#[derive(Clone, Debug)]
struct Condition {
    /// The path of a field, or `header:` and the name of a header.
    name: String,
    operator: &'static str,
    operand: String,
}

impl Filter {
    /// Parses conditions that are separated by spaces. The error says what is wrong.
    pub(crate) fn parse(mut text: &str) -> Result<Self, String> {
        let mut conditions = Vec::new();
        while !text.trim().is_empty() {
            let invalid = || {
                format!(
                    "{:?} is not a filter; write FIELD=VALUE, and put a value with spaces in double quotes",
                    text.trim()
                )
            };
            let (name, rest) =
                text.split_at(text.find(['!', '=', '~', '>', '<']).ok_or_else(invalid)?);
            let operator = OPERATORS
                .into_iter()
                .find(|operator| rest.starts_with(operator))
                .ok_or_else(invalid)?;
            let (name, rest) = (name.trim(), rest[operator.len()..].trim_start());
            let (operand, rest) = match rest.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"').ok_or_else(invalid)?,
                None => rest.split_once(' ').unwrap_or((rest, "")),
            };
            if name.is_empty() || name.contains(' ') {
                return Err(invalid());
            } else if conditions.len() == CONDITIONS_MAX {
                return Err(format!("a filter has at most {CONDITIONS_MAX} conditions"));
            }
            conditions.push(Condition { name: name.into(), operator, operand: operand.into() });
            text = rest;
        }
        Ok(Self(conditions))
    }

    pub(crate) fn matches(&self, record: &Record) -> bool {
        let document = std::cell::LazyCell::new(|| document(record));
        self.0.iter().all(|condition| {
            condition.accepts(&texts(&condition.name, record, || document.as_ref()))
        })
    }
}

impl Condition {
    /// Judges the values of a field or header. One match is enough, and a negated condition needs none.
    fn accepts(&self, texts: &[String]) -> bool {
        let (is_negated, operator) = self
            .operator
            .strip_prefix('!')
            .map_or((false, self.operator), |operator| (true, operator));
        let matches = |text: &String| {
            let numbers = text.parse::<f64>().ok().zip(self.operand.parse::<f64>().ok());
            let order = numbers
                .map_or_else(|| text.cmp(&self.operand), |(own, operand)| own.total_cmp(&operand));
            match operator {
                "=" => *text == self.operand,
                "~" => text.to_lowercase().contains(&self.operand.to_lowercase()),
                ">" => order.is_gt(),
                ">=" => order.is_ge(),
                "<" => order.is_lt(),
                _ => order.is_le(),
            }
        };
        texts.iter().any(matches) != is_negated
    }
}

/// Returns the value of a record, if it is a JSON object.
pub(crate) fn document(record: &Record) -> Option<Value> {
    let value = record.value.as_deref().filter(|value| value.len() <= PARSED_BYTES_MAX)?;
    serde_json::from_slice(value).ok().filter(Value::is_object)
}

/// Returns the texts of a header, of a field, or of the elements of a field that is an array.
pub(crate) fn texts<'a>(
    name: &str,
    record: &Record,
    document: impl FnOnce() -> Option<&'a Value>,
) -> Vec<String> {
    if let Some(name) = name.strip_prefix("header:") {
        let values = record
            .headers
            .iter()
            .filter(|header| header.key == name.as_bytes())
            .filter_map(|header| header.value.as_deref());
        return values.map(|value| String::from_utf8_lossy(value).into_owned()).collect();
    }
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match document().and_then(|document| field(document, name)) {
        Some(Value::Array(elements)) => elements.iter().map(text).collect(),
        value => value.map(text).into_iter().collect(),
    }
}

/// Finds a field by its path. A dot either separates two names, or belongs to one, as in the events of many loggers.
pub(crate) fn field<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    let nested = |(at, _)| field(object.get(&path[..at])?, &path[at + 1..]);
    object.get(path).or_else(|| path.match_indices('.').find_map(nested))
}

/// Returns whether a string in a document contains `part`, once its escapes are resolved.
pub(crate) fn has_text(value: &Value, part: &[u8]) -> bool {
    match value {
        Value::String(text) => memchr::memmem::find(text.as_bytes(), part).is_some(),
        Value::Array(elements) => elements.iter().any(|it| has_text(it, part)),
        Value::Object(fields) => fields.values().any(|it| has_text(it, part)),
        _ => false,
    }
}

/// Removes the white space around JSON's punctuation, so that text which was copied from an indented record matches the stored one.
pub(crate) fn squeezed(text: &[u8]) -> Vec<u8> {
    let (mut kept, is_punctuation) =
        (Vec::<u8>::with_capacity(text.len()), |byte: &u8| b"{}[]:,".contains(byte));
    for byte in text {
        if is_punctuation(byte) {
            kept.truncate(kept.trim_ascii_end().len());
        }
        if !(byte.is_ascii_whitespace() && kept.last().is_some_and(is_punctuation)) {
            kept.push(*byte);
        }
    }
    kept
}
