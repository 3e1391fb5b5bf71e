//! Writes the audit log: to a file, to a topic, or to both.

use std::sync::Arc;

use client::cluster::{Cluster, ClusterOptions};
use client::producer::{Producer, ProducerOptions, Record};
use client::{Address, Platform};
use protocol::StrBytes;
use protocol::ids::TopicName;
use tokio::fs::OpenOptions;
use tokio::io::AsyncWriteExt;
use tracing::{error, warn};

use super::Access;
use crate::context::NodeContext;

/// The client id with which a broker writes its audit log to a topic.
pub(crate) const CLIENT_ID: &str = "audit";

/// The maximum number of lines that are written at once.
const LINES_MAX: usize = 1_000;

/// Writes all entries until the broker stops.
pub(super) async fn run(access: Arc<Access>) {
    let Some(audit) = &access.audit else { return };
    let Some(mut waiting) = audit.take_receiver() else { return };
    let config = access.node.config();
    let file = &config.audit.audit_log_file;
    let topic = &config.audit.audit_log_topic;
    let topic = if topic.is_empty() { None } else { producer(&access.node, topic) };
    let mut lines = Vec::new();
    let mut has_failed = false;
    while waiting.recv_many(&mut lines, LINES_MAX).await > 0 {
        if let Some((producer, topic)) = &topic {
            for line in &lines {
                // The producer logs its failures itself.
                drop(producer.send(Record::new(topic.clone(), line.clone())).await);
            }
        }
        let count = lines.len();
        lines.push(String::new());
        let text = lines.join("\n");
        lines.clear();
        let written = if file.is_empty() { Ok(()) } else { append(file, &text).await };
        let had_failed = std::mem::replace(&mut has_failed, written.is_err());
        if let Err(error) = written
            && !had_failed
        {
            error!(%file, %error, "cannot write the audit log; operations are not recorded until writes succeed");
        }
        audit.record_written(count);
    }
}

/// Checks that the file and the topic can be used. A broker must not serve clients that it cannot
/// audit.
pub(crate) async fn check(config: &config::Audit) -> Result<(), String> {
    let file = &config.audit_log_file;
    let topic = &config.audit_log_topic;
    if !topic.is_empty()
        && let Err(error) = TopicName::new(topic)
    {
        return Err(format!("to topic {topic:?}: {error}. Correct audit.log.topic"));
    }
    let written = if file.is_empty() { Ok(()) } else { append(file, "").await };
    written.map_err(|error| {
        format!("to {file}: {error}. Correct audit.log.file, or the permissions of its directory")
    })
}

/// Appends to the file. Reopens it each time, because log rotation may have renamed it.
async fn append(file: &str, text: &str) -> std::io::Result<()> {
    let mut options = OpenOptions::new();
    let mut file = options.append(true).create(true).mode(0o640).open(file).await?;
    file.write_all(text.as_bytes()).await?;
    file.flush().await
}

/// Creates the producer for the topic. It authenticates with this broker's inter-broker
/// credentials.
fn producer(node: &NodeContext, topic: &str) -> Option<(Producer, TopicName)> {
    let config = node.config();
    let image = node.image();
    let own = image.brokers().get(node.id)?;
    let endpoint = own.endpoint(config.cluster.inter_broker.as_str())?;
    let mut options = ClusterOptions::new(vec![Address::new(&*endpoint.host, endpoint.port)]);
    options.platform =
        Platform { connector: Arc::clone(&node.platform.connector), ..Platform::system() };
    options.connection.login = config.cluster.own_login().cloned();
    options.connection.client_id = StrBytes::from_static_str(CLIENT_ID);
    let producer = Producer::new(Cluster::lazily(options), ProducerOptions::default());
    match (producer, TopicName::new(topic)) {
        (Ok(producer), Ok(topic)) => Some((producer, topic)),
        (producer, name) => {
            warn!(topic, error = ?producer.err(), name = ?name.err(), "cannot write the audit log to this topic");
            None
        }
    }
}
