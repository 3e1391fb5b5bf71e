//! The broker's side of OAUTHBEARER (RFC 7628).
//!
//! A client whose token is invalid gets the error as JSON. Authentication fails once the client
//! acknowledges it.

use bytes::Bytes;
use serde_json::json;

use super::issuer::Issuer;
use super::session::Credential;
use super::step::Step;

/// An exchange in progress.
#[derive(Debug, Default)]
pub struct Exchange {
    /// True if the client has been told that its token is invalid.
    is_refused: bool,
}

impl Exchange {
    /// Handles a message from the client. Returns `None` if authentication fails.
    pub(super) fn evaluate(&mut self, message: &[u8], issuer: Option<&Issuer>) -> Option<Step> {
        if self.is_refused {
            return None;
        }
        let (authzid, token) = parse(message)?;
        let bearer = issuer?.check(token).and_then(|bearer| match authzid {
            Some(other) if other != bearer.user => Err("it belongs to another user".to_owned()),
            _ => Ok(bearer),
        });
        Some(match bearer {
            Ok(bearer) => Step::Authenticated(
                bearer.user.into(),
                Credential::Token(bearer.until),
                Bytes::new(),
            ),
            Err(reason) => {
                tracing::info!(%reason, "rejected an OAuth token");
                self.is_refused = true;
                Step::Challenge(json!({ "status": "invalid_token" }).to_string().into())
            }
        })
    }
}

/// Parses `n,a=ada,^Aauth=Bearer a.b.c^A^A` into the authorization identity, if there is one, and
/// the token.
fn parse(message: &[u8]) -> Option<(Option<&str>, &str)> {
    let message = std::str::from_utf8(message).ok()?;
    let mut header = message.splitn(3, ',');
    let binding = header.next()?;
    let authzid = header.next()?;
    let rest = header.next()?;
    let rest = rest.strip_prefix('\x01').filter(|_| ["n", "y"].contains(&binding))?;
    let token = rest.split('\x01').find_map(|pair| {
        let (scheme, token) = pair.strip_prefix("auth=")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
    });
    Some((authzid.strip_prefix("a="), token?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_parsed_as_rfc_7628_specifies() {
        let message = b"n,a=ada,\x01host=x\x01auth=Bearer a.b.c\x01\x01";
        assert_eq!(parse(message), Some((Some("ada"), "a.b.c")));
        assert_eq!(parse(b"n,,\x01auth=Bearer a.b.c\x01\x01"), Some((None, "a.b.c")));
        let bad: [&[u8]; 4] =
            [b"", b"n,,", b"p=x,,\x01auth=Bearer a\x01\x01", b"n,,\x01auth=Basic a\x01\x01"];
        assert!(bad.iter().all(|bad| parse(bad).is_none()));
    }
}
