//! Writes a schema as Java's `Schema.toString()` does. The order of the attributes matters, because
//! the text decides the id.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::DEPTH_MAX;
use super::logical::Logical;
use super::name::Name;
use super::types::{Body, Definition, Field, Id, Kind, Properties, Type, Types};
use crate::model::{Form, Invalid};

/// The maximum nesting of JSON that serde_json reads.
const JSON_DEPTH_MAX: usize = 127;

type Object = Map<String, Value>;

/// Returns a schema in a form. Each named type is defined at its first use.
pub(super) fn json(types: &Types, form: Form) -> Result<Value, Invalid> {
    Writer::new(types, form).any(&types.root, "", 0)
}

/// Fails if the stored text would mention a type without a namespace inside a namespace that has a
/// type of the same name. The mention would then mean the other type.
pub(super) fn check_mentions(types: &Types) -> Result<(), Invalid> {
    let conflicting_names =
        types.definitions.iter().map(|definition| definition.name.full()).collect();
    Writer { conflicting_names, ..Writer::new(types, Form::Stored) }
        .any(&types.root, "", 0)
        .map(drop)
}

/// Fails unless every form can be written and read again. A chain of names can nest more deeply
/// than the given text.
pub(super) fn check_depth(types: &Types) -> Result<(), Invalid> {
    let check = |form| match json_depth(&json(types, form)?) {
        ..=JSON_DEPTH_MAX => Ok(()),
        _ => Err(too_deep()),
    };
    check(Form::Stored)?;
    if types.imported.is_empty() { Ok(()) } else { check(Form::Resolved) }
}

pub(super) fn too_deep() -> Invalid {
    Invalid::TooLarge(format!(
        "the schema, with its references, nests more than {DEPTH_MAX} types or {JSON_DEPTH_MAX} \
         levels of JSON. Flatten it"
    ))
}

fn json_depth(json: &Value) -> usize {
    match json {
        Value::Array(items) => 1 + items.iter().map(json_depth).max().unwrap_or(0),
        Value::Object(entries) => 1 + entries.values().map(json_depth).max().unwrap_or(0),
        _ => 0,
    }
}

struct Writer<'a> {
    types: &'a Types,
    /// The types that need no further definition.
    known: BTreeSet<Id>,
    is_normalized: bool,
    /// The full names that a mention of another type must not stand for.
    conflicting_names: BTreeSet<&'a str>,
}

impl<'a> Writer<'a> {
    fn new(types: &'a Types, form: Form) -> Self {
        let known = if form == Form::Resolved { BTreeSet::new() } else { types.imported.clone() };
        Self {
            types,
            known,
            is_normalized: form == Form::Normalized,
            conflicting_names: BTreeSet::new(),
        }
    }

    fn any(&mut self, avro_type: &Type, namespace: &str, depth: usize) -> Result<Value, Invalid> {
        if depth > DEPTH_MAX {
            return Err(too_deep());
        }
        let mut inner = |avro_type| self.any(avro_type, namespace, depth + 1);
        let content = match &avro_type.kind {
            Kind::Union(branches) => return branches.iter().map(inner).collect(),
            Kind::Array(items) => Some(("items".into(), inner(items)?)),
            Kind::Map(values) => Some(("values".into(), inner(values)?)),
            Kind::Named(id) => return self.named(*id, namespace, depth),
            primitive if avro_type.properties.is_empty() => {
                return Ok(primitive.type_name().into());
            }
            _ => None,
        };
        let mut object = Object::new();
        put(&mut object, "type", avro_type.kind.type_name());
        object.extend(content);
        object.extend(self.properties(&avro_type.properties, avro_type.logical));
        Ok(object.into())
    }

    fn named(&mut self, id: Id, namespace: &str, depth: usize) -> Result<Value, Invalid> {
        let definition = &self.types[id];
        if !self.known.insert(id) {
            return self.mention(&definition.name, namespace);
        }
        let mut object = self.leading_attributes(definition, namespace);
        match &definition.body {
            Body::Record(record) => {
                let namespace = definition.name.namespace();
                let fields = record.fields.iter().map(|field| self.field(field, namespace, depth));
                put(&mut object, "fields", fields.collect::<Result<Value, _>>()?);
            }
            Body::Enum(choices) => {
                put(&mut object, "symbols", choices.symbols.as_slice());
                put_some(&mut object, "default", choices.default.as_deref());
            }
            Body::Fixed(size) => put(&mut object, "size", *size),
        }
        object.extend(self.properties(&definition.properties, definition.logical));
        let aliases =
            self.aliases(&definition.aliases, |alias| alias.within(definition.name.namespace()));
        put_some(&mut object, "aliases", aliases);
        Ok(object.into())
    }

