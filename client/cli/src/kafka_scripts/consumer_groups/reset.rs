//! `kafka-consumer-groups --reset-offsets`.

use client::admin::CommittedOffset;
use protocol::ErrorCode;
use protocol::ids::TopicPartition;

use super::options::{ALL_TOPICS, DRY_RUN, EXECUTE, EXPORT, FROM_FILE, GROUP, TOPIC};
use super::plan::{self, Plan};
use super::{Invocation, print_error};
use crate::kafka_scripts::{JavaException, Output, Stop, hash_map_order};

impl Invocation<'_> {
    /// Computes new offsets for the groups, commits them with `--execute`, and prints them.
    pub(super) async fn reset(&self, output: &mut Output) -> Result<(), Stop> {
        let groups = self.groups(output).await?;
        let mut plans = Vec::new();
        for group in hash_map_order(groups, String::clone) {
            let plan = self.reset_group(&group, output).await?;
            plans.push((group, plan));
        }
        if self.parsed.has(EXPORT) {
            let single = self.parsed.values(GROUP)?.len() == 1;
            output.line(plan::csv(&plans, single));
        } else {
            plan::print(&plans, output);
        }
        Ok(())
    }

    async fn reset_group(&self, group: &str, output: &mut Output) -> Result<Plan, Stop> {
        self.client
            .reach("describeConsumerGroups(api=FIND_COORDINATOR)", output)
            .await
            .map_err(|exception| exception.in_execution().in_runtime())?;
        let each = self.client.admin.describe_groups(&[group]).await?;
        let state = match each.into_iter().next().map(|(_, described)| described) {
            Some(Ok(described)) => described.state,
            Some(Err(error)) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                return Err(JavaException::wrapped(error).in_runtime().into());
            }
            _ => "Dead".into(),
        };
        if state != "Empty" && state != "Dead" {
            print_error(
                output,
                &format!(
                    "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
                ),
            );
            return Ok(Plan::new());
        }
        let partitions = self.partitions(group).await?;
        self.check(&partitions).await?;
        let plan = self.plan(group, &partitions, output).await?;
        if self.parsed.has(EXECUTE) && !self.parsed.has(DRY_RUN) && !plan.is_empty() {
            let commit = |(partition, offset): (&TopicPartition, &_)| {
                (partition.clone(), CommittedOffset::at(*offset))
            };
            self.client.admin.commit_offsets(group, &plan.iter().map(commit).collect()).await?;
        }
        Ok(plan)
    }

    /// Returns the partitions to reset.
    async fn partitions(&self, group: &str) -> Result<Vec<TopicPartition>, Stop> {
        if self.parsed.has(ALL_TOPICS) {
            return Ok(self.committed(group).await?.into_keys().collect());
        }
        if self.parsed.has(TOPIC) {
            return Ok(self.named_partitions().await?);
        }
        if self.parsed.has(FROM_FILE) {
            Ok(Vec::new())
        } else {
            let message = "One of the reset scopes should be defined: --all-topics, --topic.";
            Err(Stop::Usage(message.into()))
        }
    }

    /// Returns the partitions in arguments like `--topic a --topic b:0,1`.
    pub(super) async fn named_partitions(&self) -> Result<Vec<TopicPartition>, JavaException> {
        let (mut partitions, whole) = self.topic_arguments()?;
        for topic in self.topics(&whole).await? {
            let topic_partition =
                |index| TopicPartition { topic: topic.name.clone(), partition: index };
            partitions
                .extend(topic.partitions.iter().map(|partition| topic_partition(partition.index)));
        }
        Ok(partitions)
    }

    /// Throws an exception if a partition does not exist or has no leader.
    pub(super) async fn check(&self, partitions: &[TopicPartition]) -> Result<(), JavaException> {
        let topics = self.topics_of(partitions).await;
        let topics = topics.map_err(|exception| exception.in_execution().in_runtime())?;
        let describe = |topic_partition: &TopicPartition| {
            let topic = topics.iter().find(|topic| topic.name == topic_partition.topic)?;
            topic.partitions.iter().find(|partition| partition.index == topic_partition.partition)
        };
        let listed = |is_invalid: &dyn Fn(&TopicPartition) -> bool| {
            let names: Vec<String> = partitions
                .iter()
                .filter(|topic_partition| is_invalid(topic_partition))
                .map(ToString::to_string)
                .collect();
            Some(names.join(",")).filter(|names| !names.is_empty())
        };
        if let Some(names) = listed(&|topic_partition| describe(topic_partition).is_none()) {
            let message = format!("The partitions \"{names}\" do not exist");
            return Err(JavaException::kafka("UnknownTopicOrPartitionException", message));
        }
        if let Some(names) = listed(&|topic_partition| {
            describe(topic_partition).is_some_and(|found| found.leader.is_none())
        }) {
            let message = format!("The partitions \"{names}\" have no leader");
            return Err(JavaException::kafka("LeaderNotAvailableException", message));
        }
        Ok(())
    }
}
