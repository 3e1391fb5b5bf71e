//! Decimal numbers, which are compared exactly. A float would confuse ids of more than 15 digits.

use std::cmp::Ordering;

/// The number `sign × 0.DIGITS × 10^exponent`. Equal numbers have equal fields, and the default is zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Number {
    sign: i8,
    exponent: i64,
    /// The digits, without zeros at either end.
    digits: String,
}

impl Number {
    /// Parses a text such as `-12`, `0.5` or `1e3`.
    pub(super) fn parse(text: &[u8]) -> Option<Self> {
        let text = str::from_utf8(text).ok()?;
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let exponent = i64::from(exponent.parse::<i32>().ok()?);
        let all = [whole, fraction].concat();
        if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let significant = all.trim_start_matches('0');
        if significant.is_empty() {
            return Some(Self::default());
        }
        Some(Self {
            sign: if text.starts_with('-') { -1 } else { 1 },
            exponent: exponent + significant.len() as i64 - fraction.len() as i64,
            digits: significant.trim_end_matches('0').to_owned(),
        })
    }

    pub(super) fn compare(&self, other: &Self) -> Ordering {
        let size = (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        self.sign.cmp(&other.sign).then(if self.sign < 0 { size.reverse() } else { size })
    }

    /// Returns the halves of its digits. However it is written, the decimal point leaves one of them whole.
    pub(super) fn halves(&self) -> [&str; 2] {
        // A single digit cannot be split, and the empty text would be in every record.
        if self.digits.len() < 2 {
            return [self.digits.as_str(); 2];
        }
        self.digits.split_at(self.digits.len() / 2).into()
    }
}
