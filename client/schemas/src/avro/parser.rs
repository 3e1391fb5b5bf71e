//! Reads the texts of a schema and of its references.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::attributes::{attribute, list, malformed, properties, text, texts, within};
use super::jackson;
use super::logical::Logical;
use super::name::{self, Name};
use super::types::{Body, Definition, Enum, Field, Id, Kind, Record, Type, Types};
use crate::model::{Invalid, Source};

/// The maximum total size of all mentions of names, so that a long namespace cannot be multiplied.
const NAMES_BYTES_MAX: usize = 8 << 20;
/// The attributes of a type that are not properties, even where they mean nothing.
const TYPE_ATTRIBUTES: &[&str] = &[
    "type",
    "name",
    "namespace",
    "doc",
    "aliases",
    "fields",
    "symbols",
    "items",
    "values",
    "size",
];
const FIELD_ATTRIBUTES: &[&str] = &["name", "type", "doc", "default", "order", "aliases"];

pub(super) fn parse(source: &Source) -> Result<Types, Invalid> {
    let mut parser = Parser::default();
    let mut imported = BTreeSet::new();
    for import in &source.imports {
        let top = jackson::read(&import.text).and_then(|json| parser.any(&json, ""));
        let top = top.map_err(|reason| within(reason, "the reference", &import.name))?;
        if let Kind::Named(id) = top.kind {
            imported.insert(id);
        }
    }
    parser.is_new = !source.is_stored;
    let root = parser.any(&jackson::read(&source.text)?, "")?;
    Ok(Types { root, definitions: parser.finish()?, imported })
}

#[derive(Default)]
struct Parser {
    ids: BTreeMap<Name, Id>,
    /// The mentioned names, by id. A name may be used before its definition.
    named: Vec<(Name, Option<Definition>)>,
    names_bytes: usize,
    /// False for texts that a registry has accepted. Older registries checked less.
    is_new: bool,
}

impl Parser {
    fn finish(self) -> Result<Vec<Definition>, Invalid> {
        let undefined = |name| {
            malformed(format!(
                "the type \"{name}\" is not defined. Define it, or add a reference to its schema"
            ))
        };
        self.named.into_iter().map(|(name, found)| found.ok_or_else(|| undefined(name))).collect()
    }

    /// Reads a type that appears within `namespace`.
    fn any(&mut self, json: &Value, namespace: &str) -> Result<Type, Invalid> {
        match json {
            Value::String(word) => self.mention(word, namespace).map(Type::from),
            Value::Array(branches) => self.union(branches, namespace).map(Type::from),
            Value::Object(_) => self.object(json, namespace),
            _ => Err(malformed(format!("{json} is not a type. Use a name, an object or a list"))),
        }
    }

    fn object(&mut self, json: &Value, namespace: &str) -> Result<Type, Invalid> {
        if !self.is_new && !json["type"].is_string() {
            return self.any(attribute(json, "type")?, namespace);
        }
        let kind = match text(json, "type")? {
            "record" | "error" | "enum" | "fixed" => Kind::Named(self.define(json, namespace)?),
            "array" => Kind::Array(self.any(attribute(json, "items")?, namespace)?.into()),
            "map" => Kind::Map(self.any(attribute(json, "values")?, namespace)?.into()),
            word => self.mention(word, namespace)?,
        };
        Ok(match kind {
            Kind::Named(_) => kind.into(),
            _ => Type {
                kind,
                logical: Logical::of(json),
                properties: properties(json, TYPE_ATTRIBUTES),
            },
        })
    }

    fn mention(&mut self, word: &str, namespace: &str) -> Result<Kind, Invalid> {
        if let Some(primitive) = Kind::primitive(word) {
            return Ok(primitive);
        }
        let name = self.name(word, namespace)?;
        let unqualified = Name::new(word, "")?;
        let known = self.ids.get(&name).or_else(|| self.ids.get(&unqualified)).copied();
        Ok(Kind::Named(known.unwrap_or_else(|| self.id(&name))))
    }

    fn union(&mut self, json: &[Value], namespace: &str) -> Result<Kind, Invalid> {
        let mut branches = Vec::new();
        let mut labels = BTreeSet::new();
        for json in json {
            let branch = self.any(json, namespace)?;
            let label = match &branch.kind {
                Kind::Union(_) => return Err(malformed("a union contains a union. Merge them")),
                Kind::Named(id) => self.named[id.0].0.full(),
                kind => kind.type_name(),
            };
            if !labels.insert(label.to_owned()) {
                return Err(malformed(format!(
                    "a union has the type \"{label}\" twice. Remove one"
                )));
            }
            branches.push(branch);
        }
        Ok(Kind::Union(branches))
    }

    /// Reads a named type. A name may be defined again, but only in the same way.
    fn define(&mut self, json: &Value, namespace: &str) -> Result<Id, Invalid> {
        let name =
            self.name(text(json, "name")?, json["namespace"].as_str().unwrap_or(namespace))?;
        name.full().split('.').try_for_each(|part| self.check_word(part))?;
        if Kind::primitive(name.full()).is_some() {
            return Err(malformed(format!("\"{name}\" is a primitive type. Choose another name")));
        }
        let id = self.id(&name);
        let new = self.definition(json, name)?;
        match &mut self.named[id.0] {
            (_, empty @ None) => *empty = Some(new),
            (_, Some(old)) if old.body == new.body && old.properties == new.properties => {}
            (name, Some(_)) => {
                let reason =
                    format!("the type \"{name}\" has two different definitions. Rename one");
                return Err(malformed(reason));
            }
        }
        Ok(id)
    }

