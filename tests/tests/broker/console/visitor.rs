//! A visitor of the console without a browser.

use std::fmt::Write;
use std::io::{BufRead, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sapwood_tests::process::http::{self, Response};
use sapwood_tests::process::{Cluster, free_port, wait};

pub(super) const LIMIT: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Visitor {
    pub(super) address: SocketAddr,
    /// The headers of every request.
    pub(super) headers: String,
}

/// Starts three brokers, and returns a visitor of each one's console.
pub(super) fn cluster() -> (Cluster, [Visitor; 3]) {
    let visitors = [(); 3].map(|()| Visitor::of_free_port());
    let cluster = Cluster::start_with(3, |id, properties| {
        properties.set("http.listener", &visitors[id - 1].address.to_string());
    });
    (cluster.expect("three brokers"), visitors)
}

impl Visitor {
    pub(super) fn of_free_port() -> Self {
        Self { address: (Ipv4Addr::LOCALHOST, free_port()).into(), headers: String::new() }
    }

    pub(super) fn with_header(&self, header: &str) -> Self {
        Self { address: self.address, headers: format!("{}{header}\r\n", self.headers) }
    }

    pub(super) fn logged_in(&self, login: &str) -> Self {
        self.with_header(&format!("authorization: Basic {}", STANDARD.encode(login)))
    }

    pub(super) fn get(&self, path: &str) -> Response {
        http::request_with(self.address, "GET", path, &self.headers).expect("an answer")
    }

    /// Requests a stream, and returns the open connection and the status line.
    pub(super) fn open(&self, path: &str) -> (TcpStream, String) {
        let mut connection = TcpStream::connect(self.address).expect("a connection");
        let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n{}\r\n", self.headers);
        connection.write_all(request.as_bytes()).expect("the request is sent");
        let mut status = String::new();
        BufReader::new(&connection).read_line(&mut status).expect("a response");
        (connection, status)
    }

    /// Loads a page until its text includes `wanted`, and returns the text.
    pub(super) fn sees(&self, path: &str, wanted: &str) -> String {
        text(&self.load_until(path, wanted, |page| text(&page.body).contains(wanted)))
    }

    /// Loads a page until it is complete, which it may not be at first on a busy machine. Returns its HTML.
    pub(super) fn complete(&self, path: &str) -> String {
        let is_complete =
            |page: &Response| page.status == 200 && !page.body.contains("is incomplete");
        self.load_until(path, "a complete page", is_complete)
    }

    fn load_until(&self, path: &str, what: &str, is_met: impl Fn(&Response) -> bool) -> String {
        let mut last = String::new();
        let waited = wait::until(what, LIMIT, || {
            let page = self.get(path);
            last.clone_from(&page.body);
            is_met(&page).then_some(page.body)
        });
        waited.unwrap_or_else(|error| panic!("{path}: {error}: {}", text(&last)))
    }

    pub(super) fn token(&self) -> String {
        between(&self.get("/new-topic").body, "name=\"token\" value=\"", "\"").remove(0)
    }

    pub(super) fn post(&self, path: &str, token: &str, fields: &[(&str, &str)]) -> Response {
        let mut body = format!("token={token}");
        for (name, value) in fields {
            write!(body, "&{name}={}", escape(value)).expect("a string grows");
        }
        http::post(self.address, path, &self.headers, &body).expect("an answer")
    }

    /// Sends a form, follows the redirect, and returns the message of success or failure.
    pub(super) fn submit(&self, path: &str, fields: &[(&str, &str)]) -> Result<String, String> {
        let answer = self.post(path, &self.token(), fields);
        assert_eq!(answer.status, 303, "{}", text(&answer.body));
        let page = self.get(answer.header("location").expect("a redirect")).body;
        let message = |start| between(&page, start, "</p>").first().map(|message| text(message));
        let failure = || message("failed\" role=\"alert\">").expect("a message");
        message("done\" role=\"status\">").ok_or_else(failure)
    }
}

/// Percent-encodes every byte.
pub(super) fn escape(value: &str) -> String {
    value.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// Returns every part of a page between these two strings.
pub(super) fn between(page: &str, start: &str, end: &str) -> Vec<String> {
    page.split(start).skip(1).filter_map(|rest| Some(rest.split_once(end)?.0.to_owned())).collect()
}

/// Returns the text of some HTML, with one space between its words.
pub(super) fn text(html: &str) -> String {
    let pieces = html.split('<').map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text));
    let words: Vec<&str> = pieces.flat_map(str::split_whitespace).collect();
    words.join(" ").replace("&quot;", "\"")
}

/// Asserts that a form has failed with a message that includes `wanted`.
#[track_caller]
pub(super) fn assert_fails(result: Result<String, String>, wanted: &str) {
    let why = result.expect_err("the form must fail");
    assert!(why.contains(wanted), "{why}");
}
