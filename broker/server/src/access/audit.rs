//! The audit log: records the principal, operation, resource and client address of a request, and
//! whether it was allowed.
//!
//! Requests add lines without waiting. A background task writes them. If it cannot keep up, lines
//! are dropped, and the next line reports how many.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::machine::Now;
use jiff::Timestamp;
use parking_lot::Mutex;
use platform::watch;
use protocol::ApiKey;
use serde_json::json;
use tokio::sync::mpsc;

use super::log_limit::LogLimit;
pub use crate::scheduling::ANONYMOUS;
use crate::scheduling::Tenant;

/// The maximum number of lines that wait to be written.
const WAITING_MAX: usize = 10_000;

/// The maximum time that a stopping broker waits for the last lines.
const FINAL_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The operation name for logins.
pub(crate) const LOGIN: &str = "LOGIN";
/// The operation name for a connection that continues as another user.
pub(super) const IMPERSONATE: &str = "IMPERSONATE";
/// The operation name for a form that is sent to the console.
pub(super) const SUBMIT: &str = "SUBMIT";
/// The operations that are logged regardless of `audit.log.allowed`.
const ALWAYS_LOGGED: [&str; 3] = [LOGIN, IMPERSONATE, SUBMIT];

#[derive(Debug)]
pub(crate) struct Audit {
    /// The operations that are logged even if they were allowed.
    allowed: Vec<String>,
    denied: Mutex<LogLimit>,
    dropped: AtomicU64,
    lines: mpsc::Sender<String>,
    waiting: Mutex<Option<mpsc::Receiver<String>>>,
    /// The number of lines that are queued but not written yet.
    unwritten: watch::Sender<usize>,
}

/// The sender of a request.
#[derive(Clone, Debug)]
pub struct Client {
    /// The principal, such as `User:ada`.
    pub(crate) principal: Arc<str>,
    pub(crate) address: IpAddr,
    /// The client id.
    pub(crate) id: String,
    pub(crate) interface: Interface,
    /// The way in which it logs in, for the line of a login.
    pub(crate) login: Option<String>,
}

impl Client {
    /// Describes a client for the audit log.
    pub fn new(principal: Arc<str>, address: IpAddr, id: &str, interface: Interface) -> Self {
        Self { principal, address, id: id.to_owned(), interface, login: None }
    }

    /// Returns the key under which this client's denials are rate-limited.
    pub(super) fn key(&self) -> Tenant {
        Tenant::of(Some(&self.principal), self.address)
    }
}

/// The interface through which a request reached the broker.
#[derive(Clone, Copy, Debug)]
pub enum Interface {
    /// A request of Kafka's protocol.
    Api(ApiKey),
    /// A message between nodes, on the controller listener.
    Raft,
    /// A TLS handshake.
    Tls,
    /// The HTTP port.
    Http,
    /// The ZooKeeper port.
    ZooKeeper,
    /// The source of a link.
    Link,
    /// No request: the broker writes dead letters for the user.
    DeadLetters,
}

impl fmt::Display for Interface {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Api(key) => write!(f, "{key:?}"),
            Self::Raft => f.write_str("Raft"),
            Self::Tls => f.write_str("TLS"),
            Self::Http => f.write_str("HTTP"),
            Self::ZooKeeper => f.write_str("ZooKeeper"),
            Self::Link => f.write_str("Link"),
            Self::DeadLetters => f.write_str("DeadLetters"),
        }
    }
}

/// An operation that a client has performed or has been denied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event<'a> {
    pub(crate) client: &'a Client,
    /// The operation, such as `DELETE`.
    pub(crate) operation: &'a str,
    /// The type of the resource, such as `TOPIC`.
    pub(crate) resource: &'a str,
    /// The name of the resource.
    pub(crate) name: &'a str,
    pub(crate) is_allowed: bool,
}

impl Audit {
    /// Returns the audit log as configured, or `None` if it is disabled.
    pub(crate) fn of(config: &config::Audit) -> Option<Self> {
        if config.audit_log_file.is_empty() && config.audit_log_topic.is_empty() {
            return None;
        }
        let (lines, waiting) = mpsc::channel(WAITING_MAX);
        let per_second = config.audit_log_denied_per_second as usize;
        Some(Self {
            allowed: config.audit_log_allowed.clone(),
            denied: Mutex::new(LogLimit::new(Duration::from_secs(1), per_second)),
            dropped: AtomicU64::new(0),
            lines,
            waiting: Mutex::new(Some(waiting)),
            unwritten: watch::Sender::new(0),
        })
    }

    /// Returns the queue of lines, for the task that writes them.
    pub(crate) fn take_receiver(&self) -> Option<mpsc::Receiver<String>> {
        self.waiting.lock().take()
    }

    /// Records that this many lines have been written.
    pub(crate) fn record_written(&self, lines: usize) {
        self.unwritten.send_modify(|count| *count = count.saturating_sub(lines));
    }

