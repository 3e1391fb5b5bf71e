//! Expiry: warns that a certificate is about to expire, while there is time to replace it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use client::tls::earliest_expiry;
use client::warnings::Certificate;
use jiff::Timestamp;
use rustls::pki_types::CertificateDer;
use tokio::time::Instant;
use tracing::warn;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The expiry of a listener's certificate.
pub(super) struct Expiry {
    /// The time since the Unix epoch.
    pub(super) expires_at: Duration,
    warned_at: Option<Instant>,
}

impl Expiry {
    /// Returns the earliest expiry of the certificates in a chain.
    pub(super) fn of(chain: &[CertificateDer<'_>]) -> Option<Self> {
        Some(Self { expires_at: earliest_expiry(chain)?, warned_at: None })
    }

    /// Returns the time until the expiry, or zero after it.
    pub(super) fn remaining(&self) -> Duration {
        self.expires_at.saturating_sub(unix_time())
    }

    /// Logs a warning once a day if the certificate should be replaced.
    pub(super) fn warn_if_due(&mut self) {
        if self.warned_at.is_some_and(|at| at.elapsed() < DAY) {
            return;
        }
        let certificate = Certificate { owner: String::new(), remaining: self.remaining() };
        let Some(text) = certificate.warning().map(|warning| warning.detail) else { return };
        self.warned_at = Some(Instant::now());
        let expires_at = Timestamp::UNIX_EPOCH + self.expires_at;
        warn!(%expires_at, "{text}. Replace its file: new connections use the new certificate without a restart");
    }
}

#[expect(clippy::disallowed_methods, reason = "certificates expire by wall-clock time")]
fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}
