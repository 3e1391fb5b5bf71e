//! Layouts: structs whose codec and JSON form are generated from one list of fields.

use std::ops::RangeBounds;

/// Declares structs that implement [`Field`](crate::fields::Field) and
/// [`ToJson`](crate::fields::ToJson). The names are those of Kafka's schemas, in snake case.
///
/// ```text
/// name: Type,                 in all versions
/// name: Type [3..] = -1,      in these versions; in others it has this default, or that of its type
/// 0 => name: Type = -1,       with this tag, in flexible versions; it is left out if it has its default
/// ```
macro_rules! layouts {
    ($($(#[$doc:meta])* $name:ident {
        $($($tag:literal =>)? $field:ident: $type:ty $([$versions:expr])? $(= $default:expr)?,)*
    })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name {
            $(
                #[doc = concat!("The field `", stringify!($field), "` of Kafka's schema.")]
                pub $field: $type,
            )*
        }

        const _: () = {
            use $crate::fields::{Field, FieldError, Reader, Tags, ToJson, Writer};
            use $crate::layout::{Place, camel_case, last};

            impl Default for $name {
                fn default() -> Self {
                    Self { $($field: last!(Default::default() $(, $default)?),)* }
                }
            }

            impl Field for $name {
                fn read(input: &mut Reader) -> Result<Self, FieldError> {
                    let mut this = Self::default();
                    let version = input.version();
                    $(if Place::of(last!(None $(, Some($tag))?), &last!(.. $(, $versions)?), version) == Place::Inline {
                        this.$field = input.read()?;
                    })*
                    for (_tag, _bytes) in input.tags()? {
                        $($(if _tag == $tag {
                            this.$field = Reader::new(_bytes.clone(), version, true).read()?;
                        })?)*
                    }
                    Ok(this)
                }

                fn write(&self, out: &mut Writer) {
                    let default = Self::default();
                    let version = out.version();
                    let mut tags = Tags::new();
                    $(match Place::of(last!(None $(, Some($tag))?), &last!(.. $(, $versions)?), version) {
                        Place::Inline => out.write(&self.$field),
                        Place::Tagged(tag) if self.$field != default.$field => {
                            tags.insert(tag, Writer::encode(version, true, |out| self.$field.write_tagged(out)));
                        }
                        _ => {}
                    })*
                    out.tags(&tags);
                }
            }

            impl ToJson for $name {
                fn to_json(&self, version: i16) -> serde_json::Value {
                    let default = Self::default();
                    let mut fields = serde_json::Map::new();
                    $(
                        let place = Place::of(last!(None $(, Some($tag))?), &last!(.. $(, $versions)?), version);
                        if place == Place::Inline || self.$field != default.$field {
                            fields.insert(camel_case(stringify!($field)), self.$field.to_json(version));
                        }
                    )*
                    fields.into()
                }
            }
        };
    )*};
}

/// Expands to its last argument.
macro_rules! last {
    ($only:expr) => {
        $only
    };
    ($first:expr, $second:expr) => {
        $second
    };
}

pub(crate) use {last, layouts};

/// The place of a field in one version of its struct.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Inline,
    Tagged(i32),
    Absent,
}

impl Place {
    pub(crate) fn of(tag: Option<i32>, versions: &impl RangeBounds<i16>, version: i16) -> Self {
        if versions.contains(&version) {
            tag.map_or(Self::Inline, Self::Tagged)
        } else {
            Self::Absent
        }
    }
}

/// Converts `leader_epoch` to `leaderEpoch`.
pub(crate) fn camel_case(name: &str) -> String {
    let before = std::iter::once(' ').chain(name.chars());
    let letters = before.zip(name.chars()).filter(|(_, letter)| *letter != '_');
    letters
        .map(|(before, letter)| if before == '_' { letter.to_ascii_uppercase() } else { letter })
        .collect()
}
