//! `kafka-get-offsets`: shows the offsets of partitions at the start, at the end or at a time.

mod filter;
mod options;

use std::process::ExitCode;

use client::admin::{Isolation, OffsetAt};
use client::cluster::TopicSelection;
use protocol::ids::{TimestampMs, TopicName, TopicPartition};

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Parsed, Script, Stop, hash_map_order};
use filter::Filter;
use options::{
    BOOTSTRAP_SERVER, COMMAND_CONFIG, EXCLUDE_INTERNAL, PARSER, PARTITIONS, TIME, TOPIC,
    TOPIC_PARTITIONS,
};

/// `kafka-get-offsets.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-get-offsets",
    classes: &["org.apache.kafka.tools.GetOffsetShell", "kafka.tools.GetOffsetShell"],
    run,
};

/// The named values of `--time`, with the timestamps that represent them in ListOffsets requests.
const TIMES: &[(&str, i64)] = &[
    ("latest", -1),
    ("earliest", -2),
    ("max-timestamp", -3),
    ("earliest-local", -4),
    ("latest-tiered", -5),
    ("earliest-pending-upload", -6),
];

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| {
        let Err(stop) = get_offsets(&args, output).await else { return 0 };
        stop.handle_common(&PARSER, output).unwrap_or_else(|exception| {
            output.error(format!("Error occurred: {}", exception.message()));
            1
        })
    })
}

async fn get_offsets(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = options::parse(args)?;
    if parsed.has(TOPIC_PARTITIONS) && parsed.count(&[TOPIC, PARTITIONS]) > 0 {
        let message = "--topic-partitions cannot be used with --topic or --partitions";
        return Err(JavaException::terse(message).into());
    }
    let at = time(&parsed)?;
    let filter = Filter::of(&parsed)?;
    let mut config = command_config(parsed.value(COMMAND_CONFIG)?.as_deref())?;
    config.set("client.id", "GetOffsetShell");
    let client = LazyAdmin::new(parsed.value(BOOTSTRAP_SERVER)?.as_deref(), &config)?;
    let partitions = partitions(&parsed, &filter, &client, output).await?;
    if partitions.is_empty() {
        let message = "Could not match any topic-partitions with the specified filters";
        return Err(JavaException::terse(message).into());
    }
    Ok(print(&partitions, at, &client, output).await?)
}

fn time(parsed: &Parsed) -> Result<OffsetAt, JavaException> {
    let text = parsed.value(TIME)?.unwrap_or_default();
    let named = TIMES.iter().find(|(name, _)| *name == text).map(|(_, number)| *number);
    let malformed = || {
        JavaException::terse(format!(
            "Malformed time argument {text}. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or \
             earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified long format timestamp"
        ))
    };
    let number = named.or_else(|| text.parse().ok()).ok_or_else(malformed)?;
    Ok(OffsetAt::Timestamp(TimestampMs(number)))
}

/// Returns the partitions that match the filter, with topics in Java's `HashMap` order, so that
/// errors are ordered as in Kafka's tool.
async fn partitions(
    parsed: &Parsed,
    filter: &Filter,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<Vec<TopicPartition>, JavaException> {
    client.reach_wrapped("listTopics", output).await?;
    let view = client.admin.cluster().refresh(TopicSelection::All).await?;
    let exclude = parsed.has(EXCLUDE_INTERNAL);
    let topics = view.topics.values().filter(|topic| !(exclude && topic.internal));
    let topics = topics.filter(|topic| filter.matches_topic(&topic.name)).collect();
    let topics = hash_map_order(topics, |topic| topic.name.to_string());
    let partitions = topics.into_iter().flat_map(|topic| topic.topic_partitions());
    Ok(partitions
        .filter(|topic_partition| {
            filter.matches(&topic_partition.topic, topic_partition.partition.get())
        })
        .collect())
}

async fn print(
    partitions: &[TopicPartition],
    at: OffsetAt,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let wanted = partitions.iter().map(|topic_partition| (topic_partition.clone(), at)).collect();
    let mut listed = client.admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
    let mut found: Vec<(String, &TopicName, i32, i64)> = Vec::new();
    for topic_partition in partitions {
        match listed.remove(topic_partition) {
            Some(Ok(listed)) => found.extend(listed.offset.map(|offset| {
                (
                    topic_partition.to_string(),
                    &topic_partition.topic,
                    topic_partition.partition.get(),
                    offset.get(),
                )
            })),
            Some(Err(error)) => output.error(format!(
                "Skip getting offsets for topic-partition {topic_partition} due to error: {}",
                JavaException::from(error)
            )),
            None => {}
        }
    }
    found.sort();
    for (_, topic, partition, offset) in found {
        output.line(format!("{topic}:{partition}:{offset}"));
    }
    Ok(())
}
