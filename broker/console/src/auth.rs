//! Access control for the HTTP port.
//!
//! If access control lists are enabled, clients use basic authentication (RFC 7617), and their user
//! needs `DESCRIBE` on `CLUSTER`. Without that, `READ` on any topic makes the user a
//! [`RestrictedUser`]. The brokers check all other permissions, because pages send their requests
//! as that user ([`super::sessions`]). Health checks need no login, because supervisors have no
//! credentials.

use std::sync::Arc;

use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use config::SecurityProtocol;
use http_server::{HttpConnection, Login, Rejection};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::impersonation::Impersonation;
use server::Broker;
use server::access::LoginThrottle;
use server::access::audit::ANONYMOUS;
use server::access::auth::Requester;
use server::access::permissions::Permissions;

use super::exposure::BYPASS;
use super::state::Console;

/// Marks the request of a user who may read topics, but may not describe the cluster. It gets only
/// the pages of records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RestrictedUser;

/// The extent to which the console acts on behalf of its users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Users can read and make changes, within their ACLs.
    ReadWrite,
    /// Users can only read, for this reason.
    ReadOnly(&'static str),
    /// The console serves no pages, for this reason.
    Closed(&'static str),
}

impl Mode {
    pub(crate) fn of(console: &Console, broker: &Broker) -> Self {
        if let Some(reason) = console.exposure.closed {
            return Self::Closed(reason);
        }
        let config = broker.config();
        let is_exposed = !console.exposure.is_local && broker.authorizer().is_none();
        // The console reaches all brokers, so the listeners of all of them count.
        let image = broker.image();
        let advertised = image.brokers().iter().flat_map(|one| one.endpoints.iter());
        let own = config.cluster.listeners.iter().filter(|one| !one.for_controllers);
        let mut protocols =
            advertised.map(|one| one.security_protocol).chain(own.map(|one| one.protocol as i16));
        let is_secured = protocols.any(|protocol| protocol != SecurityProtocol::Plaintext as i16);
        match config.telemetry.http_console_mode.as_str() {
            _ if is_exposed && is_secured => Self::Closed(BYPASS),
            "read-only" => Self::ReadOnly("This console is read-only (http.console.mode)."),
            "auto" if is_exposed => Self::ReadOnly(
                "This console is read-only, because it is open to the network without a login. \
                 To make changes, enable access control lists, or set http.console.mode=read-write.",
            ),
            "auto" if is_secured && broker.authorizer().is_none() => Self::ReadOnly(
                "This console is read-only, because it has no login while a listener uses TLS or SASL. \
                 To make changes, enable access control lists, or set http.console.mode=read-write.",
            ),
            _ => Self::ReadWrite,
        }
    }
}

/// Rejects requests for a foreign host name. Requests without the header are accepted, because
/// simple probes may omit it.
pub(crate) async fn require_known_host(
    State(console): State<Console>,
    request: Request,
    next: Next,
) -> Response {
    let host = request.headers().get(header::HOST);
    // Scrapers and supervisors reach a port on the network under many names.
    let is_probe = ["/metrics", "/healthz", "/readyz", "/startupz"].contains(&request.uri().path());
    if (is_probe && !console.exposure.is_local)
        || host.is_none_or(|host| host.to_str().is_ok_and(|host| console.exposure.serves(host)))
    {
        return next.run(request).await;
    }
    let text = "this port does not serve this host name. Use an IP address, or add the name to http.allowed.hosts\n";
    (StatusCode::MISDIRECTED_REQUEST, text).into_response()
}

/// Returns the reason why the console serves no pages, if it does not.
pub(crate) fn why_closed(console: &Console) -> Option<&'static str> {
    match console.broker().map(|broker| Mode::of(console, broker)) {
        Some(Mode::Closed(reason)) => Some(reason),
        _ => console.exposure.closed,
    }
}

/// Rejects requests whose user may not use the console. Other requests get their user attached, as
/// an [`Impersonation`].
pub(crate) async fn require_login(
    State(console): State<Console>,
    Extension(from): Extension<Arc<HttpConnection>>,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(broker) = console.broker() else {
        // A broker that is starting has no users to check, and no data to show. It may finish
        // starting before the handler runs, though.
        let response = next.run(request).await;
        return if console.broker().is_some_and(|broker| broker.authorizer().is_some()) {
            ask_for_login()
        } else {
            response
        };
    };
    let mut principal = ANONYMOUS.to_owned();
    if broker.authorizer().is_some() {
        let permissions = match log_in(broker, &from, request.headers()).await {
            Ok(permissions) => permissions,
            Err(response) => return response,
        };
        principal = permissions.principal().expect("an authorizer checks the rights").to_owned();
        if is_restricted_user(broker, Requester { principal: &principal, host: from.address() }) {
            request.extensions_mut().insert(RestrictedUser);
        } else if permissions
            .require(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME)
            .is_err()
        {
            return ask_for_login();
        }
        request.extensions_mut().insert(permissions);
    }
    from.admit();
    request.extensions_mut().insert(Impersonation { principal, address: from.address() });
    next.run(request).await
}

fn is_restricted_user(broker: &Broker, user: Requester<'_>) -> bool {
    let image = broker.image();
    let cluster = (ResourceType::Cluster, CLUSTER_NAME);
    broker.authorizer().is_some_and(|authorizer| {
        !authorizer.allows(image.acls(), user, Operation::Describe, cluster)
            && authorizer.allows_any(image.acls(), user, Operation::Read, ResourceType::Topic)
    })
}

fn ask_for_login() -> Response {
    let challenge = [(header::WWW_AUTHENTICATE, "Basic realm=\"sapwood\", charset=\"UTF-8\"")];
    let text =
        "log in as a user with Describe permission on the cluster, or Read permission on a topic\n";
    (StatusCode::UNAUTHORIZED, challenge, text).into_response()
}

/// Returns the user's permissions, if the password is right.
async fn log_in(
    broker: &Broker,
    from: &HttpConnection,
    headers: &HeaderMap,
) -> Result<Permissions, Response> {
    let header = headers.get(header::AUTHORIZATION).ok_or_else(ask_for_login)?;
    let login = Login { broker, from, listener: "HTTP" };
    match login.with_password(header).await {
        Ok(principal) => Ok(Permissions::new(broker.access(), || from.client(principal))),
        Err(Rejection::Wrong) => Err(ask_for_login()),
        Err(Rejection::Throttled) => {
            Err((StatusCode::TOO_MANY_REQUESTS, LoginThrottle::TOO_MANY).into_response())
        }
    }
}
