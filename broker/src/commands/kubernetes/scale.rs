//! `sapwood kubernetes pre-upgrade` and `post-upgrade`: the hooks that move partitions when the
//! number of brokers changes.
//!
//! Both derive their work from the state of the cluster, so the next upgrade completes the work of
//! an interrupted one.

use std::io;

use clap::Args;
use cli::{Exit, Failure};
use protocol::ids::NodeId;
use serde_json::{Value, json};

use super::POLL_INTERVAL;
use super::api::{Api, Object};
use super::cluster::{Cluster, has_replicas};

/// The annotation of the StatefulSet with the values that all nodes must agree on, and that a
/// rolling update therefore cannot change.
const FIXED: &str = "sapwood/fixed-values";
/// The annotation of the Lease with the number of brokers at the end of the last upgrade.
const BROKERS: &str = "sapwood/brokers";

/// The arguments of `pre-upgrade`.
#[derive(Debug, Args)]
pub struct PreUpgrade {
    /// Number of brokers after the upgrade
    #[arg(long, value_name = "N")]
    replicas: u16,
    /// Values that must be the same as in the running release
    #[arg(long, value_name = "TEXT")]
    fixed_values: String,
    #[command(flatten)]
    cluster: Cluster,
}

/// The arguments of `post-upgrade`.
#[derive(Debug, Args)]
pub struct PostUpgrade {
    /// Number of brokers after the upgrade
    #[arg(long, value_name = "N")]
    replicas: u16,
    /// Move partitions to new brokers
    #[arg(long)]
    balance: bool,
    /// Arguments of a `sapwood cluster` command to run at the end
    #[arg(long, value_name = "ARGUMENTS")]
    then: Option<String>,
    #[command(flatten)]
    cluster: Cluster,
}

impl PreUpgrade {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let set = Api::of_this_pod()?.find(Object::StatefulSet(&self.cluster.name)).await?;
        let running = set["metadata"]["annotations"][FIXED].as_str();
        if let Some(running) = running.filter(|running| *running != self.fixed_values) {
            return Err(Failure::usage(format!("cannot upgrade to {}", self.fixed_values))
                .because(format!("the cluster was installed with {running}"))
                .advise("keep these values, or install a new cluster"));
        }
        // Any other upgrade must work while the cluster is down, because it may be the repair.
        if has_surplus(&set, self.replicas) {
            drain_surplus(&self.cluster, self.replicas).await?;
        }
        Ok(())
    }
}

impl PostUpgrade {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let api = Api::of_this_pod()?;
        let cluster = &self.cluster;
        // The guard keeps a pod until it is empty, and the other hook may have been disabled.
        if has_surplus(&api.get(Object::StatefulSet(&cluster.name)).await?, self.replicas) {
            drain_surplus(cluster, self.replicas).await?;
        }
        self.wait_for_pods(&api).await?;
        for id in drain_surplus(cluster, self.replicas).await? {
            while cluster.view().await?.brokers.contains_key(&id) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            cluster.run(&format!("forget {id} --yes"), &mut io::stdout()).await?;
        }
        let lease = api.get(Object::Lease(&cluster.name)).await?;
        let before = lease["metadata"]["annotations"][BROKERS].as_str();
        let before = before.and_then(|count| count.parse::<u16>().ok());
        if self.balance && before.is_some_and(|before| before < self.replicas) {
            cluster.run("balance --yes --wait", &mut io::stdout()).await?;
        }
        let patch = json!({"metadata": {"annotations": {BROKERS: self.replicas.to_string()}}});
        api.patch(Object::Lease(&cluster.name), &patch).await?;
        match &self.then {
            Some(arguments) => cluster.run(arguments, &mut io::stdout()).await,
            None => Ok(()),
        }
    }

    /// Waits until exactly the wanted pods exist, and all of them are up to date and ready.
    async fn wait_for_pods(&self, api: &Api) -> Result<(), Failure> {
        let mut reported = String::new();
        loop {
            let set = api.get(Object::StatefulSet(&self.cluster.name)).await?;
            if set["spec"]["replicas"] != self.replicas {
                return Err(Failure::failed("the StatefulSet has been scaled since this upgrade"));
            }
            let counts = ["replicas", "updatedReplicas", "readyReplicas"]
                .map(|count| set["status"][count].as_u64().unwrap_or(0));
            let is_current = set["status"]["observedGeneration"] == set["metadata"]["generation"];
            if is_current && counts == [u64::from(self.replicas); 3] {
                return Ok(());
            }
            let [pods, updated, ready] = counts;
            let wanted = self.replicas;
            let mut lines = vec![format!(
                "waiting for {wanted} pods: {pods} exist, {updated} updated, {ready} ready"
            )];
            for index in (0..wanted).filter(|_| is_current) {
                let pod = api.find(Object::Pod(&format!("{}-{index}", self.cluster.name))).await?;
                lines.extend(blocker(&pod, &set["status"]["updateRevision"])?);
            }
            let report = lines.join("\n  ");
            if report != reported {
                println!("{report}");
                reported = report;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Returns the reason why a pod cannot run, if Kubernetes gives one. Fails if its broker has
/// refused the configuration of this revision.
fn blocker(pod: &Value, revision: &Value) -> Result<Option<String>, Failure> {
    let list = |name: &str| pod["status"][name].as_array().into_iter().flatten();
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    let explain = |state: &Value| {
        let reason = state["reason"].as_str()?;
        let message = state["message"].as_str()?;
        Some(format!("pod {name}: {reason}: {}", message.trim()))
    };
    let mut containers = list("initContainerStatuses").chain(list("containerStatuses"));
    let Some(container) = containers.find(|container| container["ready"] == false) else {
        return Ok(list("conditions").find(|one| one["type"] == "PodScheduled").and_then(explain));
    };
    let state = &container["state"];
    let ended = match state.get("waiting") {
        Some(_) => &container["lastState"]["terminated"],
        None => &state["terminated"],
    };
    let is_updated = pod["metadata"]["labels"]["controller-revision-hash"] == *revision;
    if is_updated && ended["exitCode"] == Exit::Usage as u8 {
        let output = ended["message"].as_str().unwrap_or_default();
        return Err(Failure::usage(format!("pod {name} cannot start with these values"))
            .because(output.trim().trim_start_matches("error: "))
            .advise("correct the values and repeat the upgrade, or run `helm rollback`"));
    }
    Ok(explain(ended).or_else(|| explain(&state["waiting"])))
}

/// Returns whether a StatefulSet wants more than this many pods, or still has more.
fn has_surplus(set: &Value, replicas: u16) -> bool {
    ["spec", "status"].iter().any(|part| set[part]["replicas"].as_u64() > Some(replicas.into()))
}

/// Moves all partitions to the first `replicas` brokers, and returns the other brokers.
async fn drain_surplus(cluster: &Cluster, replicas: u16) -> Result<Vec<NodeId>, Failure> {
    let registered = cluster.admin()?.describe_cluster().await?.brokers;
    let surplus: Vec<NodeId> = registered
        .iter()
        .map(|broker| broker.id)
        .filter(|id| id.get() >= replicas.into())
        .collect();
    let view = cluster.view().await?;
    if surplus.iter().any(|id| has_replicas(&view, *id)) {
        let ids = surplus.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" ");
        cluster.run(&format!("drain {ids} --yes --wait"), &mut io::stdout()).await?;
    }
    Ok(surplus)
}
