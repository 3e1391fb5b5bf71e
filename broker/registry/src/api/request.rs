//! The parsing and the routing of a request.

use bytes::Bytes;
use percent_encoding::percent_decode_str;
use protocol::extension::{CallRegistry, RegistryReply};
use serde::de::DeserializeOwned;

use super::call::Call;
use super::failure::{Code, Failure, Outcome};
use super::query::Query;
use super::routes::{ROUTES, Route};
use super::{Answer, Checks, Context, Cost, Unchecked, cost_estimate};
use crate::catalog::{Catalog, subject};

/// The maximum size of a path with its query.
const TARGET_BYTES_MAX: usize = 8 << 10;

/// The maximum size of a body with a schema.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The maximum size of a body with settings. They are not read on a worker.
const SETTINGS_BYTES_MAX: usize = 64 << 10;

/// A request whose path exists. Its handler reads the body, once the caller is authorized.
#[derive(Debug)]
pub(crate) struct Request {
    route: &'static Route,
    /// The decoded segments of the path, without `/contexts/{context}`.
    segments: Vec<String>,
    /// The prefix of the context that the path begins with.
    pub(super) context: Option<String>,
    pub(super) query: Query,
    body: Bytes,
}

impl Request {
    /// Finds the route of a call, or returns the error for it.
    pub(crate) fn parse(call: &CallRegistry) -> Result<Self, RegistryReply> {
        if call.target.len() > TARGET_BYTES_MAX {
            let reason = format!("The URL is longer than {TARGET_BYTES_MAX} bytes");
            return Err(Code::BadRequest.reply(reason));
        }
        let (path, query) = call.target.split_once('?').unwrap_or((&call.target, ""));
        let mut segments = decode_segments(path)?;
        let context = take_context(&mut segments)?;
        let route = find_route(&call.method, &segments)?;
        let bytes_max = if route.cost == Cost::Large { BODY_BYTES_MAX } else { SETTINGS_BYTES_MAX };
        if call.body.len() > bytes_max {
            return Err(Code::TooLarge.reply(format!(
                "The request has {} bytes, and at most {bytes_max} are allowed",
                call.body.len()
            )));
        }
        Ok(Self { route, segments, context, query: Query::parse(query), body: call.body.clone() })
    }

    /// Returns the work that its answer takes.
    pub(crate) fn cost(&self, catalog: &Catalog) -> Cost {
        match self.route.cost {
            Cost::Large => Cost::Large,
            _ if self.query.form().is_some()
                || cost_estimate::reads_many_entries(self, catalog) =>
            {
                Cost::Large
            }
            Cost::ById if self.query.flag("fetchMaxId") => Cost::Small,
            cost => cost,
        }
    }

    /// Returns whether it asks for an immutable schema, so that an older catalog may answer if it
    /// has the schema.
    pub(crate) fn is_by_id(&self) -> bool {
        self.route.cost == Cost::ById && !self.query.flag("fetchMaxId")
    }

    /// Returns whether a lookup by id names a subject that this catalog lacks. A newer catalog may
    /// have the subject in another context.
    pub(crate) fn names_unknown_subject(&self, catalog: &Catalog) -> bool {
        let named = self.qualify(self.query.text("subject").unwrap_or(""));
        let (context, name) = subject::split(&named);
        context.is_empty() && !name.is_empty() && !catalog.has_subject(&named)
    }

    /// Returns whether it asks for a change. A registration does not count, because most are of a
    /// schema that is already registered.
    pub(crate) fn may_change(&self) -> bool {
        matches!(
            (self.route.method, self.route.path),
            ("PUT" | "DELETE", _) | ("POST", "/sapwood/check")
        )
    }

    /// Returns whether it deletes something.
    pub(crate) fn is_deletion(&self) -> bool {
        self.route.method == "DELETE"
    }

    /// Returns whether its path begins with `/subjects/{subject}`.
    pub(super) fn is_below_subject(&self) -> bool {
        self.route.path.starts_with("/subjects/")
    }

    /// Decides the request. It changes nothing but `checks`, so it may be repeated on a newer
    /// catalog.
    pub(crate) fn answer(
        &self,
        context: &Context<'_>,
        checks: &mut Checks,
    ) -> Result<Answer, Unchecked> {
        checks.reset_work_budgets();
        let mut call = Call::new(self, context, checks);
        match (self.route.handler)(&mut call) {
            Ok(reply) => Ok(Answer { reply, entries: call.into_entries() }),
            Err(Failure::Refused(reply)) => Ok(Answer { reply, entries: Vec::new() }),
            Err(Failure::Unchecked) => Err(Unchecked),
        }
    }

    /// Returns the segment of the path that the route calls `name`, such as `{id}`. It is empty if
    /// the route has none.
    pub(super) fn segment(&self, name: &str) -> &str {
        let found = self.route.segments().zip(&self.segments).find(|(pattern, _)| *pattern == name);
        found.map_or("", |(_, segment)| segment)
    }

    /// Returns the full name of a subject in the path's context.
    pub(super) fn qualify(&self, subject: &str) -> String {
        subject::qualify(self.context.as_deref().unwrap_or(""), subject)
    }

    pub(super) fn body<T: DeserializeOwned>(&self) -> Outcome<T> {
        serde_json::from_slice(&self.body).map_err(|error| {
            let is_json = error.is_data() || self.body.is_empty();
            let code = if is_json { Code::InvalidBody } else { Code::BadRequest };
            code.because(format!("The body of the request is not the expected JSON: {error}"))
        })
    }
}

fn decode_segments(path: &str) -> Result<Vec<String>, RegistryReply> {
    let decode = |segment: &str| match percent_decode_str(segment).decode_utf8() {
        Ok(decoded) => Ok(decoded.into_owned()),
        Err(_) => Err(Code::BadRequest.reply(format!("'{segment}' is not percent-encoded UTF-8"))),
    };
    path.split('/').filter(|segment| !segment.is_empty()).map(decode).collect()
}

/// Removes `/contexts/{context}` from the start of a longer path, and returns the context's prefix.
fn take_context(segments: &mut Vec<String>) -> Result<Option<String>, RegistryReply> {
    if segments.len() <= 2 || segments[0] != "contexts" {
        return Ok(None);
    }
    let context = &segments[1];
    if context.trim_matches(':').contains(':') {
        return Err(Code::BadRequest.reply(format!("The context '{context}' contains a colon")));
    }
    let prefix = subject::prefix_of(context);
    segments.drain(..2);
    Ok(Some(prefix))
}

fn find_route(method: &str, segments: &[String]) -> Result<&'static Route, RegistryReply> {
    let method = if method == "HEAD" { "GET" } else { method };
    let mut routes = ROUTES.iter().filter(|route| route.matches(segments)).peekable();
    if routes.peek().is_none() {
        return Err(Code::UnknownPath.reply("HTTP 404 Not Found"));
    }
    let route = routes.find(|route| route.method == method);
    route.ok_or_else(|| Code::UnknownMethod.reply("HTTP 405 Method Not Allowed"))
}
