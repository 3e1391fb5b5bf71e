//! `kafka-consumer-groups --delete` and `--delete-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use client::error::Error;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicPartition};

use super::options::GROUP;
use super::{GroupKind, Invocation, MISSING, print_error};
use crate::kafka_scripts::table::columns;
use crate::kafka_scripts::{JavaException, Output, Stop, hash_map_order};

/// The outcome for each partition's offset.
type Outcomes = BTreeMap<(String, i32), Option<JavaException>>;

impl Invocation<'_> {
    /// Deletes groups.
    pub(super) async fn delete(&self, output: &mut Output) -> Result<(), Stop> {
        let groups = self.groups(output).await?;
        self.client.reach("deleteConsumerGroups(api=FIND_COORDINATOR)", output).await?;
        self.delete_groups(groups, Vec::new(), output).await.map(drop)
    }

    /// Splits the selected groups into the empty ones of the tool's kind, and the others with their
    /// exceptions.
    pub(super) async fn deletable(
        &self,
        output: &mut Output,
    ) -> Result<(Vec<String>, Vec<(String, JavaException)>), Stop> {
        let listed = self.consumer_groups(output).await?;
        let mut empty = Vec::new();
        let mut failed = Vec::new();
        let label = if self.group_kind == GroupKind::Share { "Share" } else { "Streams" };
        for group in BTreeSet::from_iter(self.groups(output).await?) {
            let exception = match listed.iter().find(|known| known.group == group) {
                Some(known) if known.state.as_deref() == Some("Empty") => {
                    empty.push(group);
                    continue;
                }
                Some(_) => JavaException::kafka(
                    "GroupNotEmptyException",
                    format!("{label} group '{group}' is not EMPTY."),
                ),
                None if self.group_kind == GroupKind::Share => JavaException::kafka(
                    "GroupIdNotFoundException",
                    format!("Group '{group}' is not a share group."),
                ),
                None => JavaException::illegal_argument(format!(
                    "Group '{group}' does not exist or is not a streams group."
                )),
            };
            failed.push((group, exception));
        }
        Ok((empty, failed))
    }

    /// Deletes groups, and reports them together with those that have already failed. Returns the
    /// deleted ones.
    pub(super) async fn delete_groups(
        &self,
        groups: Vec<String>,
        mut failed: Vec<(String, JavaException)>,
        output: &mut Output,
    ) -> Result<Vec<String>, Stop> {
        let names: Vec<&str> = groups.iter().map(String::as_str).collect();
        let group_kind = self.group_kind.name();
        let mut done = Vec::new();
        for (group, deleted) in self.client.admin.delete_groups(&names).await? {
            match deleted {
                Ok(()) => done.push(group),
                Err(error) => failed.push((group, JavaException::from(error))),
            }
        }
        let done = hash_map_order(done, String::clone);
        let is_streams = self.group_kind == GroupKind::Streams;
        let names = if done.is_empty() && !is_streams {
            String::new()
        } else {
            format!("'{}'", done.join("', '"))
        };
        if failed.is_empty() {
            output.line(format!(
                "Deletion of requested {group_kind} groups ({names}) was successful."
            ));
            return Ok(done);
        }
        print_error(output, &format!("Deletion of some {group_kind} groups failed:"));
        for (group, exception) in hash_map_order(failed, |(group, _)| group.clone()) {
            output.line(format!("* Group '{group}' could not be deleted due to: {exception}"));
        }
        if !done.is_empty() {
            output.line(format!(
                "\nThese {group_kind} groups were deleted successfully: {names}{}",
                if is_streams { "." } else { "" }
            ));
        }
        Ok(done)
    }

    /// Deletes a group's committed offsets for topics or partitions.
    pub(super) async fn delete_offsets(&self, output: &mut Output) -> Result<(), Stop> {
        let group = self.parsed.value(GROUP)?.unwrap_or_default();
        self.client.reach("describeTopics", output).await?;
        let mut outcomes = Outcomes::new();
        let partitions = if self.parsed.has(super::streams::ALL_INPUT_TOPICS) {
            self.input_partitions(&group, output).await?
        } else {
            self.offsets_to_delete(&mut outcomes).await?
        };
        let refusal = match self.client.admin.delete_offsets(&group, &partitions).await {
            Ok(each) => {
                let refusal = each.iter().find_map(|(_, deleted)| deleted.as_ref().err()).cloned();
                outcomes.extend(
                    each.into_iter().map(|(partition, deleted)| outcome(&partition, deleted)),
                );
                refusal
            }
            Err(error) => {
                let refused = |partition| outcome(partition, Err(error.clone()));
                outcomes.extend(partitions.iter().map(refused));
                Some(error)
            }
        };
        summary(&group, refusal.as_ref(), output);
        table(&outcomes, output);
        Ok(())
    }

    /// Returns the given partitions, and all partitions of the given topics. Unknown topics are
    /// added to `outcomes`.
    async fn offsets_to_delete(
        &self,
        outcomes: &mut Outcomes,
    ) -> Result<Vec<TopicPartition>, Stop> {
        let (mut partitions, topics) = self.topic_arguments()?;
        for (name, topic) in self.client.admin.describe_topics(&topics, 2000).await? {
            match topic {
                Ok(topic) => {
                    let topic_partition =
                        |index| TopicPartition { topic: name.clone(), partition: index };
                    partitions
                        .extend(topic.partitions.iter().map(|found| topic_partition(found.index)));
                }
                Err(error) => {
                    let missing = TopicPartition { topic: name, partition: PartitionIndex(-1) };
                    outcomes.extend([outcome(&missing, Err(error))]);
                }
            }
        }
        partitions.sort();
        partitions.dedup();
        Ok(partitions)
    }
}

fn outcome(
    topic_partition: &TopicPartition,
    deleted: Result<(), Error>,
) -> ((String, i32), Option<JavaException>) {
    (
        (topic_partition.topic.to_string(), topic_partition.partition.get()),
        deleted.err().map(JavaException::from),
    )
}

fn summary(group: &str, refusal: Option<&Error>, output: &mut Output) {
    use ErrorCode as E;
    let Some(error) = refusal else {
        output.line(format!("Request succeeded for deleting offsets from group {group}."));
        return;
    };
    let code = error.code().unwrap_or(E::UnknownServerError);
    let message = match code {
        E::InvalidGroupId | E::GroupIdNotFound | E::GroupAuthorizationFailed | E::NonEmptyGroup => {
            JavaException::of_code(code, None).message().to_owned()
        }
        E::GroupSubscribedToTopic | E::TopicAuthorizationFailed | E::UnknownTopicOrPartition => {
            "Encountered some partition-level error, see the follow-up details.".into()
        }
        _ => format!("Encountered some unknown error: {}", code.name()),
    };
    print_error(output, &message);
}

fn table(outcomes: &Outcomes, output: &mut Output) {
    let widest = outcomes.keys().map(|(topic, _)| topic.len()).max().unwrap_or(0).max(15);
    let widths = [widest, 10, 15];
    output.text(format!("\n{}", columns(&["TOPIC", "PARTITION", "STATUS"], &widths)));
    let mut rows: Vec<_> = outcomes.iter().collect();
    rows.sort_by_key(|((topic, partition), _)| format!("{topic}{partition}"));
    for ((topic, partition), exception) in rows {
        let partition = if *partition < 0 { MISSING.into() } else { partition.to_string() };
        let status = match exception {
            Some(exception) => format!("Error: {exception}"),
            None => "Successful".into(),
        };
        output.text(format!("\n{}", columns(&[topic.clone(), partition, status], &widths)));
    }
    output.line("");
}
