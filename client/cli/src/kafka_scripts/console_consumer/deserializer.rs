//! Deserializers, which format bytes in the same way as Kafka's Java deserializers of the same
//! names.

use crate::kafka_scripts::JavaException;

/// One of Kafka's built-in deserializers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deserializer {
    Text,
    Short,
    Integer,
    Long,
    Float,
    Double,
    Boolean,
    Uuid,
}

const PACKAGE: &str = "org.apache.kafka.common.serialization.";

impl Deserializer {
    /// Returns the deserializer with this class name.
    pub(super) fn of(class: &str) -> Option<Self> {
        match class.strip_prefix(PACKAGE)? {
            "StringDeserializer" => Some(Self::Text),
            "ShortDeserializer" => Some(Self::Short),
            "IntegerDeserializer" => Some(Self::Integer),
            "LongDeserializer" => Some(Self::Long),
            "FloatDeserializer" => Some(Self::Float),
            "DoubleDeserializer" => Some(Self::Double),
            "BooleanDeserializer" => Some(Self::Boolean),
            "UUIDDeserializer" => Some(Self::Uuid),
            _ => None,
        }
    }

    /// Formats the bytes.
    pub(super) fn show(self, bytes: &[u8]) -> Result<String, JavaException> {
        match self {
            Self::Text => Ok(String::from_utf8_lossy(bytes).into_owned()),
            Self::Short => number("ShortDeserializer", bytes, i16::from_be_bytes),
            Self::Integer => number("IntegerDeserializer", bytes, i32::from_be_bytes),
            Self::Long => number("LongDeserializer", bytes, i64::from_be_bytes),
            Self::Float => number("Deserializer", bytes, f32::from_be_bytes),
            Self::Double => number("Deserializer", bytes, f64::from_be_bytes),
            Self::Boolean => match bytes {
                [0] => Ok("false".into()),
                [1] => Ok("true".into()),
                [_] => Err(invalid("Unexpected byte received by BooleanDeserializer: ")),
                _ => Err(invalid("Size of data received by BooleanDeserializer is not 1")),
            },
            Self::Uuid => Ok(String::from_utf8_lossy(bytes).to_lowercase()),
        }
    }
}

/// Formats a number. `Debug` prints floating-point numbers like Java, unless they are very large or
/// very small.
fn number<const N: usize, T: std::fmt::Debug>(
    class: &str,
    bytes: &[u8],
    read: fn([u8; N]) -> T,
) -> Result<String, JavaException> {
    let message = || format!("Size of data received by {class} is not {N}");
    let bytes = <[u8; N]>::try_from(bytes).map_err(|_| invalid(&message()))?;
    Ok(format!("{:?}", read(bytes)))
}

fn invalid(message: &str) -> JavaException {
    JavaException::kafka("SerializationException", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_float_is_printed_with_its_own_precision() {
        assert_eq!(Deserializer::Float.show(&0.1_f32.to_be_bytes()).ok().as_deref(), Some("0.1"));
    }
}
