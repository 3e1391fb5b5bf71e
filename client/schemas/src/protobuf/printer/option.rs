//! Prints options and their values.

use std::borrow::Cow;
use std::rc::Rc;

use prost_reflect::{DynamicMessage, Kind, MapKey, Value};

use super::Printer;
use crate::protobuf::options::is_meta;

/// An option, or a field in the value of one. It borrows its value, because a copy at each level of
/// nesting would multiply the memory.
#[derive(Debug)]
pub(super) struct Setting<'a> {
    name: Rc<str>,
    content: Content<'a>,
    kind: Kind,
}

#[derive(Debug)]
enum Content<'a> {
    Value(Cow<'a, Value>),
    /// An entry of a map.
    Entry(&'a MapKey, &'a Value),
}

impl<'a> Setting<'a> {
    /// Names a single value that is not part of a message.
    pub(super) fn owned(name: &str, value: Value, kind: Kind) -> Self {
        Self { name: name.into(), content: Content::Value(Cow::Owned(value)), kind }
    }

    fn borrowed(name: &str, value: &'a Value, kind: Kind) -> Self {
        Self { name: name.into(), content: Content::Value(Cow::Borrowed(value)), kind }
    }

    /// Returns one setting for each value, because an option cannot be assigned a list.
    fn split(self) -> Vec<Self> {
        let Content::Value(Cow::Borrowed(value)) = self.content else { return vec![self] };
        let named = |content| Self { name: self.name.clone(), content, kind: self.kind.clone() };
        items(value).into_iter().map(named).collect()
    }

    fn sort_key(&self) -> &str {
        self.name.trim_matches(['(', '.', ')'])
    }
}

/// Returns the items of a list, the sorted entries of a map, or else the value itself.
fn items(value: &Value) -> Vec<Content<'_>> {
    match value {
        Value::List(items) => {
            items.iter().map(|item| Content::Value(Cow::Borrowed(item))).collect()
        }
        Value::Map(entries) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| *key);
            entries.into_iter().map(|(key, value)| Content::Entry(key, value)).collect()
        }
        _ => vec![Content::Value(Cow::Borrowed(value))],
    }
}

/// Lists the key and the value of an entry. Like any message, it omits implicit defaults.
fn entry_settings<'a>(key: &'a Value, value: &'a Value, kind: &Kind) -> Vec<Setting<'a>> {
    let Kind::Message(entry) = kind else { return Vec::new() };
    [(entry.map_entry_key_field(), key), (entry.map_entry_value_field(), value)]
        .into_iter()
        .filter(|(field, value)| field.supports_presence() || !value.is_default_for_field(field))
        .map(|(field, value)| Setting::borrowed(field.name(), value, field.kind()))
        .collect()
}

