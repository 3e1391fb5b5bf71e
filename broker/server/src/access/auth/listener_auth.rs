//! The authentication settings of a listener.

use std::sync::Arc;

use config::Logins;

use super::issuer::Issuer;

/// The settings with which one listener authenticates its clients.
#[derive(Debug)]
pub struct ListenerAuth {
    /// The enabled mechanisms, and the users from the configuration.
    pub logins: Logins,
    /// The issuer of accepted OAuth tokens, if OAUTHBEARER is enabled.
    pub issuer: Option<Arc<Issuer>>,
}
