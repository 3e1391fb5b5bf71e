//! The settings for TLS. They are evaluated together, since a certificate needs its key.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;

use super::table::{Effect, Setting, row};
use super::{InvalidSetting, Settings};
use crate::cluster::ClusterOptions;
use crate::tls::{
    BadStore, Identity, Passwords, Store, TlsOptions, certificates_text, private_key_text,
};

pub(super) const DEFERRED: &[Effect] = &[Effect::Cluster(|_, _| Ok(()))];

/// The rows of the table, with librdkafka's names.
pub(super) const ROWS: &[Setting] = &[
    row("ssl.truststore.location", &["ssl.ca.location"], DEFERRED),
    row("ssl.truststore.certificates", &["ssl.ca.pem"], DEFERRED),
    row("ssl.truststore.password", &[], DEFERRED),
    row("ssl.keystore.location", &[], DEFERRED),
    row("ssl.keystore.password", &[], DEFERRED),
    row("ssl.keystore.certificate.chain", &["ssl.certificate.pem"], DEFERRED),
    row("ssl.keystore.key", &["ssl.key.pem"], DEFERRED),
    row("ssl.key.password", &[], DEFERRED),
    row("ssl.endpoint.identification.algorithm", &[], DEFERRED),
    // librdkafka uses separate files for the certificate and the key.
    row("ssl.certificate.location", &[], DEFERRED),
    row("ssl.key.location", &[], DEFERRED),
];

impl Settings {
    /// Replaces the files of certificates and keys with their content, so that the settings also
    /// work on other machines. A private key is decrypted, and the passwords of the files are
    /// removed.
    pub fn embed_files(&mut self) -> Result<(), InvalidSetting> {
        let trusted = self.trusted()?;
        let identity = self.identity()?;
        let is_for_file = |key: &str| key.ends_with(".location") || key.ends_with(".password");
        // A key without its certificate stays encrypted.
        let is_needed = |key: &str| key == "ssl.key.password" && identity.is_none();
        self.values
            .retain(|key, _| is_needed(key) || !(key.starts_with("ssl.") && is_for_file(key)));
        if let Some(trusted) = trusted {
            self.values.insert("ssl.truststore.certificates", certificates_text(&trusted));
        }
        if let Some(Identity { chain, key }) = identity {
            self.values.insert("ssl.keystore.certificate.chain", certificates_text(&chain));
            self.values.insert("ssl.keystore.key", private_key_text(&key));
        }
        Ok(())
    }

    /// Returns the options that the `ssl.*` keys describe. Fails if a certificate or key is not
    /// readable.
    pub fn tls_options(&self) -> Result<TlsOptions, InvalidSetting> {
        let algorithm = self.get("ssl.endpoint.identification.algorithm");
        Ok(TlsOptions {
            trusted: self.trusted()?,
            identity: self.identity()?,
            checks_host: !algorithm.is_some_and(|name| name.is_empty() || name == "none"),
        })
    }

    /// Uses TLS for connections, if the security protocol asks for it.
    pub(super) fn secure(&self, options: &mut ClusterOptions) -> Result<(), InvalidSetting> {
        let protocol = self.get("security.protocol").unwrap_or_default().to_ascii_uppercase();
        if !["SSL", "SASL_SSL"].contains(&protocol.as_str()) {
            return Ok(());
        }
        let tls = self.tls_options()?;
        let tcp = Arc::clone(&options.platform.connector);
        let refused = |error: rustls::Error| InvalidSetting::File {
            path: "the certificates".into(),
            cause: match error {
                rustls::Error::General(text) => text,
                other => other.to_string(),
            },
        };
        options.platform.connector = Arc::new(tls.over(tcp).map_err(refused)?);
        Ok(())
    }

    fn trusted(&self) -> Result<Option<Vec<CertificateDer<'static>>>, BadStore> {
        let [text, file, store] =
            ["ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.password"]
                .map(|key| self.get(key));
        let passwords = Passwords { store, key: None };
        Store::of(text, file)?.map(|store| store.trusted(passwords)).transpose()
    }

    fn identity(&self) -> Result<Option<Identity>, BadStore> {
        let file =
            self.get("ssl.keystore.location").or_else(|| self.get("ssl.certificate.location"));
        let Some(chain) = Store::of(self.get("ssl.keystore.certificate.chain"), file)? else {
            return Ok(None);
        };
        let key = Store::of(self.get("ssl.keystore.key"), self.get("ssl.key.location"))?;
        let [store, password] =
            ["ssl.keystore.password", "ssl.key.password"].map(|key| self.get(key));
        chain.identity(key.as_ref(), Passwords { store, key: password }).map(Some)
    }
}

impl From<BadStore> for InvalidSetting {
    fn from(BadStore { origin, reason }: BadStore) -> Self {
        Self::File { path: origin, cause: reason.to_string() }
    }
}
