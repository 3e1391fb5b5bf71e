//! Typed configuration values.
//!
//! Kafka gives every key one of nine types, and DescribeConfigs reports it. A Rust type for
//! configuration values implements [`Value`]: it names its [`Kind`] and parses text as Kafka does
//! (trimmed, `true` and `FALSE` in any case, lists split at commas). Parse errors are sentences for
//! the operator.
//!
//! In Kafka, a duration is a number whose unit is part of the key's name. [`Ms`] and the like parse
//! it into a [`Duration`], and [`Count`] parses a size into a `usize`, so that the rest of the
//! broker does not deal with units or with negative numbers that mean "unlimited".

use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

/// Kafka's type of a key. The number is the one in DescribeConfigs responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum Kind {
    /// `true` or `false`.
    Boolean = 1,
    /// Text.
    String = 2,
    /// A 32-bit integer.
    Int = 3,
    /// A 16-bit integer.
    Short = 4,
    /// A 64-bit integer.
    Long = 5,
    /// A floating-point number.
    Double = 6,
    /// A comma-separated list.
    List = 7,
    /// The name of a Java class. No classes are loaded; a few names stand for built-in features.
    Class = 8,
    /// Text that is never shown.
    Password = 9,
}

impl Kind {
    /// Returns the type's name, as in Kafka's documentation.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Boolean => "boolean",
            Self::String => "string",
            Self::Int => "int",
            Self::Short => "short",
            Self::Long => "long",
            Self::Double => "double",
            Self::List => "list",
            Self::Class => "class",
            Self::Password => "password",
        }
    }

    /// Checks that `text` is of this type. The range of the key is not checked.
    pub fn accepts(self, text: &str) -> Result<(), String> {
        match self {
            Self::Boolean => bool::parse(text).map(drop),
            Self::Int => i32::parse(text).map(drop),
            Self::Short => i16::parse(text).map(drop),
            Self::Long => i64::parse(text).map(drop),
            Self::Double => f64::parse(text).map(drop),
            Self::String | Self::List | Self::Class | Self::Password => Ok(()),
        }
    }
}

/// A type that can be parsed from the text of a configuration value.
pub trait Value: Sized {
    /// The type that DescribeConfigs reports.
    const KIND: Kind;

    /// The type that the text is parsed into.
    type Read;

    /// Parses the text. An error is a sentence that says what is wrong.
    fn parse(text: &str) -> Result<Self::Read, String>;

    /// Returns the value of a key that is not set and has no default; `None` if the key must have a
    /// default.
    fn null() -> Option<Self::Read> {
        None
    }
}

impl Value for bool {
    const KIND: Kind = Kind::Boolean;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.eq_ignore_ascii_case("true") {
            Ok(true)
        } else if text.eq_ignore_ascii_case("false") {
            Ok(false)
        } else {
            Err("it must be true or false".into())
        }
    }
}

macro_rules! whole_number {
    ($type:ty, $kind:ident) => {
        impl Value for $type {
            const KIND: Kind = Kind::$kind;
            type Read = Self;

            fn parse(text: &str) -> Result<Self, String> {
                text.trim().parse().map_err(|_| {
                    format!(
                        "it must be a whole number from {} to {} ({})",
                        <$type>::MIN,
                        <$type>::MAX,
                        Self::KIND.name()
                    )
                })
            }
        }
    };
}

whole_number!(i16, Short);
whole_number!(i32, Int);
whole_number!(i64, Long);

/// The duration that stands for "forever": longer than any uptime, but short enough to be added to
/// any time without overflow.
pub(crate) const FOREVER: Duration = Duration::from_secs(u32::MAX as u64);

