//! A field as its author wrote it. A descriptor adds labels and oneofs that the text does not have.

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::{FieldDescriptor, OneofDescriptor, Syntax};

/// Returns the label of a field and a space, or nothing.
pub(super) fn label(field: &FieldDescriptorProto, syntax: Syntax) -> &'static str {
    match field.label() {
        Label::Repeated => "repeated ",
        Label::Required => "required ",
        Label::Optional if field.proto3_optional() => "optional ",
        Label::Optional if syntax == Syntax::Proto2 && field.oneof_index.is_none() => "optional ",
        Label::Optional => "",
    }
}

/// Returns the oneof of a field, unless it only stands for proto3's `optional`.
pub(super) fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|_| !field.field_descriptor_proto().proto3_optional())
}

/// Returns the default JSON name of a field.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default();
    words.fold(first.to_owned(), |name, word| name + &capitalized(word))
}

/// Returns the name of the message that a map field defines.
pub(super) fn entry_name(field: &str) -> String {
    capitalized(&camel_case(field)) + "Entry"
}

fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}
