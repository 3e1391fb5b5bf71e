//! The encoding of link requests and responses.

use bytes::Bytes;
use serde_json::Value;

use super::{LinkRequest, LinkResponse};
use crate::StrBytes;
use crate::fields::{Field, FieldError, Reader, Tags, Writer, text};

/// The tag of the field in DescribeCluster's request and response. Kafka numbers its own tags from 0.
pub const TAG: i32 = 10_030;

/// The maximum size of an encoded request.
pub const REQUEST_BYTES_MAX: usize = 1 << 20;

/// The version of the encoding.
const VERSION: i16 = 0;

/// A request or a response that travels in the tagged field.
pub trait LinkMessage: Field {
    /// Returns the message as tagged fields.
    fn to_fields(&self) -> Tags {
        Tags::from([(TAG, Writer::versioned(VERSION, true, self))])
    }

    /// Decodes the content of the tagged field.
    fn from_field(field: Bytes) -> Result<Self, FieldError> {
        let mut input = Reader::versioned(field, Some(VERSION))?;
        match input.version() {
            VERSION => input.read(),
            version => Err(FieldError::Version { what: "link message", version, newest: VERSION }),
        }
    }
}

impl LinkMessage for LinkRequest {}

impl LinkMessage for LinkResponse {}

impl Field for String {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        Ok(input.read::<StrBytes>()?.as_str().to_owned())
    }

    fn write(&self, out: &mut Writer) {
        out.write(&text(self));
    }

    fn to_json(&self, _: i16) -> Value {
        self.as_str().into()
    }
}

/// Declares structs that are encoded field by field, in the order of their declaration.
macro_rules! messages {
    ($($(#[$attribute:meta])* $name:ident { $($(#[$doc:meta])* $field:ident: $type:ty,)+ })+) => {$(
        $(#[$attribute])*
        #[derive(Clone, Default, PartialEq, Eq)]
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)+
        }

        impl $crate::fields::Field for $name {
            fn read(input: &mut $crate::fields::Reader) -> Result<Self, $crate::fields::FieldError> {
                let this = Self { $($field: input.read()?,)+ };
                input.tags()?;
                Ok(this)
            }

            fn write(&self, out: &mut $crate::fields::Writer) {
                $(out.write(&self.$field);)+
                out.tags(&$crate::fields::Tags::new());
            }

            fn to_json(&self, version: i16) -> serde_json::Value {
                let fields = [$((stringify!($field), $crate::fields::Field::to_json(&self.$field, version)),)+];
                fields.into_iter().collect()
            }
        }
    )+};
}
pub(super) use messages;

/// Declares an enum whose variants have a code on the wire and a name for users. The first variant is the default.
macro_rules! coded {
    ($(#[$attribute:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $code:literal $text:literal,)+ }) => {
        $(#[$attribute])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$doc])* $variant,)+
        }

        impl $name {
            /// Returns the code, which never changes.
            pub const fn code(self) -> i8 {
                match self { $(Self::$variant => $code,)+ }
            }

            /// Returns the value with this code.
            pub const fn from_code(code: i8) -> Option<Self> {
                match code {
                    $($code => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }

        impl Default for $name {
            fn default() -> Self {
                [$(Self::$variant),+][0]
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(match self { $(Self::$variant => $text,)+ })
            }
        }

        impl $crate::fields::Field for $name {
            fn read(input: &mut $crate::fields::Reader) -> Result<Self, $crate::fields::FieldError> {
                let code = input.read::<i8>()?;
                Self::from_code(code).ok_or($crate::fields::FieldError::State(code))
            }

            fn write(&self, out: &mut $crate::fields::Writer) {
                out.write(&self.code());
            }

            fn to_json(&self, _: i16) -> serde_json::Value {
                self.to_string().into()
            }
        }
    };
}
pub(super) use coded;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{LinkSetting, LinkSpec};

    fn request() -> LinkRequest {
        let password = LinkSetting { key: "sasl.password".into(), value: "hunter2".into() };
        LinkRequest::Create(LinkSpec {
            name: "old".into(),
            bootstrap: "kafka:9092".into(),
            settings: vec![password],
            topics: vec!["orders.*".into()],
            bytes_per_second_max: Some(7),
            ..LinkSpec::default()
        })
    }

    #[test]
    fn a_request_round_trips_and_every_prefix_of_it_is_rejected() {
        let field = request().to_fields().remove(&TAG).expect("the field is set");
        assert_eq!(LinkRequest::from_field(field.clone()), Ok(request()));
        for length in 0..field.len() {
            assert!(LinkRequest::from_field(field.slice(..length)).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn debug_output_has_no_setting_values() {
        assert!(!format!("{:?}", request()).contains("hunter2"));
    }
}
