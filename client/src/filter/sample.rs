//! The fields and values of a few records, as hints for a search that has found nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::condition::{Condition, HEADER, ends_with_parts};
use super::json::Json;
use super::parser::quoted;
use super::pattern::{Pattern, Scope};
use crate::consumer::Record;
use crate::nearest::{nearest, question};
use crate::wording::{counted, list};

/// The maximum number of records in a sample.
const RECORDS_MAX: usize = 200;
/// The size of the records after which a sample ends.
const BYTES_MAX: usize = 1 << 20;
/// The maximum number of names that are kept.
const NAMES_MAX: usize = 200;
/// The length of the longest name that is kept, and of the part of a value that is.
const TEXT_BYTES_MAX: usize = 80;
/// The maximum number of values or names in a hint.
const SHOWN_MAX: usize = 8;

/// The first records of a search, in about 40 kB at most.
#[derive(Clone, Debug, Default)]
pub(super) struct Sample {
    records: usize,
    bytes: usize,
    /// True if a value is a JSON object, even if none of its names is kept.
    has_json: bool,
    /// The paths of the fields, and the names of the headers with their prefix.
    names: BTreeSet<String>,
    /// Some values for each name in the conditions: one more than is shown, if there are that many.
    values: BTreeMap<String, BTreeSet<String>>,
    /// For a name in the conditions, a condition that finds the wanted value in another field.
    alternatives: BTreeMap<String, String>,
}

impl Sample {
    pub(super) fn is_full(&self) -> bool {
        self.records >= RECORDS_MAX || self.bytes >= BYTES_MAX
    }

    pub(super) fn add(&mut self, record: &Record, conditions: &[&Condition]) {
        let value = record.value.as_deref().unwrap_or_default();
        self.records += 1;
        self.bytes += value.len();
        if conditions.is_empty() {
            return;
        }
        for header in &record.headers {
            self.bytes += HEADER.len() + header.key.len();
            self.add_name(&[HEADER.as_bytes(), &header.key[..]].concat());
        }
        if let Some(json) = Json::document(value) {
            self.has_json |= json.is_object();
            json.for_each_field(&mut |path, value| {
                if !value.is_object() {
                    self.add_name(path);
                }
            });
        }
        for condition in conditions {
            if !self.alternatives.contains_key(&condition.name)
                && let Some(found) = alternative(condition, value)
            {
                self.alternatives.insert(condition.name.clone(), found);
            }
            let values = self.values.entry(condition.name.clone()).or_default();
            condition.for_each_value(record, &mut |text, _| {
                if values.len() <= SHOWN_MAX {
                    values.insert(shortened(text));
                }
            });
        }
    }

    pub(super) fn merge(&mut self, other: &Self) {
        if self.is_full() {
            return;
        }
        self.records += other.records;
        self.bytes += other.bytes;
        self.has_json |= other.has_json;
        for name in &other.names {
            self.add_name(name.as_bytes());
        }
        self.alternatives.extend(other.alternatives.clone());
        for (name, others) in &other.values {
            let values = self.values.entry(name.clone()).or_default();
            for value in others {
                if values.len() <= SHOWN_MAX {
                    values.insert(value.clone());
                }
            }
        }
    }

    /// Returns a condition that finds in another field what was wanted of this one.
    pub(super) fn alternative(&self, name: &str) -> Option<&String> {
        self.alternatives.get(name)
    }

    pub(super) fn has_values(&self, name: &str) -> bool {
        self.values.get(name).is_some_and(|values| !values.is_empty())
    }

    /// Describes the values that a name in a condition has, or else the names that exist.
    pub(super) fn hint(&self, name: &str) -> String {
        let sample = format!("a sample of {}", counted(self.records, "record"));
        let shown_name = shortened(name.as_bytes());
        if let Some(values) = self.values.get(name).filter(|values| !values.is_empty()) {
            return format!("in {sample}, {shown_name:?} is {}", some_of(values, "or"));
        }
        if self.names.iter().any(|path| ends_with_parts(path.as_bytes(), name.as_bytes())) {
            return format!("in {sample}, {shown_name:?} is empty");
        }
        let is_header = name.starts_with(HEADER);
        let mut others = self.names.clone();
        others.retain(|other| other.starts_with(HEADER) == is_header);
        let advice = match question(&similar(name, &others)) {
            Some(question) => format!("; {question}"),
            None if !others.is_empty() => format!(", but {}", some_of(&others, "and")),
            None if is_header => ", and no other header".to_owned(),
            None if self.has_json => String::new(),
            None => ", and no JSON object at all; put a text in double quotes".to_owned(),
        };
        format!("{sample} has no field {shown_name:?}{advice}")
    }

    fn add_name(&mut self, name: &[u8]) {
        if self.names.len() < NAMES_MAX
            && name.len() <= TEXT_BYTES_MAX
            && let Ok(name) = str::from_utf8(name)
            && !self.names.contains(name)
        {
            self.names.insert(name.to_owned());
        }
    }
}

/// Returns the beginning of a text.
pub(super) fn shortened(text: &[u8]) -> String {
    match text.split_at_checked(TEXT_BYTES_MAX) {
        Some((start, [_, ..])) => {
            format!("{}…", String::from_utf8_lossy(start).trim_end_matches('\u{fffd}'))
        }
        _ => String::from_utf8_lossy(text).into_owned(),
    }
}

/// Returns a condition on the first other field that has the wanted value as a word.
fn alternative(condition: &Condition, value: &[u8]) -> Option<String> {
    let wanted = condition.wanted().filter(|text| (1..=TEXT_BYTES_MAX).contains(&text.len()))?;
    let pattern = Pattern::new(&[wanted], Scope::Words);
    let mut prepared = Vec::new();
    let mut found = None;
    Json::document(value)?.for_each_field(&mut |path, field| {
        let is_other = !ends_with_parts(path, condition.name.as_bytes());
        if found.is_none() && is_other && field.is_string() && path.len() <= TEXT_BYTES_MAX {
            Scope::Words.prepare(&field.text(), &mut prepared);
            if pattern.matches(&prepared) {
                let name = quoted(&String::from_utf8_lossy(path));
                found = Some(format!("{name}:{}", quoted(wanted)));
            }
        }
    });
    found
}

/// Returns the paths that are like a name, as a whole or in their last part.
fn similar<'a>(name: &str, paths: &'a BTreeSet<String>) -> Vec<&'a str> {
    let last_part = |path: &'a String| path.rsplit('.').next().unwrap_or(path);
    let typed = name.rsplit('.').next().unwrap_or(name);
    // A very short name is a part of almost any text.
    let long_paths = || paths.iter().filter(|path| 2 * last_part(path).len() >= typed.len());
    let mut similar = nearest(name, long_paths().map(String::as_str));
    if similar.is_empty() {
        for part in nearest(typed, BTreeSet::from_iter(long_paths().map(last_part)).into_iter()) {
            similar.extend(paths.iter().find(|path| last_part(path) == part).map(String::as_str));
        }
    }
    similar
}

fn some_of(texts: &BTreeSet<String>, conjunction: &str) -> String {
    let mut shown = Vec::from_iter(texts.iter().take(SHOWN_MAX).map(|text| format!("{text:?}")));
    if texts.len() > SHOWN_MAX {
        shown.push("others".into());
    }
    list(shown, conjunction)
}
