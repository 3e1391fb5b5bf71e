//! Prints fields and extensions.

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::{
    DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor, Value,
};

use super::Printer;
use super::option::Setting;
use crate::protobuf::field::{camel_case, entry_name, label};
use crate::protobuf::options::is_map_entry;

/// A field or an extension. The library has no common type for them.
#[derive(Clone, Debug)]
pub(super) struct Field {
    declaration: Declaration,
    kind: Kind,
    shape: Shape,
}

#[derive(Clone, Debug)]
enum Declaration {
    Field(FieldDescriptor),
    Extension(ExtensionDescriptor),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    Plain,
    Map,
    Group,
}

impl From<FieldDescriptor> for Field {
    fn from(field: FieldDescriptor) -> Self {
        let kind = field.kind();
        let is_own_entry = |entry: &MessageDescriptor| {
            entry.name() == entry_name(field.name())
                && entry.parent_message().as_ref() == Some(field.parent_message())
        };
        let shape = match kind.as_message() {
            Some(_) if field.is_group() => Shape::Group,
            Some(entry) if field.is_map() && is_own_entry(entry) && !precedes_message(entry) => {
                Shape::Map
            }
            _ => Shape::Plain,
        };
        Self { declaration: Declaration::Field(field), kind, shape }
    }
}

/// Returns whether the entry of a map has a lower index than an ordinary message. It must then be
/// printed as a message, because `map<…>` would change the index by which records name the other.
fn precedes_message(entry: &MessageDescriptor) -> bool {
    let Some(parent) = entry.parent_message() else { return false };
    let index = entry.path().last().map_or(0, |index| index.unsigned_abs() as usize);
    let mut later = parent.descriptor_proto().nested_type.iter().skip(index);
    !later.all(is_map_entry)
}

impl From<ExtensionDescriptor> for Field {
    fn from(extension: ExtensionDescriptor) -> Self {
        let shape = if extension.is_group() { Shape::Group } else { Shape::Plain };
        Self { kind: extension.kind(), shape, declaration: Declaration::Extension(extension) }
    }
}

impl Field {
    /// Returns its number.
    pub(super) fn number(&self) -> i32 {
        self.proto().number()
    }

    /// Returns the full name of the message that it extends.
    pub(super) fn extendee(&self) -> &str {
        self.proto().extendee().trim_start_matches('.')
    }

    /// Returns the message that it defines, if it is a map or a group.
    pub(super) fn own_message(&self) -> Option<&MessageDescriptor> {
        self.kind.as_message().filter(|_| self.shape != Shape::Plain)
    }

    /// Returns whether it defines a message at its own place in the text.
    pub(super) fn is_group(&self) -> bool {
        self.shape == Shape::Group
    }

    fn proto(&self) -> &FieldDescriptorProto {
        match &self.declaration {
            Declaration::Field(field) => field.field_descriptor_proto(),
            Declaration::Extension(extension) => extension.field_descriptor_proto(),
        }
    }

    fn options(&self) -> DynamicMessage {
        match &self.declaration {
            Declaration::Field(field) => field.options(),
            Declaration::Extension(extension) => extension.options(),
        }
    }

    fn default(&self) -> Option<Value> {
        self.proto().default_value.as_ref().map(|_| match &self.declaration {
            Declaration::Field(field) => Value::default_value_for_field(field),
            Declaration::Extension(extension) => Value::default_value_for_extension(extension),
        })
    }
}

impl Printer<'_> {
    /// Prints fields, one on each line.
    pub(super) fn fields(&mut self, scope: &str, fields: &[Field]) {
        for field in fields {
            self.text.push(&format!("{} = {}", self.declaration(scope, field), field.number()));
            self.option_list(&self.field_options(scope, field, &field.options()));
            match field.own_message() {
                Some(group) if field.shape == Shape::Group => {
                    self.text.open(" {");
                    self.message_body(group);
                    self.text.end_definition();
                }
                _ => self.text.line(";"),
            }
        }
    }

    fn declaration(&self, scope: &str, field: &Field) -> String {
        let label = label(field.proto(), self.file.syntax());
        let name = field.proto().name();
        match field.own_message() {
            Some(group) if field.shape == Shape::Group => format!("{label}group {}", group.name()),
            Some(entry) => {
                let value =
                    self.kind_name(entry.full_name(), &entry.map_entry_value_field().kind());
                format!("map<{:?}, {value}> {name}", entry.map_entry_key_field().kind())
            }
            None => format!("{label}{} {name}", self.kind_name(scope, &field.kind)),
        }
    }

    fn kind_name(&self, scope: &str, kind: &Kind) -> String {
        match kind {
            Kind::Message(message) => self.type_name(scope, message.full_name()),
            Kind::Enum(definition) => self.type_name(scope, definition.full_name()),
            scalar => format!("{scalar:?}"),
        }
    }

    fn field_options<'a>(
        &self,
        scope: &str,
        field: &Field,
        declared: &'a DynamicMessage,
    ) -> Vec<Setting<'a>> {
        let mut options = self.options(scope, declared);
        options.extend(
            field.default().map(|value| Setting::owned("default", value, field.kind.clone())),
        );
        // Compilers fill in the JSON name of every field.
        let proto = field.proto();
        if let Some(name) = proto.json_name.clone().filter(|name| *name != camel_case(proto.name()))
        {
            options.push(Setting::owned("json_name", Value::String(name), Kind::String));
        }
        self.sort_settings(&mut options);
        options
    }
}
