//! The state behind forms: the tokens that protect them against cross-site request forgery, and the
//! results of submitted forms.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use client::time_spec::TimeSpec;
use http_server::Allowance;
use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use server::scheduling::Reservation;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The time for which a result waits for its browser to follow the redirect.
const RESULT_LIFETIME: Duration = Duration::from_secs(60);
/// The reservation for a result, besides its texts.
const RESULT_BYTES: usize = 4 << 10;
/// The length to which a message is truncated if its tenant has no headroom.
const TRUNCATED_CHARS: usize = 500;

/// Issues the tokens that protect forms, and keeps the results of submitted forms.
#[derive(Debug, Default)]
pub(crate) struct Submissions {
    /// The key of the tokens. It is created on first use, and a restart makes the forms of open
    /// pages invalid.
    key: std::sync::OnceLock<hmac::Key>,
    /// The results, by their ids.
    results: Mutex<BTreeMap<String, StoredResult>>,
}

#[derive(Debug)]
struct StoredResult {
    /// The principal that may see it.
    principal: String,
    outcome: Outcome,
    _reservation: Reservation,
    /// Dropping this ends the task that would remove the result.
    _expiry: oneshot::Sender<()>,
}

/// The result of a submitted form. The URL of the next page has only its id, so that a link cannot
/// make the console show a message.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The change was made, as the message says.
    Done(String),
    /// The change failed for this reason. The fields fill the form again.
    Failed(String, Fields),
}

impl Submissions {
    /// Returns the token that the forms of this principal must include.
    pub(crate) fn token(&self, principal: &str) -> String {
        URL_SAFE_NO_PAD.encode(hmac::sign(self.key(), principal.as_bytes()))
    }

    pub(crate) fn is_token(&self, principal: &str, token: &str) -> bool {
        let tag = URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
        hmac::verify(self.key(), principal.as_bytes(), &tag).is_ok()
    }

    /// Keeps a result until it is shown or expires.
    pub(crate) fn keep(
        self: &Arc<Self>,
        id: &str,
        principal: &str,
        user: &Allowance,
        outcome: Outcome,
    ) {
        let outcome =
            if user.has_headroom(outcome.bytes()) { outcome } else { outcome.truncated() };
        let (expiry, taken) = oneshot::channel();
        let reservation = user.reserve(outcome.bytes());
        let result = StoredResult {
            principal: principal.to_owned(),
            outcome,
            _reservation: reservation,
            _expiry: expiry,
        };
        self.results.lock().insert(id.to_owned(), result);
        let submissions = Arc::clone(self);
        let id = id.to_owned();
        tokio::spawn(async move {
            if timeout(RESULT_LIFETIME, taken).await.is_err() {
                submissions.results.lock().remove(&id);
            }
        });
    }

    /// Removes a result, so that it is shown only once.
    pub(crate) fn take(&self, id: &str, principal: &str) -> Option<Outcome> {
        let mut results = self.results.lock();
        if results.get(id)?.principal != principal {
            return None;
        }
        results.remove(id).map(|result| result.outcome)
    }

    fn key(&self) -> &hmac::Key {
        self.key.get_or_init(|| {
            let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
            key.expect("the system has a source of randomness")
        })
    }
}

impl Outcome {
    fn bytes(&self) -> usize {
        match self {
            Self::Done(message) => RESULT_BYTES + message.len(),
            Self::Failed(reason, fields) => {
                let texts = fields.0.iter().map(|(name, value)| name.len() + value.len());
                RESULT_BYTES + reason.len() + texts.sum::<usize>()
            }
        }
    }

    /// Drops the fields, and the end of a long message.
    fn truncated(self) -> Self {
        let truncate = |text: &str| text.chars().take(TRUNCATED_CHARS).collect::<String>();
        match self {
            Self::Done(message) => Self::Done(truncate(&message)),
            Self::Failed(reason, _) => Self::Failed(truncate(&reason), Fields::default()),
        }
    }
}

