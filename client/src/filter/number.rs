//! Decimal numbers, which are compared exactly. A float would confuse ids of more than 15 digits.

use std::cmp::Ordering;

/// The number `sign × 0.DIGITS × 10^exponent`. The default is zero.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Number<'a> {
    sign: i8,
    exponent: i64,
    /// The text from the first to the last digit that is not zero. It may contain the decimal
    /// point.
    significant: &'a [u8],
}

impl<'a> Number<'a> {
    /// Parses a text such as `-12`, `0.5` or `1e3`.
    pub(super) fn parse(text: &'a [u8]) -> Option<Self> {
        let (sign, unsigned) = match text {
            [b'-', rest @ ..] => (-1, rest),
            [b'+', rest @ ..] | rest => (1, rest),
        };
        let count_digits =
            |text: &[u8]| text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let point = count_digits(unsigned);
        let (mantissa, rest) = unsigned.split_at(match &unsigned[point..] {
            [b'.', fraction @ ..] => point + 1 + count_digits(fraction),
            _ => point,
        });
        let exponent = match (mantissa, rest) {
            (b"" | b".", _) => return None,
            (_, []) => 0,
            (_, [b'e' | b'E', digits @ ..]) => str::from_utf8(digits).ok()?.parse::<i32>().ok()?,
            _ => return None,
        };
        let is_significant = |byte: &u8| !matches!(byte, b'0' | b'.');
        let Some(first) = mantissa.iter().position(is_significant) else {
            return Some(Self::default());
        };
        let last = mantissa.iter().rposition(is_significant)?;
        let exponent = i64::from(exponent) + point as i64 - first as i64 + i64::from(first > point);
        Some(Self { sign, exponent, significant: &mantissa[first..=last] })
    }

    pub(super) fn compare(self, other: Number<'_>) -> Ordering {
        let magnitude =
            self.exponent.cmp(&other.exponent).then_with(|| self.digits().cmp(other.digits()));
        self.sign.cmp(&other.sign).then(if self.sign < 0 { magnitude.reverse() } else { magnitude })
    }

    /// Returns the two halves of its digits. The decimal point can split only one of them, so every
    /// notation of the number contains the other.
    pub(super) fn halves(self) -> [String; 2] {
        let mut first = String::from_iter(self.digits().map(char::from));
        let second = first.split_off(first.len() / 2);
        // A single digit cannot be split, and the empty text would be in every record.
        [if first.is_empty() { second.clone() } else { first }, second]
    }

    fn digits(self) -> impl Iterator<Item = u8> {
        self.significant.iter().copied().filter(u8::is_ascii_digit)
    }
}
