//! The incompatible changes, with Confluent's names and paths.

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor};

use super::field::{declared_oneof, label};
use super::local_name;
use crate::model::Incompatibility;

/// A difference that keeps a reader from reading a writer's data.
#[derive(Debug)]
pub(super) enum Change {
    Package {
        reader: String,
        writer: String,
    },
    MessageRemoved(MessageDescriptor),
    RequiredFieldAdded(FieldDescriptor),
    RequiredFieldRemoved(FieldDescriptor),
    OneofFieldRemoved(FieldDescriptor),
    FieldsMovedToOneof(OneofDescriptor),
    FieldMovedToExistingOneof(OneofDescriptor),
    Type {
        mismatch: Mismatch,
        reader: FieldDescriptor,
        writer: FieldDescriptor,
    },
    /// The type of this field has the same name in both schemas, but an incompatible definition.
    Definition(FieldDescriptor),
}

/// The way in which the types of two fields differ.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mismatch {
    /// They are not both scalars, both messages or both maps.
    Kind,
    /// They are scalars with different encodings.
    Scalar,
    /// They are messages with different names.
    Name,
    /// They are numbers with different labels.
    Label,
}

impl Change {
    /// Describes it for the user.
    pub(super) fn describe(&self) -> Incompatibility {
        let (kind, path) = self.kind_and_path();
        Incompatibility { kind, path, description: self.description() }
    }

    fn kind_and_path(&self) -> (&'static str, String) {
        match self {
            Self::Package { .. } => ("PACKAGE_CHANGED", "#/".into()),
            Self::MessageRemoved(message) => ("MESSAGE_REMOVED", message_path(message)),
            Self::RequiredFieldAdded(field) => ("REQUIRED_FIELD_ADDED", field_path(field)),
            Self::RequiredFieldRemoved(field) => ("REQUIRED_FIELD_REMOVED", field_path(field)),
            Self::OneofFieldRemoved(field) => ("ONEOF_FIELD_REMOVED", field_path(field)),
            Self::FieldsMovedToOneof(oneof) => {
                ("MULTIPLE_FIELDS_MOVED_TO_ONEOF", oneof_path(oneof))
            }
            Self::FieldMovedToExistingOneof(oneof) => {
                ("FIELD_MOVED_TO_EXISTING_ONEOF", oneof_path(oneof))
            }
            Self::Type { mismatch, reader, .. } => (mismatch.kind(), field_path(reader)),
            Self::Definition(field) => (Mismatch::Name.kind(), field_path(field)),
        }
    }

    fn description(&self) -> String {
        match self {
            Self::Package { reader, writer } => format!(
                "The package is '{reader}' in the {{reader}} schema, and '{writer}' in the {{writer}} one. \
                 Keep the package"
            ),
            Self::MessageRemoved(message) => format!(
                "The {{reader}} schema lacks the message '{}' of the {{writer}} one. Keep it in both",
                local_name(message)
            ),
            Self::RequiredFieldAdded(field) => format!(
                "The {{reader}} schema requires {}, which the {{writer}} one lacks. \
                 Add and remove only optional fields",
                describe_field(field)
            ),
            Self::RequiredFieldRemoved(field) => format!(
                "The {{writer}} schema requires {}, which the {{reader}} one lacks. \
                 Add and remove only optional fields",
                describe_field(field)
            ),
            Self::OneofFieldRemoved(field) => format!(
                "The {{reader}} schema lacks {}, which is in a oneof of the {{writer}} one. Keep it in both",
                describe_field(field)
            ),
            Self::FieldsMovedToOneof(oneof) | Self::FieldMovedToExistingOneof(oneof) => format!(
                "The oneof '{}' of the {{reader}} schema has fields that the {{writer}} one can set together. \
                 Give them new numbers",
                oneof.name()
            ),
            Self::Type { reader, writer, .. } => format!(
                "The type of {} is '{}' in the {{reader}} schema, and '{}' in the {{writer}} one. \
                 Give the new type a new number",
                describe_field(reader),
                field_type(reader),
                field_type(writer)
            ),
            Self::Definition(field) => format!(
                "The {{reader}} schema's definition of '{}' cannot read the {{writer}} one's, in {}. \
                 Import a compatible version",
                field_type(field),
                describe_field(field)
            ),
        }
    }
}

impl Mismatch {
    fn kind(self) -> &'static str {
        match self {
            Self::Kind => "FIELD_KIND_CHANGED",
            Self::Scalar => "FIELD_SCALAR_KIND_CHANGED",
            Self::Name => "FIELD_NAMED_TYPE_CHANGED",
            Self::Label => "FIELD_NUMERIC_LABEL_CHANGED",
        }
    }
}

fn message_path(message: &MessageDescriptor) -> String {
    format!("#/{}", local_name(message).replace('.', "/"))
}

fn oneof_path(oneof: &OneofDescriptor) -> String {
    format!("{}/{}", message_path(oneof.parent_message()), oneof.name())
}

fn field_path(field: &FieldDescriptor) -> String {
    let parent = declared_oneof(field)
        .map_or_else(|| message_path(field.parent_message()), |oneof| oneof_path(&oneof));
    format!("{parent}/{}", field.number())
}

fn describe_field(field: &FieldDescriptor) -> String {
    format!("the field '{}' (number {})", field.name(), field.number())
}

fn field_type(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            format!(
                "map<{:?}, {:?}>",
                entry.map_entry_key_field().kind(),
                entry.map_entry_value_field().kind()
            )
        }
        kind => format!(
            "{}{kind:?}",
            label(field.field_descriptor_proto(), field.parent_file().syntax())
        ),
    }
}
