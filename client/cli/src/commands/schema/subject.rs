//! Subjects and their versions, as the command line and the REST API name them.

use std::fmt;
use std::str::FromStr;

use schemas::escape;

/// An argument of the form `SUBJECT[:VERSION]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::commands) struct SubjectArg {
    /// The subject, which may begin with a context.
    pub(in crate::commands) name: String,
    pub(in crate::commands) version: Option<VersionArg>,
}

/// A version of a subject.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::commands) enum VersionArg {
    #[default]
    Latest,
    Number(i32),
}

impl SubjectArg {
    /// Returns the number of the version, or `None` for the latest one.
    pub(in crate::commands) fn number(&self) -> Option<i32> {
        match self.version? {
            VersionArg::Latest => None,
            VersionArg::Number(number) => Some(number),
        }
    }
}

impl FromStr for SubjectArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let context = context_of(text);
        let (name, version) = match text[context.len()..].rsplit_once(':') {
            Some((name, "latest")) => (name, Some(VersionArg::Latest)),
            Some((name, number)) if number.bytes().all(|byte| byte.is_ascii_digit()) => {
                let number = number.parse().ok().filter(|number| *number > 0);
                let number = number.ok_or("a version is a number from 1, or \"latest\"")?;
                (name, Some(VersionArg::Number(number)))
            }
            _ => (&text[context.len()..], None),
        };
        if name.is_empty() {
            Err("the subject has no name".into())
        } else {
            Ok(Self { name: format!("{context}{name}"), version })
        }
    }
}

impl fmt::Display for VersionArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latest => f.write_str("latest"),
            Self::Number(number) => write!(f, "{number}"),
        }
    }
}

/// Returns the context with which a subject begins, such as `:.staging:`. It is empty if there is
/// none.
pub(super) fn context_of(subject: &str) -> &str {
    let length = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    length.map_or("", |length| &subject[..length + ":.:".len()])
}

/// Returns the whole name of a subject that `referrer` refers to. A name without a context is in
/// that of `referrer`.
pub(super) fn referenced(referrer: &str, subject: &str) -> String {
    let context = if context_of(subject).is_empty() { context_of(referrer) } else { "" };
    let whole = format!("{context}{subject}");
    whole.strip_prefix(":.:").unwrap_or(&whole).to_owned()
}

/// Returns the path of a subject in the REST API.
pub(super) fn subject_path(subject: &str) -> String {
    format!("/subjects/{}", escape(subject))
}

/// Returns the path of a version in the REST API.
pub(super) fn version_path(subject: &str, version: impl fmt::Display) -> String {
    format!("{}/versions/{version}", subject_path(subject))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_number_or_latest_after_the_last_colon_is_a_version() {
        for (text, name, version) in [
            ("orders", "orders", None),
            ("orders:3", "orders", Some(VersionArg::Number(3))),
            ("urn:orders", "urn:orders", None),
            ("orders:3:latest", "orders:3", Some(VersionArg::Latest)),
            (":.staging:7", ":.staging:7", None),
            (":.staging:orders:7", ":.staging:orders", Some(VersionArg::Number(7))),
        ] {
            assert_eq!(text.parse(), Ok(SubjectArg { name: name.into(), version }));
        }
        for text in ["", ":3", ":.staging:", "orders:", "orders:0", "orders:99999999999"] {
            assert!(text.parse::<SubjectArg>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_reference_without_a_context_is_in_that_of_its_referrer() {
        assert_eq!(referenced("orders", "money"), "money");
        assert_eq!(referenced(":.a:orders", "money"), ":.a:money");
        assert_eq!(referenced(":.a:orders", ":.b:money"), ":.b:money");
        assert_eq!(referenced(":.a:orders", ":.:money"), "money");
    }
}
