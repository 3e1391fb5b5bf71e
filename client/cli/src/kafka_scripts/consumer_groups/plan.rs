//! Plans: the new offsets of groups, as a table or as CSV.

use std::collections::BTreeMap;

use protocol::ids::{Offset, PartitionIndex, TopicPartition};

use crate::kafka_scripts::java::topic_name;
use crate::kafka_scripts::table::columns;
use crate::kafka_scripts::{JavaException, Output, hash_order, partition_hash};

/// The new offset of each partition.
pub(super) type Plan = BTreeMap<TopicPartition, Offset>;

/// Kafka writes CSV with Jackson, which always quotes strings longer than this, and other strings
/// only if they contain special characters.
const UNQUOTED_LENGTH_MAX: usize = 24;

/// Returns the rows of a plan in the same order as Kafka's tool.
pub(super) fn rows(plan: &Plan) -> Vec<(&TopicPartition, &Offset)> {
    hash_order(plan.iter().collect(), |(partition, _)| partition_hash(partition))
}

/// Prints the plans of several groups as a table.
pub(super) fn print(plans: &[(String, Plan)], output: &mut Output) {
    let topics = plans
        .iter()
        .flat_map(|(_, plan)| plan.keys())
        .map(|topic_partition| topic_partition.topic.len());
    let group = plans.iter().map(|(group, _)| group.len()).max().unwrap_or(0).max(15);
    let widths = [group, topics.max().unwrap_or(0).max(15), 10, 0];
    if !plans.is_empty() {
        let header = ["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"];
        output.text(format!("\n{}", columns(&header, &widths)));
    }
    for (group, plan) in plans {
        for (topic_partition, offset) in rows(plan) {
            let cells = [
                group.clone(),
                topic_partition.topic.to_string(),
                topic_partition.partition.to_string(),
                offset.to_string(),
            ];
            output.text(format!("\n{}", columns(&cells, &widths)));
        }
    }
    output.line("");
}

/// Formats plans as CSV. Includes a group column unless `single` is set.
pub(super) fn csv(plans: &[(String, Plan)], single: bool) -> String {
    let mut text = String::new();
    for (group, plan) in plans {
        for (topic_partition, offset) in rows(plan) {
            if !single {
                text.push_str(&format!("{},", field(group)));
            }
            text.push_str(&format!(
                "{},{},{offset}\n",
                field(&topic_partition.topic),
                topic_partition.partition
            ));
        }
    }
    text
}

fn field(text: &str) -> String {
    let plain = text.len() <= UNQUOTED_LENGTH_MAX && text.chars().all(|c| c >= '-');
    if plain { text.to_owned() } else { format!("\"{}\"", text.replace('"', "\"\"")) }
}

/// Parses a CSV file, and returns the plans by group. Lines without a group column belong to the
/// group named by `single`.
pub(super) fn parse(
    text: &str,
    single: Option<&str>,
) -> Result<BTreeMap<String, Plan>, JavaException> {
    let mut plans: BTreeMap<String, Plan> = BTreeMap::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let fields: Vec<String> = line.split(',').map(unquoted).collect();
        let (group, rest) = match (&fields[..], single) {
            ([topic, partition, offset], Some(group)) => (group, [topic, partition, offset]),
            ([group, topic, partition, offset], _) => (group.as_str(), [topic, partition, offset]),
            _ => return Err(malformed(line)),
        };
        let [topic, partition, offset] = rest;
        let partition = PartitionIndex(partition.parse().map_err(|_| malformed(line))?);
        let offset = Offset(offset.parse().map_err(|_| malformed(line))?);
        let topic_partition = TopicPartition { topic: topic_name(topic)?, partition };
        plans.entry(group.to_owned()).or_default().insert(topic_partition, offset);
    }
    Ok(plans)
}

fn unquoted(field: &str) -> String {
    let field = field.trim();
    match field.strip_prefix('"').and_then(|field| field.strip_suffix('"')) {
        Some(inner) => inner.replace("\"\"", "\""),
        None => field.to_owned(),
    }
}

fn malformed(line: &str) -> JavaException {
    let class = "com.fasterxml.jackson.dataformat.csv.CsvReadException";
    JavaException::new(class, format!("invalid line \"{line}\"")).in_runtime()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_round_trips_with_and_without_its_group() {
        for single in [Some("g"), None] {
            let text = if single.is_some() { "a,0,5\nb,1,7\n" } else { "g,a,0,5\ng,b,1,7\n" };
            let plans: Vec<_> = parse(text, single).expect("parses").into_iter().collect();
            assert_eq!(csv(&plans, single.is_some()), text);
        }
        assert!(parse("a,x,5", Some("g")).is_err());
        assert_eq!(field("a-topic.of_25-characters.x"), "\"a-topic.of_25-characters.x\"");
    }
}
