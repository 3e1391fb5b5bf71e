//! Expiry: warns that a certificate is about to expire, while there is time to replace it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use client::tls::ends;
use jiff::Timestamp;
use rustls::pki_types::CertificateDer;
use tokio::time::Instant;
use tracing::warn;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// The remaining validity at which warnings begin. A 90-day certificate is usually renewed with 30 days left.
const SOON: Duration = Duration::from_secs(29 * DAY.as_secs());

/// The expiry of a listener's certificate.
pub(super) struct Expiry {
    /// The time since the Unix epoch.
    pub(super) ends: Duration,
    warned_at: Option<Instant>,
}

impl Expiry {
    /// Returns the earliest expiry of the certificates in a chain.
    pub(super) fn of(chain: &[CertificateDer<'_>]) -> Option<Self> {
        Some(Self { ends: ends(chain)?, warned_at: None })
    }

    /// Logs a warning once a day if the certificate should be replaced.
    pub(super) fn warn_if_due(&mut self) {
        if self.warned_at.is_some_and(|at| at.elapsed() < DAY) {
            return;
        }
        let Some(text) = warning(self.ends, unix_time()) else { return };
        self.warned_at = Some(Instant::now());
        let ends = Timestamp::UNIX_EPOCH + self.ends;
        warn!(%ends, "{text}. Replace its file: new connections use the new certificate without a restart");
    }
}

#[expect(clippy::disallowed_methods, reason = "certificates expire by wall-clock time")]
fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Returns the warning for a certificate, or `None` if it does not expire soon.
fn warning(not_after: Duration, now: Duration) -> Option<String> {
    match not_after.checked_sub(now) {
        None => Some("the certificate has expired, and clients reject it".into()),
        Some(left) if left < DAY => Some("the certificate expires within a day".into()),
        Some(left) if left < SOON => {
            Some(format!("the certificate expires in {} days", left.as_secs() / DAY.as_secs()))
        }
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_begin_a_month_before_the_expiry() {
        let at = |days: u64| {
            warning(
                Duration::from_secs(100 * DAY.as_secs()),
                Duration::from_secs(days * DAY.as_secs() + 1),
            )
        };
        assert_eq!(at(50), None);
        assert_eq!(at(89).as_deref(), Some("the certificate expires in 10 days"));
        assert_eq!(at(99).as_deref(), Some("the certificate expires within a day"));
        let after = "the certificate has expired, and clients reject it";
        assert_eq!(at(100).as_deref(), Some(after));
    }
}
