//! Reads the scalars of plain JSON for encoding. Each function returns `None` if the value does not
//! fit.

use serde_json::Value;

use super::logical::Logical;

pub(super) fn integer(value: &Value, logical: Option<Logical>) -> Option<i64> {
    value.as_i64().or_else(|| logical?.read_number(value.as_str()?))
}

/// JSON lacks NaN and the infinities, so they are strings.
pub(super) fn double(value: &Value) -> Option<f64> {
    value
        .as_f64()
        .or_else(|| value.as_str()?.parse().ok().filter(|number: &f64| !number.is_finite()))
}

pub(super) fn float(value: &Value) -> Option<f32> {
    let double = double(value)?;
    Some(double as f32).filter(|float| float.is_finite() == double.is_finite())
}

/// Reads hexadecimal after `0x`, or else the text of the logical type. Without one, it reads Avro's
/// own notation.
pub(super) fn bytes(
    value: &Value,
    logical: Option<Logical>,
    size: Option<usize>,
) -> Option<Vec<u8>> {
    if let Some(digits) = value.as_str().and_then(|text| text.strip_prefix("0x")) {
        return from_hex(digits);
    }
    match (logical, value) {
        (None | Some(Logical::Other), _) => code_points(value),
        (Some(logical), Value::String(text)) => widen(logical.read_bytes(text)?, size),
        (Some(logical), Value::Number(number)) => {
            widen(logical.read_bytes(&number.to_string())?, size)
        }
        _ => None,
    }
}

/// Reads Avro's notation for bytes, which has a character for each byte.
pub(super) fn code_points(value: &Value) -> Option<Vec<u8>> {
    value.as_str()?.chars().map(|character| u8::try_from(character).ok()).collect()
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let (pairs, []) = digits.as_bytes().as_chunks() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|nibble| nibble as u8);
    pairs.iter().map(|&[high, low]| Some(digit(high)? << 4 | digit(low)?)).collect()
}

/// Extends the sign of a decimal to the size of its fixed type.
fn widen(bytes: Vec<u8>, size: Option<usize>) -> Option<Vec<u8>> {
    let Some(size) = size else { return Some(bytes) };
    let sign = if *bytes.first()? < 0x80 { 0 } else { 0xff };
    Some([vec![sign; size.checked_sub(bytes.len())?], bytes].concat())
}

/// Describes a value briefly, for a message.
pub(super) fn describe(value: &Value) -> String {
    match value {
        Value::Array(_) => "an array".into(),
        Value::Object(_) => "an object".into(),
        Value::String(text) if text.chars().nth(40).is_some() => format!("\"{text:.40}…\""),
        scalar => scalar.to_string(),
    }
}
