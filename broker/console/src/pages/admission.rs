//! Admission: every request but a health check holds a reservation in its tenant's memory pool,
//! from its login until its response has been sent.

use axum::body::{Body, Bytes, HttpBody, to_bytes};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use http_server::Allowance;
use protocol::impersonation::Impersonation;
use server::scheduling::Reservation;

use super::add_security_headers;
use super::context::PageError;
use crate::state::Console;

/// The reservation for a request or a stream, besides its records: its headers, its queries, and
/// its connections to the brokers.
const REQUEST_BYTES: usize = 256 << 10;

/// Refuses the request of a tenant without headroom, and reserves memory for any other.
pub(crate) async fn admit(
    State(console): State<Console>,
    request: Request,
    next: Next,
) -> Response {
    let logged_in = console.broker().zip(request.extensions().get::<Impersonation>());
    // A broker that is starting has no memory pools, and only small pages.
    let Some(allowance) = logged_in.map(|(broker, user)| Allowance::of(broker, user)) else {
        return next.run(request).await;
    };
    let reserved_response = match allowance.try_reserve(REQUEST_BYTES) {
        Some(reservation) => {
            reserve_response(next.run(request).await, allowance, reservation).await
        }
        None => None,
    };
    match reserved_response {
        Some(response) => response,
        None => add_security_headers(refusal().into_response()).await,
    }
}

/// Returns the page for a tenant without headroom.
pub(super) fn refusal() -> PageError {
    let reason = "Your pages, searches, live views and downloads take your share of client.memory.max.bytes. \
               Close one, or try again later.";
    PageError(StatusCode::TOO_MANY_REQUESTS, reason.into())
}

/// Makes a response hold a reservation until it is sent. Returns `None` if the tenant has no
/// headroom for it.
async fn reserve_response(
    response: Response,
    allowance: Allowance,
    request: Reservation,
) -> Option<Response> {
    if response.body().size_hint().exact().is_none() {
        return Some(response.map(|body| reserve_stream(body, allowance, request)));
    }
    let (parts, body) = response.into_parts();
    let page = to_bytes(body, usize::MAX).await.expect("the page is in memory");
    drop(request);
    let reservation = if page.len() <= REQUEST_BYTES {
        allowance.reserve(page.len())
    } else {
        allowance.try_reserve(page.len())?
    };
    Some(Response::from_parts(parts, Body::from(reservation.attach(page))))
}

/// Reserves memory for each chunk of a stream until it is sent, and for the request until the
/// stream ends.
fn reserve_stream(body: Body, allowance: Allowance, request: Reservation) -> Body {
    Body::from_stream(body.into_data_stream().map(move |chunk| -> Result<Bytes, axum::Error> {
        let _held = &request;
        if allowance.is_exceeded() {
            return Err(axum::Error::new("the tenant exceeds its share of the memory"));
        }
        chunk.map(|chunk| allowance.reserve(chunk.len()).attach(chunk))
    }))
}
