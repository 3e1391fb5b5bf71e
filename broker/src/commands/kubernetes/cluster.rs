//! The cluster of a Helm release. It is changed only through the commands that an operator would
//! use.

use std::io::Write;
use std::sync::Arc;

use clap::{Args, Parser};
use cli::{BrokerArgs, Commands, Failure};
use client::admin::Admin;
use client::cluster::{ClusterView, TopicSelection};
use protocol::ids::NodeId;

use super::api::{Api, Object};

/// The arguments that select a cluster.
#[derive(Debug, Args)]
pub(super) struct Cluster {
    /// Name of the StatefulSet and of the Lease
    #[arg(long)]
    pub(super) name: String,
    /// Arguments for the connection to the brokers, such as `--timeout 8s`
    #[arg(last = true)]
    connection: Vec<String>,
}

#[derive(Debug, Parser)]
struct Connection {
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Cluster {
    /// Runs `sapwood cluster` with these arguments.
    pub(super) async fn run(
        &self,
        arguments: &str,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        #[derive(Debug, Parser)]
        struct CommandLine {
            #[command(subcommand)]
            command: Commands,
        }
        let line: CommandLine = self.parse(&format!("sapwood cluster {arguments}"))?;
        Box::pin(line.command.run(out)).await
    }

    /// Returns a new client, which has the current certificates.
    pub(super) fn admin(&self) -> Result<Admin, Failure> {
        Ok(Admin::new(self.parse::<Connection>("sapwood")?.brokers.cluster()?))
    }

    /// Returns the live brokers and all topics.
    pub(super) async fn view(&self) -> Result<Arc<ClusterView>, Failure> {
        Ok(self.admin()?.cluster().refresh(TopicSelection::All).await?)
    }

    /// Returns the number of brokers that the StatefulSet asks for.
    pub(super) async fn replicas(&self, api: &Api) -> Result<i64, Failure> {
        let replicas = api.get(Object::StatefulSet(&self.name)).await?["spec"]["replicas"].as_i64();
        replicas.ok_or_else(|| Failure::failed("the StatefulSet has no spec.replicas"))
    }

    fn parse<T: Parser>(&self, line: &str) -> Result<T, Failure> {
        let words = line.split(' ').chain(self.connection.iter().map(String::as_str));
        T::try_parse_from(words).map_err(|error| Failure::other(&format!("run `{line}`"), &error))
    }
}

/// Returns whether a broker has a replica of any partition.
pub(super) fn has_replicas(view: &ClusterView, id: NodeId) -> bool {
    let mut partitions = view.topics.values().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.replicas.contains(&id))
}
