//! `sapwood dev --demo`: a topic with a steady stream of sample records.
//!
//! The records imitate the request log of a small web shop. They are derived from a counter, and written over the network by the
//! ordinary client.

use std::time::Duration;

use client::address::Address;
use client::admin::{Admin, NewTopic};
use client::cluster::{Cluster, ClusterOptions};
use client::error::Error;
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ErrorCode;
use protocol::ids::TopicName;
use serde_json::json;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

pub(super) const TOPIC: &str = "demo";
const PARTITIONS: i32 = 3;
/// The interval between two records: ten per second.
const INTERVAL: Duration = Duration::from_millis(100);
/// A demo that is left running overnight must not fill the disk.
const RETENTION_MS: &str = "3600000";
const SEGMENT_BYTES: &str = "1048576";

/// The task that feeds the topic. It stops on drop.
#[derive(Debug)]
pub(super) struct Demo(JoinHandle<()>);

impl Demo {
    /// Starts to feed the topic on the broker at this address.
    pub(super) fn begin(address: Address) -> Self {
        Self(tokio::spawn(async move {
            if let Err(error) = feed(address).await {
                tracing::warn!(%error, topic = TOPIC, "the demo has stopped");
            }
        }))
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn feed(address: Address) -> Result<(), Error> {
    let cluster = Cluster::lazily(ClusterOptions::new(vec![address]));
    create(&Admin::new(cluster.clone())).await?;
    let producer = Producer::new(cluster, ProducerOptions::default())?;
    let topic = TopicName::new(TOPIC).expect("the name is legal");
    let mut ticks = tokio::time::interval(INTERVAL);
    // After a pause (a laptop that slept), continue at the normal rate instead of catching up.
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for number in 0.. {
        ticks.tick().await;
        // An error for one record is no reason to stop.
        drop(producer.send(record(topic.clone(), number)).await?);
    }
    Ok(())
}

/// Creates the topic, unless it exists from an earlier run.
async fn create(admin: &Admin) -> Result<(), Error> {
    let topic = NewTopic::new(TOPIC)
        .partitions(PARTITIONS)
        .config("retention.ms", RETENTION_MS)
        .config("segment.bytes", SEGMENT_BYTES);
    for (_, created) in admin.create_topics(&[topic], false).await? {
        match created {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Returns the shop's log entry for a request. The numbers only look random.
fn record(topic: TopicName, number: u64) -> Record {
    const PATHS: [&str; 5] = ["/", "/search", "/item", "/cart", "/checkout"];
    let pick = |count: usize| usize::try_from(mixed(number)).unwrap_or(0) % count;
    let user = format!("user-{}", mixed(number) % 40);
    let value = json!({
        "request": number,
        "user": user,
        "path": PATHS[pick(PATHS.len())],
        "status": if number % 25 == 24 { 500 } else { 200 },
        "duration_ms": 3 + mixed(number + 1) % 120,
    });
    Record::new(topic, value.to_string()).key(user)
}

/// Scrambles a number so that consecutive inputs look random (the constant is 2^32 divided by the golden ratio).
fn mixed(number: u64) -> u64 {
    (number.wrapping_mul(2_654_435_769) >> 8) & 0xff_ffff
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_json_with_the_user_as_key() {
        let topic = TopicName::new(TOPIC).expect("legal");
        let record = record(topic, 24);
        let value = record.value.expect("a value");
        let value: serde_json::Value = serde_json::from_slice(&value).expect("JSON");
        assert_eq!((&value["request"], &value["status"]), (&24.into(), &500.into()));
        assert_eq!(record.key.as_deref(), value["user"].as_str().map(str::as_bytes));
    }
}
