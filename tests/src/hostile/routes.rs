//! The routes of the HTTP port. A router cannot list its routes, so they are read from the console's sources.

use std::path::Path;
use std::{fmt, fs};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use regex::Regex;

use super::{PASSWORD, USER};
use crate::process::workspace;

/// The most parameters in a query. More would exceed the longest URI that the port accepts.
const QUERY_MAX: usize = 5000;

/// A method and a path of the HTTP port.
#[derive(Clone, Debug)]
pub struct Route {
    is_post: bool,
    /// The path, with placeholders such as `{topic}`.
    path: String,
}

impl Route {
    pub(super) fn all() -> Vec<Self> {
        let sources = sources(&workspace().join("broker/console/src"));
        let route = Regex::new(r#"\.route\(\s*(?:"([^"]+)"|(?:\w+::)*(\w+)),\s*(.*)"#);
        let mut routes = Vec::new();
        for found in route.expect("a valid pattern").captures_iter(&sources) {
            let literal = found.get(1).map(|path| path.as_str());
            let path = literal.unwrap_or_else(|| constant(&sources, &found[2]));
            routes.push(Self { is_post: false, path: path.to_owned() });
            if found[3].contains("post(") {
                routes.push(Self { is_post: true, path: path.to_owned() });
            }
        }
        let read = routes.iter().filter(|route| !route.is_post).count();
        assert_eq!(read, sources.matches(".route(").count(), "a route has an unknown form");
        routes
    }

    /// Encodes a request with up to `limit` parameters, in its query or its form.
    pub(super) fn request(&self, limit: usize) -> Vec<u8> {
        let parameters =
            |count: usize| (0..count).map(|at| format!("p{at}=t")).collect::<Vec<_>>().join("&");
        // A form may delete its topic, so it gets one that no other attack needs.
        let (topic, query, form) = match self.is_post {
            true => ("t9", String::new(), parameters(limit)),
            false => ("t0", parameters(limit.min(QUERY_MAX)), String::new()),
        };
        let segments = self.path.split('/').map(|segment| match segment {
            "{topic}" | "{group}" => topic,
            "{id}" => "1",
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

/// Returns the text of all Rust files below a path.
fn sources(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| sources(&entry.expect("a file").path())).collect(),
        Err(_) if path.extension().is_some_and(|extension| extension == "rs") => {
            fs::read_to_string(path).expect("a source file")
        }
        Err(_) => String::new(),
    }
}

/// Returns the value of a string constant.
fn constant<'a>(sources: &'a str, name: &str) -> &'a str {
    let value = sources.split_once(&format!("const {name}: &str = \""));
    let value = value.and_then(|(_, rest)| rest.split('"').next());
    value.unwrap_or_else(|| panic!("the path {name} is not a constant"))
}
