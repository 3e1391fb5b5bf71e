//! Captured requests with their responses, and a summary of them.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::time::Duration;

use client::address::Address;
use protocol::ApiKey;
use serde_json::json;

use crate::output::{Column, Listing};

/// A captured request and its response.
#[derive(Clone, Debug)]
pub(super) struct Exchange {
    pub(super) client: SocketAddr,
    pub(super) broker: Address,
    /// The name and version of the client software, from ApiVersions.
    pub(super) software: Option<String>,
    pub(super) client_id: Option<String>,
    pub(super) key: i16,
    pub(super) version: i16,
    /// The size of the frame, including its size field.
    pub(super) bytes: usize,
    /// The response, if there was one.
    pub(super) response: Option<Response>,
}

/// The response to a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Response {
    pub(super) bytes: usize,
    pub(super) after: Duration,
}

impl Exchange {
    /// Kafka's name for the API, or its number.
    pub(super) fn api_name(&self) -> String {
        ApiKey::try_from(self.key).map_or_else(|_| self.key.to_string(), |key| format!("{key:?}"))
    }

    /// Prints one human-readable line.
    pub(super) fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let id = self.client_id.as_deref().unwrap_or("-");
        let api = format!("{} v{}", self.api_name(), self.version);
        write!(out, "{} {id:20} {api:24} {:>9} B", self.client, self.bytes)?;
        match self.response {
            Some(Response { bytes, after }) => {
                writeln!(out, " -> {bytes:>9} B {:>9.3} ms", after.as_secs_f64() * 1e3)
            }
            None => writeln!(out, " -> no response"),
        }
    }

    /// Prints one line of JSON.
    pub(super) fn print_json(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let line = json!({
            "client": self.client.to_string(),
            "broker": self.broker.to_string(),
            "software": self.software,
            "client_id": self.client_id,
            "key": self.key,
            "api": self.api_name(),
            "version": self.version,
            "request_bytes": self.bytes,
            "response_bytes": self.response.map(|response| response.bytes),
            "duration_us": self.response.and_then(|it| u64::try_from(it.after.as_micros()).ok()),
        });
        writeln!(out, "{line}")
    }
}

/// The API versions that each client uses, and how often.
#[derive(Debug, Default)]
pub(super) struct Summary {
    sums: BTreeMap<(String, i16, i16), Sum>,
}

#[derive(Debug, Default)]
struct Sum {
    requests: usize,
    bytes: usize,
    answered: u32,
    took: Duration,
}

const COLUMNS: &[Column] = &[
    Column::text("client"),
    Column::number("key").minor(),
    Column::text("api").essential(),
    Column::number("version"),
    Column::number("requests").essential(),
    Column::number("request_bytes").titled("sent"),
    Column::number("mean_us").titled("mean time"),
];

impl Summary {
    /// Counts a request for the client's software, or for its client id if the software is unknown.
    pub(super) fn count(&mut self, exchange: &Exchange) {
        let client = exchange.software.as_ref().or(exchange.client_id.as_ref()).cloned();
        let client = client.unwrap_or_else(|| "-".into());
        let sum = self.sums.entry((client, exchange.key, exchange.version)).or_default();
        sum.requests += 1;
        sum.bytes += exchange.bytes;
        if let Some(response) = exchange.response {
            sum.answered += 1;
            sum.took += response.after;
        }
    }

    /// The total number of requests.
    pub(super) fn requests(&self) -> usize {
        self.sums.values().map(|sum| sum.requests).sum()
    }

    pub(super) fn listing(&self) -> Listing {
        let mut listing = Listing::new(COLUMNS);
        for ((client, key, version), sum) in &self.sums {
            let api = ApiKey::try_from(*key).ok().map(|key| format!("{key:?}"));
            let mean = sum.took.checked_div(sum.answered);
            listing.row([
                client.as_str().into(),
                (*key).into(),
                api.into(),
                (*version).into(),
                sum.requests.into(),
                sum.bytes.into(),
                mean.and_then(|mean| u64::try_from(mean.as_micros()).ok()).into(),
            ]);
        }
        listing
    }
}
