//! `kafka-share-groups`: lists, describes and deletes share groups, and resets their start offsets.

mod describe;
mod options;

use std::collections::BTreeSet;

use protocol::ErrorCode;

use super::options::{
    ALL_TOPICS, DELETE, DESCRIBE, EXECUTE, EXPORT, GROUP, LIST, RESET_OFFSETS, TOPIC,
};
use super::plan::{self, Plan};
use super::{GroupKind, Invocation, connect, print_error, report_result};
use crate::kafka_scripts::table::Width;
use crate::kafka_scripts::{
    JavaException, Output, Parsed, Script, Stop, hash_order, partition_hash, start,
};
use options::PARSER;

/// `kafka-share-groups.sh`.
pub(in crate::kafka_scripts) const SCRIPT: Script = Script {
    name: "kafka-share-groups",
    classes: &["org.apache.kafka.tools.consumer.group.ShareGroupCommand"],
    run: |args| start(async move |output| share_groups(&args, output).await),
};

async fn share_groups(args: &[String], output: &mut Output) -> u8 {
    match options::parse(args) {
        Ok(parsed) => {
            report_result(run_action(&parsed, output).await, GroupKind::Share, &PARSER, output)
        }
        Err(stop) => stop
            .handle_common(&PARSER, output)
            .unwrap_or_else(|exception| output.uncaught(&exception)),
    }
}

async fn run_action(parsed: &Parsed, output: &mut Output) -> Result<(), Stop> {
    let invocation = Invocation { parsed, client: &connect(parsed)?, group_kind: GroupKind::Share };
    if parsed.has(LIST) {
        invocation.list_in_states(&["Stable", "Dead", "Empty"], output).await
    } else if parsed.has(DESCRIBE) {
        describe::print(&invocation, output).await
    } else if parsed.has(DELETE) {
        let (empty, failed) = invocation.deletable(output).await?;
        invocation.delete_groups(empty, failed, output).await.map(drop)
    } else if parsed.has(RESET_OFFSETS) {
        let group = parsed.value(GROUP)?.unwrap_or_default();
        let plans = [(group.clone(), reset(&invocation, &group, output).await?)];
        if parsed.has(EXPORT) {
            output.line(plan::csv(&plans, true))
        } else {
            plan::print(&plans, output)
        }
        Ok(())
    } else {
        delete_offsets(&invocation, output).await
    }
}

/// Computes the new start offsets, and sets them with `--execute`.
async fn reset(
    invocation: &Invocation<'_>,
    group: &str,
    output: &mut Output,
) -> Result<Plan, Stop> {
    let refusal = match invocation.descriptions(&[group.to_owned()], output).await {
        Ok(found) => found
            .iter()
            .any(|description| description.state != "Empty")
            .then(|| format!("Share group '{group}' is not empty.")),
        Err(exception) if exception.is_a("GroupIdNotFoundException") => None,
        Err(exception) => Some(exception.message().to_owned()),
    };
    if let Some(refusal) = refusal {
        output.error(refusal);
        return Err(Stop::Exit(1));
    }
    let partitions = if invocation.parsed.has(ALL_TOPICS) {
        invocation.committed(group).await?.into_keys().collect()
    } else {
        invocation.named_partitions().await?
    };
    invocation.check(&partitions).await?;
    let plan = invocation.plan(group, &partitions, output).await?;
    if invocation.parsed.has(EXECUTE) && !plan.is_empty() {
        alter(invocation, group, &plan).await?;
    }
    Ok(plan)
}

async fn alter(invocation: &Invocation<'_>, group: &str, plan: &Plan) -> Result<(), JavaException> {
    let failed: Vec<_> = match invocation.client.admin.alter_share_offsets(group, plan).await {
        Ok(each) => each
            .into_iter()
            .filter_map(|(partition, altered)| Some((partition, altered.err()?)))
            .collect(),
        Err(error) => plan.keys().map(|partition| (partition.clone(), error.clone())).collect(),
    };
    let failed = hash_order(failed, |(partition, _)| partition_hash(partition));
    let Some((_, error)) = failed.first() else { return Ok(()) };
    let exception = JavaException::from(error.clone());
    let names = Vec::from_iter(failed.iter().map(|(partition, _)| partition.to_string()));
    let message = format!(
        "{} Failed altering group offsets for the following partitions: [{}]",
        exception.message(),
        names.join(", ")
    );
    Err(JavaException::new(exception.class(), message))
}

async fn delete_offsets(invocation: &Invocation<'_>, output: &mut Output) -> Result<(), Stop> {
    use ErrorCode::{
        GroupAuthorizationFailed, GroupIdNotFound, InvalidGroupId, NonEmptyGroup,
        TopicAuthorizationFailed, UnknownTopicOrPartition,
    };
    let group = invocation.parsed.value(GROUP)?.unwrap_or_default();
    let topics = BTreeSet::from_iter(invocation.parsed.values(TOPIC)?);
    invocation.client.reach("deleteShareGroupOffsets(api=FIND_COORDINATOR)", output).await?;
    let deleted = invocation
        .client
        .admin
        .delete_share_offsets(&group, &Vec::from_iter(topics.iter().map(String::as_str)))
        .await;
    let mut each = deleted.unwrap_or_else(|error| {
        topics.into_iter().map(|topic| (topic, Err(error.clone()))).collect()
    });
    each.sort_by(|a, b| a.0.cmp(&b.0));
    if let Some(error) = each.iter().find_map(|(_, deleted)| deleted.as_ref().err()) {
        let exception = JavaException::from(error.clone());
        match error.code() {
            Some(InvalidGroupId | GroupIdNotFound | GroupAuthorizationFailed | NonEmptyGroup) => {
                print_error(output, exception.message())
            }
            Some(TopicAuthorizationFailed | UnknownTopicOrPartition) => {}
            _ => print_error(output, &format!("Encounter some unknown error: {exception}")),
        }
    }
    let status = |error| format!("Error: {}", JavaException::from(error).message());
    let rows = each
        .into_iter()
        .map(|(topic, deleted)| vec![topic, deleted.map_or_else(status, |()| "Successful".into())]);
    let layout = [("TOPIC", Width::AtLeast(15)), ("STATUS", Width::Fixed(0))];
    output.line(format!("\n{}", invocation.table_lines(&layout, &[], rows.collect()).join("\n")));
    Ok(())
}
