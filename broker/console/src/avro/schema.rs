//! An Avro schema, reduced to the parts that decoding needs.

use std::collections::BTreeMap;

use serde_json::Value;

/// The maximum size of a schema's text. serde_json limits its nesting.
const TEXT_BYTES_MAX: usize = 256 << 10;
/// The maximum length of a full name, so that a long namespace cannot be multiplied by the number of types.
const NAME_BYTES_MAX: usize = 1024;

/// A schema. Types refer to each other by index, so that they can be recursive.
#[derive(Debug, Default)]
pub(crate) struct Schema {
    pub(super) types: Vec<Type>,
    pub(super) root: usize,
    /// The named types, by their full names.
    names: BTreeMap<String, usize>,
}

/// An Avro type. Logical types are shown as their underlying types.
#[derive(Debug)]
pub(super) enum Type {
    Null,
    Boolean,
    /// An `int` or a `long`, which have the same encoding.
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum(Vec<String>),
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Record(Vec<(String, usize)>),
}

impl Schema {
    pub(crate) fn parse(text: &[u8]) -> Result<Self, String> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("the schema is larger than {TEXT_BYTES_MAX} bytes"));
        }
        let json = serde_json::from_slice(text);
        let json = json.map_err(|error| format!("the schema is not JSON: {error}"))?;
        let mut schema = Self::default();
        schema.root = schema.add(&json, "")?;
        Ok(schema)
    }

    /// Adds a type that appears within `namespace`, and returns its index.
    fn add(&mut self, json: &Value, namespace: &str) -> Result<usize, String> {
        let new = match (json, json["type"].as_str()) {
            (Value::String(name), _) => match primitive(name) {
                Some(primitive) => primitive,
                None => return self.find(name, namespace),
            },
            (Value::Array(branches), _) => {
                let branches = branches.iter().map(|branch| self.add(branch, namespace));
                Type::Union(branches.collect::<Result<_, _>>()?)
            }
            (_, Some("record" | "error" | "enum" | "fixed")) => {
                return self.define(json, namespace);
            }
            (_, Some("array")) => Type::Array(self.add(attribute(json, "items")?, namespace)?),
            (_, Some("map")) => Type::Map(self.add(attribute(json, "values")?, namespace)?),
            _ => return self.add(attribute(json, "type")?, namespace),
        };
        self.types.push(new);
        Ok(self.types.len() - 1)
    }

    /// Adds a named type. The name is registered first, because the type's fields may refer to it.
    fn define(&mut self, json: &Value, namespace: &str) -> Result<usize, String> {
        let name = text(attribute(json, "name")?)?;
        let name = full_name(&name, json["namespace"].as_str().unwrap_or(namespace));
        if name.len() > NAME_BYTES_MAX {
            return Err(format!("a name in the schema is longer than {NAME_BYTES_MAX} bytes"));
        }
        let index = self.types.len();
        self.types.push(Type::Null);
        self.names.insert(name.clone(), index);
        let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
        let list = |key| attribute(json, key)?.as_array().ok_or(format!("\"{key}\" is not a list"));
        self.types[index] = match json["type"].as_str() {
            Some("enum") => {
                Type::Enum(list("symbols")?.iter().map(text).collect::<Result<_, _>>()?)
            }
            Some("fixed") => {
                let size = json["size"].as_u64().and_then(|size| size.try_into().ok());
                Type::Fixed(size.ok_or(format!("{name} has no valid size"))?)
            }
            _ => {
                let mut fields = Vec::new();
                for field in list("fields")? {
                    let name = text(attribute(field, "name")?)?;
                    fields.push((name, self.add(attribute(field, "type")?, namespace)?));
                }
                Type::Record(fields)
            }
        };
        Ok(index)
    }

    fn find(&self, name: &str, namespace: &str) -> Result<usize, String> {
        let found = self.names.get(&full_name(name, namespace)).or_else(|| self.names.get(name));
        found.copied().ok_or_else(|| format!("the schema does not define the type \"{name}\""))
    }
}

fn primitive(name: &str) -> Option<Type> {
    Some(match name {
        "null" => Type::Null,
        "boolean" => Type::Boolean,
        "int" | "long" => Type::Long,
        "float" => Type::Float,
        "double" => Type::Double,
        "bytes" => Type::Bytes,
        "string" => Type::String,
        _ => return None,
    })
}

fn full_name(name: &str, namespace: &str) -> String {
    match name.contains('.') || namespace.is_empty() {
        true => name.to_owned(),
        false => format!("{namespace}.{name}"),
    }
}

fn attribute<'a>(json: &'a Value, key: &str) -> Result<&'a Value, String> {
    json.get(key).ok_or_else(|| format!("a part of the schema has no \"{key}\""))
}

fn text(json: &Value) -> Result<String, String> {
    json.as_str().map(str::to_owned).ok_or_else(|| "a name in the schema is not a string".into())
}
