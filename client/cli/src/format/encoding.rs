//! Encoding bytes as text.

use std::io::{self, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::failure::Failure;

/// The encoding of a key or value, given in braces after `%k`, `%v` or `%s`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// Unchanged.
    #[default]
    Plain,
    /// Hexadecimal digits.
    Hex,
    /// Base64 with padding (RFC 4648, section 4).
    Base64,
    /// JSON: valid JSON stays unchanged, and everything else becomes a string.
    Json,
}

impl Encoding {
    /// Parses `{…}` at the start of the remaining format, if present.
    pub(crate) fn parse(rest: &mut &str) -> Result<Self, Failure> {
        let Some(inner) = rest.strip_prefix('{') else { return Ok(Self::Plain) };
        let unknown = || Failure::usage("unknown encoding; use {hex}, {base64} or {json}");
        let (name, after) = inner.split_once('}').ok_or_else(unknown)?;
        *rest = after;
        match name {
            "hex" => Ok(Self::Hex),
            "base64" => Ok(Self::Base64),
            "json" => Ok(Self::Json),
            _ => Err(unknown()),
        }
    }

    /// Prints the bytes. If they are missing, prints `null` in JSON and nothing otherwise.
    pub(super) fn print(
        self,
        bytes: Option<&[u8]>,
        out: &mut (dyn Write + Send),
    ) -> io::Result<()> {
        let all = bytes.unwrap_or_default();
        match self {
            Self::Plain => out.write_all(all),
            Self::Hex => all.iter().try_for_each(|byte| write!(out, "{byte:02x}")),
            Self::Base64 => out.write_all(BASE64_STANDARD.encode(all).as_bytes()),
            Self::Json if bytes.is_none() => out.write_all(b"null"),
            Self::Json if serde_json::from_slice::<serde::de::IgnoredAny>(all).is_ok() => {
                out.write_all(all)
            }
            Self::Json => {
                let binary = |_| {
                    io::Error::other(
                        "a record is not UTF-8, so {json} would change it; use {base64} or -J",
                    )
                };
                Ok(serde_json::to_writer(out, str::from_utf8(all).map_err(binary)?)?)
            }
        }
    }

    /// Decodes a string. Returns `None` for `null` in JSON.
    pub(crate) fn decode(self, text: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        let invalid = |what: &str| {
            let shown = String::from_utf8_lossy(text);
            Failure::usage(format!("{shown:?} is not {what}"))
        };
        match self {
            Self::Plain => Ok(Some(text.to_vec())),
            Self::Hex => hex(text).map(Some).ok_or_else(|| invalid("hexadecimal")),
            Self::Base64 => BASE64_STANDARD.decode(text).map(Some).map_err(|_| invalid("Base64")),
            Self::Json if text.trim_ascii() == b"null" => Ok(None),
            Self::Json => match serde_json::from_slice::<serde::de::IgnoredAny>(text) {
                Ok(_) => Ok(Some(text.to_vec())),
                Err(_) => Err(invalid("JSON")),
            },
        }
    }
}

fn hex(text: &[u8]) -> Option<Vec<u8>> {
    let digit =
        |byte: &u8| char::from(*byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let pairs = text.chunks(2).map(|pair| match pair {
        [high, low] => Some(digit(high)? * 16 + digit(low)?),
        _ => None,
    });
    pairs.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_bytes_can_be_decoded() {
        for (encoding, text) in [
            (Encoding::Plain, &b"a\xff"[..]),
            (Encoding::Hex, b"61ff"),
            (Encoding::Base64, b"Yf8="),
        ] {
            let mut printed = Vec::new();
            encoding.print(Some(b"a\xff"), &mut printed).expect("memory is writable");
            assert_eq!(printed, text, "{encoding:?}");
            assert_eq!(encoding.decode(text), Ok(Some(b"a\xff".to_vec())), "{encoding:?}");
        }
        assert_eq!(Encoding::Json.decode(b"null"), Ok(None), "as missing values are printed");
        assert!(Encoding::Hex.decode(b"6").is_err());
        assert!(Encoding::Base64.decode(b"!").is_err());
    }

    #[test]
    fn json_output_is_always_valid() {
        for (bytes, printed) in [
            (Some(&b"{\"a\":1}"[..]), "{\"a\":1}"),
            (Some(b"say \"hi\""), "\"say \\\"hi\\\"\""),
            (None, "null"),
        ] {
            let mut out = Vec::new();
            Encoding::Json.print(bytes, &mut out).expect("memory is writable");
            assert_eq!(String::from_utf8(out).expect("text"), printed);
        }
    }
}
