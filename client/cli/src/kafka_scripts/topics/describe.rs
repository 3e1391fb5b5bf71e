//! `kafka-topics --describe`.

use std::collections::BTreeMap;

use client::admin::{ConfigEntry, ConfigSource, PartitionDescription, Resource, TopicDescription};
use client::cluster::TopicSelection;
use client::health::Replicas;
use protocol::ids::{TopicId, TopicName};

use super::options::{
    AT_MIN_ISR, IF_EXISTS, SIZE_LIMIT, TOPIC_ID, UNAVAILABLE, UNDER_MIN_ISR, UNDER_REPLICATED,
    WITH_OVERRIDES,
};
use super::select;
use crate::commands::topic::facts::Reassignments;
use crate::kafka_scripts::java::{sized_order, string_hash};
use crate::kafka_scripts::lazy_admin::LazyAdmin;
use crate::kafka_scripts::{JavaException, Output, Parsed, broker_ids, hash_map_order, uuid_error};

/// The default `--partition-size-limit-per-response`.
const SIZE_LIMIT_DEFAULT: i32 = 2000;

/// Prints the topics with their partitions, or only the partitions with problems.
pub(super) async fn describe(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let topics = match wanted_id(parsed)? {
        Some(id) => by_id(parsed, client, id, output).await?,
        None => by_name(parsed, client, output).await?,
    };
    let configs = configs(client, &topics).await?;
    let partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let all_in_sync = partitions.map(replicas).all(Replicas::are_all_in_sync);
    let reassignments = &Reassignments::fetch_unless(all_in_sync, &client.admin).await;
    let no_configs = Vec::new();
    for topic in &topics {
        let configs = configs.get(&topic.name).unwrap_or(&no_configs);
        let printer = TopicPrinter { parsed, client, topic, configs, reassignments };
        if printer.whole_topics() && !(parsed.has(WITH_OVERRIDES) && overrides(configs).is_empty())
        {
            output.line(printer.topic_line());
        }
        if !parsed.has(WITH_OVERRIDES) {
            let shown = topic.partitions.iter().filter(|partition| printer.shows(partition));
            for partition in shown {
                output.line(printer.partition_line(partition));
            }
        }
    }
    Ok(())
}

fn replicas(partition: &PartitionDescription) -> Replicas<'_> {
    let PartitionDescription { leader, replicas, in_sync, .. } = partition;
    Replicas { leader: *leader, assigned: replicas, in_sync, ..Replicas::default() }
}

fn wanted_id(parsed: &Parsed) -> Result<Option<TopicId>, JavaException> {
    let Some(text) = parsed.value(TOPIC_ID)? else { return Ok(None) };
    let id: TopicId =
        text.parse().map_err(|_| JavaException::illegal_argument(uuid_error(&text)))?;
    Ok(Some(id).filter(|id| *id != TopicId::ZERO))
}

async fn by_id(
    parsed: &Parsed,
    client: &LazyAdmin,
    id: TopicId,
    output: &mut Output,
) -> Result<Vec<TopicDescription>, JavaException> {
    client.reach("listTopics", output).await?;
    let view = client.admin.cluster().refresh(TopicSelection::All).await?;
    let found = view.topics.values().find(|topic| topic.id == id);
    match found {
        Some(topic) => Ok(vec![TopicDescription::from_view(topic)]),
        None if parsed.has(IF_EXISTS) => Ok(Vec::new()),
        None => {
            let message = format!("TopicId '{id}' does not exist as expected");
            Err(JavaException::illegal_argument(message))
        }
    }
}

