//! A step that a client release runs, and the state in which it must leave the broker.

use crate::process::{committed_numbers, run_sapwood};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fmt;

/// The number of records in each topic.
const COUNT: usize = 100;

/// A step of a client release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Creates the topic with one partition, which is not the broker's default.
    Create,
    /// Writes the numbers. The broker creates the topic if it does not exist.
    Produce,
    /// Reads the numbers in a group, and commits.
    Consume,
    /// Reads the numbers without a group.
    Stream,
    /// Aborts a record and commits the numbers in `TOPIC.transaction`. Then consumes that topic
    /// with `read_committed`.
    Transaction,
    /// Logs in, and then produces to and consumes from `TOPIC.scram`.
    Scram,
}

impl Step {
    /// The heading of its column in the page.
    pub(super) fn heading(self) -> &'static str {
        match self {
            Self::Create => "creates a topic",
            Self::Produce => "produces",
            Self::Consume => "consumes and commits",
            Self::Stream => "reads a stream",
            Self::Transaction => "transactions",
            Self::Scram => "SCRAM",
        }
    }

    /// Creates the topic of a step that has its own.
    pub(super) fn prepare(self, bootstrap: &str, topic: &str) -> Result<()> {
        if matches!(self, Self::Transaction | Self::Scram) {
            run_sapwood(bootstrap, &format!("topic create {topic}.{self} -p 1"))?;
        }
        Ok(())
    }

    /// Checks that the step has had its effect on the broker.
    pub(super) fn verify(self, bootstrap: &str, topic: &str) -> Result<()> {
        match self {
            Self::Create => has_one_partition(bootstrap, topic),
            Self::Produce | Self::Stream => has_numbers(bootstrap, topic),
            Self::Consume => has_committed(bootstrap, topic),
            Self::Transaction | Self::Scram => {
                let topic = format!("{topic}.{self}");
                has_numbers(bootstrap, &topic).and_then(|()| has_committed(bootstrap, &topic))
            }
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

fn has_one_partition(bootstrap: &str, topic: &str) -> Result<()> {
    let described = describe(bootstrap, "topic", topic)?;
    ensure!(described["partition_count"] == 1, "the topic is {described}");
    Ok(())
}

fn has_numbers(bootstrap: &str, topic: &str) -> Result<()> {
    let numbers = committed_numbers(bootstrap, topic)?;
    ensure!(numbers.iter().copied().eq(0..COUNT), "the topic has {numbers:?}");
    Ok(())
}

/// Transaction markers and aborted records have offsets too, so the committed offset can be above
/// the number of records.
fn has_committed(bootstrap: &str, group: &str) -> Result<()> {
    let described = describe(bootstrap, "group", group)?;
    let mut partitions = described["partitions"].as_array().into_iter().flatten();
    let is_at_end =
        |partition: &Value| partition["committed_offset"].as_u64() >= Some(COUNT as u64);
    ensure!(partitions.any(is_at_end), "the group is {described}");
    Ok(())
}

fn describe(bootstrap: &str, kind: &str, name: &str) -> Result<Value> {
    let text = run_sapwood(bootstrap, &format!("{kind} describe {name} -o json"))?;
    let mut described: Value = serde_json::from_str(&text).context("parse the description")?;
    Ok(described[0].take())
}
