//! The context of a request for a page, and the error page.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use client::error::Kind;
use http_server::Allowance;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::impersonation::Impersonation;
use server::Broker;
use server::access::auth::Requester;

use super::layout::layout;
use crate::auth::{Mode, RestrictedUser};
use crate::query::{ClusterQuery, sentence};
use crate::state::Console;
use crate::submissions::Fields;

/// The context of one request for a page, which queries the cluster on behalf of its user.
#[derive(Debug)]
pub(super) struct PageContext {
    pub(super) console: Console,
    pub(super) broker: Arc<Broker>,
    pub(super) user: Impersonation,
    pub(super) allowance: Allowance,
    pub(super) mode: Mode,
    /// The fields of the URL's query, and those of a form that has just failed.
    pub(super) fields: Fields,
    /// True if the form that has redirected to this page has failed.
    pub(super) has_failed: bool,
    /// True if the user may not describe the cluster.
    is_restricted_user: bool,
}

/// A page that says why a request cannot be served.
#[derive(Debug)]
pub(super) struct PageError(pub(super) StatusCode, pub(super) String);

impl FromRequestParts<Console> for PageContext {
    type Rejection = PageError;

    async fn from_request_parts(parts: &mut Parts, console: &Console) -> Result<Self, PageError> {
        // The `auth` layer attaches a user only once the broker has started.
        let Some((broker, user)) =
            console.broker().zip(parts.extensions.get::<Impersonation>().cloned())
        else {
            let reason = "The broker is starting. The overview shows what it is waiting for.";
            return Err(PageError(StatusCode::SERVICE_UNAVAILABLE, reason.into()));
        };
        let allowance = Allowance::of(broker, &user);
        let mode = Mode::of(console, broker);
        let mut fields = Fields::parse(parts.uri.query().unwrap_or_default().as_bytes());
        let sent = parts.extensions.remove::<Fields>();
        let has_failed = sent.is_some();
        fields.extend(sent.unwrap_or_default());
        let console = console.clone();
        let broker = Arc::clone(broker);
        let is_restricted_user = parts.extensions.get::<RestrictedUser>().is_some();
        Ok(Self { console, broker, user, allowance, mode, fields, has_failed, is_restricted_user })
    }
}

impl PageContext {
    /// Begins to ask the cluster.
    pub(super) async fn begin_query(&self) -> Result<ClusterQuery, PageError> {
        let cluster = self.console.sessions.for_reading(&self.broker, &self.user);
        let cluster_query = ClusterQuery::begin(&self.broker, cluster).await.map_err(|error| {
            let cause = if self.is_restricted_user { String::new() } else { sentence(&error) };
            // The failure is the broker's own, whatever its error code says.
            let reason = format!("The console cannot use the inter-broker listener. {cause}");
            PageError(StatusCode::SERVICE_UNAVAILABLE, reason)
        })?;
        Ok(if self.is_restricted_user { cluster_query.into_redacted() } else { cluster_query })
    }

    /// Returns whether the ACLs allow an operation. This only saves requests that would be denied:
    /// the brokers make the decisions.
    pub(super) fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        let requester = Requester { principal: &self.user.principal, host: self.user.address };
        self.broker.authorizer().is_none_or(|authorizer| {
            authorizer.allows(self.broker.image().acls(), requester, operation, (resource, name))
        })
    }
}

/// Renders a page below the reasons why it is incomplete. `here` is the path of the active menu
/// entry.
pub(super) fn with_notes(
    cluster_query: &ClusterQuery,
    title: &str,
    here: &str,
    content: &Html,
) -> Html {
    let notes = cluster_query.notes();
    let content = html! {
        @if !notes.is_empty() {
            div.message.partial role="status" {
                strong { "This page is incomplete." }
                @for note in notes { div { (note) } }
            }
        }
        (content)
    };
    layout(title, here, &content)
}

impl From<client::Error> for PageError {
    fn from(error: client::Error) -> Self {
        let status = match error.kind() {
            Kind::NotFound => StatusCode::NOT_FOUND,
            Kind::Denied => StatusCode::FORBIDDEN,
            Kind::Invalid => StatusCode::BAD_REQUEST,
            Kind::AlreadyExists | Kind::Unreachable | Kind::Failed => {
                StatusCode::SERVICE_UNAVAILABLE
            }
        };
        Self(status, sentence(&error))
    }
}

impl IntoResponse for PageError {
    fn into_response(self) -> Response {
        let Self(status, reason) = self;
        let title = match status {
            StatusCode::NOT_FOUND => "Not found",
            StatusCode::FORBIDDEN => "Not allowed",
            StatusCode::PAYLOAD_TOO_LARGE => "Too large",
            StatusCode::TOO_MANY_REQUESTS => "Too many at once",
            StatusCode::SERVICE_UNAVAILABLE => "Not available",
            _ => "Invalid request",
        };
        let content = html! {
            h1 { (title) }
            p { (reason) }
            p { a href="/" { "Go to the overview" } }
        };
        (status, layout(title, "", &content)).into_response()
    }
}
