//! `sapwood debug tap`: forwards connections to a cluster, and prints each request with its response.
//!
//! ```text
//! client ──► listener ──► session ──► broker        one listener for each broker in a response
//!                            │
//!                            └─► exchange ─► printed, counted
//! ```
//!
//! Data is forwarded unchanged, except for broker addresses in responses: a client would otherwise bypass the tap and connect to
//! the brokers that Metadata lists. Each broker gets its own listener, whose address replaces that of the broker.
//! This works with any Kafka-compatible broker.

mod exchange;
mod frames;
mod rewrite;
mod routes;
mod session;

use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use tokio::sync::mpsc;

use crate::args::DurationArg;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{self, OutputArgs, OutputFormat};
use crate::terminal::note;
use exchange::{Exchange, Summary};
use routes::Routes;

/// The number of requests that can wait to be printed. Beyond that, the tap applies backpressure.
const EXCHANGES_MAX: usize = 1024;

/// The arguments.
#[derive(Debug, Args)]
pub struct Tap {
    /// Address for clients to connect to; port 0 for any free port
    #[arg(short, long, value_name = "IP:PORT", default_value = "127.0.0.1:9192")]
    listen: SocketAddr,
    /// Only these APIs, such as Produce,Fetch
    #[arg(long, value_name = "API,…", value_delimiter = ',')]
    api: Vec<String>,
    /// Stop after this many requests
    #[arg(short, long, value_name = "COUNT")]
    num: Option<u64>,
    /// Stop after this time
    #[arg(long = "for", value_name = "TIME")]
    during: Option<DurationArg>,
    /// Print only a summary: the API versions that each client uses, and how often
    #[arg(short, long)]
    summary: bool,
    /// Print each request as a line of JSON
    #[arg(short = 'J', long, conflicts_with = "summary")]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Tap {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let cluster = self.brokers.cluster()?;
        // Report an unreachable cluster now, and not when the first client connects.
        cluster.any().await?;
        let upstream = cluster.options().bootstrap.first().cloned().expect("the list is not empty");
        let (sender, mut receiver) = mpsc::channel(EXCHANGES_MAX);
        let routes = Arc::new(Routes::new(self.listen.ip(), sender));
        let local = routes
            .open(upstream.clone(), self.listen.port())
            .map_err(|error| Failure::other(&format!("listen on {}", self.listen), &error))?;
        note(format!("connect clients of {upstream} to {local}; Ctrl-C prints a summary"));
        let mut summary = Summary::default();
        let end = tokio::time::sleep(self.during.map_or(Duration::MAX, |span| span.0));
        tokio::pin!(end);
        let mut left = self.num.unwrap_or(u64::MAX);
        while left > 0 {
            let exchange = tokio::select! {
                exchange = receiver.recv() => exchange,
                () = &mut end => None,
                _ = tokio::signal::ctrl_c() => None,
            };
            let Some(exchange) = exchange else { break };
            if !self.wants(&exchange) {
                continue;
            }
            left -= 1;
            summary.count(&exchange);
            self.print(&exchange, out)?;
        }
        self.finish(&summary, out)
    }

    fn wants(&self, exchange: &Exchange) -> bool {
        self.api.is_empty()
            || self.api.iter().any(|api| api.eq_ignore_ascii_case(&exchange.api_name()))
    }

    fn print(&self, exchange: &Exchange, out: &mut (dyn Write + Send)) -> std::io::Result<()> {
        if self.summary {
            return Ok(());
        }
        match self.json {
            true => exchange.print_json(out)?,
            false => exchange.print(out)?,
        }
        out.flush()
    }

    fn finish(&self, summary: &Summary, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if self.json {
            return Ok(());
        }
        if !self.summary && self.output.format == OutputFormat::Table {
            writeln!(out)?;
        }
        self.output.print(out, &summary.listing())?;
        let requests = output::counted(summary.requests(), "request");
        note(format!("{requests} seen"));
        Ok(())
    }
}
