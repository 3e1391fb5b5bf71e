//! Decides whether a reader's schema resolves a writer's, with the results, kinds and paths of
//! Java's `SchemaCompatibility`.
//!
//! Logical types do not count, and names are compared without their namespaces.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::mismatch::Segment::{Index, Key};
use super::mismatch::{Location, Mismatch, Segment};
use super::name::Name;
use super::types::{Body, Definition, Enum, Field, Id, Kind, Record, Type, Types};
use crate::model::{Incompatibility, Invalid, Steps};

const REASONS_MAX: usize = 100;
/// The maximum nesting of pairs of types. Two cycles of different lengths nest more deeply than
/// either schema.
const DEPTH_MAX: usize = 300;

/// Returns the reasons why `reader` cannot read the data of `writer`.
pub(super) fn reasons(
    reader: &Types,
    writer: &Types,
    steps: &mut Steps,
) -> Result<Vec<Incompatibility>, Invalid> {
    let mut comparison = Comparison {
        reader,
        writer,
        steps,
        results: BTreeMap::new(),
        readable: Vec::new(),
        path: Vec::new(),
        location: Location::Top,
        depth: 0,
        is_probing: false,
        reasons: Vec::new(),
    };
    comparison.types(&reader.root, &writer.root)?;
    Ok(comparison.reasons)
}

/// Its methods return whether the reader can read a part of the writer's data.
struct Comparison<'a> {
    reader: &'a Types,
    writer: &'a Types,
    steps: &'a mut Steps,
    results: BTreeMap<(Id, Id), Compatibility>,
    /// The pairs that were found readable, in order. Each may rely on the assumption that its
    /// enclosing pairs are readable.
    readable: Vec<(Id, Id)>,
    path: Vec<Segment>,
    location: Location<'a>,
    depth: usize,
    /// True while it tries a branch of the reader's union. A branch that fails is not a reason.
    is_probing: bool,
    reasons: Vec<Incompatibility>,
}

/// The result for a pair of named types.
#[derive(Clone, Copy)]
enum Compatibility {
    /// It also stands for a pair that is being compared, which ends the recursion.
    Readable,
    Unreadable,
    /// Unreadable, and the reasons are recorded.
    Reported,
}

impl<'a> Comparison<'a> {
    fn types(&mut self, reader: &Type, writer: &Type) -> Result<bool, Invalid> {
        self.steps.take(1)?;
        if self.depth == DEPTH_MAX {
            return Err(Invalid::TooLarge(format!(
                "the comparison of the schemas nests more than {DEPTH_MAX} types. Simplify their \
                 recursion, or set the subject's compatibility to NONE"
            )));
        }
        self.depth += 1;
        let is_readable = self.kinds(reader, writer);
        self.depth -= 1;
        is_readable
    }

