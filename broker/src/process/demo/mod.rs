//! `sapwood dev --demo`: the pipelines of a small web shop, so that every tool has something to
//! show.
//!
//! ```text
//! five shippers ──► demo-logs ──┬──► demo-indexer   reads batches, so it always has some lag
//!                               └──► demo-counter ──► demo-counts   in transactions
//! checkout ──┬──► demo-orders                       in Avro, with a registered schema
//!            └──► demo-emails ──► demo-mailer ──► dlq.demo-emails   a queue, and its dead letters
//! ```
//!
//! All of them are ordinary clients. The demo continues where its last run has ended, and leaves
//! its groups without lag, so neither its next run nor a broker without it finds a stopped group or
//! lost records.

mod checkout;
mod context;
mod counter;
mod events;
mod indexer;
mod mailer;
mod shipper;

use std::collections::BTreeMap;
use std::time::Duration;

use client::address::Address;
use client::admin::{Admin, NewTopic, Resource};
use client::cluster::TopicSelection;
use client::error::Error;
use client::offsets::CommittedOffset;
use futures::FutureExt;
use futures::future::try_join_all;
use protocol::ErrorCode;
use protocol::ids::{Offset, TopicPartition};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use self::context::{DemoContext, topic};
use self::events::HOSTS;
use self::shipper::Shipper;

/// The topic of the log events. Each host has its own partition, in which the events are in the
/// order of their times.
pub(super) const LOGS: &str = "demo-logs";
/// The topic to which the counter writes.
const COUNTS: &str = "demo-counts";
/// The topic whose values have a schema.
const ORDERS: &str = "demo-orders";
/// The queue that the mailer works on.
const EMAILS: &str = "demo-emails";
/// The topic of the emails that the mailer has rejected.
const DEAD_LETTERS: &str = "dlq.demo-emails";

/// The topics, with their numbers of partitions.
const TOPICS: [(&str, i32); 5] =
    [(LOGS, HOSTS.len() as i32), (COUNTS, 1), (ORDERS, 1), (EMAILS, 1), (DEAD_LETTERS, 1)];

/// The limits of each topic. A demo that runs for weeks keeps less than 90 MiB of records.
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
        let (context, running) = DemoContext::new(brokers);
        let task = tokio::spawn(async move {
            while let Err(error) = run(&context).await {
                tracing::warn!(%error, "the demo has failed, and starts over");
                if !context.pause(RETRY_AFTER).await {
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
    let (context, _running) = DemoContext::new(brokers);
    create_topics(&context).await?;
    for index in 0..HOSTS.len() {
        Shipper::resume(&context, index).await?.catch_up().await?;
    }
    mark_as_read(&context).await
}

/// Runs all clients until they are told to stop, or one of them fails.
async fn run(context: &DemoContext) -> Result<(), Error> {
    create_topics(context).await?;
    let mut clients =
        Vec::from_iter((0..HOSTS.len()).map(|index| shipper::run(context, index).boxed()));
    clients.extend([indexer::run(context).boxed(), counter::run(context).boxed()]);
    clients.extend([checkout::run(context).boxed(), mailer::run(context).boxed()]);
    try_join_all(clients).await?;
    mailer::delete_replay_groups(context).await?;
    mark_as_read(context).await
}

/// Creates the topics, unless they exist from an earlier run. Fails with [`Error::Invalid`] if one
/// of them is the user's own.
async fn create_topics(context: &DemoContext) -> Result<(), Error> {
    let cluster = context.client("demo");
    // The list of clients would show an error for creating a topic that exists, or for naming one
    // that does not.
    let view = cluster.retrying(|| cluster.refresh(TopicSelection::All)).await?;
    let admin = Admin::new(cluster);
    // All names are checked first, so that a demo that cannot start leaves nothing behind.
    let mut missing = Vec::new();
    for (name, partitions) in TOPICS {
        if view.topics.contains_key(&topic(name)) {
            check_origin(&admin, name).await?;
        } else {
            missing.push((name, partitions));
        }
    }
    for (name, partitions) in missing {
        let mut topic = NewTopic::new(name).partitions(partitions);
        for (key, value) in LIMITS {
            topic = topic.config(key, value);
        }
        if name == DEAD_LETTERS {
            topic = topic.config("errors.deadletterqueue.group.enable", "true");
        }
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

/// Recognizes a topic of the demo by its limits. The user may have changed one of them, to see what
/// happens.
async fn check_origin(admin: &Admin, name: &str) -> Result<(), Error> {
    let entries = admin.describe_configs_with_synonyms(&Resource::Topic(name.into())).await?;
    let settings =
        entries.iter().filter_map(|entry| Some((entry.name.as_str(), entry.value.as_deref()?)));
    if settings.filter(|setting| LIMITS.contains(setting)).count() >= LIMITS.len() - 1 {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the topic \"{name}\" exists, but is not the demo's; add --ephemeral, or delete the topic"
    )))
}

/// Moves all groups to the end of their topics.
async fn mark_as_read(context: &DemoContext) -> Result<(), Error> {
    let admin = Admin::new(context.client("demo"));
    let log_ends = end_offsets(&admin, LOGS).await?;
    let commits = log_ends
        .into_iter()
        .map(|(partition, end)| (partition, CommittedOffset::at(end)))
        .collect();
    for group in [indexer::GROUP, counter::GROUP] {
        match admin.commit_offsets(group, &commits).await {
            // The group still has a member, for example that of a demo that was killed. It catches
            // up by reading.
            Err(error) if error.code() == Some(ErrorCode::UnknownMemberId) => {}
            committed => committed?,
        }
    }
    let email_ends = end_offsets(&admin, EMAILS).await?;
    match admin.alter_share_offsets(mailer::GROUP, &email_ends).await {
        // As above, the group still has a member.
        Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => {}
        altered => {
            for (_, result) in altered? {
                result?;
            }
        }
    }
    Ok(())
}

/// Returns the end offset of each partition of a topic.
async fn end_offsets(admin: &Admin, name: &str) -> Result<BTreeMap<TopicPartition, Offset>, Error> {
    let view = admin.cluster().require_or_create(&topic(name)).await?;
    let found = view.topics.get(&topic(name));
    let partitions = Vec::from_iter(found.iter().flat_map(|topic| topic.topic_partitions()));
    let all_bounds = admin.offset_bounds(&partitions).await?;
    Ok(all_bounds
        .into_iter()
        .filter_map(|(partition, bounds)| Some((partition, bounds.end?)))
        .collect())
}
