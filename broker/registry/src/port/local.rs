//! Passes requests to the broker of this process, on behalf of their senders.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use axum::extract::Request;
use axum::http::{HeaderMap, header};
use config::{BrokerConfig, HostPort};
use http_server::{Allowance, HttpConnection, Login, has_open_listener};
use protocol::extension::RegistryReply;
use protocol::impersonation::Impersonation;
use server::Broker;
use server::access::audit::ANONYMOUS;
use server::access::auth::Issuer;
use server::access::permissions::Permissions;
use server::api::RegistryHandler;
use server::schemas::Caller;

use super::read_call;
use super::refusal::Refusal;
use crate::SchemaRegistry;

const SECURED_LISTENER: &str = "A listener of the broker requires a login, so this port does too. \
     Send the password of a user, an OAuth token, or a client certificate";
const BYPASSES_LISTENERS: &str = "This port requires a login, because it would bypass the bind address of the broker's listeners. \
     Send the password of a user, or bind schema.registry.listener like a listener";

/// The broker behind the port, and the ways to log in to it.
#[derive(Debug)]
pub(super) struct Local {
    /// Empty until the broker serves clients.
    pub(super) broker: Arc<OnceLock<Arc<Broker>>>,
    /// Set before `broker`.
    pub(super) registry: OnceLock<Arc<SchemaRegistry>>,
    logins: Logins,
    issuers: Vec<Arc<Issuer>>,
}

/// The meaning of credentials. The port is never more open than the listeners.
#[derive(Clone, Copy, Debug)]
enum Logins {
    /// The broker has no use for them. Clients may still have those of an earlier registry.
    Ignored,
    /// A client without them is anonymous.
    Optional,
    /// A client without them is refused, for this reason.
    Required(&'static str),
}

impl Logins {
    fn of(config: &BrokerConfig, wanted: &HostPort, is_local: bool) -> Self {
        let mut listeners = config.cluster.listeners.iter();
        let is_secured =
            listeners.any(|listener| !listener.for_controllers && listener.authenticates());
        let has_authorizer = !config.authorization.authorizer_class_name.is_empty();
        let is_open = has_open_listener(config, Some(&wanted.host), is_local);
        // An open listener beside a secured one is usually behind a firewall, and its anonymous
        // user often has every permission.
        if is_secured && (!is_open || !is_local || has_authorizer) {
            Self::Required(SECURED_LISTENER)
        } else if !is_open {
            Self::Required(BYPASSES_LISTENERS)
        } else if is_secured || has_authorizer {
            Self::Optional
        } else {
            Self::Ignored
        }
    }
}

impl Local {
    /// Creates it for a port that was asked to bind `wanted`, and listens on `address`.
    pub(super) fn new(
        config: &BrokerConfig,
        wanted: &HostPort,
        address: SocketAddr,
        issuers: Vec<Arc<Issuer>>,
    ) -> Self {
        let logins = Logins::of(config, wanted, address.ip().is_loopback());
        Self { broker: Arc::default(), registry: OnceLock::new(), logins, issuers }
    }

    pub(super) fn requires_login(&self) -> bool {
        matches!(self.logins, Logins::Required(_))
    }

    /// Answers a request. The body is charged to its tenant's memory pool, and then the reply
    /// until that is sent.
    pub(super) async fn answer(
        &self,
        from: &HttpConnection,
        request: Request,
    ) -> Result<RegistryReply, Refusal> {
        let broker = self.broker.get().ok_or(Refusal::Starting)?;
        let registry = self.registry.get().ok_or(Refusal::Starting)?;
        let login = Login { broker, from, listener: "REGISTRY" };
        let principal = self.authenticate(login, request.headers()).await?;
        from.admit();

        let user = Impersonation { principal: principal.to_string(), address: from.address() };
        let allowance = Allowance::of(broker, &user);
        let mut reservation = allowance.reserve(0);
        let is_read = request.method().is_safe();
        let call =
            read_call(request, |bytes| allowance.try_resize(&mut reservation, bytes)).await?;

        let permissions = Permissions::new(broker.access(), || from.client(principal));
        let caller = Caller { tenant: allowance.tenant().clone(), permissions };
        let RegistryReply { status, body } = registry.handle(broker, caller, call).await;
        // A change has happened by now, so its client must get the reply.
        if is_read && !allowance.try_resize(&mut reservation, body.len()) {
            return Err(Refusal::NoHeadroom);
        }
        reservation.resize(body.len());
        Ok(RegistryReply { status, body: reservation.attach(body) })
    }

    /// Returns the principal of a request. A login takes precedence over a certificate, as on a
    /// listener with SASL_SSL.
    async fn authenticate(
        &self,
        login: Login<'_>,
        headers: &HeaderMap,
    ) -> Result<Arc<str>, Refusal> {
        let is_ignored = matches!(self.logins, Logins::Ignored);
        if let Some(header) = headers.get(header::AUTHORIZATION).filter(|_| !is_ignored) {
            return login.with_any(header, &self.issuers).await.map_err(Refusal::Login);
        }
        match (login.from.tls_principal(), self.logins) {
            (Some(principal), _) => {
                login.record(principal);
                Ok(Arc::clone(principal))
            }
            (None, Logins::Required(reason)) => Err(Refusal::Anonymous(reason)),
            (None, Logins::Ignored | Logins::Optional) => Ok(ANONYMOUS.into()),
        }
    }
}
