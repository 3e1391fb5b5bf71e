//! The client settings of a link, in the form in which the metadata stores them.
//!
//! Every node has a copy of the metadata, so it must contain nothing with which a client could
//! authenticate. Secrets are therefore encrypted with `password.encoder.secret`. Each has its own
//! AES-256-GCM key: the HMAC-SHA256 of a random salt under that secret. The stored value is the
//! salt, the ciphertext and the tag, in Base64.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::settings::{Kind, Settings};
use config::{BrokerConfig, Secret};
use platform::Random;
use protocol::link::LinkSetting;

const SALT_BYTES: usize = 16;

/// Validates the settings of a request, and encrypts their secrets. Keeps only the keys that affect
/// connections, by their names in the Java client: the value of any other key might be a secret
/// that is not recognized as one.
pub(crate) fn seal(
    given: &[LinkSetting],
    config: &BrokerConfig,
    random: &Random,
) -> Result<Vec<LinkSetting>, String> {
    let mut all = Settings::default();
    for LinkSetting { key, value } in given {
        all.set(key, value).map_err(|error| error.to_string())?;
    }
    let used = Settings::of_java(Kind::Cluster, all.iter()).map_err(|error| error.to_string())?;
    let sealed = all.iter().filter(|(key, _)| used.get(key).is_some()).map(|(key, value)| {
        check_location(key)?;
        let value = if Settings::is_secret(key) {
            encrypt(strong_secret(key, config)?, random.uuid().into_bytes(), key, value)
        } else {
            value.to_owned()
        };
        Ok(LinkSetting { key: key.to_owned(), value })
    });
    sealed.collect()
}

/// Returns stored settings with their secrets decrypted.
pub(super) fn open(stored: &[LinkSetting], config: &BrokerConfig) -> Result<Settings, String> {
    let mut settings = Settings::default();
    for LinkSetting { key, value } in stored {
        let undecryptable = || {
            format!(
                "cannot decrypt {key}: password.encoder.secret must be the same on all brokers. If you have changed it, give the link's \
                 secrets again with `sapwood link update`"
            )
        };
        let value = if Settings::is_secret(key) {
            decrypt(encoder_secret(key, config)?, key, value).ok_or_else(undecryptable)?
        } else {
            value.clone()
        };
        settings.set(key, &value).map_err(|error| error.to_string())?;
    }
    Ok(settings)
}

/// Rejects settings that give the link's creator, or this cluster's clients, access that they do
/// not have themselves.
pub(super) fn check_access(stored: &[LinkSetting], config: &BrokerConfig) -> Result<(), String> {
    // The broker would send a request to any server, or read any of its files, and pass the result
    // on (CVE-2025-27817).
    let mut urls = stored.iter().filter(|setting| setting.key.ends_with(".url"));
    if let Some(LinkSetting { key, value }) =
        urls.find(|setting| !config.links.link_oauthbearer_allowed_urls.contains(&setting.value))
    {
        return Err(format!(
            "invalid {key}={value}: add the URL to link.oauthbearer.allowed.urls on all brokers"
        ));
    }
    let logs_in = stored.iter().any(|LinkSetting { key, value }| {
        key == "ssl.keystore.key"
            || (key == "security.protocol" && value.to_uppercase().contains("SASL"))
    });
    let is_checked = logs_in
        && config.authorization.authorizer_class_name.is_empty()
        && !config.links.link_allow_wider_access;
    let mut open = config
        .cluster
        .listeners
        .iter()
        .filter(|listener| !listener.for_controllers && !listener.authenticates());
    open.next().filter(|_| is_checked).map_or(Ok(()), |listener| {
        Err(format!(
            "the source requires a login, but listener {} here does not, and authorizer.class.name is not set. Change that, or set \
             link.allow.wider.access=true on all brokers",
            listener.name
        ))
    })
}

/// Rejects a setting that would make the broker read one of its files.
fn check_location(key: &str) -> Result<(), String> {
    // The link could otherwise authenticate with the broker's own key. `sapwood link` sends the
    // content of such files instead.
    if key.ends_with(".location") {
        return Err(format!("a link cannot have {key}: give certificates and keys as PEM text"));
    }
    Ok(())
}

fn encoder_secret<'a>(key: &str, config: &'a BrokerConfig) -> Result<&'a str, String> {
    let secret = config.links.password_encoder_secret.as_ref().map(Secret::reveal);
    secret.filter(|secret| !secret.is_empty()).ok_or_else(|| {
        format!(
            "{key} is stored encrypted, but password.encoder.secret is not set. Set it to the same long random string on all brokers, and \
             restart them"
        )
    })
}

/// Returns the secret for new values, unless it could be guessed.
fn strong_secret<'a>(key: &str, config: &'a BrokerConfig) -> Result<&'a str, String> {
    if config.links.password_encoder_secret.as_ref().is_some_and(Secret::is_weak) {
        let min = Secret::CHARACTERS_MIN;
        return Err(format!(
            "password.encoder.secret is too short. Set it to at least {min} random characters on all brokers, and restart them"
        ));
    }
    encoder_secret(key, config)
}

/// Returns the key for one value. It encrypts nothing else, so its nonce can be constant.
fn cipher(secret: &str, salt: &[u8]) -> (LessSafeKey, Nonce) {
    let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), salt);
    let key = UnboundKey::new(&AES_256_GCM, derived.as_ref()).expect("the hash has 256 bits");
    (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
}

fn encrypt(secret: &str, salt: [u8; SALT_BYTES], key: &str, value: &str) -> String {
    let (cipher, nonce) = cipher(secret, &salt);
    let mut bytes = value.as_bytes().to_vec();
    let sealed = cipher.seal_in_place_append_tag(nonce, Aad::from(key.as_bytes()), &mut bytes);
    sealed.expect("a request is far below the size limit of AES-GCM");
    STANDARD.encode([salt.as_slice(), bytes.as_slice()].concat())
}

fn decrypt(secret: &str, key: &str, stored: &str) -> Option<String> {
    let mut bytes = STANDARD.decode(stored).ok()?;
    let (salt, sealed) = bytes.split_at_mut_checked(SALT_BYTES)?;
    let (cipher, nonce) = cipher(secret, salt);
    let plain = cipher.open_in_place(nonce, Aad::from(key.as_bytes()), sealed).ok()?;
    String::from_utf8(plain.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value was computed with another implementation. Every later release must be able to
    /// decrypt it.
    #[test]
    fn a_stored_secret_is_decrypted_only_with_its_encoder_secret_and_under_its_key() {
        let stored = "BwcHBwcHBwcHBwcHBwcHB+hvdssSlX7bG3mUhsPgRSFmcPiSSSsV";
        assert_eq!(encrypt("ours", [7; SALT_BYTES], "sasl.password", "hunter2"), stored);
        assert_eq!(decrypt("ours", "sasl.password", stored).as_deref(), Some("hunter2"));
        assert_eq!(decrypt("theirs", "sasl.password", stored), None);
        assert_eq!(decrypt("ours", "ssl.key.password", stored), None);
        assert_eq!(decrypt("ours", "sasl.password", &stored[..8]), None);
    }
}