/// Defines a type that parses a number in a given unit into a `Duration`.
macro_rules! time {
    ($(#[$doc:meta])* $name:ident, $ms:literal) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<N>(PhantomData<N>);

        impl<N: Value<Read = N> + Into<i64>> Value for $name<N> {
            const KIND: Kind = N::KIND;
            type Read = Duration;

            fn parse(text: &str) -> Result<Duration, String> {
                let count = u64::try_from(N::parse(text)?.into());
                let ms = count.ok().and_then(|count| count.checked_mul($ms));
                Ok(ms.map_or(FOREVER, |ms| Duration::from_millis(ms).min(FOREVER)))
            }
        }
    };
}

time! {
    /// Milliseconds. Negative numbers mean "forever".
    Ms, 1
}
time! {
    /// Seconds. Negative numbers mean "forever".
    Seconds, 1_000
}
time! {
    /// Minutes. Negative numbers mean "forever".
    Minutes, 60_000
}

/// A minimum time in milliseconds. Negative numbers mean zero.
#[derive(Debug)]
pub struct MinimumMs;

impl Value for MinimumMs {
    const KIND: Kind = Kind::Int;
    type Read = Duration;

    fn parse(text: &str) -> Result<Duration, String> {
        Ok(Duration::from_millis(u64::try_from(i32::parse(text)?).unwrap_or(0)))
    }
}

/// A limit on a size or a number of items. Negative numbers mean "unlimited".
#[derive(Debug)]
pub struct Count<N>(PhantomData<N>);

impl<N: Value<Read = N> + Into<i64>> Value for Count<N> {
    const KIND: Kind = N::KIND;
    type Read = usize;

    fn parse(text: &str) -> Result<usize, String> {
        Ok(usize::try_from(N::parse(text)?.into()).unwrap_or(usize::MAX))
    }
}

impl Value for f64 {
    const KIND: Kind = Kind::Double;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        // Java allows the suffix of a literal.
        let text = text.trim();
        match text.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(text).parse::<Self>() {
            Ok(number) if !number.is_nan() => Ok(number.clamp(Self::MIN, Self::MAX)),
            _ => Err("it must be a number (double)".into()),
        }
    }
}

impl Value for String {
    const KIND: Kind = Kind::String;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        Ok(text.trim().to_owned())
    }
}

impl Value for Vec<String> {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        Ok(members(text).map(str::to_owned).collect())
    }
}

impl<T: Value> Value for Option<T> {
    const KIND: Kind = T::KIND;
    type Read = Option<T::Read>;

    fn parse(text: &str) -> Result<Self::Read, String> {
        T::parse(text).map(Some)
    }

    fn null() -> Option<Self::Read> {
        Some(None)
    }
}

/// An optional value that counts as not set if it is blank, as templates and environments write it.
#[derive(Debug)]
pub struct UnlessBlank<T>(PhantomData<T>);

impl<T: Value> Value for UnlessBlank<T> {
    const KIND: Kind = T::KIND;
    type Read = Option<T::Read>;

    fn parse(text: &str) -> Result<Self::Read, String> {
        (!text.trim().is_empty()).then(|| T::parse(text)).transpose()
    }

    fn null() -> Option<Self::Read> {
        Some(None)
    }
}

/// Text that is never shown or logged.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The length of the shortest key that cannot be guessed.
    pub const CHARACTERS_MIN: usize = 16;

    /// Returns whether the secret is too short for a key.
    pub fn is_weak(&self) -> bool {
        (1..Self::CHARACTERS_MIN).contains(&self.0.chars().count())
    }

    /// Returns the secret text.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Value for Secret {
    const KIND: Kind = Kind::Password;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        Ok(Self(text.trim().to_owned()))
    }
}

/// Splits a list at commas, and removes surrounding whitespace. It skips repeated members like
/// Kafka 4, and empty ones like Kafka 3.
pub(crate) fn members(text: &str) -> impl Iterator<Item = &str> {
    let mut seen = BTreeSet::new();
    text.split(',').map(str::trim).filter(move |member| !member.is_empty() && seen.insert(*member))
}

