//! The value of a record: the indexes of a message in its file, and then the message.
//!
//! The indexes are a count and a path of that length, all as zigzag varints. A single 0 stands for
//! the first message.

use prost::Message;
use prost::encoding::encode_varint;
use prost_reflect::{
    Cardinality, DynamicMessage, FileDescriptor, Kind, MessageDescriptor, ReflectMessage, Value,
};
use serde_json::Value as Json;

use super::wire::{check_depth, varint};
use super::{join, json};

/// Decodes the bytes after the schema's id.
pub(super) fn decode(file: &FileDescriptor, mut payload: &[u8]) -> Result<Json, String> {
    let count = read_index(&mut payload)?;
    let first = if count == 0 { 0 } else { read_index(&mut payload)? };
    let missing = |index| {
        format!("the record names the message at index {index}, but its schema has none there")
    };
    let mut message = file.messages().nth(first).ok_or_else(|| missing(first))?;
    for _ in 1..count {
        let index = read_index(&mut payload)?;
        message = child(&message, index).ok_or_else(|| missing(index))?;
    }
    json::decode(message, payload)
}

/// Returns the bytes after the schema's id. `name` is that of a message, with or without its
/// package.
pub(super) fn encode(
    file: &FileDescriptor,
    value: &Json,
    name: Option<&str>,
) -> Result<Vec<u8>, String> {
    let descriptor = match name {
        Some(name) => {
            named(file, name).ok_or_else(|| format!("the schema has no message '{name}'"))?
        }
        None => file.messages().next().ok_or("the schema has no message")?,
    };
    check_nesting(value, 0)?;
    check_timestamps(&descriptor, value)?;
    let mut payload = indexes(&descriptor);
    let message = DynamicMessage::deserialize(descriptor.clone(), value)
        .map_err(|error| format!("the value is not a valid {}: {error}", descriptor.full_name()))?;
    check_required(&message)?;
    payload.extend(message.encode_to_vec());
    Ok(payload)
}

fn read_index(payload: &mut &[u8]) -> Result<usize, String> {
    let zigzag = varint(payload).ok().filter(|zigzag| zigzag % 2 == 0);
    let index = zigzag.and_then(|zigzag| usize::try_from(zigzag / 2).ok());
    index.ok_or_else(|| "the record does not begin with the indexes of a Protobuf message".into())
}

/// The descriptor has the order of Confluent's parser. An entry of a map is never a record.
fn child(parent: &MessageDescriptor, index: usize) -> Option<MessageDescriptor> {
    parent.child_messages().nth(index).filter(|message| !message.is_map_entry())
}

fn named(file: &FileDescriptor, name: &str) -> Option<MessageDescriptor> {
    let find = |name: &str| {
        file.parent_pool()
            .get_message_by_name(name)
            .filter(|message| message.parent_file() == *file)
    };
    find(&join(file.package_name(), name))
        .or_else(|| find(name))
        .filter(|message| !message.is_map_entry())
}

fn indexes(message: &MessageDescriptor) -> Vec<u8> {
    // The library's path alternates between a field of the descriptor and an index in it.
    let path: Vec<u64> =
        message.path().iter().skip(1).step_by(2).map(|index| index.unsigned_abs().into()).collect();
    if path == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    encode_varint(2 * path.len() as u64, &mut bytes);
    for index in path {
        encode_varint(2 * index, &mut bytes);
    }
    bytes
}

fn check_nesting(value: &Json, depth: usize) -> Result<(), String> {
    check_depth(depth)?;
    match value {
        Json::Array(items) => items.iter().try_for_each(|item| check_nesting(item, depth + 1)),
        Json::Object(fields) => {
            fields.values().try_for_each(|field| check_nesting(field, depth + 1))
        }
        _ => Ok(()),
    }
}

/// The library drops the digits after the ninth, and has no second 60.
fn check_timestamps(descriptor: &MessageDescriptor, value: &Json) -> Result<(), String> {
    match value {
        Json::String(text) if descriptor.full_name() == "google.protobuf.Timestamp" => {
            let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
            if text.contains(":60") || fraction.bytes().take_while(u8::is_ascii_digit).count() > 9 {
                return Err(format!(
                    "the timestamp {text:.60} has second 60, or more than nine digits after the point"
                ));
            }
            Ok(())
        }
        Json::Array(items) => items.iter().try_for_each(|item| check_timestamps(descriptor, item)),
        Json::Object(fields) => fields.iter().try_for_each(|(key, value)| {
            let name = if descriptor.is_map_entry() { "value" } else { key };
            let field = descriptor
                .get_field_by_json_name(name)
                .or_else(|| descriptor.get_field_by_name(name));
            match field.map(|field| field.kind()) {
                Some(Kind::Message(inner)) => check_timestamps(&inner, value),
                _ => Ok(()),
            }
        }),
        _ => Ok(()),
    }
}

/// The library ignores `required`, but other readers refuse a message without such a field.
fn check_required(message: &DynamicMessage) -> Result<(), String> {
    let descriptor = message.descriptor();
    let mut required =
        descriptor.fields().filter(|field| field.cardinality() == Cardinality::Required);
    if let Some(field) = required.find(|field| !message.has_field(field)) {
        return Err(format!("the value lacks the required field {}", field.full_name()));
    }
    message.fields().try_for_each(|(_, value)| check_required_within(value))
}

fn check_required_within(value: &Value) -> Result<(), String> {
    match value {
        Value::Message(message) => check_required(message),
        Value::List(items) => items.iter().try_for_each(check_required_within),
        Value::Map(entries) => entries.values().try_for_each(check_required_within),
        _ => Ok(()),
    }
}
