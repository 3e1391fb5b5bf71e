//! The options of a file, before the linker interprets them.

use std::collections::BTreeSet;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};
use prost_reflect::{DescriptorPool, Kind};

use super::malformed;
use super::size::{Size, limit};
use super::wire::Budget;
use crate::model::Invalid;

/// The options that affect the encoding of data, or the validity of a file.
const ESSENTIAL: [&str; 3] = ["allow_alias", "map_entry", "packed"];
/// Limits the bytes of all options, times the fields of the widest message in an option.
const COST_MAX: usize = 10_000_000;

type Options = Vec<UninterpretedOption>;

/// Returns true if a message has the option `map_entry`.
pub(super) fn is_map_entry(message: &DescriptorProto) -> bool {
    let is_set = |option: &UninterpretedOption| {
        has_name(option, "map_entry") && option.identifier_value() == "true"
    };
    message.options.as_ref().is_some_and(|options| {
        options.map_entry() || options.uninterpreted_option.iter().any(is_set)
    })
}

/// Returns true if any option is still in the parser's form.
pub(super) fn has_uninterpreted(file: &mut FileDescriptorProto) -> bool {
    lists(file).iter().any(|options| !options.is_empty())
}

/// Returns true if a file uses Confluent's options. Makes their names absolute, because a package
/// such as `io.confluent.examples` would hide them.
pub(super) fn qualify_meta(file: &mut FileDescriptorProto) -> bool {
    let mut is_used = false;
    let names = lists(file).into_iter().flatten().filter_map(|option| option.name.first_mut());
    for name in names.filter(|name| is_meta(&name.name_part)) {
        name.name_part.insert(0, '.');
        is_used = true;
    }
    is_used
}

/// Returns true for the full names of Confluent's options.
pub(super) fn is_meta(name: &str) -> bool {
    let target = name.strip_prefix("confluent.").and_then(|name| name.strip_suffix("_meta"));
    matches!(target, Some("file" | "message" | "field" | "enum" | "enum_value"))
}

/// Returns a copy without the custom options, and without those others that cannot affect data.
pub(super) fn essential(file: &FileDescriptorProto) -> FileDescriptorProto {
    let mut file = file.clone();
    for options in lists(&mut file) {
        options.retain(|option| ESSENTIAL.iter().any(|name| has_name(option, name)));
    }
    file
}

/// Limits the cost of `bytes` of options. The library visits all fields of each message in them.
pub(super) fn check_cost(pool: &DescriptorPool, bytes: usize) -> Result<(), Invalid> {
    let extensions = pool
        .all_extensions()
        .filter(|extension| extension.containing_message().package_name() == "google.protobuf");
    let mut pending: Vec<Kind> = extensions.map(|extension| extension.kind()).collect();
    let mut seen = BTreeSet::new();
    let mut width = 1;
    while let Some(kind) = pending.pop() {
        if let Kind::Message(message) = kind
            && seen.insert(message.full_name().to_owned())
        {
            width = width.max(message.fields().len() + message.extensions().len());
            pending.extend(
                message
                    .fields()
                    .map(|field| field.kind())
                    .chain(message.extensions().map(|extension| extension.kind())),
            );
        }
    }
    limit(bytes, "bytes of options with these types", COST_MAX / width)
}

/// Measures an encoded file with its custom options, whose types only `pool` knows.
pub(super) fn check_encoded(pool: &DescriptorPool, file: &[u8]) -> Result<(), Invalid> {
    // A custom option needs `descriptor.proto`.
    let Some(descriptor) = pool.get_message_by_name("google.protobuf.FileDescriptorProto") else {
        return Ok(());
    };
    let mut budget = Budget::default();
    budget.take_encoded(&descriptor, file, 0).map_err(|reason| {
        malformed(format!("the descriptor's options cannot be decoded: {reason}. Simplify them"))
    })?;
    Size::default().add_tokens(budget.values() + budget.packed_items())
}

fn has_name(option: &UninterpretedOption, name: &str) -> bool {
    matches!(option.name.as_slice(), [part] if !part.is_extension && part.name_part == name)
}

/// Borrows the uninterpreted options of a definition. Each kind of definition has its own type for
/// them.
macro_rules! list {
    ($definition:expr) => {
        $definition.options.as_mut().map(|options| &mut options.uninterpreted_option)
    };
}

fn lists(file: &mut FileDescriptorProto) -> Vec<&mut Options> {
    let mut lists = Vec::from_iter(list!(file));
    lists.extend(of_fields(&mut file.extension).chain(of_enums(&mut file.enum_type)));
    for service in &mut file.service {
        lists.extend(list!(service));
        lists.extend(service.method.iter_mut().filter_map(|method| list!(method)));
    }
    let mut messages: Vec<_> = file.message_type.iter_mut().collect();
    while let Some(message) = messages.pop() {
        lists.extend(list!(message));
        lists.extend(of_fields(&mut message.field).chain(of_fields(&mut message.extension)));
        lists.extend(of_enums(&mut message.enum_type));
        lists.extend(message.oneof_decl.iter_mut().filter_map(|oneof| list!(oneof)));
        lists.extend(message.extension_range.iter_mut().filter_map(|range| list!(range)));
        messages.extend(&mut message.nested_type);
    }
    lists
}

fn of_fields(fields: &mut [FieldDescriptorProto]) -> impl Iterator<Item = &mut Options> {
    fields.iter_mut().filter_map(|field| list!(field))
}

fn of_enums(enums: &mut [EnumDescriptorProto]) -> impl Iterator<Item = &mut Options> {
    enums.iter_mut().flat_map(|enumeration| {
        list!(enumeration)
            .into_iter()
            .chain(enumeration.value.iter_mut().filter_map(|value| list!(value)))
    })
}
