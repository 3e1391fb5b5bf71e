//! Turns a message into plain JSON.
//!
//! This is Protobuf's JSON mapping with the schema's field names, with numbers for 64-bit integers,
//! and with the defaults of fields that have no presence. The library's own conversion has no
//! limits, orders maps at random, and fails on an `Any` of an unknown type.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::{
    DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage, SerializeOptions, Value,
};
use serde_json::{Map, Value as Json, json};

use super::wire::{Budget, VALUE_BYTES, check_depth};

/// The messages in `google.protobuf` that the library writes, because they have a special form.
const SPECIAL: &str = "Timestamp Duration FieldMask Struct Value ListValue Empty BoolValue StringValue BytesValue \
                       FloatValue DoubleValue Int32Value Int64Value UInt32Value UInt64Value";

/// Decodes a message.
pub(super) fn decode(descriptor: MessageDescriptor, bytes: &[u8]) -> Result<Json, String> {
    Converter::default().decode(descriptor, bytes, 0)
}

#[derive(Default)]
struct Converter {
    budget: Budget,
}

impl Converter {
    fn decode(
        &mut self,
        descriptor: MessageDescriptor,
        bytes: &[u8],
        depth: usize,
    ) -> Result<Json, String> {
        self.budget.take(bytes.len())?;
        self.budget.take_encoded(&descriptor, bytes, depth)?;
        let message =
            DynamicMessage::decode(descriptor, bytes).map_err(|error| error.to_string())?;
        self.message(&message, depth)
    }

    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<Json, String> {
        check_depth(depth)?;
        let descriptor = message.descriptor();
        if let Some(field) = message.unknown_fields().next() {
            let name = descriptor.full_name();
            return Err(format!("the schema of {name} has no field {}", field.number()));
        }
        self.budget.take(4 * descriptor.fields().len())?;
        if descriptor.full_name() == "google.protobuf.Any" {
            return self.any(message, depth);
        }
        // A value without its special form, such as a date after the year 9999, is shown by its
        // fields.
        let options = SerializeOptions::new().stringify_64_bit_integers(false);
        if is_special(&descriptor)
            && let Ok(json) =
                message.serialize_with_options(serde_json::value::Serializer, &options)
        {
            return Ok(json);
        }
        let mut object = Map::new();
        for field in descriptor
            .fields()
            .filter(|field| !field.supports_presence() || message.has_field(field))
        {
            self.budget.take(VALUE_BYTES + field.name().len())?;
            object.insert(
                field.name().into(),
                self.value(&message.get_field(&field), &field.kind(), depth)?,
            );
        }
        for (extension, value) in message.extensions() {
            self.budget.take(VALUE_BYTES + extension.json_name().len())?;
            object
                .insert(extension.json_name().into(), self.value(value, &extension.kind(), depth)?);
        }
        Ok(object.into())
    }

    fn any(&mut self, any: &DynamicMessage, depth: usize) -> Result<Json, String> {
        let url = any.get_field_by_number(1);
        let bytes = any.get_field_by_number(2);
        let url = url.as_deref().and_then(Value::as_str).unwrap_or_default();
        let bytes = bytes.as_deref().and_then(Value::as_bytes).cloned().unwrap_or_default();
        let name = url.rsplit('/').next().unwrap_or_default();
        let Some(descriptor) = any.descriptor().parent_pool().get_message_by_name(name) else {
            return Ok(json!({ "@type": url, "value": BASE64_STANDARD.encode(bytes) }));
        };
        let is_wrapped = is_special(&descriptor) || descriptor == any.descriptor();
        let mut object = Map::from_iter([("@type".into(), url.into())]);
        match self.decode(descriptor, &bytes, depth + 1)? {
            Json::Object(fields) if !is_wrapped => object.extend(fields),
            value => _ = object.insert("value".into(), value),
        }
        Ok(object.into())
    }

    fn value(&mut self, value: &Value, kind: &Kind, depth: usize) -> Result<Json, String> {
        Ok(match value {
            Value::Message(message) => self.message(message, depth + 1)?,
            Value::List(items) => {
                items.iter().map(|item| self.value(item, kind, depth)).collect::<Result<_, _>>()?
            }
            Value::Map(entries) => self.map(entries.iter().collect(), kind, depth)?,
            scalar_value => {
                let json = scalar(scalar_value, kind);
                self.budget.take(json.as_str().map_or(0, str::len))?;
                json
            }
        })
    }

    fn map(
        &mut self,
        mut entries: Vec<(&MapKey, &Value)>,
        entry: &Kind,
        depth: usize,
    ) -> Result<Json, String> {
        let kind = entry.as_message().expect("a map has entries").map_entry_value_field().kind();
        entries.sort_by_key(|(key, _)| *key);
        let mut object = Map::new();
        for (key, value) in entries {
            let key = key
                .as_str()
                .map_or_else(|| scalar(&key.clone().into(), entry).to_string(), Into::into);
            object.insert(key, self.value(value, &kind, depth)?);
        }
        Ok(object.into())
    }
}

fn is_special(message: &MessageDescriptor) -> bool {
    let name = message.full_name().strip_prefix("google.protobuf.");
    name.is_some_and(|name| SPECIAL.split(' ').any(|special| special == name))
}

fn scalar(value: &Value, kind: &Kind) -> Json {
    match value {
        Value::Bool(value) => json!(value),
        Value::I32(value) => json!(value),
        Value::I64(value) => json!(value),
        Value::U32(value) => json!(value),
        Value::U64(value) => json!(value),
        // A plain conversion would turn 0.1 into 0.10000000149011612.
        Value::F32(value) => float(value.to_string().parse().unwrap_or(f64::NAN)),
        Value::F64(value) => float(*value),
        Value::String(value) => json!(value),
        Value::Bytes(value) => json!(BASE64_STANDARD.encode(value)),
        Value::EnumNumber(number) => {
            let known = kind.as_enum().and_then(|enumeration| enumeration.get_value(*number));
            known.map_or_else(|| json!(number), |value| json!(value.name()))
        }
        Value::Message(_) | Value::List(_) | Value::Map(_) => Json::Null,
    }
}

fn float(value: f64) -> Json {
    match value {
        f64::INFINITY => json!("Infinity"),
        f64::NEG_INFINITY => json!("-Infinity"),
        _ if value.is_nan() => json!("NaN"),
        _ => json!(value),
    }
}
