//! The topic of a run, which is created if necessary.

use clap::Args;
use cli::{Failure, complete, setting};
use client::admin::{Admin, NewTopic};
use client::cluster::TopicSelection;
use client::error::Kind;
use client::{Cluster, Error};
use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::args::ADVANCED;

/// The topic, and the settings to use if it has to be created.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Topic")]
pub(super) struct TopicArgs {
    /// The topic
    #[arg(short, long, value_name = "TOPIC", add = complete::topics())]
    topic: String,
    /// Number of partitions if the topic is created [default: one for each broker, or the cluster's
    /// num.partitions if it has one broker]
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Replication factor if the topic is created [default: the cluster's
    /// default.replication.factor]
    #[arg(long, visible_alias = "replication-factor", value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Topic configuration if the topic is created; may be given more than once
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = setting)]
    #[arg(help_heading = ADVANCED)]
    configs: Vec<(String, String)>,
    /// Do not create the topic
    #[arg(long, help_heading = ADVANCED)]
    no_create: bool,
}

impl TopicArgs {
    /// Returns the topic, and creates it if necessary.
    pub(super) async fn ensure(&self, cluster: &Cluster) -> Result<TopicName, Failure> {
        let name = parse_name(&self.topic)?;
        let view = cluster.retrying(|| cluster.refresh(TopicSelection::one(&name))).await?;
        if view.topics.contains_key(&name) {
            return Ok(name);
        }
        if self.no_create {
            let missing = format!("topic \"{name}\" does not exist");
            return Err(Failure::missing(missing).advise("omit --no-create to create it"));
        }
        let topic = NewTopic {
            partitions: self
                .partitions
                .or(i32::try_from(view.brokers.len()).ok().filter(|brokers| *brokers > 1)),
            replicas: self.replicas,
            configs: self.configs.clone(),
            ..NewTopic::new(name.as_str())
        };
        create(cluster, &[topic]).await?;
        Ok(name)
    }
}

/// Returns the name of a topic, and fails if the topic does not exist.
pub(super) async fn require(cluster: &Cluster, topic: &str) -> Result<TopicName, Failure> {
    let name = parse_name(topic)?;
    // Only a lost broker is worth another attempt. A missing topic fails at once.
    let attempt = || async {
        match cluster.require(std::slice::from_ref(&name)).await {
            Err(error) if error.kind() == Kind::Unreachable => Err(error),
            answered => Ok(answered),
        }
    };
    cluster.retrying(attempt).await??;
    Ok(name)
}

fn parse_name(text: &str) -> Result<TopicName, Failure> {
    TopicName::new(text).map_err(|error| Failure::usage(format!("{text:?}: {error}")))
}

/// Creates topics, and waits until they appear in the metadata, since Kafka's brokers learn of them
/// with a short delay. Topics that already exist are accepted.
pub(super) async fn create(cluster: &Cluster, topics: &[NewTopic]) -> Result<(), Failure> {
    let admin = Admin::new(cluster.clone());
    cluster.retrying(|| create_missing(&admin, topics)).await?;
    let names: Vec<TopicName> =
        topics.iter().filter_map(|topic| TopicName::new(&topic.name).ok()).collect();
    cluster.retrying(|| cluster.require(&names)).await?;
    Ok(())
}

async fn create_missing(admin: &Admin, topics: &[NewTopic]) -> Result<(), Error> {
    for (_, created) in admin.create_topics(topics, false).await? {
        match created {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
