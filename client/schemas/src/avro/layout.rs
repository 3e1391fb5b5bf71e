//! The schema with which `apache-avro` decodes values.
//!
//! It has only the parts that decide the bytes. Types and fields are numbered, because the library
//! refuses some names that registries have stored. Logical types are left out, because the library
//! would refuse a whole value for one malformed UUID.

use std::collections::{BTreeMap, HashMap};

use apache_avro::schema::{EnumSchema, FixedSchema, Name, RecordField, RecordSchema, UnionSchema};
use apache_avro::{AvroResult, Schema};

use super::types::{Body, Id, Kind, Type, Types};

/// The library's schema.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) schema: Schema,
    /// The maximum depth of the library's recursion for a value. It is `usize::MAX` if a type
    /// contains itself.
    pub(super) depth: usize,
}

impl Layout {
    /// The schema nests like the resolved text, whose depth the parser has checked.
    pub(super) fn of(types: &Types) -> Result<Self, String> {
        let schema = Builder { types, names: BTreeMap::new() }.any(&types.root);
        let schema = schema.map_err(|error| error.to_string())?;
        Ok(Self { depth: depth(&schema, &mut HashMap::new()), schema })
    }
}

/// Measures a schema. `records` has the depths of the records so far.
fn depth<'a>(schema: &'a Schema, records: &mut HashMap<&'a Name, usize>) -> usize {
    let inner = match schema {
        Schema::Array(array) => Some(depth(&array.items, records)),
        Schema::Map(map) => Some(depth(&map.types, records)),
        Schema::Union(union) => {
            union.variants().iter().map(|variant| depth(variant, records)).max()
        }
        Schema::Ref { name } => Some(records.get(name).copied().unwrap_or(1)),
        Schema::Record(record) => {
            records.insert(&record.name, usize::MAX);
            let fields = record.fields.iter().map(|field| depth(&field.schema, records)).max();
            records.insert(&record.name, fields.unwrap_or(0).saturating_add(1));
            fields
        }
        _ => None,
    };
    inner.unwrap_or(0).saturating_add(1)
}

struct Builder<'a> {
    types: &'a Types,
    names: BTreeMap<Id, Name>,
}

impl Builder<'_> {
    fn any(&mut self, avro_type: &Type) -> AvroResult<Schema> {
        Ok(match &avro_type.kind {
            Kind::Null => Schema::Null,
            Kind::Boolean => Schema::Boolean,
            Kind::Int => Schema::Int,
            Kind::Long => Schema::Long,
            Kind::Float => Schema::Float,
            Kind::Double => Schema::Double,
            Kind::Bytes => Schema::Bytes,
            Kind::String => Schema::String,
            Kind::Array(items) => Schema::array(self.any(items)?).build(),
            Kind::Map(values) => Schema::map(self.any(values)?).build(),
            Kind::Union(branches) => {
                let branches = branches.iter().map(|branch| self.any(branch));
                Schema::Union(UnionSchema::new(branches.collect::<AvroResult<_>>()?)?)
            }
            Kind::Named(id) => self.named(*id)?,
        })
    }

    fn named(&mut self, id: Id) -> AvroResult<Schema> {
        if let Some(name) = self.names.get(&id) {
            return Ok(Schema::Ref { name: name.clone() });
        }
        let name = Name::new(format!("t{}", id.0))?;
        self.names.insert(id, name.clone());
        Ok(match &self.types[id].body {
            Body::Record(record) => {
                let mut fields = Vec::new();
                for (position, field) in record.fields.iter().enumerate() {
                    let schema = self.any(&field.avro_type)?;
                    fields.push(
                        RecordField::builder().name(position.to_string()).schema(schema).build(),
                    );
                }
                Schema::Record(RecordSchema::builder().name(name).fields(fields).build())
            }
            Body::Enum(choices) => {
                let symbols = vec![String::new(); choices.symbols.len()];
                Schema::Enum(EnumSchema::builder().name(name).symbols(symbols).build())
            }
            Body::Fixed(size) => {
                Schema::Fixed(FixedSchema::builder().name(name).size(*size).build())
            }
        })
    }
}
