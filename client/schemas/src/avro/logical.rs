//! Logical types, and their texts in plain JSON.

use apache_avro::Uuid;
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::Offset;
use serde_json::Value;

const MICROSECOND: i64 = 1000;
const MILLISECOND: i64 = 1000 * MICROSECOND;
const SECOND: i64 = 1000 * MILLISECOND;
const DAY: i64 = 86_400 * SECOND;
/// The maximum scale of a decimal that is shown as a number.
const SCALE_MAX: usize = 100;

/// A valid logical type. A `unit` is in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Logical {
    Decimal {
        precision: usize,
        scale: usize,
    },
    /// A UUID in 16 bytes.
    Uuid,
    Date,
    Time {
        unit: i64,
    },
    Timestamp {
        unit: i64,
    },
    LocalTimestamp {
        unit: i64,
    },
    /// One that is shown as its underlying type.
    Other,
}

impl Logical {
    /// Returns the logical type of a type's JSON. The specification says to ignore an invalid one.
    pub(super) fn of(json: &Value) -> Option<Self> {
        let size = json["size"].as_u64();
        Some(match (json["logicalType"].as_str()?, json["type"].as_str()?) {
            ("decimal", "bytes") => decimal(json, i32::MAX as u64)?,
            ("decimal", "fixed") => {
                let bits = size? as f64 * 8.0 - 1.0;
                decimal(json, (bits * std::f64::consts::LOG10_2) as u64)?
            }
            ("uuid", "fixed") if size == Some(16) => Self::Uuid,
            ("date", "int") => Self::Date,
            ("time-millis", "int") => Self::Time { unit: MILLISECOND },
            ("time-micros", "long") => Self::Time { unit: MICROSECOND },
            ("timestamp-millis", "long") => Self::Timestamp { unit: MILLISECOND },
            ("timestamp-micros", "long") => Self::Timestamp { unit: MICROSECOND },
            ("timestamp-nanos", "long") => Self::Timestamp { unit: 1 },
            ("local-timestamp-millis", "long") => Self::LocalTimestamp { unit: MILLISECOND },
            ("local-timestamp-micros", "long") => Self::LocalTimestamp { unit: MICROSECOND },
            ("local-timestamp-nanos", "long") => Self::LocalTimestamp { unit: 1 },
            ("uuid", "string") | ("big-decimal", "bytes") => Self::Other,
            ("duration", "fixed") if size == Some(12) => Self::Other,
            _ => return None,
        })
    }

    /// Describes its text for a message.
    pub(super) fn example(self) -> Option<String> {
        Some(match self {
            Self::Decimal { precision, scale } => {
                format!("a decimal of up to {precision} digits, {scale} of them after the point")
            }
            Self::Uuid => "a UUID".into(),
            Self::Date => "a date such as \"2026-01-31\"".into(),
            Self::Time { .. } => "a time such as \"12:30:00\"".into(),
            Self::Timestamp { .. } => "a timestamp such as \"2026-01-31T12:30:00Z\"".into(),
            Self::LocalTimestamp { .. } => "a timestamp such as \"2026-01-31T12:30:00\"".into(),
            Self::Other => return None,
        })
    }

    pub(super) fn show_number(self, number: i64) -> Option<String> {
        let civil =
            |unit| instant(number, unit).map(|timestamp| Offset::UTC.to_datetime(timestamp));
        match self {
            Self::Date => Some(civil(DAY)?.date().to_string()),
            Self::Time { unit } if (0..DAY / unit).contains(&number) => {
                Some(civil(unit)?.time().to_string())
            }
            Self::Timestamp { unit } => Some(instant(number, unit)?.to_string()),
            Self::LocalTimestamp { unit } => Some(civil(unit)?.to_string()),
            _ => None,
        }
    }

    /// Reverses `show_number`. Fails for a text that is more precise than the type.
    pub(super) fn read_number(self, text: &str) -> Option<i64> {
        if self.would_alter(text) {
            return None;
        }
        let civil = || Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
        let (nanoseconds, unit) = match self {
            Self::Date => (civil()?.as_nanosecond(), DAY),
            Self::Time { unit } => {
                (text.parse::<Time>().ok()?.duration_since(Time::midnight()).as_nanos(), unit)
            }
            Self::Timestamp { unit } => (text.parse::<Timestamp>().ok()?.as_nanosecond(), unit),
            Self::LocalTimestamp { unit } => (civil()?.as_nanosecond(), unit),
            _ => return None,
        };
        let unit = i128::from(unit);
        i64::try_from(nanoseconds / unit).ok().filter(|_| nanoseconds % unit == 0)
    }

