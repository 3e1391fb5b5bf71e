//! Tables of keys that inherit their defaults from broker keys: those of topics, and those of
//! groups.

macro_rules! inherited {
    ($broker:ident, $type:ty, from($key:literal, $value:expr)) => {{
        let value: fn(&$crate::BrokerConfig) -> <$type as $crate::Value>::Read = $value;
        value($broker)
    }};
    ($broker:ident, $type:ty, fixed($text:literal)) => {
        <$type as $crate::Value>::parse($text).expect("the default is valid")
    };
}

macro_rules! broker_key {
    (from($key:literal, $value:expr)) => {
        Some($key)
    };
    (fixed($text:tt)) => {
        None
    };
}

macro_rules! fixed_text {
    (from($key:literal, $value:expr)) => {
        None
    };
    (fixed($text:tt)) => {
        $crate::definition::default_text!($text)
    };
}

/// Defines the keys of a kind of resource: a struct with a typed field for each supported key, and
/// the list of their definitions.
macro_rules! inherited_keys {
    (
        $(#[doc = $about:expr])+
        $name:ident, $visibility:vis $definitions:ident;
        $(
            $(#[doc = $doc:expr])+
            $field:ident: $type:ty = $key:literal, $check:expr, $inherit:ident $arguments:tt;
        )*
        no_effect {$(
            $(#[doc = $no_effect_doc:expr])+
            $no_effect_key:literal: $no_effect_kind:ident = $no_effect_check:expr, $no_effect_inherit:ident $no_effect_arguments:tt, $no_effect_why:expr;
        )*}
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name { $( $(#[doc = $doc])+ pub $field: <$type as $crate::Value>::Read, )* }

        impl $name {
            /// Applies the overrides to the broker's values. Never fails, because the overrides
            /// have already been accepted. An override that this release cannot parse is ignored.
            pub fn resolve(broker: &$crate::BrokerConfig, overrides: &impl $crate::Overrides) -> Self {
                Self {$(
                    $field: overrides
                        .value($key)
                        .and_then(|text| <$type as $crate::Value>::parse(text).ok())
                        .unwrap_or_else(|| $crate::inherited::inherited!(broker, $type, $inherit $arguments)),
                )*}
            }
        }

        /// All of these keys, in the order of `docs/reference/configuration.md`.
        $visibility const $definitions: &[$crate::InheritedDefinition] = &[
            $($crate::InheritedDefinition {
                definition: $crate::KeyDefinition {
                    key: $key,
                    kind: <$type as $crate::Value>::KIND,
                    default: $crate::inherited::fixed_text!($inherit $arguments),
                    check: $check,
                    update: $crate::definition::CLUSTER_WIDE,
                    class: $crate::Class::Supported,
                    doc: concat!($($doc),+),
                    field: Some(stringify!($field)),
                },
                broker_key: $crate::inherited::broker_key!($inherit $arguments),
            },)*
            $($crate::InheritedDefinition {
                definition: $crate::KeyDefinition {
                    key: $no_effect_key,
                    kind: $crate::value::Kind::$no_effect_kind,
                    default: $crate::inherited::fixed_text!($no_effect_inherit $no_effect_arguments),
                    check: $no_effect_check,
                    update: $crate::definition::CLUSTER_WIDE,
                    class: $crate::Class::NoEffect($no_effect_why),
                    doc: concat!($($no_effect_doc),+),
                    field: None,
                },
                broker_key: $crate::inherited::broker_key!($no_effect_inherit $no_effect_arguments),
            },)*
        ];
    };
}

pub(crate) use {broker_key, fixed_text, inherited, inherited_keys};