    fn kinds(&mut self, reader: &Type, writer: &Type) -> Result<bool, Invalid> {
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                let mut is_readable = true;
                for (index, branch) in branches.iter().enumerate() {
                    is_readable &=
                        self.at(&[Index(index)], |comparison| comparison.types(reader, branch))?;
                }
                Ok(is_readable)
            }
            (Kind::Union(branches), _) => {
                Ok(self.probe(branches, writer)? || self.report(&Mismatch::Branch(writer)))
            }
            (Kind::Array(new), Kind::Array(old)) => {
                self.at(&[Key("items")], |comparison| comparison.types(new, old))
            }
            (Kind::Map(new), Kind::Map(old)) => {
                self.at(&[Key("values")], |comparison| comparison.types(new, old))
            }
            (Kind::Named(new), Kind::Named(old))
                if self.reader[*new].body.type_name() == self.writer[*old].body.type_name() =>
            {
                self.named(*new, *old)
            }
            (new, old) => {
                Ok(reads_primitive(new, old) || self.report(&Mismatch::Type(reader, writer)))
            }
        }
    }

    fn probe(&mut self, branches: &[Type], writer: &Type) -> Result<bool, Invalid> {
        let was_probing = mem::replace(&mut self.is_probing, true);
        let mut results = branches.iter().map(|branch| self.types(branch, writer));
        let found = results.find(|compatibility| *compatibility != Ok(false));
        self.is_probing = was_probing;
        found.unwrap_or(Ok(false))
    }

    fn named(&mut self, reader: Id, writer: Id) -> Result<bool, Invalid> {
        let new = &self.reader[reader];
        let old = &self.writer[writer];
        self.steps.take(new.aliases.len())?;
        let has_name = new.name.short() == old.name.short() || new.aliases.contains(&old.name);
        match self.results.get(&(reader, writer)) {
            _ if self.is_probing && !has_name => return Ok(false),
            Some(Compatibility::Readable) => return Ok(true),
            Some(Compatibility::Reported) => return Ok(false),
            Some(Compatibility::Unreadable) if self.is_probing => return Ok(false),
            Some(Compatibility::Unreadable) | None => {}
        }
        self.results.insert((reader, writer), Compatibility::Readable);
        let earlier = self.readable.len();
        let mut is_readable = has_name || self.report(&Mismatch::Name(&new.name, &old.name));
        is_readable &= self.bodies(new, old)?;
        if is_readable {
            self.readable.push((reader, writer));
        } else {
            for pair in self.readable.drain(earlier..) {
                self.results.remove(&pair);
            }
            let compatibility =
                if self.is_probing { Compatibility::Unreadable } else { Compatibility::Reported };
            self.results.insert((reader, writer), compatibility);
        }
        Ok(is_readable)
    }

    fn bodies(&mut self, reader: &'a Definition, writer: &Definition) -> Result<bool, Invalid> {
        match (&reader.body, &writer.body) {
            (Body::Record(new), Body::Record(old)) => self.records(&reader.name, new, old),
            (Body::Enum(new), Body::Enum(old)) => self.enums(&reader.name, new, old),
            (Body::Fixed(new), Body::Fixed(old)) => {
                Ok(new == old || self.report(&Mismatch::Size(&reader.name, *new, *old)))
            }
            _ => Ok(false),
        }
    }

    fn records(
        &mut self,
        name: &'a Name,
        reader: &'a Record,
        writer: &Record,
    ) -> Result<bool, Invalid> {
        let outer = self.location;
        let mut is_readable = true;
        for (index, field) in reader.fields.iter().enumerate() {
            self.location = Location::Field(name, &field.name);
            is_readable &= self
                .at(&[Key("fields"), Index(index)], |comparison| comparison.field(field, writer))?;
        }
        self.location = outer;
        Ok(is_readable)
    }

    fn field(&mut self, field: &Field, writer: &Record) -> Result<bool, Invalid> {
        self.steps.take(1 + field.aliases.len())?;
        let names = field.aliases.iter().chain([&field.name]);
        let matches: BTreeSet<_> = names.filter_map(|name| writer.positions.get(name)).collect();
        match matches.first() {
            Some(_) if matches.len() > 1 => Ok(self.report(&Mismatch::Aliases)),
            Some(&&position) => self.at(&[Key("type")], |comparison| {
                comparison.types(&field.avro_type, &writer.fields[position].avro_type)
            }),
            None => Ok(field.default.is_some() || self.report(&Mismatch::Default(field))),
        }
    }

    fn enums(&mut self, name: &Name, reader: &Enum, writer: &Enum) -> Result<bool, Invalid> {
        self.steps.take(writer.symbols.len())?;
        let has_default = reader.default.as_ref().is_some_and(|symbol| reader.has(symbol));
        let has_all = writer.symbols.iter().all(|symbol| reader.has(symbol));
        Ok(has_default || has_all || self.report(&Mismatch::Symbols(name, reader, writer)))
    }

    /// Compares the parts at a longer path.
    fn at(
        &mut self,
        segments: &[Segment],
        compare: impl FnOnce(&mut Self) -> Result<bool, Invalid>,
    ) -> Result<bool, Invalid> {
        self.path.extend(segments);
        let is_readable = compare(self);
        self.path.truncate(self.path.len() - segments.len());
        is_readable
    }

    /// Records a mismatch at the current path. Returns false.
    fn report(&mut self, mismatch: &Mismatch<'_>) -> bool {
        if !self.is_probing && self.reasons.len() < REASONS_MAX {
            self.reasons.push(mismatch.reason(self.reader, self.writer, &self.path, self.location));
        }
        false
    }
}

fn reads_primitive(reader: &Kind, writer: &Kind) -> bool {
    matches!(
        (reader, writer),
        (Kind::Null, Kind::Null)
            | (Kind::Boolean, Kind::Boolean)
            | (Kind::Int, Kind::Int)
            | (Kind::Long, Kind::Int | Kind::Long)
            | (Kind::Float, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float | Kind::Double)
            | (Kind::Bytes | Kind::String, Kind::Bytes | Kind::String)
    )
}