    /// The library reads second 60 as 59, and drops a zone or a date that the type lacks.
    fn would_alter(self, text: &str) -> bool {
        let time_of_day = match self {
            Self::Time { .. } => text,
            _ => text.split_once(['T', 't', ' ']).map_or("", |(_, time_of_day)| time_of_day),
        };
        let is_bare = !text.contains('[')
            && time_of_day.chars().all(|character| "0123456789:.,".contains(character));
        let is_leap_second = time_of_day.replace(':', "").get(4..6) == Some("60");
        is_leap_second || !(is_bare || matches!(self, Self::Timestamp { .. }))
    }

    /// A decimal is a string, because most readers of JSON would round a number. It must fit into
    /// 128 bits.
    pub(super) fn show_bytes(self, bytes: &[u8]) -> Option<String> {
        match self {
            Self::Uuid => Uuid::from_slice(bytes).ok().map(|uuid| uuid.to_string()),
            Self::Decimal { precision, scale } if scale <= SCALE_MAX => {
                let unscaled =
                    from_twos_complement(bytes).filter(|number| digits(*number) <= precision)?;
                let text = format!("{:01$}", unscaled.unsigned_abs(), scale + 1);
                let (integer_part, fraction) = text.split_at(text.len() - scale);
                let sign = if unscaled < 0 { "-" } else { "" };
                let point = if scale > 0 { "." } else { "" };
                Some(format!("{sign}{integer_part}{point}{fraction}"))
            }
            _ => None,
        }
    }

    /// Reverses `show_bytes`. A decimal has as few bytes as possible.
    pub(super) fn read_bytes(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Self::Uuid => Uuid::try_parse(text).ok().map(|uuid| uuid.as_bytes().to_vec()),
            Self::Decimal { precision, scale } if scale <= SCALE_MAX => {
                let (integer_part, fraction) = text.split_once('.').unwrap_or((text, ""));
                let fraction = fraction.trim_end_matches('0');
                if !integer_part.ends_with(|character: char| character.is_ascii_digit())
                    || fraction.len() > scale
                {
                    return None;
                }
                let unscaled: i128 = format!("{integer_part}{fraction:0<scale$}").parse().ok()?;
                (digits(unscaled) <= precision).then(|| shortest(&unscaled.to_be_bytes()).to_vec())
            }
            _ => None,
        }
    }
}

fn decimal(json: &Value, precision_max: u64) -> Option<Logical> {
    let precision =
        json["precision"].as_u64().filter(|number| (1..=precision_max).contains(number))?;
    let scale =
        json.get("scale").map_or(Some(0), Value::as_u64).filter(|number| *number <= precision)?;
    Some(Logical::Decimal { precision: precision as usize, scale: scale as usize })
}

fn instant(count: i64, unit: i64) -> Option<Timestamp> {
    let nanoseconds = i128::from(count) * i128::from(unit);
    let second = i128::from(SECOND);
    Timestamp::new((nanoseconds / second).try_into().ok()?, (nanoseconds % second) as i32).ok()
}

fn digits(number: i128) -> usize {
    number.unsigned_abs().checked_ilog10().unwrap_or(0) as usize + 1
}

fn from_twos_complement(bytes: &[u8]) -> Option<i128> {
    let (first, rest) = shortest(bytes).split_first()?;
    let shift_in = |number: i128, byte: &u8| number << 8 | i128::from(*byte);
    (rest.len() < 16).then(|| rest.iter().fold(first.cast_signed().into(), shift_in))
}

/// Removes the leading bytes that only repeat the sign.
fn shortest(mut bytes: &[u8]) -> &[u8] {
    while let [0, 0..=0x7f, ..] | [0xff, 0x80..=0xff, ..] = bytes {
        bytes = &bytes[1..];
    }
    bytes
}
