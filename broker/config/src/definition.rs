//! The definition of a configuration key.
//!
//! [`section!`] turns a table of definitions into a struct with a typed field for each supported
//! key, and into the list of [`KeyDefinition`]s that the loader, DescribeConfigs, `check-config`
//! and `docs/reference/configuration.md` use. The doc comment of a definition is also the key's
//! paragraph in `docs/reference/configuration.md` and the text that DescribeConfigs sends.

use super::check::Check;
use super::value::Kind;

/// A configuration key.
#[derive(Clone, Copy, Debug)]
pub struct KeyDefinition {
    /// The name: Kafka's, or Sapwood's own in the same style.
    pub key: &'static str,
    /// The type.
    pub kind: Kind,
    /// The default, as Kafka writes it; `None` is Kafka's null.
    pub default: Option<&'static str>,
    /// The valid values.
    pub check: Check,
    /// The scope in which a running broker accepts a new value.
    pub update: Update,
    /// The level of support.
    pub class: Class,
    /// The description, in sentences.
    pub doc: &'static str,
    /// The name of the typed field, for supported keys. A test checks that the broker reads it.
    pub field: Option<&'static str>,
}

/// A topic or group key, which may inherit its default from a broker key.
#[derive(Clone, Copy, Debug)]
pub struct InheritedDefinition {
    /// The definition of the key. A topic key has no default of its own if a broker key provides
    /// one.
    pub definition: KeyDefinition,
    /// The broker key whose value applies if there is no override.
    pub broker_key: Option<&'static str>,
}

/// The level of support for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// The key is supported.
    Supported,
    /// The key is accepted for compatibility with files written for Kafka, but has no effect. The
    /// text says why.
    NoEffect(&'static str),
    /// The broker does not start if the value differs from the default: ignoring it could silently
    /// reduce safety or drop a requested feature. The text says what is missing.
    Refused(&'static str),
}

/// The scope in which a running broker accepts a new value for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    /// None: a change requires a restart.
    ReadOnly,
    /// A single broker.
    PerBroker,
    /// A single broker, or all brokers as a cluster-wide default.
    ClusterWide,
}

/// A change requires a restart.
pub(crate) const READ_ONLY: Update = Update::ReadOnly;
/// The key may be altered for a single broker.
pub(crate) const PER_BROKER: Update = Update::PerBroker;
/// The key may be altered for a single broker or for all brokers.
pub(crate) const CLUSTER_WIDE: Update = Update::ClusterWide;

/// A section of the configuration: one struct, and one section of
/// `docs/reference/configuration.md`.
#[derive(Clone, Copy, Debug)]
pub struct Section {
    /// The title.
    pub title: &'static str,
    /// The introduction to the section.
    pub about: &'static str,
    /// The keys, in reading order.
    pub definitions: &'static [KeyDefinition],
}

impl KeyDefinition {
    /// Returns whether the value must never be shown.
    pub const fn is_sensitive(&self) -> bool {
        matches!(self.kind, Kind::Password)
    }

    /// Returns whether Kafka lacks this key.
    pub fn is_sapwood_specific(&self) -> bool {
        self.doc.contains("Sapwood-specific")
    }

    /// Returns whether `text` is the default, in any spelling.
    pub fn is_default(&self, text: &str) -> bool {
        self.default.is_some_and(|default| match self.kind {
            Kind::Boolean => default.eq_ignore_ascii_case(text.trim()),
            _ => default == text.trim(),
        })
    }

    /// Checks that `text` is a valid value. The error says why it is not.
    pub fn accepts(&self, text: &str) -> Result<(), String> {
        self.check.accepts(self.kind, text)
    }
}

/// Converts the default of a definition, which is a string literal or `null`, to an `Option`.
macro_rules! default_text {
    (null) => {
        None
    };
    ($text:literal) => {
        Some($text)
    };
}

/// Converts the definitions of a table to a constant slice.
macro_rules! definitions {
    (
        supported {$(
            $(#[doc = $doc:expr])+
            $field:ident: $type:ty = $key:literal, $default:tt, $check:expr, $update:expr;
        )*}
        no_effect {$(
            $(#[doc = $no_effect_doc:expr])+
            $no_effect_key:literal: $no_effect_kind:ident = $no_effect_default:tt, $no_effect_check:expr, $no_effect_update:expr, $no_effect_why:expr;
        )*}
        refused {$(
            $(#[doc = $refused_doc:expr])+
            $refused_key:literal: $refused_kind:ident = $refused_default:tt, $refused_check:expr, $refused_update:expr, $refused_why:expr;
        )*}
    ) => {
        &[
            $($crate::definition::KeyDefinition {
                key: $key,
                kind: <$type as $crate::value::Value>::KIND,
                default: $crate::definition::default_text!($default),
                check: $check,
                update: $update,
                class: $crate::definition::Class::Supported,
                doc: concat!($($doc),+),
                field: Some(stringify!($field)),
            },)*
            $($crate::definition::KeyDefinition {
                key: $no_effect_key,
                kind: $crate::value::Kind::$no_effect_kind,
                default: $crate::definition::default_text!($no_effect_default),
                check: $no_effect_check,
                update: $no_effect_update,
                class: $crate::definition::Class::NoEffect($no_effect_why),
                doc: concat!($($no_effect_doc),+),
                field: None,
            },)*
            $($crate::definition::KeyDefinition {
                key: $refused_key,
                kind: $crate::value::Kind::$refused_kind,
                default: $crate::definition::default_text!($refused_default),
                check: $refused_check,
                update: $refused_update,
                class: $crate::definition::Class::Refused($refused_why),
                doc: concat!($($refused_doc),+),
                field: None,
            },)*
        ]
    };
}

/// Defines a table of broker keys with typed fields. See the module's documentation.
macro_rules! section {
    (
        $(#[doc = $about:expr])+
        $name:ident, $title:literal;
        $(
            $(#[doc = $doc:expr])+
            $field:ident: $type:ty = $key:literal, $default:tt, $check:expr, $update:expr;
        )+
        $(no_effect { $($no_effect_definitions:tt)* })?
        $(refused { $($refused:tt)* })?
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name { $( $(#[doc = $doc])+ pub $field: <$type as $crate::value::Value>::Read, )+ }

        impl $name {
            /// The definition of this section.
            pub const SECTION: $crate::definition::Section = $crate::definition::Section {
                title: $title,
                about: concat!($($about),+),
                definitions: $crate::definition::definitions! {
                    supported { $( $(#[doc = $doc])+ $field: $type = $key, $default, $check, $update; )+ }
                    no_effect { $($($no_effect_definitions)*)? }
                    refused { $($($refused)*)? }
                },
            };

            /// Reads all typed fields of this section.
            pub(crate) fn read(reader: &mut $crate::reader::Reader<'_>) -> Self {
                Self { $($field: reader.read::<$type>($key),)+ }
            }
        }
    };
}

/// Defines a table of broker keys that are not supported.
macro_rules! untyped_section {
    (
        $(#[doc = $about:expr])+
        $title:literal;
        no_effect { $($no_effect_definitions:tt)* }
        $(refused { $($refused:tt)* })?
    ) => {
        $(#[doc = $about])+
        pub(crate) const SECTION: $crate::definition::Section = $crate::definition::Section {
            title: $title,
            about: concat!($($about),+),
            definitions: $crate::definition::definitions! {
                supported {}
                no_effect { $($no_effect_definitions)* }
                refused { $($($refused)*)? }
            },
        };
    };
}

pub(crate) use {default_text, definitions, section, untyped_section};
