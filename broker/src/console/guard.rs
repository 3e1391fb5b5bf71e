//! Access control for the HTTP port.
//!
//! If access control lists are enabled, clients use basic authentication (RFC 7617). Their user needs `DESCRIBE` on `CLUSTER`, and
//! `READ` on a topic to see its records. Health checks need no login, because supervisors have no credentials.

use std::net::SocketAddr;

use axum::extract::{Extension, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::address::Address;
use client::platform::is_loopback;
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};

use super::state::Console;
use crate::auth::is_password;
use crate::node::Broker;
use crate::node::audit::{ANONYMOUS, Client, Interface};
use crate::node::rights::Rights;

/// Prevents DNS rebinding. A loopback port is meant for local clients, but a malicious site could resolve its host name to that address,
/// and the browser would allow access. Browsers always send the site's name in the `Host` header, so this rejects requests that name
/// another host. Requests without the header are accepted, because simple probes may omit it.
pub(super) async fn require_local_host(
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

/// Rejects requests whose user may not see the page.
pub(super) async fn require_login(
    State(console): State<Console>,
    Extension(from): Extension<SocketAddr>,
    mut request: Request,
    next: Next,
) -> Response {
    let broker = console.broker().filter(|broker| broker.access.authorizer.is_some());
    let mut rights = None;
    let may_see = broker.is_none_or(|broker| {
        let path = request.uri().path();
        let credentials = request.headers().get(header::AUTHORIZATION);
        credentials.and_then(user).is_some_and(|(user, password)| {
            // Checking a password hashes it, which takes a millisecond.
            let check = || may_see(broker, from, &user, &password, path);
            rights = broker.platform.workers.block_in_place_if(true, check);
            rights.is_some()
        })
    });
    if let Some(rights) = rights {
        request.extensions_mut().insert(rights);
    }
    if may_see {
        return next.run(request).await;
    }
    let mut response =
        (StatusCode::UNAUTHORIZED, "log in as a user with Describe permission on the cluster\n")
            .into_response();
    let ask = HeaderValue::from_static("Basic realm=\"sapwood\", charset=\"UTF-8\"");
    response.headers_mut().insert(header::WWW_AUTHENTICATE, ask);
    response
}

/// Parses the user and password from a `Basic …` header.
fn user(credentials: &HeaderValue) -> Option<(String, String)> {
    let credentials = STANDARD.decode(credentials.to_str().ok()?.strip_prefix("Basic ")?).ok()?;
    let credentials = String::from_utf8(credentials).ok()?;
    credentials.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
}

fn may_see(
    broker: &Broker,
    from: SocketAddr,
    user: &str,
    password: &str,
    path: &str,
) -> Option<Rights> {
    let (image, config) = (broker.image(), broker.config());
    let logins = config.cluster.listeners.iter().filter_map(|listener| listener.logins.as_ref());
    let client = |principal: &str| Client::new(principal.into(), from.ip(), "", Interface::Http);
    if !is_password(logins, image.users(), user, password) {
        broker.access.record_failed_login(&client(ANONYMOUS), "HTTP", "Basic", Some(user));
        return None;
    }
    let rights = Rights::new(broker, || client(&format!("User:{user}")));
    let may = |operation, resource, name: &str| rights.require(operation, resource, name).is_ok();
    // Topic names never need percent-encoding. Reject it, because the page would decode the name and show a topic that was not checked.
    let topic = path.strip_prefix("/topics/").and_then(|rest| rest.split('/').next());
    let may_read =
        |topic: &str| !topic.contains('%') && may(Operation::Read, ResourceType::Topic, topic);
    let is_allowed =
        may(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME) && topic.is_none_or(may_read);
    is_allowed.then_some(rights)
}