/// Defines an enum whose variants are parsed from fixed strings.
macro_rules! choice {
    (
        $(#[$doc:meta])*
        $name:ident { $( $(#[$variant_doc:meta])* $variant:ident = $text:literal, )+ }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name { $( $(#[$variant_doc])* $variant, )+ }

        impl $name {
            /// The names of all variants, in order.
            pub const TEXTS: &'static [&'static str] = &[$($text,)+];

            /// Returns the name of this variant.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }
        }

        impl Value for $name {
            const KIND: Kind = Kind::String;
            type Read = Self;

            fn parse(text: &str) -> Result<Self, String> {
                match text.trim() {
                    $($text => Ok(Self::$variant),)+
                    _ => Err(format!("it must be one of {}", Self::TEXTS.join(", "))),
                }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

pub(crate) use choice;

choice! {
    /// The compression of stored batches (`compression.type`).
    CompressionType {
        /// Keep batches as the producer compressed them.
        Producer = "producer",
        /// Store batches uncompressed.
        Uncompressed = "uncompressed",
        /// Compress with gzip, at `compression.gzip.level`.
        Gzip = "gzip",
        /// Compress with snappy, which has no levels.
        Snappy = "snappy",
        /// Compress with lz4, at `compression.lz4.level`.
        Lz4 = "lz4",
        /// Compress with zstd, at `compression.zstd.level`.
        Zstd = "zstd",
    }
}

choice! {
    /// The source of record timestamps (`message.timestamp.type`).
    MessageTimestampType {
        /// The producer's clock.
        CreateTime = "CreateTime",
        /// The broker's clock, at the time of the append.
        LogAppendTime = "LogAppendTime",
    }
}

choice! {
    /// The weakest acknowledgement that a producer gets (`min.acks`).
    MinAcks {
        /// Producers get the acknowledgement that they ask for.
        Leader = "1",
        /// `acks=1` is answered like `acks=all`.
        All = "all",
    }
}

/// The cleanup policy of a topic (`cleanup.policy`). If neither field is true, all records are
/// kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct CleanupPolicy {
    /// Keep the latest record of each key.
    pub compact: bool,
    /// Delete segments that exceed the retention time or size.
    pub delete: bool,
}

impl CleanupPolicy {
    /// The valid members of the list.
    pub const TEXTS: &'static [&'static str] = &["compact", "delete"];
}

impl Value for CleanupPolicy {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let mut policy = Self::default();
        for member in members(text) {
            match member {
                "compact" => policy.compact = true,
                "delete" => policy.delete = true,
                _ => return Err(format!("it can only contain {}", Self::TEXTS.join(", "))),
            }
        }
        Ok(policy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_parsed_as_in_kafka() {
        assert_eq!(bool::parse(" True "), Ok(true));
        assert!(bool::parse("yes").is_err());
        assert_eq!(i32::parse(" 42 "), Ok(42));
        assert!(i32::parse("2147483648").is_err());
        assert_eq!(i64::parse("9223372036854775807"), Ok(i64::MAX));
        assert_eq!(f64::parse("0.5"), Ok(0.5));
        assert!(f64::parse("NaN").is_err());
        assert_eq!(Vec::<String>::parse("a , b,c"), Ok(vec!["a".into(), "b".into(), "c".into()]));
        assert_eq!(Vec::<String>::parse("  "), Ok(Vec::new()));
    }

    #[test]
    fn negative_durations_and_sizes_are_unlimited() {
        assert_eq!(Ms::<i32>::parse("1500"), Ok(Duration::from_millis(1500)));
        assert_eq!(Minutes::<i32>::parse("2"), Ok(Duration::from_secs(120)));
        assert_eq!(Ms::<i64>::parse("-1"), Ok(FOREVER));
        assert_eq!(Minutes::<i64>::parse(&i64::MAX.to_string()), Ok(FOREVER));
        assert_eq!(Count::<i64>::parse("-1"), Ok(usize::MAX));
        assert_eq!(<Count<i32> as Value>::KIND, Kind::Int);
        assert!(Ms::<i32>::parse("soon").is_err());
    }

    #[test]
    fn a_cleanup_policy_can_be_empty() {
        assert_eq!(CleanupPolicy::parse(""), Ok(CleanupPolicy::default()));
        assert_eq!(
            CleanupPolicy::parse("compact, delete"),
            Ok(CleanupPolicy { compact: true, delete: true })
        );
        assert!(CleanupPolicy::parse("purge").is_err());
    }

    #[test]
    fn the_error_for_an_invalid_choice_lists_the_valid_ones() {
        assert_eq!(CompressionType::parse("zstd"), Ok(CompressionType::Zstd));
        let refusal = CompressionType::parse("brotli").expect_err("not a valid choice");
        assert!(refusal.contains("producer, uncompressed"), "{refusal}");
    }
}
