//! The reasons why a subject does not accept a schema.

use serde_json::Value;

use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, Page};

const COLUMNS: &[Column] = &[
    Column::number("version"),
    Column::text("path").essential(),
    Column::prose("description").essential(),
    Column::text("kind").wide(),
];

/// Returns the result of a compatibility check as a page, with the reasons in a response of the
/// registry.
pub(super) fn compatibility_page(subject: &str, is_compatible: bool, response: &Value) -> Page {
    let page = Page::new("subject", subject).fact("compatible", is_compatible);
    page.part("reasons", reasons(response))
}

/// Returns the failure of a command whose schema is incompatible.
pub(super) fn incompatible(subject: &str) -> Failure {
    Failure::failed(format!("the schema is incompatible with subject \"{subject}\""))
        .advise("change the schema, or the level that `sapwood schema config` shows")
}

fn reasons(response: &Value) -> Listing {
    let mut listing = Listing::new(COLUMNS).unabridged();
    if let Some(reasons) = response["reasons"].as_array() {
        for reason in reasons {
            let keys = ["version", "path", "description", "kind"];
            listing.row(keys.map(|key| Cell::from(reason[key].clone())));
        }
        return listing;
    }
    // Other registries only have sentences.
    let messages = response["messages"].as_array().into_iter().flatten();
    for message in messages.chain(response.get("message")) {
        listing.row([Value::Null, Value::Null, message.clone(), Value::Null].map(Cell::from));
    }
    listing
}
