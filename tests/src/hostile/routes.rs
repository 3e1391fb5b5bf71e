//! The routes of the HTTP port. A router cannot list its routes, so they are read from the
//! console's sources.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use std::{fmt, fs};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use regex::Regex;

use super::{PASSWORD, USER, parameters};
use crate::process::{http, wait, workspace};
use crate::raw_client::RawClient;

/// A method and a path of the HTTP port.
#[derive(Clone, Debug)]
pub struct Route {
    pub(super) is_post: bool,
    /// The path, with placeholders such as `{topic}`.
    pub(super) path: String,
    /// The names of the fields that its handler may read from the query or the form.
    parameters: BTreeSet<String>,
}

impl Route {
    pub(super) fn all() -> Vec<Self> {
        let mut modules = BTreeMap::new();
        read_modules(&workspace().join("broker/console/src"), &mut modules);
        let sources: String = modules.values().map(String::as_str).collect();
        let route = pattern(r#"\.route\(\s*(?:"([^"]+)"|(?:\w+::)*(\w+)),\s*(.*)"#);
        let handler = pattern(r"\b(get|post)\((\w+)::");
        let reader = parameters::Reader::new(&modules);
        let mut routes = Vec::new();
        let mut count = 0;
        for found in route.captures_iter(&sources) {
            count += 1;
            let literal = found.get(1).map(|path| path.as_str());
            let path = literal.unwrap_or_else(|| constant(&sources, &found[2]));
            let route = |is_post, parameters| Self { is_post, path: path.to_owned(), parameters };
            if !handler.is_match(&found[3]) {
                routes.push(route(false, BTreeSet::new()));
            }
            let handlers = handler.captures_iter(&found[3]);
            routes.extend(handlers.map(|it| route(&it[1] == "post", reader.names(&it[2]))));
        }
        assert_eq!(count, sources.matches(".route(").count(), "a route has an unknown form");
        routes
    }

    /// Encodes a request whose texts and lists have up to `limit` items. A form needs the `token`.
    pub(super) fn request(&self, limit: usize, token: &str) -> Vec<u8> {
        let field =
            |name: &String| Some(format!("{name}={}", parameters::value(self, name, limit)?));
        let fields = self.parameters.iter().filter_map(field).collect::<Vec<_>>().join("&");
        // A form may change its topic or group, so it gets one that no other attack depends on.
        let (topic, query, form) = if self.is_post {
            ("t9", String::new(), format!("token={token}&{fields}"))
        } else {
            ("t0", fields, String::new())
        };
        let segments = self.path.split('/').map(|segment| match segment {
            "{topic}" | "{group}" => topic,
            "{id}" => "1",
            "{subject}" => "t0-value",
            _ if segment.starts_with('{') => "0",
            _ => segment,
        });
        let head = [
            format!(
                "{} {}?{query} HTTP/1.1",
                self.method(),
                segments.collect::<Vec<_>>().join("/")
            ),
            "host: 127.0.0.1".to_owned(),
            authorization(),
            "sec-fetch-site: same-origin".to_owned(),
            "content-type: application/x-www-form-urlencoded".to_owned(),
            format!("content-length: {}", form.len()),
        ];
        format!("{}\r\n\r\n{form}", head.join("\r\n")).into_bytes()
    }

    fn method(&self) -> &'static str {
        if self.is_post { "POST" } else { "GET" }
    }
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method(), self.path)
    }
}

/// Returns the header with which the tenant logs in to the HTTP port.
pub fn authorization() -> String {
    format!("authorization: Basic {}", STANDARD.encode(format!("{USER}:{PASSWORD}")))
}

/// Reads the tenant's token for forms from a page.
pub(super) fn token(address: SocketAddr) -> String {
    let read = || {
        let header = format!("{}\r\n", authorization());
        let page = http::request_with(address, "GET", "/new-topic", &header).ok()?.body;
        let (_, rest) = page.split_once("name=\"token\" value=\"")?;
        rest.split('"').next().map(str::to_owned)
    };
    wait::until_slowly("a form", Duration::from_secs(120), read).expect("the form has a token")
}

/// Sends an encoded request, and reads the whole response, or a live view up to its first event.
/// Returns the status.
pub(super) fn send_request(address: SocketAddr, request: &[u8]) -> Option<u16> {
    let mut stream = RawClient::connect(address).into_stream();
    let (first, rest) = request.split_at(request.iter().position(|byte| *byte == b'\n')? + 1);
    stream.write_all(&[first, b"connection: close\r\n".as_slice(), rest].concat()).ok()?;
    let mut lines = BufReader::new(stream).split(b'\n').map_while(Result::ok);
    let status = String::from_utf8(lines.next()?).ok()?;
    let _event = lines.find(|line| line.starts_with(b"data:"));
    status.split(' ').nth(1)?.parse().ok()
}

pub(super) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

/// Adds the text of all Rust files below a path, by the names of their modules.
fn read_modules(path: &Path, modules: &mut BTreeMap<String, String>) {
    if let Ok(entries) = fs::read_dir(path) {
        for entry in entries {
            read_modules(&entry.expect("a file").path(), modules);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let text = fs::read_to_string(path).expect("a source file");
        modules.entry(name).or_default().push_str(&text);
    }
}

/// Returns the value of a string constant.
fn constant<'a>(sources: &'a str, name: &str) -> &'a str {
    let value = sources.split_once(&format!("const {name}: &str = \""));
    let value = value.and_then(|(_, rest)| rest.split('"').next());
    value.unwrap_or_else(|| panic!("the path {name} is not a constant"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_gets_the_parameters_that_its_handler_reads() {
        let routes = Route::all();
        let request = |name: &str| {
            let route = routes.iter().find(|route| route.to_string() == name).expect("a route");
            String::from_utf8(route.request(2, "secret")).expect("text")
        };
        assert!(request("GET /topics/{topic}/download").contains("&value=x&where="));
        assert!(request("GET /topics/{topic}/tail").contains("&shown=0:0,1:0&"));
        assert!(request("POST /topics/{topic}/send").contains("headers=k0=v%0Ak1=v&"));
    }
}
