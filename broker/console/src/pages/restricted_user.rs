//! The console of a restricted user, who may read topics, but may not describe the cluster.
//!
//! Such a user gets the records of those topics, the subjects that the schema registry shows it,
//! and nothing else. Pages are refused unless they are listed here, so a new page is safe.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};

use super::context::{PageContext, PageError};
use super::layout::{RESTRICTED_USER, layout, scrolling_table};
use super::{add_security_headers, paging};
use crate::auth::RestrictedUser;

/// The path of the list of readable topics.
pub(super) const HOME: &str = "/records";

/// Lets a restricted user through only to the pages of records and schemas, and to the files that
/// they load.
pub(crate) async fn confine(request: Request, next: Next) -> Response {
    if request.extensions().get::<RestrictedUser>().is_none() {
        return next.run(request).await;
    }
    let path = request.uri().path().to_owned();
    let respond = async {
        match path.split('/').skip(1).collect::<Vec<_>>()[..] {
            [""] | ["topics"] => Redirect::to(HOME).into_response(),
            ["topics", _] => Redirect::to(&format!("{path}/records")).into_response(),
            ["records" | "style.css" | "forms.css" | "records.css" | "icon.svg"]
            | ["records.js" | "times.js"]
            | ["schemas"]
            | ["schemas", _]
            | ["topics", _, "records" | "search" | "values" | "tail" | "download"]
            | ["topics", _, "records", _, _] => next.run(request).await,
            _ => {
                let reason = "This page needs the permission DESCRIBE on the cluster.";
                PageError(StatusCode::FORBIDDEN, reason.into()).into_response()
            }
        }
    };
    add_security_headers(RESTRICTED_USER.scope((), respond).await).await
}

/// Lists the topics that the user may read.
pub(super) async fn page(context: PageContext) -> Html {
    let image = context.broker.image();
    let may_read = |name: &&str| context.may(Operation::Read, ResourceType::Topic, name);
    let list = || image.topics().iter().map(|topic| topic.name.as_str()).filter(may_read).collect();
    let is_long = image.topics().len() > 1000;
    let names: Vec<&str> = context.broker.platform().workers.block_in_place_if(is_long, list);
    let (names, links) = paging::page(&names, context.fields.text("page"), "/records?page=");
    let body = html! { @for name in names { tr { td.name { a href={ "/topics/" (name) "/records" } { (name) } } } } };
    let content = html! {
        h1 { "Topics" }
        p { code { (context.user.principal) } " may search the records of these topics." }
        (scrolling_table("Topics", &html! { th scope="col" { "Topic" } }, &body))
        (links)
    };
    layout("Topics", "/topics", &content)
}
