//! `kafka-share-groups`: lists, describes and deletes share groups, and resets their start offsets.

mod describe;
mod options;

use std::collections::BTreeSet;

use protocol::ErrorCode;

use super::options::{
    ALL_TOPICS, DELETE, DESCRIBE, EXECUTE, EXPORT, GROUP, LIST, RESET_OFFSETS, TOPIC,
};
use super::plan::{self, Plan};
use super::{Call, Family, conclude, connect, print_error};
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
        Ok(parsed) => conclude(act(&parsed, output).await, Family::Share, &PARSER, output),
        Err(stop) => stop
            .handle_common(&PARSER, output)
            .unwrap_or_else(|exception| output.uncaught(&exception)),
    }
}

async fn act(parsed: &Parsed, output: &mut Output) -> Result<(), Stop> {
    let call = Call { parsed, client: &connect(parsed)?, family: Family::Share };
    if parsed.has(LIST) {
        call.list_in_states(&["Stable", "Dead", "Empty"], output).await
    } else if parsed.has(DESCRIBE) {
        describe::print(&call, output).await
    } else if parsed.has(DELETE) {
        let (empty, failed) = call.deletable(output).await?;
        call.delete_groups(empty, failed, output).await.map(drop)
    } else if parsed.has(RESET_OFFSETS) {
        let group = parsed.value(GROUP)?.unwrap_or_default();
        let plans = [(group.clone(), reset(&call, &group, output).await?)];
        if parsed.has(EXPORT) {
            output.line(plan::csv(&plans, true))
        } else {
            plan::print(&plans, output)
        }
        Ok(())
    } else {
        delete_offsets(&call, output).await
    }
}

/// Computes the new start offsets, and sets them with `--execute`.
async fn reset(call: &Call<'_>, group: &str, output: &mut Output) -> Result<Plan, Stop> {
    let refusal = match call.descriptions(&[group.to_owned()], output).await {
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
    let partitions = if call.parsed.has(ALL_TOPICS) {
        call.committed(group).await?.into_keys().collect()
    } else {
        call.named_partitions().await?
    };
    call.check(&partitions).await?;
    let plan = call.plan(group, &partitions, output).await?;
    if call.parsed.has(EXECUTE) && !plan.is_empty() {
        alter(call, group, &plan).await?;
    }
    Ok(plan)
}

async fn alter(call: &Call<'_>, group: &str, plan: &Plan) -> Result<(), JavaException> {
    let failed: Vec<_> = match call.client.admin.alter_share_offsets(group, plan).await {
        Ok(each) => {
            each.into_iter().filter_map(|(of, altered)| Some((of, altered.err()?))).collect()
        }
        Err(error) => plan.keys().map(|of| (of.clone(), error.clone())).collect(),
    };
    let failed = hash_order(failed, |(of, _)| partition_hash(of));
    let Some((_, error)) = failed.first() else { return Ok(()) };
    let exception = JavaException::from(error.clone());
    let names = Vec::from_iter(failed.iter().map(|(of, _)| of.to_string()));
    let message = format!(
        "{} Failed altering group offsets for the following partitions: [{}]",
        exception.message(),
        names.join(", ")
    );
    Err(JavaException::new(exception.class(), message))
}

async fn delete_offsets(call: &Call<'_>, output: &mut Output) -> Result<(), Stop> {
    use ErrorCode::{
        GroupAuthorizationFailed, GroupIdNotFound, InvalidGroupId, NonEmptyGroup,
        TopicAuthorizationFailed, UnknownTopicOrPartition,
    };
    let group = call.parsed.value(GROUP)?.unwrap_or_default();
    let topics = BTreeSet::from_iter(call.parsed.values(TOPIC)?);
    call.client.reach("deleteShareGroupOffsets(api=FIND_COORDINATOR)", output).await?;
    let deleted = call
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
    output.line(format!("\n{}", call.table_lines(&layout, &[], rows.collect()).join("\n")));
    Ok(())
}
