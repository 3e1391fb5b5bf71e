//! The process of a container that replaces a schema registry. It runs no broker: it enables the
//! registry of its cluster, and forwards HTTP requests to the brokers.

use std::time::Duration;

use cli::terminal::print_note;
use client::admin::{Admin, ConfigChange, Resource};
use client::error::Kind;
use client::{Cluster, Error, ErrorCode};
use config::RegistryContainer;
use platform::watch;
use protocol::extension::CallRegistry;
use registry::RegistryPort;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::signals::StopSignals;

const ENABLE: &str = "schema.registry.enable";

/// The time for which the container waits for its cluster. The container engine may then restart
/// it.
const START_MAX: Duration = Duration::from_secs(600);

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The reason why the registry is not ready.
enum NotReady {
    Temporary(String),
    Permanent(String),
}

impl From<Error> for NotReady {
    fn from(error: Error) -> Self {
        if error.code() == Some(ErrorCode::UnsupportedVersion) || error.kind() == Kind::Denied {
            Self::Permanent(error.to_string())
        } else {
            Self::Temporary(error.to_string())
        }
    }
}

/// Serves until the process is told to stop.
pub(super) async fn run(container: RegistryContainer) -> Result<(), String> {
    let mut stop = StopSignals::listen(None).map_err(|error| error.to_string())?;
    // A health check may only connect, or ignore the status. So the ports stay closed until the
    // registry is ready, as Confluent's do.
    tokio::select! {
        prepared = Box::pin(await_registry(&container)) => prepared?,
        _ = stop.recv() => return Ok(()),
    }
    let shutdown = watch::Sender::new(false);
    for address in &container.listeners {
        let names = container.host_names.clone();
        let cluster = container.cluster.clone();
        let port = RegistryPort::of_cluster(address, names, cluster, shutdown.subscribe()).await;
        let port = port.map_err(|error| {
            format!("cannot listen on {address}: {error}. Change SCHEMA_REGISTRY_LISTENERS")
        })?;
        let version = env!("CARGO_PKG_VERSION");
        print_note(format!("sapwood {version} serves the schema registry on {}", port.address()));
    }
    print_note(
        "for tools that wait for Confluent's registry: Server started, listening for requests...",
    );
    stop.recv().await;
    Ok(())
}

/// Prepares the registry, as soon as the cluster runs.
async fn await_registry(container: &RegistryContainer) -> Result<(), String> {
    let admin = Admin::new(Cluster::lazily(container.cluster.clone()));
    let until = Instant::now() + START_MAX;
    let mut reported = String::new();
    loop {
        match prepare(&admin, container.compatibility.as_deref()).await {
            Ok(()) => return Ok(()),
            Err(NotReady::Temporary(reason)) if Instant::now() < until => {
                if reason != reported {
                    warn!(%reason, "waiting for the cluster");
                    reported = reason;
                }
            }
            Err(NotReady::Temporary(reason) | NotReady::Permanent(reason)) => return Err(reason),
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn prepare(admin: &Admin, level: Option<&str>) -> Result<(), NotReady> {
    // Apache Kafka would store the setting too, so this first proves that the brokers have a
    // registry.
    admin.ask_any(&request("GET", "/", None), "reach the schema registry").await?;
    enable(admin).await?;
    let Some(level) = level else { return call(admin, request("GET", "/", None)).await.map(drop) };
    if call(admin, request("GET", "/config", None)).await?["compatibilityLevel"] != level {
        call(admin, request("PUT", "/config", Some(json!({ "compatibility": level })))).await?;
    }
    Ok(())
}

/// Enables the registry on all brokers. A user who may not do that can still use a registry that an
/// operator has enabled.
async fn enable(admin: &Admin) -> Result<(), Error> {
    let change = [(ENABLE.to_owned(), ConfigChange::Set("true".into()))];
    match admin.alter_configs(&Resource::Broker(None), &change, false).await {
        Err(error) if error.kind() == Kind::Denied => {
            warn!(%error, "cannot enable the registry: an operator must set {ENABLE}=true");
            Ok(())
        }
        done => done,
    }
}

fn request(method: &str, target: &str, body: Option<Value>) -> CallRegistry {
    let body = body.map(|body| body.to_string().into()).unwrap_or_default();
    CallRegistry { method: method.into(), target: target.into(), body }
}

/// Returns the body of a successful reply. A broker refuses requests until it has learned that the
/// registry is enabled.
async fn call(admin: &Admin, request: CallRegistry) -> Result<Value, NotReady> {
    let reply = admin.ask_any(&request, "reach the schema registry").await?;
    let body: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    let reason = format!("{} {} has failed: {}", request.method, request.target, body["message"]);
    match reply.status {
        200 => Ok(body),
        403 => Err(NotReady::Permanent(reason)),
        _ => Err(NotReady::Temporary(reason)),
    }
}
