//! `sapwood server probe`: a liveness check for containers, whose image contains no other program
//! that could do it.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use cli::Failure;
use config::{HostPort, RegistryContainer, load};

use super::process::{Process, brokers};

/// The time within which a broker must respond. It is less than the timeout of the container's
/// health check.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Check that the current user's brokers on this machine respond; needs no credentials
///
/// The command finds the broker processes, and reads their addresses from the configuration file,
/// environment and flags that they were started with. The state of the cluster does not affect the
/// result; `sapwood cluster health` checks that. In a container that replaces a schema registry,
/// the command checks that the registry answers.
#[derive(Debug, Args)]
#[command(
    after_help = "Exit codes: 0 they respond, 1 no broker is running or one does not respond."
)]
pub struct Probe {}

impl Probe {
    /// Runs `sapwood server probe`.
    pub fn run(&self) -> ExitCode {
        super::run_with_output(|_| {
            if !cfg!(target_os = "linux") {
                return Err(Failure::failed("this command needs Linux's /proc to find brokers"));
            }
            let mut brokers = brokers().peekable();
            brokers.peek().ok_or_else(|| Failure::failed("no broker is running as this user"))?;
            brokers.try_for_each(|(_, broker)| probe(&broker))
        })
    }
}

fn probe(broker: &Process) -> Result<(), Failure> {
    let unreadable = || Failure::failed("cannot read the configuration of the running broker");
    let sources = broker.sources().ok_or_else(unreadable)?;
    if let Some(container) = RegistryContainer::of(&sources) {
        let address = container.ok().and_then(|registry| registry.listeners.into_iter().next());
        return check(&address.ok_or_else(unreadable)?, Some("/"));
    }
    let loaded = load(&sources);
    let http = &loaded.config().telemetry.http_listener;
    let listeners = &loaded.config().cluster.listeners;
    // Prefer the HTTP port, because it responds even during log recovery.
    let address = http.address.as_ref().or(listeners.first().map(|listener| &listener.bind));
    let address = address.ok_or_else(unreadable)?;
    check(address, (http.address.is_some() && !http.is_secure).then_some("/healthz"))
}

fn check(address: &HostPort, path: Option<&str>) -> Result<(), Failure> {
    check_response(address, path)
        .map_err(|error| Failure::other(&format!("get a response from {address}"), &error))
}

/// Requests `path` from a plain HTTP port. On any other port, closes this side of the connection
/// and waits for the broker to do the same. Connecting alone would prove nothing, because the
/// kernel accepts connections for a process that hangs.
fn check_response(address: &HostPort, path: Option<&str>) -> io::Result<()> {
    let host = if address.host.is_empty() { "127.0.0.1" } else { &address.host };
    let mut stream = TcpStream::connect((host, address.port))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    match path {
        Some(path) => stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?,
        None => stream.shutdown(Shutdown::Write)?,
    }
    let mut response = Vec::new();
    stream.read_to_end(&mut response).map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => io::ErrorKind::TimedOut.into(),
        _ => error,
    })?;
    if let Some(path) = path
        && !response.starts_with(b"HTTP/1.0 200")
    {
        return Err(io::Error::other(format!("{path} did not return 200")));
    }
    Ok(())
}
