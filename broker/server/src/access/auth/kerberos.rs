//! The broker's side of GSSAPI (RFC 4752): the client authenticates with a ticket from a Kerberos
//! realm.
//!
//! ```text
//! client                                        broker
//! GSSAPI token                         ─────────► checks it with the key from its keytab
//!                                      ◄───────── GSSAPI token that authenticates the broker; repeated as needed
//! empty message                        ─────────►
//!                                      ◄───────── offers no security layer: that is left to TLS
//! chosen layer, authorization identity ─────────► accepts the login
//! ```
//!
//! This module uses the system's GSSAPI library (MIT or Heimdal), so it is only built with the
//! feature `gssapi`. The library reads the keytab, which makes this the only module that touches
//! files in the otherwise I/O-free layer (ring 1 in docs/architecture.md).

use config::Kerberos;
use libgssapi::context::{SecurityContext, ServerCtx};
use libgssapi::error::Error;
use tracing::info;

use super::session::Credential;
use super::step::Step;

/// "No security layer", and a maximum message size of 0 (RFC 4752, section 3.2).
const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

/// An exchange in progress.
#[derive(Debug)]
pub struct Exchange {
    context: ServerCtx,
    /// True if the client has been offered "no security layer".
    has_offered: bool,
}

impl Default for Exchange {
    fn default() -> Self {
        // Accept tickets for any principal in the keytab.
        Self { context: ServerCtx::new(None), has_offered: false }
    }
}

impl Exchange {
    /// Handles a message from the client. Returns `None` if authentication fails.
    pub(super) fn evaluate(&mut self, message: &[u8], kerberos: &Kerberos) -> Option<Step> {
        let step = self.step(message, kerberos);
        step.inspect_err(|reason| info!(%reason, "rejected a Kerberos client")).ok()
    }

    fn step(&mut self, message: &[u8], kerberos: &Kerberos) -> Result<Step, String> {
        let text = |error: Error| error.to_string();
        if self.has_offered {
            let chosen = self.context.unwrap(message).map_err(text)?;
            return self.accept_choice(&chosen, kerberos);
        }
        if !self.context.is_complete()
            && let Some(answer) = self.context.step(message, None).map_err(text)?
        {
            return Ok(Step::Challenge(answer.to_vec().into()));
        }
        self.has_offered = true;
        let offer = self.context.wrap(false, &NO_LAYER).map_err(text)?;
        Ok(Step::Challenge(offer.to_vec().into()))
    }

    /// Checks the client's choice of security layer and its authorization identity, which must be
    /// its own.
    fn accept_choice(&self, chosen: &[u8], kerberos: &Kerberos) -> Result<Step, String> {
        let principal = self.context.source_name().map_err(|error| error.to_string())?.to_string();
        let Some((&[layer, _, _, _], authzid)) = chosen.split_first_chunk() else {
            return Err("its last message is truncated".into());
        };
        if layer != NO_LAYER[0] {
            return Err("it requested a security layer, which is not supported: use TLS".into());
        }
        if !authzid.is_empty() && authzid != principal.as_bytes() {
            return Err(format!("{principal} requested another authorization identity"));
        }
        let name = kerberos.rules.name(&principal, &kerberos.realm);
        let name = name.ok_or_else(|| {
            format!("no rule in sasl.kerberos.principal.to.local.rules matches {principal}")
        })?;
        Ok(Step::Authenticated(name.into(), Credential::Configuration, Default::default()))
    }
}
