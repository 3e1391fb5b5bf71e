//! The media types of the registry's API. All of them are JSON.

use axum::http::{HeaderMap, header};

/// The type of a response, unless the client prefers another.
pub(super) const DEFAULT: &str = "application/vnd.schemaregistry.v1+json";

const ALL: [&str; 3] = [DEFAULT, "application/vnd.schemaregistry+json", "application/json"];

/// Returns the type that the client prefers for the response, or `None` if it accepts none of ours.
pub(super) fn accepted(headers: &HeaderMap) -> Option<&'static str> {
    let lists = headers.get_all(header::ACCEPT).into_iter().filter_map(|list| list.to_str().ok());
    let mut ranges =
        lists.flat_map(|list| list.split(',')).filter(|range| !range.trim().is_empty()).peekable();
    if ranges.peek().is_none() {
        return Some(DEFAULT);
    }
    let offers = ranges.filter_map(|range| Some((matching(essence(range))?, quality(range))));
    let best = offers.reduce(|best, next| if next.1 > best.1 { next } else { best });
    best.filter(|(_, quality)| *quality > 0.0).map(|(name, _)| name)
}

/// Returns whether the body of a request claims to be JSON, or claims nothing. No form of a web
/// page has such a type.
pub(super) fn is_readable(headers: &HeaderMap) -> bool {
    headers.get(header::CONTENT_TYPE).is_none_or(|value| {
        let name = essence(value.to_str().unwrap_or_default());
        ALL.iter()
            .chain(&["application/octet-stream"])
            .any(|known| known.eq_ignore_ascii_case(name))
    })
}

fn matching(range: &str) -> Option<&'static str> {
    match range {
        "*" | "application/*" => Some(DEFAULT),
        _ if range.starts_with("*/") => Some(DEFAULT),
        _ => ALL.into_iter().find(|name| name.eq_ignore_ascii_case(range)),
    }
}

/// Returns a type without its parameters.
fn essence(text: &str) -> &str {
    text.split(';').next().unwrap_or_default().trim()
}

fn quality(range: &str) -> f32 {
    range.split(';').find_map(|part| part.trim().strip_prefix("q=")?.parse().ok()).unwrap_or(1.0)
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn the_response_has_the_type_that_the_client_prefers() {
        for (list, expected) in [
            ("", Some(DEFAULT)),
            ("text/html, image/gif, *; q=.2, */*; q=.2", Some(DEFAULT)),
            ("application/json, */*", Some("application/json")),
            ("application/json;q=0.5, application/vnd.schemaregistry+json", Some(ALL[1])),
            ("application/json;q=0", None),
            ("text/html", None),
        ] {
            let headers = HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static(list))]);
            assert_eq!(accepted(&headers), expected, "{list}");
        }
    }
}
