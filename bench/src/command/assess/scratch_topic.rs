//! A scratch topic, which exists for one trial.

use std::time::Duration;

use cli::Failure;
use client::admin::{Admin, NewTopic};
use client::{Cluster, Error};
use protocol::ErrorCode;
use protocol::ids::{TopicId, TopicName};

use crate::command::topic::create;

/// The time for which the records remain if the tester is killed before it removes the topic.
const RETENTION: Duration = Duration::from_secs(600);

/// A topic of the tester. Its name contains the random id of a run, so no other topic has that
/// name.
#[derive(Debug)]
pub(super) struct ScratchTopic {
    admin: Admin,
    /// The flags with which a command reaches its cluster.
    flags: String,
    pub(super) name: TopicName,
}

impl ScratchTopic {
    /// Names the topic of a run, but does not create it yet.
    pub(super) fn of_run(cluster: &Cluster, flags: &str, run: u64) -> Self {
        let name = TopicName::new(&format!("sapwood-bench-{run:016x}"));
        Self {
            admin: Admin::new(cluster.clone()),
            flags: flags.to_owned(),
            name: name.expect("the generated name is valid"),
        }
    }

    /// Creates the topic. Its settings keep the cluster's defaults from compacting it, or from
    /// deleting records before they are read.
    pub(super) async fn create(&self, partitions: i32, replicas: i16) -> Result<(), Failure> {
        let topic = NewTopic::new(self.name.as_str())
            .partitions(partitions)
            .replicas(replicas)
            .config("cleanup.policy", "delete")
            .config("retention.bytes", "-1")
            .config("retention.ms", RETENTION.as_millis().to_string());
        create(self.admin.cluster(), &[topic]).await
    }

    /// Deletes the topic if it exists, and erases it from the trash.
    pub(super) async fn remove(&self) -> Result<(), Failure> {
        let cluster = self.admin.cluster();
        // The response to the deletion has the id too, but it is lost if the broker fails.
        let known = cluster.view().topics.get(&self.name).map(|topic| topic.id);
        let deleted = cluster.retrying(|| self.delete()).await;
        let Some(id) = deleted.map_err(|error| self.removal_failure(error.into()))?.or(known)
        else {
            return Ok(());
        };
        match cluster.retrying(|| self.admin.purge_topics([id])).await {
            // Kafka has no trash.
            Err(error) if error.code() != Some(ErrorCode::UnsupportedVersion) => {
                let advice = format!("sapwood topic purge {} {}", self.name, self.flags);
                Err(Failure::from(error).advise(advice))
            }
            _ => Ok(()),
        }
    }

    /// Returns the id of the deleted topic, or `None` if there was none.
    async fn delete(&self) -> Result<Option<TopicId>, Error> {
        let mut each =
            self.admin.delete_and_identify_topics(std::slice::from_ref(&self.name)).await?;
        match each.pop().map(|(_, deleted)| deleted).transpose() {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
            deleted => deleted,
        }
    }

    /// Returns the failure for a topic that could not be removed.
    pub(super) fn removal_failure(&self, cause: Failure) -> Failure {
        let Self { name, flags, .. } = self;
        let minutes = RETENTION.as_secs() / 60;
        cause
            .context(format!(
                "topic \"{name}\" remains, and its records expire in {minutes} minutes"
            ))
            .advise(format!("sapwood topic delete {name} --purge {flags}"))
    }
}