/// The fields of a form or of a URL's query.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fields(BTreeMap<String, String>);

impl Fields {
    /// The maximum number of fields. Any further ones are ignored.
    const COUNT_MAX: usize = 32;

    /// Parses `application/x-www-form-urlencoded` data. Browsers send each line break as CR LF,
    /// which becomes LF again.
    pub(crate) fn parse(data: &[u8]) -> Self {
        let field = |field: &[u8]| {
            let (name, value) = field.split_at(memchr::memchr(b'=', field)?);
            Some((unescape(name), unescape(&value[1..]).replace("\r\n", "\n")))
        };
        Self(data.split(|byte| *byte == b'&').take(Self::COUNT_MAX).filter_map(field).collect())
    }

    /// Returns a field as it was sent; an empty string if it is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.given(name).unwrap_or_default()
    }

    /// Returns a field as it was sent, even if it is empty.
    pub(crate) fn given(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.0.insert(name.to_owned(), value.to_owned());
    }

    /// Returns a field without the white space around it; `None` if that leaves nothing.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        Some(self.text(name).trim()).filter(|text| !text.is_empty())
    }

    /// Parses a field that holds an integer or nothing.
    pub(crate) fn number<T: std::str::FromStr>(
        &self,
        name: &str,
    ) -> Result<Option<T>, client::Error> {
        let parse = |text: &str| {
            let reason =
                format!("the field \"{name}\" needs a whole number in its range, not \"{text}\"");
            text.parse().map_err(|_| client::Error::Invalid(reason))
        };
        self.get(name).map(parse).transpose()
    }

    /// Parses a field that holds a [`TimeSpec`] or nothing.
    pub(crate) fn time(
        &self,
        name: &str,
        now: TimestampMs,
    ) -> Result<Option<TimestampMs>, client::Error> {
        let time_spec = self.get(name).map(str::parse::<TimeSpec>).transpose();
        Ok(time_spec.map_err(client::Error::Invalid)?.map(|time_spec| time_spec.timestamp(now)))
    }

    /// Parses a field with a `key=value` pair on each line.
    pub(crate) fn pairs(&self, name: &str) -> Result<Vec<(String, String)>, client::Error> {
        let pair = |line: &str| {
            let reason =
                || format!("each line of the field \"{name}\" must be key=value, not \"{line}\"");
            let (key, value) =
                line.split_once('=').ok_or_else(|| client::Error::Invalid(reason()))?;
            Ok((key.trim().to_owned(), value.trim().to_owned()))
        };
        self.text(name).lines().filter(|line| !line.trim().is_empty()).map(pair).collect()
    }

    /// Replaces fields with those of `other`.
    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

fn unescape(mut text: &[u8]) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    while let [first, rest @ ..] = text {
        text = rest;
        match (first, rest.first().and_then(digit), rest.get(1).and_then(digit)) {
            (b'%', Some(high), Some(low)) => {
                bytes.push((high * 16 + low) as u8);
                text = &rest[2..];
            }
            (b'+', ..) => bytes.push(b' '),
            _ => bytes.push(*first),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_unescaped_and_invalid_escapes_are_kept() {
        let fields = Fields::parse(b"a=x+%C3%A4%3D%0D%0Ay&b=%zz%4&&c&t=1970-01-01T00%3A01");
        assert_eq!(
            [fields.text("a"), fields.text("b"), fields.text("c")],
            ["x ä=\ny", "%zz%4", ""]
        );
        assert_eq!(fields.time("t", TimestampMs(0)), Ok(Some(TimestampMs(60_000))));
    }

    #[test]
    fn a_token_is_valid_only_for_its_principal() {
        let submissions = Submissions::default();
        let token = submissions.token("User:ada");
        assert!(submissions.is_token("User:ada", &token));
        assert!(!submissions.is_token("User:eve", &token) && !submissions.is_token("User:ada", ""));
    }
}