    /// Waits a short time for the remaining lines, when the broker stops.
    pub(crate) async fn finish(&self) {
        let mut unwritten = self.unwritten.subscribe();
        drop(
            tokio::time::timeout(FINAL_FLUSH_TIMEOUT, unwritten.wait_for(|count| *count == 0))
                .await,
        );
    }

    /// Logs an operation if it was denied, or if the configuration asks for it.
    pub(crate) fn record(&self, now: Now, event: Event<'_>) {
        let is_wanted = |one: &String| one == "ALL" || one == event.operation;
        let is_optional = event.is_allowed && !ALWAYS_LOGGED.contains(&event.operation);
        if is_optional && !self.allowed.iter().any(is_wanted) {
            return;
        }
        let is_due = event.is_allowed || self.denied.lock().admit(event.client.key(), now.instant);
        // Take and reset the count of dropped lines, so that two threads cannot both report it.
        let dropped = self.dropped.swap(0, Ordering::Relaxed);
        if is_due && let Ok(slot) = self.lines.try_reserve() {
            // Count the line before sending it, because the writer may decrement the count at once.
            self.unwritten.send_modify(|count| *count += 1);
            slot.send(line(now, event, dropped));
        } else {
            self.dropped.fetch_add(dropped + 1, Ordering::Relaxed);
        }
    }
}

fn line(now: Now, event: Event<'_>, dropped: u64) -> String {
    let time = Timestamp::from_millisecond(now.wall.get()).unwrap_or_default();
    let mut line = json!({
        "ts": time.to_string(),
        "principal": *event.client.principal,
        "address": event.client.address.to_string(),
        "client_id": event.client.id,
        "api": event.client.interface.to_string(),
        "operation": event.operation,
        "resource": event.resource,
        "name": event.name,
        "allowed": event.is_allowed,
    });
    if let Some(login) = &event.client.login {
        line["login"] = login.as_str().into();
    }
    if dropped > 0 {
        line["dropped_before"] = dropped.into();
    }
    line.to_string()
}

#[cfg(test)]
mod tests {
    use config::BrokerConfig;
    use engine::machine::Instant;
    use protocol::ids::TimestampMs;

    use super::*;

    /// Regression test: all clients used to share one limit, so one client could hide the denials
    /// of others by flooding the log.
    #[test]
    fn a_flood_of_denials_does_not_hide_those_of_other_clients() {
        let mut config = BrokerConfig::default().audit;
        (config.audit_log_topic, config.audit_log_denied_per_second) = ("audit".into(), 2);
        let audit = Audit::of(&config).expect("auditing is enabled");
        let mut waiting = audit.take_receiver().expect("the first call returns the queue");
        let now = Now { instant: Instant::default(), wall: TimestampMs(0) };
        let mut flood = |principal: &str, host: u8| {
            let client =
                &Client::new(principal.into(), [10, 0, 0, host].into(), "", Interface::Http);
            let event = Event {
                client,
                operation: "READ",
                resource: "TOPIC",
                name: "t",
                is_allowed: false,
            };
            for _ in 0..100 {
                audit.record(now, event);
            }
            std::iter::from_fn(|| waiting.try_recv().ok()).count()
        };
        assert_eq!((flood("User:eve", 1), flood("User:ada", 1)), (2, 2));
        assert_eq!(flood("User:eve", 2), 0, "a principal has one limit for all its addresses");
        assert_eq!((flood(ANONYMOUS, 1), flood(ANONYMOUS, 2)), (2, 2));
    }

    #[test]
    fn denied_operations_are_rate_limited_and_dropped_lines_are_counted() {
        let mut config = BrokerConfig::default().audit;
        (config.audit_log_topic, config.audit_log_denied_per_second) = ("audit".into(), 2);
        let audit = Audit::of(&config).expect("auditing is enabled");
        let at =
            |seconds| Now { instant: Instant(Duration::from_secs(seconds)), wall: TimestampMs(0) };
        let api = Interface::Api(ApiKey::DeleteTopics);
        let event = Event {
            client: &Client::new("User:ada".into(), [10, 0, 0, 1].into(), "\"\n", api),
            operation: "DELETE",
            resource: "TOPIC",
            name: "logs",
            is_allowed: false,
        };
        for _ in 0..5 {
            audit.record(at(1), event);
        }
        audit.record(at(9), event);
        audit.record(at(9), Event { is_allowed: true, operation: "READ", ..event });
        audit.record(at(9), Event { is_allowed: true, ..event });
        let mut waiting = audit.take_receiver().expect("the first call returns the queue");
        let lines: Vec<String> = std::iter::from_fn(|| waiting.try_recv().ok()).collect();
        let dropped: Vec<bool> = lines.iter().map(|line| line.contains("dropped_before")).collect();
        assert_eq!(dropped, [false, false, true, false], "{lines:?}");
        assert_eq!(
            lines[0],
            r#"{"ts":"1970-01-01T00:00:00Z","principal":"User:ada","address":"10.0.0.1","client_id":"\"\n","api":"DeleteTopics","operation":"DELETE","resource":"TOPIC","name":"logs","allowed":false}"#
        );
    }
}
