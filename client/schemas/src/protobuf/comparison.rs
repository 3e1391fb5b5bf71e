//! Decides whether a reader's file can read a writer's data, by Confluent's rules.
//!
//! Messages are matched by their names without the package, and fields by their numbers. Enums
//! never conflict. A chain of imported types can be too long for recursion, so pairs wait in a
//! list.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor,
};

use super::change::{Change, Mismatch};
use super::field::{declared_oneof, label};
use super::file::ROOT;
use super::{join, local_name};
use crate::model::{Incompatibility, Invalid, Steps};

const REASONS_MAX: usize = 100;

/// Returns the reasons why `reader` cannot read the data of `writer`.
pub(super) fn compare(
    reader: &FileDescriptor,
    writer: &FileDescriptor,
    steps: &mut Steps,
) -> Result<Vec<Incompatibility>, Invalid> {
    let mut comparison = Comparison::default();
    if reader.package_name() != writer.package_name() {
        comparison.report(&Change::Package {
            reader: reader.package_name().into(),
            writer: writer.package_name().into(),
        });
    }
    steps.take(writer.messages().len())?;
    comparison.match_messages(reader, reader.package_name(), writer.messages());
    let mut next = 0;
    while let Some(Pair { reader, writer, .. }) = comparison.pairs.get(next) {
        let reader = reader.clone();
        let writer = writer.clone();
        steps.take(
            2 + reader.fields().len() + writer.fields().len() + writer.child_messages().len(),
        )?;
        comparison.current = Some(next);
        comparison.compare_messages(&reader, &writer);
        next += 1;
    }
    comparison.report_dependents();
    Ok(comparison.reasons)
}

#[derive(Default)]
struct Comparison {
    pairs: Vec<Pair>,
    /// The index of each pair, by the full names of its messages.
    indexes: BTreeMap<(String, String), usize>,
    /// The pair that is being compared.
    current: Option<usize>,
    /// The pairs with an incompatible change.
    incompatible: BTreeSet<usize>,
    reasons: Vec<Incompatibility>,
}

/// Two versions of a message.
struct Pair {
    reader: MessageDescriptor,
    writer: MessageDescriptor,
    /// The pairs that are incompatible if this one is: its parent, and those with a field of this
    /// type.
    dependents: Vec<(usize, Option<FieldDescriptor>)>,
}

impl Comparison {
    fn report(&mut self, change: &Change) {
        self.incompatible.extend(self.current);
        if self.reasons.len() < REASONS_MAX {
            self.reasons.push(change.describe());
        }
    }

    /// Schedules a pair on which the current one depends.
    fn depend(
        &mut self,
        reader: MessageDescriptor,
        writer: MessageDescriptor,
        field: Option<&FieldDescriptor>,
    ) {
        let names = (reader.full_name().to_owned(), writer.full_name().to_owned());
        let index = *self.indexes.entry(names).or_insert(self.pairs.len());
        if index == self.pairs.len() {
            self.pairs.push(Pair { reader, writer, dependents: Vec::new() });
        }
        self.pairs[index]
            .dependents
            .extend(self.current.map(|dependent| (dependent, field.cloned())));
    }

    /// Finds each of the writer's messages in a scope of the reader's file.
    fn match_messages(
        &mut self,
        file: &FileDescriptor,
        scope: &str,
        writers: impl Iterator<Item = MessageDescriptor>,
    ) {
        for writer in writers.filter(|message| !message.is_map_entry()) {
            let reader = file.parent_pool().get_message_by_name(&join(scope, writer.name()));
            match reader.filter(|reader| reader.parent_file() == *file) {
                Some(reader) => self.depend(reader, writer, None),
                None => self.report(&Change::MessageRemoved(writer)),
            }
        }
    }

    fn compare_messages(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        for oneof in reader.oneofs() {
            self.compare_oneof(oneof, writer);
        }
        let retained = retained_oneofs(reader, writer);
        for written in writer.fields() {
            match reader.get_field(written.number()) {
                Some(read) => self.compare_fields(read, written),
                None if is_required(&written) => {
                    self.report(&Change::RequiredFieldRemoved(written))
                }
                None if declared_oneof(&written)
                    .is_some_and(|oneof| retained.contains(oneof.name())) =>
                {
                    self.report(&Change::OneofFieldRemoved(written));
                }
                None => {}
            }
        }
        for added in reader
            .fields()
            .filter(|field| is_required(field) && writer.get_field(field.number()).is_none())
        {
            self.report(&Change::RequiredFieldAdded(added));
        }
        self.match_messages(&reader.parent_file(), reader.full_name(), writer.child_messages());
    }

