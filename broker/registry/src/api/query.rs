//! The parameters of a request.

use percent_encoding::percent_decode_str;
use schemas::Form;

use super::failure::{Code, Outcome};
use crate::catalog::Version;

/// The decoded query of a URL. Unknown parameters are ignored.
#[derive(Debug)]
pub(super) struct Query(Vec<(String, String)>);

impl Query {
    pub(super) fn parse(query: &str) -> Self {
        let decode = |text: &str| {
            percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
        };
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        Self(pairs.map(|(name, value)| (decode(name), decode(value))).collect())
    }

    /// Returns all values of a parameter.
    pub(super) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |pair| pair.0 == name).map(|pair| pair.1.as_str())
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    /// Returns whether a parameter is `true`. Python's clients write `True`.
    pub(super) fn flag(&self, name: &str) -> bool {
        self.text(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns a number. Clients send a negative one for the default.
    pub(super) fn count(&self, name: &str) -> Outcome<Option<usize>> {
        let Some(text) = self.text(name).filter(|text| !text.is_empty()) else { return Ok(None) };
        match text.parse::<i64>() {
            Ok(number) => Ok(usize::try_from(number).ok()),
            Err(_) => {
                Err(Code::BadRequest.because(format!("{name} must be a number, not '{text}'")))
            }
        }
    }

    /// Returns the form that `format` asks for, unless it is the stored one.
    pub(super) fn form(&self) -> Option<Form> {
        match self.text("format")?.to_ascii_lowercase().as_str() {
            "resolved" => Some(Form::Resolved),
            "serialized" => Some(Form::Serialized),
            _ => None,
        }
    }

    /// Returns whether a version is visible: a soft-deleted one needs `deleted=true`.
    pub(super) fn shows(&self, version: &Version) -> bool {
        !version.is_deleted || self.flag("deleted")
    }
}
