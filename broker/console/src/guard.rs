//! Access control for the HTTP port.
//!
//! If access control lists are enabled, clients use basic authentication (RFC 7617), and their user needs `DESCRIBE` on `CLUSTER`.
//! The brokers check all other permissions, because pages send their requests as that user ([`super::sessions`]). Health checks
//! need no login, because supervisors have no credentials.

use std::net::SocketAddr;

use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::address::Address;
use client::platform::is_loopback;
use config::SecurityProtocol;
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::impersonation::Impersonation;
use server::auth::is_password;
use server::node::Broker;
use server::node::access::audit::{ANONYMOUS, Client, Interface};
use server::node::access::permissions::Permissions;

use super::state::Console;

/// The extent to which the console acts on behalf of its visitors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Visitors can read and make changes, within their ACLs.
    ReadWrite,
    /// Visitors can only read, for this reason.
    ReadOnly(&'static str),
    /// The console sends no requests for visitors, because they would bypass the authentication or encryption of a listener.
    Closed,
}

impl Mode {
    pub(crate) fn of(console: &Console, broker: &Broker) -> Self {
        let config = broker.config();
        let is_exposed = !console.is_local && broker.authorizer().is_none();
        // The console reaches all brokers, so the listeners of all of them count.
        let image = broker.image();
        let advertised = image.brokers().iter().flat_map(|one| one.endpoints.iter());
        let own = config.cluster.listeners.iter().filter(|one| !one.for_controllers);
        let mut protocols =
            advertised.map(|one| one.security_protocol).chain(own.map(|one| one.protocol as i16));
        let is_secured = protocols.any(|protocol| protocol != SecurityProtocol::Plaintext as i16);
        match config.telemetry.http_console_mode.as_str() {
            _ if is_exposed && is_secured => Self::Closed,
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

/// Prevents DNS rebinding. A loopback port is meant for local clients, but a malicious site could resolve its host name to that address,
/// and the browser would allow access. Browsers always send the site's name in the `Host` header, so this rejects requests that name
/// another host. Requests without the header are accepted, because simple probes may omit it.
pub(crate) async fn require_local_host(
    State(console): State<Console>,
    request: Request,
    next: Next,
) -> Response {
    let is_foreign = |host: &HeaderValue| {
        let address = host.to_str().ok().and_then(|host| host.parse::<Address>().ok());
        !address.is_some_and(|address| is_loopback(&address.host))
    };
    if console.is_local && request.headers().get(header::HOST).is_some_and(is_foreign) {
        let text = "this port only serves requests for localhost or a loopback address\n";
        return (StatusCode::MISDIRECTED_REQUEST, text).into_response();
    }
    next.run(request).await
}

/// Rejects requests whose user may not use the console. Other requests get their user attached, as an [`Impersonation`].
pub(crate) async fn require_login(
    State(console): State<Console>,
    Extension(from): Extension<SocketAddr>,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(broker) = console.broker() else {
        // A broker that is starting has no users to check, and no data to show. It may finish starting before the handler runs, though.
        let response = next.run(request).await;
        return match console.broker().is_some_and(|broker| broker.authorizer().is_some()) {
            true => ask_for_login(),
            false => response,
        };
    };
    let mut principal = ANONYMOUS.to_owned();
    if broker.authorizer().is_some() {
        let Some((user, password)) = credentials(request.headers()) else { return ask_for_login() };
        // Checking a password hashes it, which takes a millisecond.
        let log_in = || log_in(broker, from, &user, &password);
        let Some(permissions) = broker.platform().workers.block_in_place_if(true, log_in) else {
            return ask_for_login();
        };
        principal = permissions.principal().expect("an authorizer checks the rights").to_owned();
        request.extensions_mut().insert(permissions);
    }
    request.extensions_mut().insert(Impersonation { principal, address: from.ip() });
    next.run(request).await
}

fn ask_for_login() -> Response {
    let challenge = [(header::WWW_AUTHENTICATE, "Basic realm=\"sapwood\", charset=\"UTF-8\"")];
    let text = "log in as a user with Describe permission on the cluster\n";
    (StatusCode::UNAUTHORIZED, challenge, text).into_response()
}

/// Parses the user and password from a `Basic …` header.
fn credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let encoded = headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Basic ")?;
    let credentials = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    credentials.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
}

/// Returns the user's rights, if the password is right and the user may use the console.
fn log_in(broker: &Broker, from: SocketAddr, user: &str, password: &str) -> Option<Permissions> {
    let (image, config) = (broker.image(), broker.config());
    let logins = config.cluster.listeners.iter().filter_map(|listener| listener.logins.as_ref());
    let client = |principal: &str| Client::new(principal.into(), from.ip(), "", Interface::Http);
    if !is_password(logins, image.users(), user, password) {
        broker.access().record_failed_login(&client(ANONYMOUS), "HTTP", "Basic", Some(user));
        return None;
    }
    let permissions = Permissions::new(broker, || client(&format!("User:{user}")));
    permissions.require(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME).ok()?;
    Some(permissions)
}

/// Returns whether a browser has sent the request on behalf of another site. Browsers send `Sec-Fetch-Site` only to HTTPS and loopback
/// addresses, and `Origin` to all. A request with neither does not come from a current browser, and the form's token decides alone.
pub(crate) fn is_cross_site(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    match (text("sec-fetch-site"), text("origin")) {
        (Some(site), _) => site != "same-origin",
        (None, Some(origin)) => {
            origin.split_once("://").is_none_or(|(_, host)| Some(host) != text("host"))
        }
        (None, None) => false,
    }
}
