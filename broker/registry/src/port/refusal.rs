//! The errors of the port itself, in Confluent's format.

use http_server::Rejection;
use protocol::extension::RegistryReply;
use serde_json::json;
use server::access::LoginThrottle;

use super::body;

/// The reason why a request does not reach the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    Starting,
    /// A browser has used this host name.
    UnknownHost(String),
    CrossSite,
    NotAcceptable,
    UnsupportedMediaType,
    /// The request has no credentials. The text says why it needs them.
    Anonymous(&'static str),
    Login(Rejection),
    TooLarge,
    IncompleteBody,
    /// The tenant holds too much memory.
    NoHeadroom,
    /// The proxy has got no reply from the cluster, for this reason.
    NotForwarded(String),
}

impl Refusal {
    pub(super) fn into_reply(self) -> RegistryReply {
        let (status, code) = self.codes();
        let body = json!({ "error_code": code, "message": self.message() });
        RegistryReply { status, body: body.to_string().into() }
    }

    /// Returns the HTTP status and Confluent's error code.
    fn codes(&self) -> (i16, i32) {
        match self {
            Self::Anonymous(_) | Self::Login(Rejection::Wrong) => (401, 40101),
            Self::CrossSite => (403, 40301),
            Self::NotAcceptable => (406, 406),
            Self::IncompleteBody => (408, 408),
            Self::UnsupportedMediaType => (415, 415),
            Self::UnknownHost(_) => (421, 421),
            Self::TooLarge => (422, 42209),
            Self::NoHeadroom | Self::Login(Rejection::Throttled) => (429, 429),
            Self::NotForwarded(_) => (503, 50003),
            Self::Starting => (503, 50004),
        }
    }

    fn message(self) -> String {
        let text = match self {
            Self::Starting => "The registry is starting. Try again",
            Self::UnknownHost(host) => {
                return format!(
                    "This port does not serve browsers under the host name {host}. Use an IP address, or add the name to http.allowed.hosts"
                );
            }
            Self::CrossSite => "A page of another site may not send this request",
            Self::NotAcceptable => "HTTP 406 Not Acceptable",
            Self::UnsupportedMediaType => "HTTP 415 Unsupported Media Type",
            Self::Anonymous(reason) => reason,
            Self::Login(Rejection::Wrong) => "The user, the password or the token is not valid",
            Self::Login(Rejection::Throttled) => LoginThrottle::TOO_MANY,
            Self::NoHeadroom => {
                "Your other requests hold too much memory. Try again when they have ended"
            }
            Self::TooLarge => {
                let limit = body::BYTES_MAX;
                return format!(
                    "The request exceeds {limit} bytes. Split the schema with references"
                );
            }
            Self::IncompleteBody => {
                return format!("The body did not arrive within {:?}. Send it again", body::WAIT);
            }
            Self::NotForwarded(reason) => return reason,
        };
        text.to_owned()
    }
}
