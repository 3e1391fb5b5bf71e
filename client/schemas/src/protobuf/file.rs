//! One file, before its names are resolved.

use std::collections::BTreeSet;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DynamicMessage, ReflectMessage, Value};

use super::size::Size;
use super::wire::Budget;
use super::{builtin, definition_checks, malformed, options};
use crate::model::Invalid;

/// The name of the schema itself, as in the descriptors that Confluent returns.
pub(super) const ROOT: &str = "default";

/// A parsed file.
#[derive(Debug)]
pub(super) struct File {
    /// Its name in imports.
    pub(super) name: String,
    /// Its imports, each once.
    pub(super) dependencies: Vec<Dependency>,
    /// Its definitions.
    pub(super) proto: FileDescriptorProto,
    /// The descriptor that a client sent. Unlike `proto`, it still has its custom options.
    pub(super) sent: Option<Vec<u8>>,
}

/// An `import` statement.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Dependency {
    /// The word after `import`.
    pub(super) modifier: Modifier,
    /// The imported file.
    pub(super) name: String,
}

/// The kind of an import, in the order in which they are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Modifier {
    None,
    Public,
    Weak,
}

impl File {
    /// Parses source text or a descriptor in base64, and checks all that the linker relies on.
    pub(super) fn parse(name: &str, text: &str, size: &mut Size) -> Result<Self, Invalid> {
        // A statement has a semicolon or a brace, so it is never valid base64.
        let sent = BASE64_STANDARD.decode(text.trim()).ok();
        let mut proto = match &sent {
            Some(bytes) => decode(bytes, size)?,
            None => parse_text(name, text, size)?,
        };
        definition_checks::check(&proto, size)?;
        if sent.is_none() {
            move_map_entries_last(&mut proto.message_type);
        }
        // Kafka Connect uses Confluent's options without importing them.
        let uses_meta = options::qualify_meta(&mut proto) && proto.package() != "confluent";
        if uses_meta && !proto.dependency.iter().any(|name| name.ends_with(builtin::META)) {
            proto.dependency.push(builtin::META.into());
        }
        Ok(Self { sent, ..Self::new(name, proto) })
    }

    /// Wraps a trusted descriptor.
    pub(super) fn new(name: &str, proto: FileDescriptorProto) -> Self {
        // With locations, the linker takes quadratic time for options and for errors.
        let proto = FileDescriptorProto { source_code_info: None, ..proto };
        Self { name: name.into(), dependencies: dependencies(&proto), proto, sent: None }
    }
}

/// Records name a nested message by its index, and in a text, Confluent's parser counts only the
/// declared messages. So the entries that the parser has generated for `map<…>` must follow those.
fn move_map_entries_last(messages: &mut [DescriptorProto]) {
    for message in messages {
        // In a declared entry, the option has not been interpreted yet.
        message.nested_type.sort_by_key(|nested| {
            nested.options.as_ref().is_some_and(|options| options.map_entry())
        });
        move_map_entries_last(&mut message.nested_type);
    }
}

fn parse_text(name: &str, text: &str, size: &mut Size) -> Result<FileDescriptorProto, Invalid> {
    size.add_text(text)?;
    protox::file::File::from_source(name, text).map(Into::into).map_err(|error| {
        if error.to_string().ends_with("found 'edition'") {
            return unsupported_syntax("editions");
        }
        // Only this form has the line and the column. The library has one message for two errors.
        let reason = format!("{error:?}")
            .replace("invalid group name", "invalid path of an import, or name of a group");
        malformed(
            reason
                .strip_prefix(ROOT)
                .map_or_else(|| reason.clone(), |rest| format!("schema{rest}")),
        )
    })
}

fn decode(bytes: &[u8], size: &mut Size) -> Result<FileDescriptorProto, Invalid> {
    let invalid = |reason| {
        malformed(format!("the schema is neither source text nor a descriptor in base64: {reason}"))
    };
    let mut budget = Budget::default();
    budget.take_encoded(&FileDescriptorProto::default().descriptor(), bytes, 0).map_err(invalid)?;
    let mut proto =
        FileDescriptorProto::decode(bytes).map_err(|error| invalid(error.to_string()))?;
    if !matches!(proto.syntax(), "" | "proto2" | "proto3") {
        return Err(unsupported_syntax(proto.syntax()));
    }
    if options::has_uninterpreted(&mut proto) {
        return Err(malformed(
            "the descriptor has uninterpreted options. Send a compiled one, or the source text",
        ));
    }
    size.add_tokens(budget.values())?;
    Ok(proto)
}

fn unsupported_syntax(syntax: &str) -> Invalid {
    malformed(format!("the Protobuf syntax '{syntax}' is not supported. Use proto2 or proto3"))
}

fn dependencies(proto: &FileDescriptorProto) -> Vec<Dependency> {
    let public: BTreeSet<_> = proto.public_dependency.iter().collect();
    let weak: BTreeSet<_> = proto.weak_dependency.iter().collect();
    let mut seen = BTreeSet::new();
    let mut dependencies = Vec::new();
    for (index, name) in (0..).zip(&proto.dependency).filter(|(_, name)| seen.insert(*name)) {
        let modifier = match (public.contains(&index), weak.contains(&index)) {
            (true, _) => Modifier::Public,
            (false, true) => Modifier::Weak,
            (false, false) => Modifier::None,
        };
        dependencies.push(Dependency { modifier, name: name.clone() });
    }
    dependencies.sort_by_key(|dependency| dependency.modifier);
    dependencies
}

/// Replaces the name and the imports of an encoded descriptor, and keeps its custom options.
pub(super) fn with_header(
    encoded: &[u8],
    name: &str,
    dependencies: &[Dependency],
) -> Result<Vec<u8>, Invalid> {
    let descriptor = FileDescriptorProto::default().descriptor();
    let mut file = DynamicMessage::decode(descriptor, encoded).map_err(malformed)?;
    let names = dependencies.iter().map(|dependency| Value::String(dependency.name.clone()));
    let indexes = |modifier| {
        let matching =
            (0..).zip(dependencies).filter(|(_, dependency)| dependency.modifier == modifier);
        Value::List(matching.map(|(index, _)| Value::I32(index)).collect())
    };
    file.set_field_by_name("name", Value::String(name.into()));
    file.set_field_by_name("dependency", Value::List(names.collect()));
    file.set_field_by_name("public_dependency", indexes(Modifier::Public));
    file.set_field_by_name("weak_dependency", indexes(Modifier::Weak));
    file.clear_field_by_name("source_code_info");
    if file.get_field_by_name("syntax").is_some_and(|syntax| syntax.as_str() != Some("proto3")) {
        file.clear_field_by_name("syntax");
    }
    Ok(file.encode_to_vec())
}