    fn definition(&mut self, json: &Value, name: Name) -> Result<Definition, Invalid> {
        let mut properties = properties(json, TYPE_ATTRIBUTES);
        let body = match text(json, "type")? {
            "enum" => {
                properties.shift_remove("default");
                self.enumeration(json).map_err(|reason| within(reason, "the enum", name.full()))?
            }
            "fixed" => fixed(json, &name)?,
            _ => self.record(json, &name)?,
        };
        let mut aliases = Vec::new();
        for alias in texts(json, "aliases")? {
            aliases.push(self.name(alias, name.namespace())?);
        }
        Ok(Definition {
            name,
            doc: json["doc"].as_str().map(str::to_owned),
            aliases: distinct(aliases),
            logical: Logical::of(json),
            properties,
            body,
            is_new: self.is_new,
        })
    }

    fn record(&mut self, json: &Value, name: &Name) -> Result<Body, Invalid> {
        let in_record = |reason| within(reason, "the record", name.full());
        let mut fields = Vec::new();
        for json in list(json, "fields").map_err(in_record)? {
            let field = text(json, "name").map_err(in_record)?;
            let read = self.field(json, field, name.namespace());
            fields.push(read.map_err(|reason| within(reason, "the field", field))?);
        }
        let positions =
            self.positions(fields.iter().map(|field| &field.name)).map_err(in_record)?;
        Ok(Body::Record(Record { fields, positions, is_error: json["type"] == "error" }))
    }

    fn field(&mut self, json: &Value, name: &str, namespace: &str) -> Result<Field, Invalid> {
        let avro_type = self.any(attribute(json, "type")?, namespace)?;
        Ok(Field {
            name: name.into(),
            doc: json["doc"].as_str().map(str::to_owned),
            default: json.get("default").map(|default| default_of(&avro_type, default)),
            order: order(json)?,
            aliases: distinct(texts(json, "aliases")?.into_iter().map(str::to_owned).collect()),
            properties: properties(json, FIELD_ATTRIBUTES),
            avro_type,
        })
    }

    fn enumeration(&self, json: &Value) -> Result<Body, Invalid> {
        attribute(json, "symbols")?;
        let symbols: Vec<_> = texts(json, "symbols")?.into_iter().map(str::to_owned).collect();
        let positions = self.positions(symbols.iter())?;
        let default = json["default"].as_str().map(str::to_owned);
        Ok(Body::Enum(Enum { symbols, positions, default }))
    }

    /// Checks the names of fields or of symbols, and indexes them.
    fn positions<'a>(
        &self,
        words: impl Iterator<Item = &'a String>,
    ) -> Result<BTreeMap<String, usize>, Invalid> {
        let mut positions = BTreeMap::new();
        for (position, word) in words.enumerate() {
            self.check_word(word)?;
            if positions.insert(word.clone(), position).is_some() {
                return Err(malformed(format!("\"{word}\" appears twice. Rename one")));
            }
        }
        Ok(positions)
    }

    fn check_word(&self, word: &str) -> Result<(), Invalid> {
        name::check_length(word)?;
        if self.is_new { name::check_spelling(word) } else { Ok(()) }
    }

    fn name(&mut self, word: &str, namespace: &str) -> Result<Name, Invalid> {
        let name = Name::new(word, namespace)?;
        self.names_bytes += name.full().len();
        if self.names_bytes > NAMES_BYTES_MAX {
            return Err(Invalid::TooLarge(format!(
                "the full names in the schema have more than {NAMES_BYTES_MAX} bytes. Shorten its \
                 namespaces"
            )));
        }
        Ok(name)
    }

    fn id(&mut self, name: &Name) -> Id {
        *self.ids.entry(name.clone()).or_insert_with(|| {
            self.named.push((name.clone(), None));
            Id(self.named.len() - 1)
        })
    }
}

fn fixed(json: &Value, name: &Name) -> Result<Body, Invalid> {
    match json["size"].as_u64() {
        Some(size) if i32::try_from(size).is_ok() => Ok(Body::Fixed(size as usize)),
        _ => Err(malformed(format!("the fixed type \"{name}\" needs a \"size\" in bytes"))),
    }
}

fn order(field: &Value) -> Result<Option<&'static str>, Invalid> {
    if field.get("order").is_none() {
        return Ok(None);
    }
    match text(field, "order")?.to_ascii_lowercase().as_str() {
        "ascending" => Ok(None),
        "descending" => Ok(Some("descending")),
        "ignore" => Ok(Some("ignore")),
        _ => Err(malformed("\"order\" must be ascending, descending or ignore")),
    }
}

/// Returns a field's default. Java turns the text of a floating-point number into the number.
fn default_of(avro_type: &Type, default: &Value) -> Value {
    let number = default.as_str().and_then(|text| text.parse::<f64>().ok());
    match (&avro_type.kind, number) {
        (Kind::Float | Kind::Double, Some(number)) if number.is_finite() => number.into(),
        _ => default.clone(),
    }
}

fn distinct<T: Clone + Ord>(mut items: Vec<T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.retain(|item| seen.insert(item.clone()));
    items
}
