//! `kafka-streams-groups`: lists, describes and deletes streams groups, resets their offsets, and
//! deletes their internal topics.

mod describe;
mod internal_topics;
mod options;

use std::collections::BTreeSet;

use client::admin::CommittedOffset;
use protocol::ids::TopicPartition;

use super::options::{
    DELETE, DESCRIBE, EXECUTE, EXPORT, FROM_FILE, GROUP, LIST, RESET_OFFSETS, refuse,
};
use super::plan::{self, Plan};
use super::{GroupKind, Invocation, connect, print_error, report_result};
use crate::kafka_scripts::table::columns;
use crate::kafka_scripts::{JavaException, Output, Script, Stop, hash_map_order, start};
use options::PARSER;
pub(super) use options::{ALL_INPUT_TOPICS, INPUT_TOPIC};

/// `kafka-streams-groups.sh`.
pub(in crate::kafka_scripts) const SCRIPT: Script = Script {
    name: "kafka-streams-groups",
    classes: &["org.apache.kafka.tools.streams.StreamsGroupCommand"],
    run: |args| {
        start(async move |output| {
            report_result(run_action(&args, output).await, GroupKind::Streams, &PARSER, output)
        })
    },
};

async fn run_action(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = &options::parse(args)?;
    let invocation =
        Invocation { parsed, client: &connect(parsed)?, group_kind: GroupKind::Streams };
    if parsed.has(LIST) {
        invocation
            .list_in_states(
                &["Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"],
                output,
            )
            .await
    } else if parsed.has(DESCRIBE) {
        describe::print(&invocation, output).await
    } else if parsed.has(DELETE) {
        internal_topics::delete_with_groups(&invocation, output).await
    } else if parsed.has(RESET_OFFSETS) {
        reset(&invocation, output).await
    } else {
        invocation.delete_offsets(output).await
    }
}

async fn reset(invocation: &Invocation<'_>, output: &mut Output) -> Result<(), Stop> {
    let mut plans = Vec::new();
    for group in hash_map_order(invocation.groups(output).await?, String::clone) {
        let plan = reset_group(invocation, &group, output).await?;
        plans.push((group, plan));
    }
    if invocation.parsed.has(EXPORT) {
        output.line(plan::csv(&plans, invocation.parsed.values(GROUP)?.len() == 1));
        return Ok(());
    }
    let mut print =
        |cells: [&str; 4]| output.text(format!("\n{}", columns(&cells, &[30, 30, 10, 15])));
    if !plans.is_empty() {
        print(["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"]);
    }
    for (group, plan) in &plans {
        for (topic_partition, offset) in plan::rows(plan) {
            print([
                group,
                &topic_partition.topic,
                &topic_partition.partition.to_string(),
                &offset.to_string(),
            ]);
        }
    }
    output.line("");
    Ok(())
}

/// Computes the new offsets of a group, and commits them with `--execute`.
async fn reset_group(
    invocation: &Invocation<'_>,
    group: &str,
    output: &mut Output,
) -> Result<Plan, Stop> {
    let found = match invocation.descriptions(&[group.to_owned()], output).await {
        Err(exception) if exception.is_a("GroupIdNotFoundException") => None,
        found => found.map_err(|exception| exception.in_execution().in_runtime())?.pop(),
    };
    if let Some(state) =
        found.as_ref().map(|description| &description.state).filter(|state| *state != "Empty")
    {
        print_error(
            output,
            &format!(
                "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
            ),
        );
        return Ok(Plan::new());
    }
    let partitions = partitions_to_reset(invocation, group, output).await?;
    let plan = invocation.plan(group, &partitions, output).await?;
    if invocation.parsed.has(EXECUTE) {
        if !plan.is_empty() {
            let offsets = plan
                .iter()
                .map(|(partition, offset)| (partition.clone(), CommittedOffset::at(*offset)));
            invocation.client.admin.commit_offsets(group, &offsets.collect()).await?;
        }
        if let Some(found) = &found {
            internal_topics::delete_after_reset(invocation, found, output).await?;
        }
    }
    Ok(plan)
}

async fn partitions_to_reset(
    invocation: &Invocation<'_>,
    group: &str,
    output: &mut Output,
) -> Result<Vec<TopicPartition>, Stop> {
    if invocation.parsed.has(ALL_INPUT_TOPICS) {
        return invocation.input_partitions(group, output).await;
    }
    if !invocation.parsed.has(INPUT_TOPIC) {
        refuse(
            !invocation.parsed.has(FROM_FILE),
            "One of the reset scopes should be defined: --all-input-topics, --input-topic.",
        )?;
        return Ok(Vec::new());
    }
    let partitions = invocation.named_partitions().await?;
    invocation.check(&partitions).await?;
    let committed = invocation.committed(group).await?;
    if partitions.iter().all(|partition| committed.contains_key(partition)) {
        return Ok(partitions);
    }
    print_error(output, &format!("One or more topics are not part of the group '{group}'."));
    Ok(Vec::new())
}

impl Invocation<'_> {
    /// Returns the partitions of a streams group's source topics in which it has committed offsets.
    pub(super) async fn input_partitions(
        &self,
        group: &str,
        output: &mut Output,
    ) -> Result<Vec<TopicPartition>, Stop> {
        let found = self.descriptions(&[group.to_owned()], output).await;
        let found =
            found.map_err(|exception| JavaException::in_execution(exception).in_runtime())?;
        let sources = BTreeSet::from_iter(
            found.iter().flat_map(|description| description.topology()[0].clone()),
        );
        Ok(self
            .committed(group)
            .await?
            .into_keys()
            .filter(|partition| sources.contains(partition.topic.as_str()))
            .collect())
    }
}
