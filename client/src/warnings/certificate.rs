//! The rule for certificates that are about to expire.

use std::time::Duration;

use super::Warning;
use crate::wording::counted;

const DAY_SECONDS: u64 = 24 * 60 * 60;
/// The remaining validity at which warnings begin. A 90-day certificate is usually renewed with 30
/// days left.
const DAYS_LEFT_MIN: u64 = 29;

/// A certificate chain.
#[derive(Clone, Debug)]
pub struct Certificate {
    /// The user of the certificate, such as `listener SSL` or `broker 2`.
    pub owner: String,
    /// The time until the first certificate of the chain expires; zero if it has expired.
    pub remaining: Duration,
}

impl Certificate {
    /// Warns if the certificate should be replaced.
    pub fn warning(&self) -> Option<Warning> {
        let detail = match self.remaining.as_secs() / DAY_SECONDS {
            _ if self.remaining.is_zero() => "has expired, and clients reject it".to_owned(),
            0 => "expires within a day".to_owned(),
            days @ ..DAYS_LEFT_MIN => format!("expires in {}", counted(days as usize, "day")),
            _ => return None,
        };
        let warning = Warning::new(
            format!("certificate of {}", self.owner),
            format!("the certificate {detail}"),
            "replace the certificate file: the broker loads it without a restart",
        );
        Some(warning.critical_if(self.remaining.is_zero()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_begin_a_month_before_the_expiry() {
        let with = |seconds| {
            let remaining = Duration::from_secs(seconds);
            Certificate { owner: String::new(), remaining }.warning().map(|warning| warning.detail)
        };
        assert_eq!(with(29 * DAY_SECONDS), None);
        for (seconds, detail) in [
            (29 * DAY_SECONDS - 1, "the certificate expires in 28 days"),
            (DAY_SECONDS, "the certificate expires in 1 day"),
            (1, "the certificate expires within a day"),
            (0, "the certificate has expired, and clients reject it"),
        ] {
            assert_eq!(with(seconds).as_deref(), Some(detail));
        }
    }
}