    fn mention(&self, name: &Name, namespace: &str) -> Result<Value, Invalid> {
        if name.namespace().is_empty()
            && self.conflicting_names.contains(&*format!("{namespace}.{name}"))
        {
            return Err(Invalid::Malformed(format!(
                "the type \"{name}\" has no namespace, so its name would mean \
                 \"{namespace}.{name}\" in the stored schema. Give it a namespace, or rename it"
            )));
        }
        Ok(name.within(namespace).into())
    }

    /// Returns the attributes before the body of a definition.
    fn leading_attributes(&self, definition: &Definition, namespace: &str) -> Object {
        let word = match &definition.body {
            Body::Record(record) if record.is_error && !self.is_normalized => "error",
            body => body.type_name(),
        };
        let doc = definition.doc.as_deref().filter(|doc| !(doc.is_empty() && self.is_normalized));
        let mut object = Object::new();
        put(&mut object, "type", word);
        put(&mut object, "name", definition.name.short());
        put_some(
            &mut object,
            "namespace",
            Some(definition.name.namespace()).filter(|own| *own != namespace),
        );
        put_some(&mut object, "doc", doc);
        object
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) -> Result<Value, Invalid> {
        let mut default = field.default.clone();
        if let Some(default) = default.as_mut().filter(|_| self.is_normalized) {
            self.normalize_numbers(&field.avro_type, default);
            default.sort_all_objects();
        }
        let mut object = Object::new();
        put(&mut object, "name", field.name.as_str());
        put(&mut object, "type", self.any(&field.avro_type, namespace, depth + 1)?);
        put_some(&mut object, "doc", field.doc.as_deref());
        put_some(&mut object, "default", default);
        put_some(&mut object, "order", field.order);
        put_some(&mut object, "aliases", self.aliases(&field.aliases, String::as_str));
        object.extend(self.properties(&field.properties, None));
        Ok(object.into())
    }

    /// Gives the floating-point numbers in a default a fraction, and the precision of their types.
    fn normalize_numbers(&self, avro_type: &Type, default: &mut Value) {
        match (&avro_type.kind, &mut *default) {
            (Kind::Double, Value::Number(number)) => *default = number.as_f64().into(),
            (Kind::Float, Value::Number(number)) => {
                let rounded =
                    number.as_f64().and_then(|float| (float as f32).to_string().parse().ok());
                if let Some(rounded) = rounded.and_then(serde_json::Number::from_f64) {
                    *number = rounded;
                }
            }
            (Kind::Union(branches), _) if !branches.is_empty() => {
                self.normalize_numbers(&branches[0], default)
            }
            (Kind::Array(avro_type), Value::Array(items)) => {
                for item in items {
                    self.normalize_numbers(avro_type, item);
                }
            }
            (Kind::Map(avro_type), Value::Object(entries)) => {
                for value in entries.values_mut() {
                    self.normalize_numbers(avro_type, value);
                }
            }
            (Kind::Named(id), Value::Object(entries)) => {
                let Body::Record(record) = &self.types[*id].body else { return };
                for (key, value) in entries {
                    if let Some(&position) = record.positions.get(key) {
                        self.normalize_numbers(&record.fields[position].avro_type, value);
                    }
                }
            }
            _ => {}
        }
    }

    fn aliases<T: Ord>(&self, aliases: &[T], text: impl Fn(&T) -> &str) -> Option<Value> {
        let mut aliases: Vec<_> = aliases.iter().collect();
        if self.is_normalized {
            aliases.sort();
        }
        (!aliases.is_empty()).then(|| aliases.into_iter().map(text).collect())
    }

    /// Normalized properties are sorted, after those of a valid logical type.
    fn properties(&self, properties: &Properties, logical: Option<Logical>) -> Object {
        let mut properties = properties.clone();
        if !self.is_normalized {
            return properties;
        }
        properties.sort_keys();
        for value in properties.values_mut() {
            value.sort_all_objects();
        }
        let leading: &[&str] = match logical {
            Some(Logical::Decimal { scale: 0, .. }) => &["logicalType", "precision"],
            Some(Logical::Decimal { .. }) => &["logicalType", "precision", "scale"],
            Some(_) => &["logicalType"],
            None => &[],
        };
        let mut sorted: Object =
            leading.iter().filter_map(|key| properties.shift_remove_entry(*key)).collect();
        sorted.extend(properties);
        sorted
    }
}

fn put(object: &mut Object, key: &str, value: impl Into<Value>) {
    object.insert(key.into(), value.into());
}

fn put_some(object: &mut Object, key: &str, value: Option<impl Into<Value>>) {
    object.extend(value.map(|value| (key.into(), value.into())));
}
