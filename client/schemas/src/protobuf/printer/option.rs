//! Prints options and their values.

use prost_reflect::{DynamicMessage, Kind, MapKey, Value};

use super::Printer;
use crate::protobuf::options::is_meta;

/// An option, or a field in the value of one.
#[derive(Debug)]
pub(super) struct Setting {
    name: String,
    value: Value,
    kind: Kind,
}

impl Setting {
    /// Names a value. The entries of a map become a sorted list.
    pub(super) fn new(name: impl Into<String>, value: Value, kind: Kind) -> Self {
        let value = match (value, &kind) {
            (Value::Map(entries), Kind::Message(descriptor)) => {
                let mut entries: Vec<(MapKey, Value)> = entries.into_iter().collect();
                entries.sort_by(|left, right| left.0.cmp(&right.0));
                let entries = entries.into_iter().map(|(key, value)| {
                    let mut entry = DynamicMessage::new(descriptor.clone());
                    entry.set_field_by_number(1, key.into());
                    entry.set_field_by_number(2, value);
                    Value::Message(entry)
                });
                Value::List(entries.collect())
            }
            (value, _) => value,
        };
        Self { name: name.into(), value, kind }
    }

    /// Returns one setting for each value, because an option cannot be assigned a list.
    fn split(self) -> Vec<Self> {
        match self.value {
            Value::List(items) => {
                items.into_iter().map(|it| Self::new(&self.name, it, self.kind.clone())).collect()
            }
            _ => vec![self],
        }
    }
}

impl Printer<'_> {
    /// Lists the options of a definition: Protobuf's own ones, and then the custom ones.
    pub(super) fn options(&self, scope: &str, options: &DynamicMessage) -> Vec<Setting> {
        let settings = self.settings(options, |name| {
            format!(
                "({})",
                if is_meta(name) { name.to_owned() } else { self.names.full(scope, name) }
            )
        });
        settings.into_iter().flat_map(Setting::split).collect()
    }

    fn settings(
        &self,
        message: &DynamicMessage,
        extension_name: impl Fn(&str) -> String,
    ) -> Vec<Setting> {
        let mut fields: Vec<_> = message.fields().collect();
        fields.sort_by_key(|(field, _)| field.path().last().copied());
        let mut settings = Vec::new();
        for (field, value) in fields {
            let kind = field.kind();
            let group = kind.as_message().filter(|_| field.is_group());
            settings.push(Setting::new(
                group.map_or(field.name(), |it| it.name()),
                value.clone(),
                field.kind(),
            ));
        }
        for (extension, value) in message.extensions() {
            settings.push(Setting::new(
                extension_name(extension.full_name()),
                value.clone(),
                extension.kind(),
            ));
        }
        self.sort_settings(&mut settings);
        settings
    }

    /// Sorts by name in a normalized text.
    pub(super) fn sort_settings(&self, settings: &mut [Setting]) {
        if self.is_normalized {
            settings.sort_by_cached_key(|setting| {
                setting.name.trim_matches(['(', '.', ')']).to_owned()
            });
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
        self.value(&setting.value, &setting.kind);
    }

    fn value(&mut self, value: &Value, kind: &Kind) {
        match value {
            Value::Message(message) => {
                let settings = self.settings(message, |name| format!("[{name}]"));
                self.lines(("{", "}"), &settings, |printer, setting| {
                    printer.setting(setting, ": ")
                });
            }
            Value::List(items) if self.is_normalized && items.len() == 1 => {
                self.value(&items[0], kind)
            }
            Value::List(items) => {
                self.lines(("[", "]"), items, |printer, item| printer.value(item, kind))
            }
            _ => self.text.push(&scalar(value, kind)),
        }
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
            let known = kind.as_enum().and_then(|it| it.get_value(*number));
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
