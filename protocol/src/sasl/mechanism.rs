//! SASL mechanisms, by their names in the IANA registry.

use std::fmt;

use super::scram::ScramHash;

/// A method of authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Mechanism {
    /// Sends the password in clear text (RFC 4616), so it requires an encrypted connection.
    Plain,
    /// Client and server prove to each other that they know the password (RFC 5802, RFC 7677).
    Scram(ScramHash),
    /// Sends a token that a trusted provider has signed (RFC 7628).
    OauthBearer,
    /// Sends a Kerberos ticket (RFC 4752). Some brokers accept it, but Sapwood's client does not
    /// support it.
    Gssapi,
}

impl Mechanism {
    /// All mechanisms that Sapwood's client supports.
    pub const ALL: [Self; 4] = [
        Self::Plain,
        Self::Scram(ScramHash::Sha256),
        Self::Scram(ScramHash::Sha512),
        Self::OauthBearer,
    ];

    /// The registered name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(hash) => hash.mechanism(),
            Self::OauthBearer => "OAUTHBEARER",
            Self::Gssapi => "GSSAPI",
        }
    }

    /// Returns the supported mechanism with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// Returns the names of all supported mechanisms, for messages.
    pub fn names() -> String {
        Self::ALL.map(Self::name).join(", ")
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
