//! Deleting the internal topics of streams groups. Brokers create them, but never delete them.

use std::collections::BTreeMap;

use client::admin::GroupDescription;
use protocol::ErrorCode;

use super::options::{DELETE_ALL_INTERNAL_TOPICS, DELETE_INTERNAL_TOPIC};
use crate::kafka_scripts::consumer_groups::{Invocation, print_error};
use crate::kafka_scripts::java::topic_name;
use crate::kafka_scripts::{JavaException, Output, Stop};

/// Deletes the selected groups, and then their internal topics if that was requested.
pub(super) async fn delete_with_groups(
    invocation: &Invocation<'_>,
    output: &mut Output,
) -> Result<(), Stop> {
    let (empty, failed) = invocation.deletable(output).await?;
    if !invocation.parsed.has(DELETE_ALL_INTERNAL_TOPICS) {
        return invocation.delete_groups(empty, failed, output).await.map(drop);
    }
    let groups = invocation.descriptions(&empty, output).await?;
    let topics =
        BTreeMap::from_iter(groups.iter().map(|group| (&group.group, own_topics(group, output))));
    let mut deleted = invocation.delete_groups(empty, failed, output).await?;
    if deleted.is_empty() {
        return Ok(());
    }
    deleted.retain(|group| topics.get(group).is_some_and(|own| !own.is_empty()));
    let mut failures = Vec::new();
    for group in &deleted {
        failures.extend(
            delete(invocation, &topics[group]).await.err().map(|exception| (group, exception)),
        );
    }
    if failures.is_empty() {
        output.line(format!(
            "Deletion of associated internal topics of the streams groups ('{}') was successful.",
            deleted.join("', '")
        ));
        return Ok(());
    }
    output.line("Deletion of some associated internal topics failed:");
    for (group, exception) in failures {
        output.line(format!("* Internal topics of the streams group '{group}' could not be deleted due to: {exception}"));
    }
    Ok(())
}

/// Deletes the internal topics that the command line selects.
pub(super) async fn delete_after_reset(
    invocation: &Invocation<'_>,
    group: &GroupDescription,
    output: &mut Output,
) -> Result<(), Stop> {
    let topics = if invocation.parsed.has(DELETE_ALL_INTERNAL_TOPICS) {
        own_topics(group, output)
    } else {
        invocation.parsed.values(DELETE_INTERNAL_TOPIC)?
    };
    if let Err(exception) = delete(invocation, &topics).await {
        let reason = if exception.class()
            == JavaException::of_code(ErrorCode::UnknownTopicOrPartition, None).class()
        {
            "because the topics do not exist.".to_owned()
        } else {
            format!("due to {exception}")
        };
        print_error(
            output,
            &format!("Deleting internal topics for group '{}' failed {reason}", group.group),
        );
    }
    Ok(())
}

async fn delete(invocation: &Invocation<'_>, topics: &[String]) -> Result<(), JavaException> {
    if topics.is_empty() {
        return Ok(());
    }
    let names = topics.iter().map(|name| topic_name(name)).collect::<Result<Vec<_>, _>>()?;
    Ok(invocation
        .client
        .admin
        .delete_topics(&names)
        .await?
        .into_iter()
        .try_for_each(|(_, deleted)| deleted.map(drop))?)
}

/// Returns the internal topics that are not source topics, and that are named as Kafka Streams
/// names them. Any client can claim in its topology that a topic is internal.
fn own_topics(group: &GroupDescription, output: &mut Output) -> Vec<String> {
    let [sources, internal] = group.topology();
    let id = &group.group;
    let (own, not_inferred): (Vec<&str>, Vec<&str>) =
        internal.difference(&sources).partition(|topic| is_named_internal(topic, id));
    for topic in not_inferred {
        print_error(
            output,
            &format!(
                "The internal topic '{topic}' is not inferred as internal and thus will not be deleted with the group '{id}'."
            ),
        );
    }
    own.into_iter().map(str::to_owned).collect()
}

fn is_named_internal(topic: &str, group: &str) -> bool {
    const SUFFIXES: [&str; 4] = [
        "-changelog",
        "-repartition",
        "-subscription-registration-topic",
        "-subscription-response-topic",
    ];
    const JOINS: [&str; 2] =
        ["-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-", "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-"];
    let join = topic
        .strip_suffix("-topic")
        .map(|rest| rest.trim_end_matches(|c: char| c.is_ascii_digit()));
    topic.starts_with(&format!("{group}-"))
        && (SUFFIXES.iter().any(|end| topic.ends_with(end))
            || join.is_some_and(|rest| JOINS.iter().any(|end| rest.ends_with(end))))
}
