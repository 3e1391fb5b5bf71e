//! Prints messages, and keeps their indexes.

use std::collections::{BTreeSet, VecDeque};

use prost_reflect::{MessageDescriptor, OneofDescriptor};

use super::Printer;
use super::field::Field;
use crate::protobuf::field::declared_oneof;

const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

/// The messages in a file or in a message that have not been printed yet.
///
/// Records name a message by its index. A group defines a message too, at the place of its
/// field. So a declared message is printed before such a field, if its index requires that.
pub(super) struct Nested {
    declared: VecDeque<(usize, MessageDescriptor)>,
    /// The index of the next message in the text.
    next: usize,
}

impl Nested {
    /// Lists the messages that none of the fields defines.
    pub(super) fn new(messages: impl Iterator<Item = MessageDescriptor>, fields: &[Field]) -> Self {
        let implied: BTreeSet<_> =
            fields.iter().filter_map(Field::own_message).map(|message| message.name()).collect();
        Self {
            declared: messages
                .enumerate()
                .filter(|(_, message)| !implied.contains(message.name()))
                .collect(),
            next: 0,
        }
    }

    /// Returns the number of declared messages that are left.
    pub(super) fn remaining(&self) -> usize {
        self.declared.len()
    }
}

impl Printer<'_> {
    fn message(&mut self, message: &MessageDescriptor) {
        self.text.open(&format!("message {} {{", message.name()));
        self.message_body(message);
        self.text.end_definition();
    }

    /// Prints the inside of a message or of a group.
    pub(super) fn message_body(&mut self, message: &MessageDescriptor) {
        let scope = message.full_name();
        let proto = message.descriptor_proto();
        let extensions: Vec<Field> = message.child_extensions().map(Into::into).collect();
        let all: Vec<Field> =
            message.fields().map(Into::into).chain(extensions.iter().cloned()).collect();
        let mut nested = Nested::new(message.child_messages(), &all);

        let reserved = message.reserved_ranges().map(inclusive).collect();
        self.reserved(reserved, FIELD_NUMBER_MAX, &proto.reserved_name);
        self.option_section(scope, &message.options());
        self.fields_outside_oneofs(message, &mut nested);
        self.oneofs(message, &mut nested);
        self.text.section(proto.extension_range.len());
        self.ranges(
            "extensions",
            message.extension_ranges().map(inclusive).collect(),
            FIELD_NUMBER_MAX,
        );
        self.extensions(scope, extensions, &mut nested);
        self.text.section(nested.remaining() + proto.enum_type.len());
        self.remaining_messages(nested);
        for enumeration in message.child_enums() {
            self.enumeration(&enumeration);
        }
    }

    fn fields_outside_oneofs(&mut self, message: &MessageDescriptor, nested: &mut Nested) {
        // The library lists the fields by number.
        let declared = message
            .descriptor_proto()
            .field
            .iter()
            .filter_map(|declared| message.get_field_by_name(declared.name()));
        let fields =
            self.ordered(declared.filter(|field| declared_oneof(field).is_none()).map(Into::into));
        self.text.section(fields.len());
        for field in fields.chunks(1) {
            self.preceding_messages(field, nested);
            self.fields(message.full_name(), field);
        }
    }

    fn oneofs(&mut self, message: &MessageDescriptor, nested: &mut Nested) {
        let members = |oneof: &OneofDescriptor| {
            self.ordered(
                oneof.fields().filter(|field| declared_oneof(field).is_some()).map(Into::into),
            )
        };
        let mut oneofs: Vec<_> = message.oneofs().map(|oneof| (members(&oneof), oneof)).collect();
        oneofs.retain(|(fields, _)| !fields.is_empty());
        if self.is_normalized {
            oneofs.sort_by_key(|(fields, _)| fields.first().map(Field::number));
        }
        self.text.section(oneofs.len());
        for (fields, oneof) in oneofs {
            self.preceding_messages(&fields, nested);
            self.text.open(&format!("oneof {} {{", oneof.name()));
            self.option_section(message.full_name(), &oneof.options());
            self.text.section(fields.len());
            self.fields(message.full_name(), &fields);
            self.text.end_definition();
        }
    }

    /// Prints one `extend` for each extended message.
    pub(super) fn extensions(
        &mut self,
        scope: &str,
        mut extensions: Vec<Field>,
        nested: &mut Nested,
    ) {
        self.text.section(extensions.len());
        while let Some(extendee) = extensions.first().map(|first| first.extendee().to_owned()) {
            let fields =
                self.ordered(extensions.extract_if(.., |field| field.extendee() == extendee));
            self.preceding_messages(&fields, nested);
            self.text.open(&format!("extend {} {{", self.type_name(scope, &extendee)));
            self.fields(scope, &fields);
            self.text.end_definition();
        }
    }

    fn ordered(&self, fields: impl Iterator<Item = Field>) -> Vec<Field> {
        let mut fields: Vec<_> = fields.collect();
        if self.is_normalized {
            fields.sort_by_key(Field::number);
        }
        fields
    }

    /// Prints the messages that must precede those which these fields define.
    fn preceding_messages(&mut self, fields: &[Field], nested: &mut Nested) {
        let defined = fields.iter().filter(|field| field.is_group()).count();
        if defined > 0 {
            self.messages_before_next_group(nested);
            nested.next += defined;
        }
    }

    /// Prints the messages up to the next index that belongs to a group.
    pub(super) fn messages_before_next_group(&mut self, nested: &mut Nested) {
        while let Some((_, message)) =
            nested.declared.pop_front_if(|(index, _)| *index <= nested.next)
        {
            self.message(&message);
            nested.next += 1;
        }
    }

    /// Prints all messages that are left.
    pub(super) fn remaining_messages(&mut self, nested: Nested) {
        for (_, message) in nested.declared {
            self.message(&message);
        }
    }
}

fn inclusive(range: std::ops::Range<u32>) -> (i32, i32) {
    (range.start.cast_signed(), range.end.cast_signed().saturating_sub(1))
}
