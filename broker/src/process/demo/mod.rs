//! `sapwood dev --demo`: the log pipeline of a small web shop, so that every tool has something to show.
//!
//! ```text
//! five shippers ──► demo-logs ──┬──► demo-indexer   reads in bulks, so it always has some lag
//!                               └──► demo-counter ──► demo-counts   in transactions
//! ```
//!
//! All of them are ordinary clients. The demo continues where its last run has ended, and leaves its groups without lag, so neither
//! its next run nor a broker without it finds a stopped group or lost records.

mod counter;
mod events;
mod indexer;
mod shipper;
mod stage;

use std::time::Duration;

use client::address::Address;
use client::admin::{Admin, NewTopic, Resource};
use client::cluster::TopicSelection;
use client::error::Error;
use client::offsets::CommittedOffset;
use futures::FutureExt;
use futures::future::try_join_all;
use protocol::ErrorCode;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use self::events::HOSTS;
use self::shipper::Shipper;
use self::stage::{Stage, topic};

/// The topic of the log events. Each host has its own partition, in which the events are in the order of their times.
pub(super) const LOGS: &str = "demo-logs";
/// The topic to which the counter writes.
const COUNTS: &str = "demo-counts";

/// The limits of both topics. A demo that runs for weeks keeps less than 60 MiB of records.
const LIMITS: [(&str, &str); 3] =
    [("retention.ms", "21600000"), ("retention.bytes", "8388608"), ("segment.bytes", "1048576")];

/// The pause after an error, before the demo starts over.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// The maximum time for which the demo delays the end of the broker.
const STOP_MAX: Duration = Duration::from_secs(10);

/// The running demo.
#[derive(Debug)]
pub(super) struct Demo {
    task: JoinHandle<()>,
    /// The clients stop when this is dropped.
    running: watch::Sender<()>,
}

impl Demo {
    /// Starts the demo on the cluster at these addresses.
    pub(super) fn begin(brokers: Vec<Address>) -> Self {
        let (stage, running) = Stage::new(brokers);
        let task = tokio::spawn(async move {
            while let Err(error) = run(&stage).await {
                tracing::warn!(%error, "the demo has failed, and starts over");
                if !stage.pause(RETRY_AFTER).await {
                    break;
                }
            }
        });
        Self { task, running }
    }

    /// Lets the clients finish their work. The brokers must still be running.
    pub(super) async fn stop(mut self) {
        drop(self.running);
        if tokio::time::timeout(STOP_MAX, &mut self.task).await.is_err() {
            self.task.abort();
        }
    }
}

/// Writes the events of the last hour, as far as the topic lacks them, and marks them as read.
pub(super) async fn write_history(brokers: Vec<Address>) -> Result<(), Error> {
    let (stage, _running) = Stage::new(brokers);
    create_topics(&stage).await?;
    for index in 0..HOSTS.len() {
        Shipper::resume(&stage, index).await?.catch_up().await?;
    }
    mark_as_read(&stage).await
}

/// Runs all clients until they are told to stop, or one of them fails.
async fn run(stage: &Stage) -> Result<(), Error> {
    create_topics(stage).await?;
    let mut clients = Vec::from_iter((0..HOSTS.len()).map(|it| shipper::run(stage, it).boxed()));
    clients.extend([indexer::run(stage).boxed(), counter::run(stage).boxed()]);
    try_join_all(clients).await?;
    mark_as_read(stage).await
}

/// Creates the topics, unless they exist from an earlier run. Fails with [`Error::Invalid`] if one of them is the user's own.
async fn create_topics(stage: &Stage) -> Result<(), Error> {
    let cluster = stage.client("demo");
    // The list of clients would show an error for creating a topic that exists, or for naming one that does not.
    let view = cluster.retrying(|| cluster.refresh(TopicSelection::All)).await?;
    let admin = Admin::new(cluster);
    for (name, partitions) in [(LOGS, HOSTS.len() as i32), (COUNTS, 1)] {
        if view.topics.contains_key(&topic(name)) {
            check_origin(&admin, name).await?;
            continue;
        }
        let topic = NewTopic::new(name).partitions(partitions);
        let topic = LIMITS.iter().fold(topic, |topic, (key, value)| topic.config(*key, *value));
        for (_, created) in admin.create_topics(&[topic], false).await? {
            match created {
                Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
                    check_origin(&admin, name).await?;
                }
                Err(error) => return Err(error),
                Ok(_) => {}
            }
        }
    }
    Ok(())
}

/// Recognizes a topic of the demo by its limits. The user may have changed one of them, to see what happens.
async fn check_origin(admin: &Admin, name: &str) -> Result<(), Error> {
    let entries = admin.describe_configs_with_synonyms(&Resource::Topic(name.into())).await?;
    let settings = entries.iter().filter_map(|it| Some((it.name.as_str(), it.value.as_deref()?)));
    if settings.filter(|setting| LIMITS.contains(setting)).count() >= LIMITS.len() - 1 {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the topic \"{name}\" exists, but is not the demo's; add --ephemeral, or delete the topic"
    )))
}

/// Moves both groups to the end of the logs.
async fn mark_as_read(stage: &Stage) -> Result<(), Error> {
    let cluster = stage.client("demo");
    let view = cluster.require_or_create(&topic(LOGS)).await?;
    let logs = view.topics.get(&topic(LOGS));
    let partitions = Vec::from_iter(logs.iter().flat_map(|logs| logs.topic_partitions()));
    let admin = Admin::new(cluster);
    let extents = admin.extents(&partitions).await?.into_iter();
    let ends = extents.filter_map(|(of, it)| Some((of, CommittedOffset::at(it.end?)))).collect();
    for group in [indexer::GROUP, counter::GROUP] {
        match admin.commit_offsets(group, &ends).await {
            // The group still has a member, for example that of a demo that was killed. It catches up by reading.
            Err(error) if error.code() == Some(ErrorCode::UnknownMemberId) => {}
            committed => committed?,
        }
    }
    Ok(())
}
