//! SCRAM: both sides prove that they know a password without sending it (RFC 5802; RFC 7677 for
//! SHA-256).
//!
//! | sender | message |
//! |---|---|
//! | client | `n,,n=ada,r=<nonce>` |
//! | server | `r=<both nonces>,s=<salt>,i=<iterations>` |
//! | client | `c=biws,r=<both nonces>,p=<proof>` |
//! | server | `v=<signature>`, or `e=<error>` |
//!
//! The server only stores [`Keys`], which can verify a client but not impersonate it.

use std::num::NonZeroU32;

use aws_lc_rs::{constant_time, digest, hmac, pbkdf2};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::User;

/// The header of the client's first message: no channel binding, and no separate authorization
/// identity.
const GS2_HEADER: &str = "n,,";

/// The suffix of the first message when the client authenticates with a delegation token (KIP-48).
pub const TOKEN_AUTH: &str = ",tokenauth=true";

/// The maximum number of iterations that a server may request. More would occupy a processor for
/// seconds.
const ITERATIONS_MAX: u32 = 1_000_000;

/// The hash function of a mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ScramHash {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

impl ScramHash {
    /// Both hash functions.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// The name of the SCRAM mechanism.
    pub const fn mechanism(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// Kafka's code for the mechanism (KIP-554).
    pub const fn code(self) -> i8 {
        match self {
            Self::Sha256 => 1,
            Self::Sha512 => 2,
        }
    }

    /// Returns the hash function with this code.
    pub fn from_code(code: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|hash| hash.code() == code)
    }

    /// The length of a digest in bytes.
    pub const fn digest_len(self) -> usize {
        match self {
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }

    /// Salts and hashes a password, which takes longer with more iterations.
    pub fn salt(self, password: &str, salt: &[u8], iterations: NonZeroU32) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            Self::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let mut salted = vec![0; self.digest_len()];
        pbkdf2::derive(algorithm, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }

    fn sign(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        };
        hmac::sign(&hmac::Key::new(algorithm, key), text).as_ref().to_vec()
    }

    fn digest(self, bytes: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha256 => &digest::SHA256,
            Self::Sha512 => &digest::SHA512,
        };
        digest::digest(algorithm, bytes).as_ref().to_vec()
    }
}

/// The keys that a server stores instead of a password.
#[derive(Clone, PartialEq, Eq)]
#[expect(missing_debug_implementations, reason = "it would reveal the keys")]
pub struct Keys {
    /// Verifies the client's proof.
    pub stored: Vec<u8>,
    /// Signs the server's proof.
    pub server: Vec<u8>,
}

impl Keys {
    /// Derives the keys from a salted password.
    pub fn of(hash: ScramHash, salted: &[u8]) -> Self {
        let client = hash.sign(salted, b"Client Key");
        Self { stored: hash.digest(&client), server: hash.sign(salted, b"Server Key") }
    }

    /// Returns whether `proof` was made with the password, for the messages in `transcript`.
    pub fn accept(&self, hash: ScramHash, transcript: &str, proof: &[u8]) -> bool {
        let signature = hash.sign(&self.stored, transcript.as_bytes());
        let client = xor(&signature, proof);
        constant_time::verify_slices_are_equal(&hash.digest(&client), &self.stored).is_ok()
    }

    /// Returns the server's proof.
    pub fn signature(&self, hash: ScramHash, transcript: &str) -> Vec<u8> {
        hash.sign(&self.server, transcript.as_bytes())
    }
}

fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}

/// An error in the peer's message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadScram {
    /// It is not a SCRAM message.
    #[error("the peer sent an invalid SCRAM message")]
    Malformed,
    /// It does not prove knowledge of the password.
    #[error("the broker did not prove that it knows the password: it may be an impostor")]
    Unproven,
    /// It reports an error.
    #[error("{0}")]
    Reported(String),
}

/// A message: `a=value,b=value`.
#[derive(Clone, Copy, Debug)]
pub struct Message<'a>(&'a str);

impl<'a> Message<'a> {
    /// Creates a message from received bytes.
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        std::str::from_utf8(bytes).ok().map(Self)
    }

    /// Returns the message without this header, or `None` if it does not begin with it.
    pub fn after(self, header: &str) -> Option<Self> {
        self.0.strip_prefix(header).map(Self)
    }

    /// The whole message.
    pub fn text(self) -> &'a str {
        self.0
    }

    /// Returns the value of an attribute.
    pub fn get(self, name: char) -> Option<&'a str> {
        self.0.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
    }

    /// Returns the value of an attribute, decoded from base64.
    pub fn bytes(self, name: char) -> Option<Vec<u8>> {
        STANDARD.decode(self.get(name)?).ok()
    }

    /// Returns the part that the proof signs: everything before the proof, which comes last.
    pub fn before_proof(self) -> Option<&'a str> {
        self.0.rsplit_once(",p=").map(|(before, _)| before)
    }
}

