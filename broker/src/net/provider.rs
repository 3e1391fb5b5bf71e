//! Fetches the keys of an OAuth provider, and refreshes them periodically.

use std::sync::{Arc, Weak};
use std::time::Duration;

use client::url::Url;
use jsonwebtoken::jwk::JwkSet;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::auth::Issuer;
use crate::config::Oauth;

/// The interval at which the task checks whether a key is missing.
const LOOK: Duration = Duration::from_secs(1);

/// The minimum time between two reads: a client that invents keys must not burden the provider.
const REST: Duration = Duration::from_secs(10);

/// The keys of a provider cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the keys at {url}: {why}")]
pub struct NoKeys {
    url: String,
    why: String,
}

/// Reads the keys, and continues to do so in the background. A file must exist; an address that cannot be reached may be available later.
pub(crate) async fn open(options: &Oauth) -> Result<Arc<Issuer>, NoKeys> {
    let url = options.sasl_oauthbearer_jwks_endpoint_url.clone().unwrap_or_default();
    let url: Url = url.parse().map_err(|why| NoKeys { url, why })?;
    let keys = match (read(&url).await, &url) {
        (Ok(keys), _) => keys,
        (Err(error), Url::File(_)) => return Err(error),
        (Err(error), Url::Web(_)) => {
            warn!(%error, "clients cannot authenticate with a token until the keys are loaded");
            JwkSet { keys: Vec::new() }
        }
    };
    let is_missing = keys.keys.is_empty();
    let often = options.sasl_oauthbearer_jwks_endpoint_refresh.max(REST);
    let issuer = Arc::new(Issuer::new(options.clone(), keys));
    tokio::spawn(renew(Arc::downgrade(&issuer), url, often, is_missing));
    Ok(issuer)
}

/// Refreshes the keys until the issuer is dropped. A missing key triggers an early refresh.
async fn renew(issuer: Weak<Issuer>, url: Url, often: Duration, mut is_wanted: bool) {
    let mut read_at = Instant::now();
    loop {
        sleep(LOOK).await;
        let Some(issuer) = issuer.upgrade() else { return };
        is_wanted |= issuer.take_wanted();
        if read_at.elapsed() < if is_wanted { REST } else { often } {
            continue;
        }
        match read(&url).await {
            Ok(keys) => {
                let count = keys.keys.len();
                if issuer.renew(keys) {
                    info!(%url, count, "loaded new keys of an OAuth provider");
                }
                is_wanted = false;
            }
            Err(error) => warn!(%error, "keeping the previous keys"),
        }
        read_at = Instant::now();
    }
}

async fn read(url: &Url) -> Result<JwkSet, NoKeys> {
    let failed = |why: String| NoKeys { url: url.to_string(), why };
    let bytes = url.read().await.map_err(|error| failed(error.to_string()))?;
    let keys = serde_json::from_slice(&bytes);
    keys.map_err(|error| failed(format!("not a JSON Web Key Set: {error}")))
}
