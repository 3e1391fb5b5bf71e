//! A submitted form: the only way in which the console makes a change.

use std::time::Duration;

use axum::body::HttpBody;
use axum::extract::{FromRequest, FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{Redirect, Response};
use client::Error;
use client::admin::Admin;
use client::error::Kind;
use http_server::{Allowance, is_cross_site};
use maud::html;
use protocol::impersonation::Impersonation;
use server::access::audit::{Client, Interface};
use server::scheduling::Reservation;
use tokio::time::timeout;

use super::admission::refusal;
use super::context::{PageContext, PageError};
use super::layout::RESULT;
use crate::auth::Mode;
use crate::query::{sentence, timed_out};
use crate::sessions::{self, CHANGE_TIME};
use crate::state::Console;
use crate::submissions::{Fields, Outcome};

/// The maximum size of a form.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The time within which a client must send the body of its request.
const BODY_WAIT: Duration = Duration::from_secs(10);

/// A form that comes from one of the console's own pages, sent to a console that may make changes.
#[derive(Debug)]
pub(super) struct Form {
    pub(super) fields: Fields,
    /// Sends requests as the user.
    pub(super) admin: Admin,
    context: PageContext,
    _reservation: Reservation,
}

/// A change that was made.
#[derive(Debug)]
pub(super) struct Done {
    pub(super) message: String,
    /// The page that shows the message.
    pub(super) next: String,
}

impl FromRequest<Console> for Form {
    type Rejection = PageError;

    async fn from_request(request: Request, console: &Console) -> Result<Self, PageError> {
        let (mut parts, body) = request.into_parts();
        let context = PageContext::from_request_parts(&mut parts, console).await?;
        let content_length = body.size_hint().exact().and_then(|bytes| usize::try_from(bytes).ok());
        let bytes = content_length.unwrap_or(BODY_BYTES_MAX).min(BODY_BYTES_MAX);
        // The body is copied into its fields.
        let reservation = context.allowance.try_reserve(2 * bytes).ok_or_else(refusal)?;
        let body = timeout(BODY_WAIT, axum::body::to_bytes(body, BODY_BYTES_MAX)).await;
        let Ok(Ok(body)) = body else {
            let reason = format!("The form is incomplete, or larger than {BODY_BYTES_MAX} bytes.");
            return Err(PageError(StatusCode::PAYLOAD_TOO_LARGE, reason));
        };
        let fields = Fields::parse(&body);
        let user = &context.user;
        let refused = match context.mode {
            Mode::ReadOnly(reason) | Mode::Closed(reason) => Some(reason),
            _ if is_cross_site(&parts.headers) => Some("The form was sent from another site."),
            _ if !console.submissions.is_token(&user.principal, fields.text("token")) => Some(
                "The form is from another broker, or from before a restart. Reload its page, and send it again.",
            ),
            _ => None,
        };
        let client = Client::new(user.principal.as_str().into(), user.address, "", Interface::Http);
        context.broker.access().record_form(&client, parts.uri.path(), refused.is_none());
        if let Some(reason) = refused {
            return Err(PageError(StatusCode::FORBIDDEN, reason.into()));
        }
        let admin = Admin::new(sessions::for_changing(&context.broker, user));
        Ok(Self { fields, admin, context, _reservation: reservation })
    }
}

impl Form {
    /// Makes a change within its time limit, and redirects to a page that shows the result. After a
    /// failure, that page is `back`.
    pub(super) async fn finish(
        &self,
        back: &str,
        change: impl Future<Output = Result<Done, Error>>,
    ) -> Redirect {
        let result = timeout(CHANGE_TIME, Box::pin(change)).await;
        let (next, outcome) = match result.unwrap_or_else(|_| Err(timed_out(CHANGE_TIME))) {
            Ok(Done { message, next }) => (next, Outcome::Done(message)),
            Err(error) => (back.to_owned(), Outcome::Failed(explain(&error), self.fields.clone())),
        };
        let PageContext { console, broker, user, allowance, .. } = &self.context;
        let id = broker.platform().random.uuid().simple().to_string();
        console.submissions.keep(&id, &user.principal, allowance, outcome);
        let separator = if next.contains('?') { '&' } else { '?' };
        Redirect::to(&format!("{next}{separator}result={id}"))
    }

    pub(super) fn allowance(&self) -> &Allowance {
        &self.context.allowance
    }

    /// Checks that the user has typed the name of the thing to delete.
    pub(super) fn confirm(&self, name: &str) -> Result<(), Error> {
        if self.fields.text("confirm") == name {
            Ok(())
        } else {
            Err(Error::Invalid(format!("nothing was deleted: type \"{name}\" to confirm")))
        }
    }
}

/// Shows the result of a form on whichever page it has redirected to. The fields of a form that has
/// failed are attached to the request.
pub(super) async fn with_result(
    State(console): State<Console>,
    mut request: Request,
    next: Next,
) -> Response {
    let query = Fields::parse(request.uri().query().unwrap_or_default().as_bytes());
    let user = request.extensions().get::<Impersonation>();
    let outcome =
        user.and_then(|user| console.submissions.take(query.get("result")?, &user.principal));
    let message = match outcome {
        None => return next.run(request).await,
        Some(Outcome::Done(message)) => html! { p.message.done role="status" { (message) } },
        Some(Outcome::Failed(reason, fields)) => {
            request.extensions_mut().insert(fields);
            html! { p.message.failed role="alert" { (reason) } }
        }
    };
    RESULT.scope(message, next.run(request)).await
}

fn explain(error: &Error) -> String {
    let is_outcome_unknown = error.kind() == Kind::Unreachable
        || error.code() == Some(protocol::ErrorCode::RequestTimedOut);
    let advice = " The change may still take effect. The overview shows whether a broker or the controller is missing.";
    sentence(error) + if is_outcome_unknown { advice } else { "" }
}