async fn by_name(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<Vec<TopicDescription>, JavaException> {
    let limit = parsed.number(SIZE_LIMIT)?.unwrap_or(SIZE_LIMIT_DEFAULT);
    let names = select::topics(parsed, client, output).await?;
    select::ensure_found(parsed, &names)?;
    let each = client.admin.describe_topics(&names, limit).await?;
    let topics = each.into_iter().map(|(_, topic)| topic).collect::<Result<Vec<_>, _>>()?;
    let count = topics.len();
    Ok(sized_order(topics, count, |topic: &TopicDescription| string_hash(&topic.name)))
}

async fn configs(
    client: &LazyAdmin,
    topics: &[TopicDescription],
) -> Result<BTreeMap<TopicName, Vec<ConfigEntry>>, JavaException> {
    let resources: Vec<Resource> =
        topics.iter().map(|topic| Resource::Topic(topic.name.to_string())).collect();
    let mut configs = BTreeMap::new();
    for (topic, (_, entries)) in topics.iter().zip(client.admin.describe_configs(&resources).await?)
    {
        let entries = hash_map_order(entries?, |entry: &ConfigEntry| entry.name.clone());
        configs.insert(topic.name.clone(), entries);
    }
    Ok(configs)
}

/// Returns the settings of the topic that are not defaults.
fn overrides(configs: &[ConfigEntry]) -> Vec<&ConfigEntry> {
    configs.iter().filter(|entry| entry.source != ConfigSource::Default).collect()
}

/// A topic to print, with its settings.
struct TopicPrinter<'a> {
    parsed: &'a Parsed,
    client: &'a LazyAdmin,
    topic: &'a TopicDescription,
    configs: &'a [ConfigEntry],
    reassignments: &'a Reassignments,
}

impl TopicPrinter<'_> {
    /// Returns whether to print whole topics, and not only the partitions with problems.
    fn whole_topics(&self) -> bool {
        self.parsed.count(&[UNAVAILABLE, UNDER_REPLICATED, UNDER_MIN_ISR, AT_MIN_ISR]) == 0
    }

    fn topic_line(&self) -> String {
        let set = |entry: &&ConfigEntry| {
            format!("{}={}", entry.name, entry.value.as_deref().unwrap_or("null"))
        };
        let configs: Vec<String> = overrides(self.configs).iter().map(set).collect();
        let topic = self.topic;
        let id = if topic.id == TopicId::ZERO {
            String::new()
        } else {
            format!("\tTopicId: {}", topic.id)
        };
        let replicas = topic.partitions.first().map_or(0, |first| self.replicas(first).factor());
        format!(
            "Topic: {}{id}\tPartitionCount: {}\tReplicationFactor: {replicas}\tConfigs: {}",
            topic.name,
            topic.partitions.len(),
            configs.join(",")
        )
    }

    fn partition_line(&self, partition: &PartitionDescription) -> String {
        let eligible = |brokers: &Option<Vec<_>>| match brokers {
            Some(brokers) => broker_ids::joined(brokers),
            None => "N/A".into(),
        };
        let moving = self.reassignments.of(&self.topic.name, partition.index).map(|moving| {
            let [adding, removing] =
                [&moving.adding, &moving.removing].map(|ids| broker_ids::joined(ids));
            format!("\tAdding Replicas: {adding}\tRemoving Replicas: {removing}")
        });
        format!(
            "\tTopic: {}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}{}\tElr: {}\tLastKnownElr: {}",
            self.topic.name,
            partition.index,
            partition.leader.map_or_else(|| "none".into(), |leader| leader.to_string()),
            broker_ids::joined(&partition.replicas),
            broker_ids::joined(&partition.in_sync),
            moving.unwrap_or_default(),
            eligible(&partition.eligible),
            eligible(&partition.last_known_eligible),
        )
    }

    fn shows(&self, partition: &PartitionDescription) -> bool {
        let has = |option| self.parsed.has(option);
        let in_sync = partition.in_sync.len();
        let least = self.min_in_sync();
        let is_down = |id| !self.client.admin.cluster().view().brokers.contains_key(&id);
        self.whole_topics()
            || has(UNDER_REPLICATED) && self.replicas(partition).is_under_replicated(|_| false)
            || has(UNAVAILABLE) && replicas(partition).is_offline(is_down)
            || has(UNDER_MIN_ISR) && (partition.leader.is_none() || in_sync < least)
            || has(AT_MIN_ISR) && in_sync == least
    }

    fn replicas<'a>(&'a self, partition: &'a PartitionDescription) -> Replicas<'a> {
        let moving = self.reassignments.of(&self.topic.name, partition.index);
        Replicas {
            adding: moving.map_or(&[], |reassignment| &reassignment.adding),
            ..replicas(partition)
        }
    }

    /// Kafka's script does not cap this value at the replication factor, although brokers do.
    fn min_in_sync(&self) -> usize {
        let entry = self.configs.iter().find(|entry| entry.name == "min.insync.replicas");
        entry.and_then(|entry| entry.value.as_ref()?.parse().ok()).unwrap_or(1)
    }
}
