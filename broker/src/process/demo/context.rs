//! The context that the demo's clients share: their cluster, and the signal to stop.

use std::time::Duration;

use client::address::Address;
use client::cluster::{Cluster, ClusterOptions};
use client::consumer::{Consumer, ConsumerOptions};
use client::error::Error;
use client::offsets::OffsetAt;
use protocol::StrBytes;
use protocol::ids::TopicName;
use tokio::sync::watch;

use super::LOGS;

/// The time for which a group waits for the member of a demo that was killed.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The cluster, and the signal to stop.
pub(super) struct DemoContext {
    brokers: Vec<Address>,
    running: watch::Receiver<()>,
}

impl DemoContext {
    /// Returns the context, and a value that keeps its clients running until it is dropped.
    pub(super) fn new(brokers: Vec<Address>) -> (Self, watch::Sender<()>) {
        let (sender, running) = watch::channel(());
        (Self { brokers, running }, sender)
    }

    /// Returns a client with this id, and with connections of its own.
    pub(super) fn client(&self, id: &str) -> Cluster {
        let mut options = ClusterOptions::new(self.brokers.clone());
        options.connection.client_id = StrBytes::from_string(id.to_owned());
        Cluster::lazily(options)
    }

    /// Returns a member of this group that reads the logs. It commits only when it is told to.
    pub(super) fn reader(&self, group: &str) -> Result<Consumer, Error> {
        let options = ConsumerOptions {
            reset: Some(OffsetAt::Start),
            auto_commit: None,
            session_timeout: SESSION_TIMEOUT,
            poll_records_max: usize::MAX,
            ..ConsumerOptions::in_group(group)
        };
        let mut consumer = Consumer::new(self.client(group), options);
        consumer.subscribe([topic(LOGS)])?;
        Ok(consumer)
    }

    /// Waits for this time. Returns `false`, and does so at once, if the demo is stopping.
    pub(super) async fn pause(&self, time: Duration) -> bool {
        tokio::time::timeout(time, self.running.clone().changed()).await.is_err()
    }
}

/// Returns the name of one of the demo's topics.
pub(super) fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("the names of the demo are legal")
}
