//! `sapwood kubernetes guard`: decides whether an eviction or the StatefulSet controller may stop a
//! broker's pod.
//!
//! A broker stays in the ISR for a moment after its stop was allowed, so a second broker could pass
//! the same check. Each permission is therefore recorded in a Lease, which all guards share, and
//! blocks the other brokers until the cluster has noticed the stop.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli::{Exit, Failure};
use jiff::{SignedDuration, Timestamp};
use protocol::ids::NodeId;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::api::{Api, Object};
use super::cluster::{Cluster, has_replicas};
use super::{node_id, webhook};

/// The time limit for a decision. It is below the webhook's timeout, so that the caller learns the
/// reason.
const DECISION_TIMEOUT: Duration = Duration::from_secs(20);
/// The time within which a pod that was allowed to stop has left the ISR, unless the caller has not
/// stopped it after all.
const LEASE_DURATION: SignedDuration = SignedDuration::from_secs(45);
/// The one check of `--can-stop` that may fail. The others also apply to a broker that is down,
/// whose controller may still vote.
const IS_RUNNING: &str = "the broker is running";

/// The arguments of `sapwood kubernetes guard`.
#[derive(Debug, Args)]
pub struct Guard {
    /// Port to listen on
    #[arg(long)]
    port: u16,
    /// Directory with tls.crt, tls.key, and a file `token` with the secret path of the webhook
    #[arg(long, value_name = "DIR")]
    tls: PathBuf,
    #[command(flatten)]
    cluster: Cluster,
}

impl Guard {
    pub(super) async fn run(self) -> Result<(), Failure> {
        Api::of_this_pod()?;
        webhook::serve(self.port, &self.tls, async |request| self.review(request).await).await
    }

    async fn review(&self, request: &Value) -> Result<(), String> {
        let id = node_id(request["name"].as_str().unwrap_or_default());
        let id = id.map_err(|failure| one_line(&failure))?;
        let timed_out = |_| Err(unsafe_stop(id, "the cluster does not respond"));
        let decision = timeout(DECISION_TIMEOUT, Box::pin(self.decide(id, request))).await;
        let decision = decision.unwrap_or_else(timed_out).map_err(|failure| one_line(&failure));
        match &decision {
            Ok(()) => eprintln!("broker {id} may stop"),
            Err(reason) => eprintln!("{reason}"),
        }
        decision
    }

    async fn decide(&self, id: NodeId, request: &Value) -> Result<(), Failure> {
        let api = Api::of_this_pod()?;
        let name = format!("{}-{id}", self.cluster.name);
        let pod = api.find(Object::Pod(&name)).await?;
        if pod.is_null() || pod["metadata"]["deletionTimestamp"].is_string() {
            return Ok(());
        }
        let is_surplus = i64::from(id.get()) >= self.cluster.replicas(&api).await?;
        if is_surplus && has_replicas(&*self.cluster.view().await?, id) {
            return Err(unsafe_stop(id, "it would be removed while it has partitions")
                .advise("set `replicas` with `helm upgrade`, which drains it"));
        }
        // This pod serves no clients, and replacing it may be the only way to repair the cluster.
        if !has_started(&pod) {
            return Ok(());
        }
        // Read the Lease before the cluster, so that the patch fails if another broker was allowed
        // to stop in the meantime.
        let lease = api.get(Object::Lease(&self.cluster.name)).await?;
        if let Some(other) = stopping_pod(&api, &lease).await?.filter(|other| *other != name) {
            return Err(unsafe_stop(id, &format!("pod {other} has just been allowed to stop")));
        }
        self.can_stop(id).await?;
        if request["dryRun"] == true {
            return Ok(());
        }
        let holder = format!("{name}/{}", pod["metadata"]["uid"].as_str().unwrap_or_default());
        let patch = json!({
            "metadata": {"resourceVersion": lease["metadata"]["resourceVersion"]},
            "spec": {"holderIdentity": holder, "renewTime": format!("{:.6}", Timestamp::now())},
        });
        let recorded = api.patch(Object::Lease(&self.cluster.name), &patch).await;
        recorded.map_err(|failure| failure.advise("repeat it; another broker may be stopping"))
    }

    async fn can_stop(&self, id: NodeId) -> Result<(), Failure> {
        let mut output = Vec::new();
        match self.cluster.run(&format!("health --can-stop {id} -o json"), &mut output).await {
            Err(failure) if failure.exit() == Exit::Unhealthy => {
                let checks: Vec<Value> = serde_json::from_slice(&output).unwrap_or_default();
                let failed = checks.iter().filter(|check| check["ok"] == false);
                let failed = failed.filter(|check| check["check"] != IS_RUNNING).map(|check| {
                    let detail = check["detail"].as_str().unwrap_or_default();
                    format!("the check {} failed: {detail}", check["check"])
                });
                let failed: Vec<String> = failed.collect();
                if checks.is_empty() {
                    Err(failure)
                } else if failed.is_empty() {
                    Ok(())
                } else {
                    Err(unsafe_stop(id, &failed.join("; ")))
                }
            }
            other => other,
        }
    }
}

/// Returns whether the broker's container has passed its startup probe.
fn has_started(pod: &Value) -> bool {
    let mut containers = pod["status"]["containerStatuses"].as_array().into_iter().flatten();
    containers.any(|container| container["name"] == "broker" && container["started"] == true)
}

/// Returns the name of the pod that was recently allowed to stop, if that pod still exists.
async fn stopping_pod(api: &Api, lease: &Value) -> Result<Option<String>, Failure> {
    let holder = lease["spec"]["holderIdentity"].as_str().and_then(|both| both.split_once('/'));
    let since = lease["spec"]["renewTime"].as_str().and_then(|time| time.parse().ok());
    match holder.zip(since) {
        Some(((name, uid), since)) if Timestamp::now().duration_since(since) < LEASE_DURATION => {
            let exists = api.find(Object::Pod(name)).await?["metadata"]["uid"] == uid;
            Ok(exists.then(|| name.to_owned()))
        }
        _ => Ok(None),
    }
}

fn unsafe_stop(id: NodeId, reason: &str) -> Failure {
    Failure::failed(format!("broker {id} cannot be stopped safely")).because(reason)
}

/// Formats a failure for an event, of which `kubectl` shows only the first line.
fn one_line(failure: &Failure) -> String {
    failure.to_string().trim_start_matches("error: ").replace("\n  why:", ":").replace("\n ", ";")
}
