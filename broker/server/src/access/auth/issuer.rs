//! An issuer of OAuth tokens that a listener trusts: its keys, and the claims that its tokens must
//! contain.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use config::Oauth;
use jsonwebtoken::jwk::{Jwk, JwkSet, KeyOperations, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use protocol::ids::TimestampMs;
use serde_json::{Map, Value};

/// The accepted signature algorithms. HMAC is excluded because its verification key, which is
/// published, could also sign tokens.
const ALGORITHMS: &[Algorithm] = &[
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::PS384,
    Algorithm::PS512,
    Algorithm::ES256,
    Algorithm::ES384,
    Algorithm::EdDSA,
];

/// A trusted issuer of OAuth tokens, with the keys that verify them.
#[derive(Debug)]
pub struct Issuer {
    options: Oauth,
    keys: ArcSwap<JwkSet>,
    /// True if a token was signed with an unknown key.
    needs_refresh: AtomicBool,
}

/// The user that a token identifies, and its expiry time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bearer {
    /// The name of the user.
    pub user: String,
    /// The time at which the token expires.
    pub until: TimestampMs,
}

impl Issuer {
    /// Creates an issuer with these keys.
    pub fn new(options: Oauth, keys: JwkSet) -> Self {
        Self { options, keys: ArcSwap::from_pointee(keys), needs_refresh: AtomicBool::new(false) }
    }

    /// Replaces the keys. Returns whether they changed.
    pub fn renew(&self, keys: JwkSet) -> bool {
        let has_changed = keys != **self.keys.load();
        self.keys.store(Arc::new(keys));
        has_changed
    }

    /// Returns whether a token was signed with an unknown key since the last call.
    pub fn take_refresh_request(&self) -> bool {
        self.needs_refresh.swap(false, Ordering::Relaxed)
    }

    /// Validates a token (RFC 7519). Returns its user and expiry time, or the reason for rejecting
    /// it.
    pub fn check(&self, token: &str) -> Result<Bearer, String> {
        let header = decode_header(token).map_err(|error| error.to_string())?;
        if !ALGORITHMS.contains(&header.alg) {
            return Err(format!("unsupported signature algorithm {:?}", header.alg));
        }
        let keys = self.keys.load();
        let matches_id = |key: &&Jwk| match &header.kid {
            Some(id) => key.common.key_id.as_ref() == Some(id),
            None => true,
        };
        let rules = self.rules(header.alg);
        let mut reason = None;
        for key in keys.keys.iter().filter(matches_id).filter(|key| may_verify(key)) {
            let claims = DecodingKey::from_jwk(key)
                .and_then(|key| decode::<Map<String, Value>>(token, &key, &rules));
            match claims {
                Ok(claims) => return self.bearer(&claims.claims),
                Err(error) => reason = Some(error.to_string()),
            }
        }
        Err(reason.unwrap_or_else(|| {
            self.needs_refresh.store(true, Ordering::Relaxed);
            "unknown signing key; reloading the keys".into()
        }))
    }

    fn rules(&self, algorithm: Algorithm) -> Validation {
        let options = &self.options;
        let mut rules = Validation::new(algorithm);
        rules.leeway = u64::try_from(options.sasl_oauthbearer_clock_skew_seconds).unwrap_or(0);
        rules.validate_nbf = true;
        let mut claims = vec!["exp"];
        match options.sasl_oauthbearer_expected_audience.as_slice() {
            [] => rules.validate_aud = false,
            expected => {
                rules.set_audience(expected);
                claims.push("aud");
            }
        }
        if let Some(issuer) = &options.sasl_oauthbearer_expected_issuer {
            rules.set_issuer(&[issuer]);
            claims.push("iss");
        }
        rules.set_required_spec_claims(&claims);
        rules
    }

    fn bearer(&self, claims: &Map<String, Value>) -> Result<Bearer, String> {
        let name = &self.options.sasl_oauthbearer_sub_claim_name;
        let user = claims.get(name).and_then(Value::as_str).filter(|user| !user.is_empty());
        let user = user.ok_or_else(|| format!("the claim {name:?} with the user is missing"))?;
        let until = claims.get("exp").and_then(Value::as_f64).unwrap_or_default();
        Ok(Bearer { user: user.into(), until: TimestampMs((until * 1000.0) as i64) })
    }
}

/// Returns whether the issuer has published this key for verifying signatures. A key without a
/// stated purpose is unrestricted (RFC 7517, sections 4.2 and 4.3).
fn may_verify(key: &Jwk) -> bool {
    let usage = key.common.public_key_use.as_ref();
    let operations = key.common.key_operations.as_ref();
    usage.is_none_or(|usage| *usage == PublicKeyUse::Signature)
        && operations.is_none_or(|operations| operations.contains(&KeyOperations::Verify))
}

#[cfg(test)]
mod tests;
