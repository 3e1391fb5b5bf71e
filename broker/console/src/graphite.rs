//! Pushes metrics to Graphite at an interval, in Carbon's plaintext protocol.
//!
//! It sends the samples of `/metrics` under their native names:
//! `sapwood_group_lag{group="a",topic="b"} 7` becomes
//! `PREFIX.sapwood_group_lag.group.a.topic.b 7 TIME`. An unreachable Carbon does not affect the
//! broker: each batch of samples is built when it is due, and dropped if it cannot be written in
//! time. The next batch reconnects.

use std::io;
use std::time::Duration;

use config::HostPort;
use http_server::spawn_until_stopped;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{MissedTickBehavior, interval, timeout};
use tracing::{info, warn};

use super::metrics;
use super::state::Console;

/// The time limit for connecting, and for writing one batch of samples.
const IO_TIMEOUT: Duration = Duration::from_secs(5);

/// The address to push to, the interval, and the prefix of all names.
#[derive(Clone, Debug)]
pub struct Graphite {
    /// The address of the server.
    pub address: HostPort,
    /// The prefix of all metric names.
    pub prefix: String,
    /// The interval between two reports.
    pub every: Duration,
}

impl Graphite {
    /// Pushes metrics until the broker has stopped.
    pub fn start(self, console: Console) {
        spawn_until_stopped(console.stopping.clone(), async move {
            platform::restart_after_panics("the reports to Graphite", || self.run(&console)).await;
        });
    }

    async fn run(&self, console: &Console) {
        let mut ticks = interval(self.every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut connection = Connection::default();
        loop {
            ticks.tick().await;
            let Ok(page) = metrics::text(console, &[]).await else { continue };
            let Some(broker) = console.broker() else { continue };
            let seconds = broker.platform().clock.wall().0 / 1000;
            connection.send(&self.address, lines(&page, &self.prefix, seconds).as_bytes()).await;
        }
    }
}

/// The connection to Carbon. `is_down` is true if the last batch failed.
#[derive(Debug, Default)]
struct Connection {
    stream: Option<TcpStream>,
    is_down: bool,
}

impl Connection {
    /// Sends one batch of samples. Logs the first failure and the recovery, but not every failure.
    async fn send(&mut self, address: &HostPort, samples: &[u8]) {
        match self.try_send(address, samples).await {
            Ok(()) if self.is_down => {
                info!(%address, "resumed sending metrics to Graphite");
                self.is_down = false;
            }
            Ok(()) => {}
            Err(error) => {
                self.stream = None;
                if !self.is_down {
                    warn!(%address, %error, "cannot send metrics to Graphite; retrying at every interval");
                }
                self.is_down = true;
            }
        }
    }

    async fn try_send(&mut self, address: &HostPort, samples: &[u8]) -> io::Result<()> {
        let stream = match self.stream.take().filter(is_open) {
            Some(stream) => stream,
            None => {
                timeout(IO_TIMEOUT, TcpStream::connect((&*address.host, address.port))).await??
            }
        };
        timeout(IO_TIMEOUT, self.stream.insert(stream).write_all(samples)).await?
    }
}

/// Returns whether the connection is open. Carbon never responds, so a read on an open connection
/// would block.
fn is_open(stream: &TcpStream) -> bool {
    let would_block = |error: io::Error| error.kind() == io::ErrorKind::WouldBlock;
    stream.try_read(&mut [0]).is_err_and(would_block)
}

/// Converts the samples of a page to Carbon's format.
fn lines(page: &str, prefix: &str, seconds: i64) -> String {
    let samples = page.lines().filter(|line| !line.starts_with('#'));
    let mut text = String::new();
    for (series, value) in samples.filter_map(|line| line.rsplit_once(' ')) {
        // Graphite only stores finite numbers.
        if !value.parse::<f64>().is_ok_and(f64::is_finite) {
            continue;
        }
        if !prefix.is_empty() {
            text.push_str(prefix);
            text.push('.');
        }
        push_path(series, &mut text);
        text.push_str(&format!(" {value} {seconds}\n"));
    }
    text
}

/// Appends `name{label="value"}` as `name.label.value`. Characters that would split a value become
/// `_`.
fn push_path(series: &str, path: &mut String) {
    let (name, labels) = series.split_once('{').unwrap_or((series, ""));
    path.push_str(name);
    let mut in_value = false;
    let mut chars = labels.chars();
    let mut is_first = true;
    while let Some(character) = chars.next() {
        match character {
            '"' => in_value = !in_value,
            '\\' if in_value => {
                chars.next();
                path.push('_');
            }
            '=' if !in_value => path.push('.'),
            ',' | '}' if !in_value => is_first = true,
            _ => {
                if is_first {
                    path.push('.');
                    is_first = false;
                }
                path.push(if is_plain(character) { character } else { '_' });
            }
        }
    }
}

fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '-' | '+')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_become_paths_without_special_characters() {
        let page = "# HELP a b.\n# TYPE a gauge\na 1\n\
                    b{topic=\"x.y\",partition=\"0\"} 2.5\n\
                    c_bucket{path=\"/a b\\\"\\\\\",le=\"+Inf\"} 3\nd NaN\n";
        assert_eq!(
            lines(page, "p.q", 7),
            "p.q.a 1 7\n\
             p.q.b.topic.x_y.partition.0 2.5 7\n\
             p.q.c_bucket.path._a_b__.le.+Inf 3 7\n"
        );
        assert_eq!(lines("a 1\n", "", 7), "a 1 7\n");
    }
}
