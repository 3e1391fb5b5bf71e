//! Health checks for Kubernetes and load balancers. The status is 200 or 503, with a short reason.
//!
//! - `/startupz`: the log directories are open, and the broker has begun to serve clients.
//! - `/readyz`: the broker serves clients, has a working log directory, and all its replicas have
//!   caught up at least once since startup. Wait for this between the steps of a rolling restart.
//! - `/healthz`: the process is alive. It does not report problems that a restart cannot fix, such
//!   as a failed disk or a long recovery. A broker whose metadata log has failed exits on its own.
//!
//! With `?verbose`, the response is JSON with the result of each check.

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use jiff::SignedDuration;
use protocol::ids::TopicPartition;
use serde::Serialize;
use server::Broker;
use storage::log::Lost;

use super::state::Console;
use super::transactions::blocking_transactions;

/// The result of one check.
#[derive(Debug, Serialize)]
struct Check {
    name: &'static str,
    ok: bool,
    /// True if an operator should see the result even though the broker is healthy.
    #[serde(skip)]
    is_notable: bool,
    detail: String,
}

/// The results of all checks, and the overall status.
#[derive(Debug, Serialize)]
struct Health {
    status: &'static str,
    checks: Vec<Check>,
}

impl Check {
    fn new(name: &'static str, ok: bool, detail: impl Into<String>) -> Self {
        Self { name, ok, is_notable: false, detail: detail.into() }
    }
}

impl Health {
    /// Returns the status as readable text, with a line for each check that needs attention.
    fn text(&self) -> String {
        let notable = self.checks.iter().filter(|check| !check.ok || check.is_notable);
        let lines = notable.map(|check| format!("{}: {}\n", check.name, check.detail));
        std::iter::once(format!("{}\n", self.status)).chain(lines).collect()
    }
}

/// Returns the results of the checks as text, or as JSON if the query asks for `verbose`.
fn respond(checks: Vec<Check>, query: Option<&str>) -> Response {
    let (code, status) = if checks.iter().all(|check| check.ok) {
        (StatusCode::OK, "ok")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not ok")
    };
    let health = Health { status, checks };
    let no_store = [(header::CACHE_CONTROL, "no-store")];
    if query.unwrap_or_default().split('&').any(|key| key.starts_with("verbose")) {
        (code, no_store, Json(health)).into_response()
    } else {
        (code, no_store, health.text()).into_response()
    }
}

/// Handles `/startupz`.
pub(crate) async fn started(State(console): State<Console>, RawQuery(query): RawQuery) -> Response {
    respond(vec![opened(&console)], query.as_deref())
}

/// Handles `/readyz`.
pub(crate) async fn ready(State(console): State<Console>, RawQuery(query): RawQuery) -> Response {
    let mut checks = vec![opened(&console), not_stopping(&console)];
    if let Some(broker) = console.broker() {
        let all = [controller, replicas, log_dirs, clock, records, transactions];
        checks.extend(all.map(|check| check(broker)));
    }
    respond(checks, query.as_deref())
}

/// Handles `/healthz`.
pub(crate) async fn live(RawQuery(query): RawQuery) -> Response {
    let process = Check::new("process", true, "it responds");
    respond(vec![process], query.as_deref())
}

fn opened(console: &Console) -> Check {
    let ok = console.broker().is_some();
    let detail = if ok { "serving clients" } else { "opening the log dirs" };
    Check::new("start", ok, detail)
}

fn not_stopping(console: &Console) -> Check {
    let ok = console.state() != super::state::State::Stopping;
    let detail = if ok { "not stopping" } else { "the broker is stopping" };
    Check::new("stop", ok, detail)
}

fn controller(broker: &Broker) -> Check {
    if broker.peers().are_controllers_silent() {
        return Check::new(
            "controller",
            false,
            "no controller responds to this broker's heartbeats",
        );
    }
    let leader = broker.controller().quorum().leader;
    let detail = match leader {
        Some(leader) => format!("node {leader} is the active controller"),
        None => "no controller is active: nothing can be created or changed".to_owned(),
    };
    Check::new("controller", leader.is_some(), detail)
}

fn replicas(broker: &Broker) -> Check {
    let behind = broker.replication().replicas_behind(&broker.image(), broker.node_id());
    let detail = match behind {
        0 => "all replicas have caught up since startup".to_owned(),
        _ => format!("{behind} replicas on this broker have not caught up since startup"),
    };
    Check::new("replicas", behind == 0, detail)
}

/// Passes as long as one log directory works, because its partitions are still served. The detail
/// lists the failed directories.
fn log_dirs(broker: &Broker) -> Check {
    let failed = broker.partitions().dirs().iter().filter(|dir| dir.has_failed());
    let failed: Vec<String> = failed.map(|dir| dir.path().display().to_string()).collect();
    let ok = failed.len() < broker.partitions().dirs().iter().len();
    let detail = if failed.is_empty() {
        "no log dir has failed".to_owned()
    } else {
        format!("failed and offline until a restart: {}", failed.join(", "))
    };
    Check { is_notable: !failed.is_empty(), ..Check::new("log-dirs", ok, detail) }
}

/// Always passes: a wrong clock only pauses time-based expiry; clients are still served.
fn clock(broker: &Broker) -> Check {
    let skew = broker.clock_check().wrong_by(broker.platform().clock.now());
    let detail = match skew {
        None => "no other node disagrees".to_owned(),
        Some(skew) => format!(
            "it differs by {:#} from the clocks of the other nodes: time-based expiry is paused",
            SignedDuration::from_secs(skew.ahead_ms() / 1000).abs()
        ),
    };
    Check { is_notable: skew.is_some(), ..Check::new("clock", true, detail) }
}

/// Always passes, but reports hanging transactions, because consumers that wait for one do not get
/// an error.
fn transactions(broker: &Broker) -> Check {
    let late: Vec<_> =
        blocking_transactions(broker).into_iter().filter(|one| one.is_late(broker)).collect();
    let Some(first) = late.first() else {
        return Check::new("transactions", true, "no transaction is hanging");
    };
    let others = match late.len() - 1 {
        0 => String::new(),
        others => format!(" and in {others} more partitions"),
    };
    let detail = format!(
        "hanging transaction in {} from offset {}{others}: see `sapwood txn find-hanging`",
        shown(broker, &first.partition),
        first.offset
    );
    Check { is_notable: true, ..Check::new("transactions", true, detail) }
}

/// Always passes, but reports records that were missing at startup. Waiting cannot restore them,
/// and the remaining records are served.
fn records(broker: &Broker) -> Check {
    let lost = broker.partitions().lost_records();
    let Some((partition, Lost { from, up_to })) = lost.first() else {
        return Check::new("records", true, "no records are missing");
    };
    let partition = shown(broker, partition);
    let others = match lost.len() - 1 {
        0 => String::new(),
        others => format!(", and others in {others} more partitions"),
    };
    let detail = format!(
        "offsets {from} to {up_to} of {partition} were on disk and are missing{others}: see the broker's log"
    );
    Check { is_notable: true, ..Check::new("records", true, detail) }
}

/// Returns the name of a partition, unless ACLs may hide it. Health checks require no login.
fn shown(broker: &Broker, partition: &TopicPartition) -> String {
    match broker.authorizer() {
        Some(_) => "one partition".to_owned(),
        None => partition.to_string(),
    }
}
