//! The bodies of responses.

use std::fmt::Display;

use bytes::Bytes;
use protocol::extension::RegistryReply;
use serde::Serialize;
use serde_json::json;

use super::failure::{Code, Outcome};
use super::query::Query;
use crate::catalog::to_json;

/// The maximum size of a list in a response.
const LIST_BYTES_MAX: usize = 32 << 20;

/// Returns Confluent's body for an error. The status is the first three digits of the code.
pub(crate) fn error_reply(code: i32, message: impl Display) -> RegistryReply {
    let mut status = code;
    while status > 999 {
        status /= 10;
    }
    let body = to_json(&json!({"error_code": code, "message": message.to_string()}));
    RegistryReply { status: i16::try_from(status).unwrap_or(500), body: body.into() }
}

/// Responds with JSON.
pub(super) fn json(body: &impl Serialize) -> Outcome {
    Ok(RegistryReply { status: 200, body: to_json(body).into() })
}

/// Responds with the bare text of a schema.
pub(super) fn text(schema: &str) -> Outcome {
    Ok(RegistryReply { status: 200, body: Bytes::copy_from_slice(schema.as_bytes()) })
}

/// Responds with the part of a list that `offset` and `limit` select, and at most `items_max`
/// items.
pub(super) fn page(
    query: &Query,
    items_max: usize,
    items: impl IntoIterator<Item = impl Serialize>,
) -> Outcome {
    let offset = query.count("offset")?.unwrap_or(0);
    let limit = query.count("limit")?.filter(|&limit| limit > 0).unwrap_or(items_max);
    let mut body = vec![b'['];
    for (nth, item) in items.into_iter().skip(offset).take(limit.min(items_max)).enumerate() {
        if nth > 0 {
            body.push(b',');
        }
        body.extend(to_json(&item));
        if body.len() > LIST_BYTES_MAX {
            return Err(Code::TooLarge.because(format!(
                "The list is larger than {LIST_BYTES_MAX} bytes. Ask for parts of it, with \
                 offset and limit={nth}"
            )));
        }
    }
    body.push(b']');
    Ok(RegistryReply { status: 200, body: body.into() })
}
