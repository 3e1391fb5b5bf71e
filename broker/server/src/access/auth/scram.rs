//! The broker's side of SCRAM ([`protocol::sasl::scram`] has the messages).
//!
//! Unknown users get a challenge like everyone else, so that the response does not reveal which
//! users exist.

use std::num::NonZeroU32;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use engine::metadata::{ScramCredential, Users};
use protocol::ids::TimestampMs;
use protocol::sasl::scram::{Keys, Message, ScramHash, TOKEN_AUTH, to_base64, unescape};

use super::delegation;
use super::session::Credential;
use super::step::{LoginContext, Step};

/// The iteration count reported for unknown users. Most clients use this count for new credentials.
const ITERATIONS: u32 = 4_096;

/// An exchange in progress.
#[derive(Debug)]
pub struct Exchange {
    hash: ScramHash,
    challenged: Option<Challenged>,
}

/// A client that has been sent a challenge.
#[derive(Debug)]
struct Challenged {
    user: Arc<str>,
    source: Credential,
    credential: Arc<ScramCredential>,
    /// The channel binding that the client's second message must repeat from the first one.
    binding: String,
    /// The client's nonce followed by the broker's.
    nonce: String,
    /// The part of the authentication message that is known so far: the client's first message and
    /// the challenge.
    auth_message: String,
}

impl Exchange {
    pub(super) fn new(hash: ScramHash) -> Self {
        Self { hash, challenged: None }
    }

    /// Returns the user named in the client's first message.
    pub(super) fn user(&self) -> Option<&str> {
        self.challenged.as_ref().map(|challenged| &*challenged.user)
    }

    /// Handles a message from the client. Returns `None` if authentication fails.
    pub(super) fn evaluate(&mut self, token: &[u8], context: LoginContext<'_>) -> Option<Step> {
        let message = Message::parse(token)?;
        match self.challenged.take() {
            None => self.challenge(message, context),
            Some(challenged) => challenged.check(message, self.hash),
        }
    }

    /// Answers `n,,n=ada,r=…`. Channel binding is not supported, nor is an authorization identity
    /// that differs from the user.
    fn challenge(&mut self, message: Message<'_>, context: LoginContext<'_>) -> Option<Step> {
        let mut parts = message.text().splitn(3, ',');
        let binding = parts.next()?;
        let authzid = parts.next()?;
        let bare = Message::parse(parts.next()?.as_bytes())?;
        let user = unescape(bare.get('n')?);
        let is_same_user =
            authzid.is_empty() || authzid.strip_prefix("a=").map(unescape) == Some(user.clone());
        if !["n", "y"].contains(&binding) || !is_same_user {
            return None;
        }
        let known = if names_delegation_token(bare.text().as_bytes()) {
            self.token(&user, context)
        } else {
            let credential = context.image.users().credential(&user, self.hash);
            credential.map(|known| {
                (
                    user.as_str().into(),
                    Credential::User(user.as_str().into(), Arc::clone(known)),
                    Arc::clone(known),
                )
            })
        };
        let (user, source, credential) = known.unwrap_or_else(|| {
            let decoy = decoy(self.hash, &user, context.image.users());
            (user.into(), Credential::Configuration, Arc::new(decoy))
        });
        let nonce = format!("{}{}", bare.get('r')?, context.unique.simple());
        let salt = to_base64(&credential.salt);
        let iterations = credential.iterations;
        let challenge = format!("r={nonce},s={salt},i={iterations}");
        let binding = format!("c={}", to_base64(format!("{binding},{authzid},").as_bytes()));
        let auth_message = format!("{},{challenge}", bare.text());
        self.challenged =
            Some(Challenged { user, source, credential, binding, nonce, auth_message });
        Some(Step::Challenge(challenge.into()))
    }

    /// Returns the owner of a delegation token, and the credential that proves knowledge of its
    /// secret.
    fn token(
        &self,
        id: &str,
        context: LoginContext<'_>,
    ) -> Option<(Arc<str>, Credential, Arc<ScramCredential>)> {
        let token = context.image.tokens().get(id)?;
        let until = TimestampMs(token.until);
        let secret = delegation::secret(context.token_key?, id);
        let salt = context.unique.as_bytes().to_vec();
        let iterations = NonZeroU32::new(ITERATIONS)?;
        let salted = self.hash.salt(&to_base64(&secret), &salt, iterations);
        let keys = Keys::of(self.hash, &salted);
        let owner = token.owner.strip_prefix("User:").unwrap_or(&token.owner);
        let credential = ScramCredential { salt, iterations: ITERATIONS, keys };
        let is_unexpired = until > context.now.wall;
        is_unexpired
            .then(|| (owner.into(), Credential::Delegation(id.into(), until), Arc::new(credential)))
    }
}

impl Challenged {
    /// Checks the client's proof, `c=…,r=…,p=…`.
    fn check(self, message: Message<'_>, hash: ScramHash) -> Option<Step> {
        let unproven = message.before_proof()?;
        let (binding, nonce) = unproven.split_once(",r=")?;
        // librdkafka before 2.6.1, which Debian 12 ships, repeats its own nonce. Like Kafka, check
        // only that the broker's nonce is there.
        if binding != self.binding || !nonce.ends_with(&self.nonce) {
            return None;
        }
        let auth_message = format!("{},{unproven}", self.auth_message);
        let keys = &self.credential.keys;
        let is_proof_valid = keys.accept(hash, &auth_message, &message.bytes('p')?);
        let signature = || format!("v={}", to_base64(&keys.signature(hash, &auth_message)));
        is_proof_valid.then(|| {
            Step::Authenticated(self.user.clone(), self.source.clone(), signature().into())
        })
    }
}

/// Returns whether the user name in a client's first message is the id of a delegation token.
pub(super) fn names_delegation_token(message: &[u8]) -> bool {
    message.ends_with(TOKEN_AUTH.as_bytes())
}

/// Returns a decoy credential for an unknown user, which matches no password. Like a real
/// credential it is the same each time, because it is derived from a secret that every broker has:
/// the key of an existing user.
pub(super) fn decoy(hash: ScramHash, user: &str, users: &Users) -> ScramCredential {
    let any_credential = users.iter().flat_map(|(_, credentials)| credentials.values()).next();
    let secret = any_credential.map_or(&[][..], |credential| &credential.keys.server);
    let derived = hash.salt(user, secret, NonZeroU32::MIN);
    // Use a text salt, so that it looks like the salts that `sapwood user` creates.
    let salt = URL_SAFE_NO_PAD.encode(&derived[..18]).into_bytes();
    let keys = Keys { stored: derived.clone(), server: derived };
    ScramCredential { salt, iterations: ITERATIONS, keys }
}