/// Encodes bytes in base64, as used in messages.
pub fn to_base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// Escapes a user name for a message.
fn escape(user: &str) -> String {
    user.replace('=', "=3D").replace(',', "=2C")
}

/// Unescapes a user name from a message.
pub fn unescape(user: &str) -> String {
    user.replace("=2C", ",").replace("=3D", "=")
}

/// The client's side of the exchange.
#[derive(Debug)]
pub struct Client<'a> {
    hash: ScramHash,
    password: &'a str,
    nonce: String,
    /// The first message without its header.
    bare: String,
    /// The expected signature of the server.
    signature: Vec<u8>,
}

impl<'a> Client<'a> {
    /// Begins an exchange. The nonce must be unique and printable, without a comma.
    pub fn new(hash: ScramHash, user: &'a User, nonce: String) -> Self {
        let for_token = if user.is_token { TOKEN_AUTH } else { "" };
        let bare = format!("n={},r={nonce}{for_token}", escape(&user.name));
        Self { hash, password: &user.password, nonce, bare, signature: Vec::new() }
    }

    /// Returns the first message.
    pub fn first(&self) -> String {
        format!("{GS2_HEADER}{}", self.bare)
    }

    /// Returns the second message, in response to the server's challenge.
    pub fn prove(&mut self, challenge: &[u8]) -> Result<String, BadScram> {
        let message = Message::parse(challenge).ok_or(BadScram::Malformed)?;
        if let Some(reason) = message.get('e') {
            return Err(BadScram::Reported(reason.into()));
        }
        let nonce = message.get('r').filter(|nonce| nonce.starts_with(&self.nonce));
        let iterations = message.get('i').and_then(|count| count.parse::<NonZeroU32>().ok());
        let iterations = iterations.filter(|count| count.get() <= ITERATIONS_MAX);
        let (Some(nonce), Some(salt), Some(iterations)) = (nonce, message.bytes('s'), iterations)
        else {
            return Err(BadScram::Malformed);
        };
        let salted = self.hash.salt(self.password, &salt, iterations);
        let keys = Keys::of(self.hash, &salted);
        let without_proof = format!("c={},r={nonce}", to_base64(GS2_HEADER.as_bytes()));
        let transcript = format!("{},{},{without_proof}", self.bare, message.text());
        self.signature = keys.signature(self.hash, &transcript);
        let client = self.hash.sign(&salted, b"Client Key");
        let proof = xor(&client, &self.hash.sign(&keys.stored, transcript.as_bytes()));
        Ok(format!("{without_proof},p={}", to_base64(&proof)))
    }

    /// Checks that the server knows the password too.
    pub fn check(&self, last: &[u8]) -> Result<(), BadScram> {
        let message = Message::parse(last).ok_or(BadScram::Malformed)?;
        if let Some(reason) = message.get('e') {
            return Err(BadScram::Reported(reason.into()));
        }
        let signature = message.bytes('v').ok_or(BadScram::Malformed)?;
        constant_time::verify_slices_are_equal(&signature, &self.signature)
            .map_err(|_| BadScram::Unproven)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str, password: &str) -> User {
        User { name: name.into(), password: password.into(), is_token: false }
    }

    /// The example in RFC 7677, section 3.
    #[test]
    fn the_example_of_rfc_7677_is_reproduced() {
        let nonce = "rOprNGfwEbeRWgbNEkqO".to_owned();
        let user = user("user", "pencil");
        let mut client = Client::new(ScramHash::Sha256, &user, nonce);
        assert_eq!(client.first(), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        let challenge = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        let proof = client.prove(challenge.as_bytes());
        let expected = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        assert_eq!(proof.as_deref(), Ok(expected));
        assert_eq!(client.check(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="), Ok(()));
        assert_eq!(client.check(b"v=AAAA"), Err(BadScram::Unproven));
        assert_eq!(client.check(b"e=other-error"), Err(BadScram::Reported("other-error".into())));
    }

    #[test]
    fn invalid_challenges_are_rejected() {
        let somebody = user("a,b=c", "x");
        let mut client = Client::new(ScramHash::Sha512, &somebody, "mine".into());
        assert_eq!(client.first(), "n,,n=a=2Cb=3Dc,r=mine");
        assert_eq!(unescape("a=2Cb=3Dc"), "a,b=c");
        for garbled in [
            "r=other,s=AAAA,i=4096",
            "r=mineandyours,s=AAAA,i=0",
            "r=mineandyours,i=1",
            "r=mineandyours,s=AAAA,i=999999999",
            "",
        ] {
            assert_eq!(client.prove(garbled.as_bytes()), Err(BadScram::Malformed), "{garbled}");
        }
    }
}
