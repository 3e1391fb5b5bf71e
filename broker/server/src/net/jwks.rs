//! Fetches the keys of an OAuth provider, and refreshes them periodically.

use std::sync::{Arc, Weak};
use std::time::Duration;

use client::url::Url;
use config::Oauth;
use jsonwebtoken::jwk::JwkSet;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::access::auth::Issuer;

/// The interval at which the task checks whether a key is missing.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The minimum time between two fetches of the keys, so that a client that sends made-up key ids
/// cannot overload the provider.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_secs(10);

/// A failure to read the keys of a provider.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the keys at {url}: {reason}")]
pub struct JwksError {
    url: String,
    reason: String,
}

/// Reads the keys, and refreshes them in the background. An unreadable file is an error; an
/// unreachable URL is retried.
pub(crate) async fn open(options: &Oauth) -> Result<Arc<Issuer>, JwksError> {
    let url = options.sasl_oauthbearer_jwks_endpoint_url.clone().unwrap_or_default();
    let url: Url = url.parse().map_err(|reason| JwksError { url, reason })?;
    let keys = match (read(&url).await, &url) {
        (Ok(keys), _) => keys,
        (Err(error), Url::File(_)) => return Err(error),
        (Err(error), Url::Web(_)) => {
            warn!(%error, "clients cannot authenticate with a token until the keys are loaded");
            JwkSet { keys: Vec::new() }
        }
    };
    let is_missing = keys.keys.is_empty();
    let interval = options.sasl_oauthbearer_jwks_endpoint_refresh.max(REFRESH_INTERVAL_MIN);
    let issuer = Arc::new(Issuer::new(options.clone(), keys));
    let weak = Arc::downgrade(&issuer);
    let refresh = move || renew(Weak::clone(&weak), url.clone(), interval, is_missing);
    tokio::spawn(platform::restart_after_panics("the refresh of OAuth keys", refresh));
    Ok(issuer)
}

/// Refreshes the keys until the issuer is dropped. A missing key triggers an early refresh.
async fn renew(issuer: Weak<Issuer>, url: Url, interval: Duration, mut needs_refresh: bool) {
    let mut read_at = Instant::now();
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(issuer) = issuer.upgrade() else { return };
        needs_refresh |= issuer.take_refresh_request();
        if read_at.elapsed() < if needs_refresh { REFRESH_INTERVAL_MIN } else { interval } {
            continue;
        }
        match read(&url).await {
            Ok(keys) => {
                let count = keys.keys.len();
                if issuer.renew(keys) {
                    info!(%url, count, "loaded new keys of an OAuth provider");
                }
                needs_refresh = false;
            }
            Err(error) => warn!(%error, "keeping the previous keys"),
        }
        read_at = Instant::now();
    }
}

async fn read(url: &Url) -> Result<JwkSet, JwksError> {
    let failed = |reason: String| JwksError { url: url.to_string(), reason };
    let bytes = url.read().await.map_err(|error| failed(error.to_string()))?;
    let keys = serde_json::from_slice(&bytes);
    keys.map_err(|error| failed(format!("not a JSON Web Key Set: {error}")))
}
