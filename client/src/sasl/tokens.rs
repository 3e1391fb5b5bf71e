//! OAuth tokens, which a client requests from a provider (RFC 6749, section 4.4).

use std::fmt;
use std::io;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::url::{Form, Url};

/// A source of OAuth tokens.
#[derive(Clone, PartialEq, Eq)]
pub struct Tokens {
    /// A file that contains a token, or the token endpoint of a provider.
    pub from: Url,
    /// The client id.
    pub client: String,
    /// The client secret.
    pub secret: String,
    /// The requested scope.
    pub scope: Option<String>,
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tokens").field("from", &self.from).finish_non_exhaustive()
    }
}

impl Tokens {
    /// Returns a new token.
    pub async fn get(&self) -> io::Result<String> {
        let client = STANDARD.encode(format!("{}:{}", self.client, self.secret));
        let mut body = "grant_type=client_credentials".to_owned();
        if let Some(scope) = &self.scope {
            body.push_str("&scope=");
            body.push_str(&escape(scope));
        }
        let authorization = format!("Basic {client}");
        let response = self.from.send(Form { authorization: &authorization, body: &body }).await?;
        let response = std::str::from_utf8(&response).map_err(io::Error::other)?;
        let token = match &self.from {
            Url::File(_) => Some(response.trim()),
            Url::Web(_) => access_token(response),
        };
        let is_token = |text: &&str| text.split('.').count() == 3;
        let token = token.filter(is_token).map(str::to_owned);
        token.ok_or_else(|| io::Error::other(format!("{} returned no token", self.from)))
    }
}

/// Extracts the access token from a JSON response. Tokens contain no escapes.
fn access_token(json: &str) -> Option<&str> {
    let (_, rest) = json.split_once("\"access_token\"")?;
    rest.trim_start().strip_prefix(':')?.trim_start().strip_prefix('"')?.split('"').next()
}

/// Percent-encodes a string for a form.
fn escape(text: &str) -> String {
    let escape = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
            char::from(byte).to_string()
        }
        other => format!("%{other:02X}"),
    };
    text.bytes().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_access_token_is_read_from_the_providers_response() {
        let response =
            "{ \"token_type\": \"Bearer\", \"access_token\" : \"a.b.c\", \"expires_in\": 5 }";
        assert_eq!(access_token(response), Some("a.b.c"));
        assert_eq!(access_token("{\"error\":\"invalid_client\"}"), None);
        assert_eq!(escape("read write"), "read%20write");
    }
}
