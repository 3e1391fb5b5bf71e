//! Checks of a file's definitions. Without them, the linker could panic or take quadratic time.

use std::ops::Range;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::size::{NAME_PARTS_MAX, Size, limit};
use super::{join, malformed, options};
use crate::model::Invalid;

/// The maximum length of a full name, or of a file's name. The linker copies them for each member.
pub(super) const NAME_BYTES_MAX: usize = 512;
const MEMBERS_MAX: usize = 10_000;
const RANGES_MAX: usize = 1000;

/// Checks the names and the sizes of all definitions.
pub(super) fn check(file: &FileDescriptorProto, size: &mut Size) -> Result<(), Invalid> {
    let package = file.package();
    if !package.is_empty() {
        package.split('.').try_fold(String::new(), |scope, part| full_name(&scope, part))?;
    }
    for service in &file.service {
        let name = full_name(package, service.name())?;
        service.method.iter().try_for_each(|method| full_name(&name, method.name()).map(drop))?;
    }
    size.add_extensions(file.extension.len())?;
    file.extension.iter().try_for_each(|field| check_field(package, field))?;
    file.enum_type.iter().try_for_each(|enumeration| check_enum(package, enumeration))?;
    file.message_type.iter().try_for_each(|message| check_message(package, message, size))
}

fn full_name(scope: &str, name: &str) -> Result<String, Invalid> {
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_word || name.bytes().next().is_none_or(|first| first.is_ascii_digit()) {
        return Err(malformed(format!(
            "'{name}' is not a valid name. Use letters, digits and underscores"
        )));
    }
    let name = join(scope, name);
    limit(name.len(), "bytes in a full name", NAME_BYTES_MAX)?;
    limit(name.split('.').count(), "parts in a name", NAME_PARTS_MAX)?;
    Ok(name)
}

fn check_message(scope: &str, message: &DescriptorProto, size: &mut Size) -> Result<(), Invalid> {
    let name = full_name(scope, message.name())?;
    // The linker would read all options with this definition.
    if name.ends_with("Options") && DescriptorPool::global().get_message_by_name(&name).is_some() {
        return Err(malformed(format!(
            "{name} is built in. Import google/protobuf/descriptor.proto instead"
        )));
    }
    if options::is_map_entry(message) && !has_key_and_value(message) {
        return Err(malformed(format!(
            "the map entry {name} needs exactly a scalar 'key = 1' and a 'value = 2'"
        )));
    }
    limit(message.field.len(), "fields in a message", MEMBERS_MAX)?;
    size.add_extensions(message.extension.len())?;
    let reserved = message.reserved_range.iter().map(|range| (range.start(), range.end()));
    let extensions = message.extension_range.iter().map(|range| (range.start(), range.end()));
    check_ranges(
        &name,
        reserved.chain(extensions).map(|(start, end)| start.into()..end.into()).collect(),
    )?;
    message.oneof_decl.iter().try_for_each(|oneof| full_name(&name, oneof.name()).map(drop))?;
    message
        .field
        .iter()
        .chain(&message.extension)
        .try_for_each(|field| check_field(&name, field))?;
    message.enum_type.iter().try_for_each(|enumeration| check_enum(&name, enumeration))?;
    message.nested_type.iter().try_for_each(|nested| check_message(&name, nested, size))
}

fn has_key_and_value(entry: &DescriptorProto) -> bool {
    let [key, value] = entry.field.as_slice() else { return false };
    let is_plain = |field: &FieldDescriptorProto| {
        field.label() != Label::Repeated && field.r#type() != Type::Group
    };
    let is_key = key.type_name().is_empty()
        && !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes);
    is_key && is_plain(key) && is_plain(value) && (key.number(), value.number()) == (1, 2)
}

fn check_field(scope: &str, field: &FieldDescriptorProto) -> Result<(), Invalid> {
    let name = full_name(scope, field.name())?;
    if field.r#type() == Type::Bytes && !is_escaped(field.default_value()) {
        return Err(malformed(format!(
            "the default of {name} has an invalid escape. Use \\000 to \\377"
        )));
    }
    if field.r#type() == Type::Group && !is_own_group(scope, field) {
        return Err(malformed(format!(
            "the group {name} must be defined beside its field, with the same name"
        )));
    }
    Ok(())
}

fn is_escaped(bytes: &str) -> bool {
    let overflows =
        |escape: &[u8]| matches!(escape, [b'\\', b'4'..=b'7', b'0'..=b'7', b'0'..=b'7']);
    bytes.is_ascii() && !bytes.split(r"\\").any(|part| part.as_bytes().windows(4).any(overflows))
}

fn is_own_group(scope: &str, field: &FieldDescriptorProto) -> bool {
    let group = field.type_name().trim_start_matches('.');
    let (parent, name) = group.rsplit_once('.').unwrap_or((scope, group));
    parent == scope && name.to_ascii_lowercase() == field.name()
}

fn check_enum(scope: &str, definition: &EnumDescriptorProto) -> Result<(), Invalid> {
    let name = full_name(scope, definition.name())?;
    limit(definition.value.len(), "values in an enum", MEMBERS_MAX)?;
    definition.value.iter().try_for_each(|value| full_name(scope, value.name()).map(drop))?;
    let reserved = definition
        .reserved_range
        .iter()
        .map(|range| range.start().into()..i64::from(range.end()) + 1);
    check_ranges(&name, reserved.collect())
}

fn check_ranges(name: &str, mut ranges: Vec<Range<i64>>) -> Result<(), Invalid> {
    limit(ranges.len(), "ranges of numbers in a message or an enum", RANGES_MAX)?;
    ranges.sort_by_key(|range| range.start);
    if ranges.iter().any(Range::is_empty)
        || ranges.windows(2).any(|pair| pair[0].end > pair[1].start)
    {
        return Err(malformed(format!(
            "{name} has empty or overlapping ranges of numbers. List each number once"
        )));
    }
    Ok(())
}