impl Printer<'_> {
    /// Lists the options of a definition: Protobuf's own ones, and then the custom ones.
    pub(super) fn options<'a>(&self, scope: &str, options: &'a DynamicMessage) -> Vec<Setting<'a>> {
        let settings = self.settings(options, |name| {
            format!(
                "({})",
                if is_meta(name) { name.to_owned() } else { self.names.full(scope, name) }
            )
        });
        settings.into_iter().flat_map(Setting::split).collect()
    }

    fn settings<'a>(
        &self,
        message: &'a DynamicMessage,
        extension_name: impl Fn(&str) -> String,
    ) -> Vec<Setting<'a>> {
        let mut fields: Vec<_> = message.fields().collect();
        fields.sort_by_key(|(field, _)| field.path().last().copied());
        let mut settings = Vec::new();
        for (field, value) in fields {
            let kind = field.kind();
            let group = kind.as_message().filter(|_| field.is_group());
            settings.push(Setting::borrowed(
                group.map_or(field.name(), |message| message.name()),
                value,
                field.kind(),
            ));
        }
        for (extension, value) in message.extensions() {
            settings.push(Setting::borrowed(
                &extension_name(extension.full_name()),
                value,
                extension.kind(),
            ));
        }
        self.sort_settings(&mut settings);
        settings
    }

    /// Sorts by name in a normalized text.
    pub(super) fn sort_settings(&self, settings: &mut [Setting]) {
        if self.is_normalized {
            settings.sort_by(|left, right| left.sort_key().cmp(right.sort_key()));
        }
    }

    /// Prints options as statements, in a section of their own.
    pub(super) fn option_section(&mut self, scope: &str, options: &DynamicMessage) {
        let options = self.options(scope, options);
        self.text.section(options.len());
        self.option_statements(&options);
    }

    /// Prints options as statements.
    pub(super) fn option_statements(&mut self, options: &[Setting]) {
        for option in options {
            self.text.push("option ");
            self.setting(option, " = ");
            self.text.line(";");
        }
    }

    /// Prints options in brackets, as after a field.
    pub(super) fn option_list(&mut self, options: &[Setting]) {
        match options {
            [] => {}
            [option] => {
                self.text.push(" [");
                self.setting(option, " = ");
                self.text.push("]");
            }
            _ => self.lines((" [", "]"), options, |printer, option| printer.setting(option, " = ")),
        }
    }

    fn setting(&mut self, setting: &Setting, separator: &str) {
        self.text.push(&format!("{}{separator}", setting.name));
        self.content(&setting.content, &setting.kind);
    }

    fn content(&mut self, content: &Content, kind: &Kind) {
        match content {
            Content::Value(value) => self.value(value, kind),
            Content::Entry(key, value) => {
                self.aggregate(&entry_settings(&MapKey::clone(key).into(), value, kind))
            }
        }
    }

    fn value(&mut self, value: &Value, kind: &Kind) {
        match value {
            Value::Message(message) => {
                self.aggregate(&self.settings(message, |name| format!("[{name}]")))
            }
            Value::List(_) | Value::Map(_) => match items(value).as_slice() {
                [item] if self.is_normalized => self.content(item, kind),
                items => self.lines(("[", "]"), items, |printer, item| printer.content(item, kind)),
            },
            _ => self.text.push(&scalar(value, kind)),
        }
    }

    fn aggregate(&mut self, settings: &[Setting]) {
        self.lines(("{", "}"), settings, |printer, setting| printer.setting(setting, ": "));
    }

    /// Prints items between brackets, one on each line.
    fn lines<T>(
        &mut self,
        (open, close): (&str, &str),
        items: &[T],
        print: impl Fn(&mut Self, &T),
    ) {
        self.text.open(open);
        for (index, item) in items.iter().enumerate() {
            print(self, item);
            self.text.line(if index + 1 < items.len() { "," } else { "" });
        }
        self.text.close(close);
    }
}

fn scalar(value: &Value, kind: &Kind) -> String {
    match value {
        Value::Bool(value) => value.to_string(),
        Value::I32(value) => value.to_string(),
        Value::I64(value) => value.to_string(),
        Value::U32(value) => value.to_string(),
        Value::U64(value) => value.to_string(),
        Value::F32(value) => float(value),
        Value::F64(value) => float(value),
        Value::String(value) => quoted(value),
        Value::Bytes(value) => format!("\"{}\"", value.escape_ascii()),
        Value::EnumNumber(number) => {
            let known = kind.as_enum().and_then(|enumeration| enumeration.get_value(*number));
            known.map_or_else(|| number.to_string(), |value| value.name().to_owned())
        }
        Value::Message(_) | Value::List(_) | Value::Map(_) => String::new(),
    }
}

/// Unlike `Display`, `Debug` uses an exponent for numbers that are too large for an integer.
fn float(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").trim_end_matches(".0").to_lowercase()
}

/// Returns a string literal.
pub(super) fn quoted(text: &str) -> String {
    let mut literal = String::from('"');
    for letter in text.chars() {
        match u8::try_from(letter) {
            Ok(byte) if byte.is_ascii() => literal.extend(byte.escape_ascii().map(char::from)),
            _ => literal.push(letter),
        }
    }
    literal + "\""
}