    /// Reports a oneof whose fields the writer can set together.
    fn compare_oneof(&mut self, oneof: OneofDescriptor, writer: &MessageDescriptor) {
        let mut outside_oneofs = 0;
        let mut oneofs = BTreeSet::new();
        for written in oneof.fields().filter_map(|field| writer.get_field(field.number())) {
            match declared_oneof(&written) {
                Some(origin) => _ = oneofs.insert(origin.name().to_owned()),
                None => outside_oneofs += 1,
            }
        }
        if outside_oneofs > 1 {
            self.report(&Change::FieldsMovedToOneof(oneof));
        } else if outside_oneofs + oneofs.len() > 1 {
            self.report(&Change::FieldMovedToExistingOneof(oneof));
        }
    }

    fn compare_fields(&mut self, reader: FieldDescriptor, writer: FieldDescriptor) {
        let mismatch = match (reader.kind(), writer.kind()) {
            _ if reader.is_map() != writer.is_map() || reader.is_group() != writer.is_group() => {
                Some(Mismatch::Kind)
            }
            (Kind::Message(read), Kind::Message(written)) if reader.is_map() => {
                let key = self.compare_types(
                    &reader,
                    read.map_entry_key_field().kind(),
                    written.map_entry_key_field().kind(),
                );
                key.or(self.compare_types(
                    &reader,
                    read.map_entry_value_field().kind(),
                    written.map_entry_value_field().kind(),
                ))
            }
            _ => self
                .compare_types(&reader, reader.kind(), writer.kind())
                .or_else(|| compare_labels(&reader, &writer)),
        };
        if let Some(mismatch) = mismatch {
            self.report(&Change::Type { mismatch, reader, writer });
        }
    }

    /// Compares the types of `field`, or of its keys or values.
    fn compare_types(
        &mut self,
        field: &FieldDescriptor,
        reader: Kind,
        writer: Kind,
    ) -> Option<Mismatch> {
        match (reader, writer) {
            (Kind::Message(reader), Kind::Message(writer)) => {
                if local_name(&reader) != local_name(&writer) {
                    return Some(Mismatch::Name);
                }
                // The schema's own messages are compared anyway.
                if reader.parent_file().name() != ROOT || writer.parent_file().name() != ROOT {
                    self.depend(reader, writer, Some(field));
                }
                None
            }
            (Kind::Message(_), _) | (_, Kind::Message(_)) => Some(Mismatch::Kind),
            (reader, writer) => (encoding(reader) != encoding(writer)).then_some(Mismatch::Scalar),
        }
    }

    /// Reports the fields whose imported types are incompatible, directly or through other types.
    fn report_dependents(&mut self) {
        self.current = None;
        let mut pending: Vec<_> = self.incompatible.iter().copied().collect();
        while let Some(index) = pending.pop() {
            for (dependent, field) in std::mem::take(&mut self.pairs[index].dependents) {
                if let Some(field) = field {
                    self.report(&Change::Definition(field));
                }
                if self.incompatible.insert(dependent) {
                    pending.push(dependent);
                }
            }
        }
    }
}

fn is_required(field: &FieldDescriptor) -> bool {
    field.cardinality() == Cardinality::Required
}

/// Returns the oneofs whose name or any field the reader still has. A whole oneof may be removed.
fn retained_oneofs(reader: &MessageDescriptor, writer: &MessageDescriptor) -> BTreeSet<String> {
    let with_fields = writer
        .oneofs()
        .filter(|oneof| oneof.fields().any(|field| reader.get_field(field.number()).is_some()));
    reader.oneofs().chain(with_fields).map(|oneof| oneof.name().to_owned()).collect()
}

/// Like Confluent, compares labels only if both fields are numbers, and both have one in their
/// text.
fn compare_labels(reader: &FieldDescriptor, writer: &FieldDescriptor) -> Option<Mismatch> {
    let [read, written] = [reader, writer]
        .map(|field| label(field.field_descriptor_proto(), field.parent_file().syntax()));
    let is_number = !matches!(reader.kind(), Kind::String | Kind::Bytes | Kind::Message(_));
    (is_number && !read.is_empty() && !written.is_empty() && read != written)
        .then_some(Mismatch::Label)
}

/// Returns one type for all scalars that can read each other.
fn encoding(kind: Kind) -> Kind {
    match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int64,
        Kind::Sint32 => Kind::Sint64,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::String => Kind::Bytes,
        other => other,
    }
}
