//! An attempt to take a backup: the backup coordinator leads all brokers through the [steps](Step).

use std::sync::Arc;

use bytes::Bytes;
use engine::controller::ApiError;
use engine::metadata::backup::{Assembly, BrokerReport};
use engine::metadata::codec::{Field, Reader};
use futures::future::join_all;
use protocol::extension::TakeBackup;
use protocol::ids::{NodeId, TopicName};
use tokio::time::timeout;
use tracing::debug;
use uuid::Uuid;

use super::Backups;
use super::backup_generation::BackupGeneration;
use super::compute;
use super::snapshot::{self, Step};
use crate::logs::remote::upload::is_uploaded;
use crate::peers::ConnectionClass;

/// The responses of the brokers to a step.
pub(super) type Responses = Vec<(NodeId, Bytes)>;

/// An attempt to take a backup. Its id lets a broker tell its steps from those of another attempt.
pub(super) struct Attempt<'a> {
    backups: &'a Arc<Backups>,
    id: i64,
    /// The brokers that have completed each step so far.
    brokers: Vec<NodeId>,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(backups: &'a Arc<Backups>) -> Self {
        let brokers = backups.node.image().brokers().active().map(|broker| broker.id).collect();
        Self { backups, id: backups.node.platform.random.seed().cast_signed(), brokers }
    }

    /// Returns a value that stays the same while no log changes, or `None` unless all brokers have
    /// responded.
    pub(super) async fn check_for_changes(mut self) -> Option<Responses> {
        let asked = self.brokers.len();
        let responses = self.run(Step::CheckForChanges, Uuid::nil()).await;
        if responses.len() == asked { Some(responses) } else { None }
    }

    /// Lets the brokers record their snapshots. Each step is a barrier: it begins only after all
    /// brokers have completed or failed the previous one.
    pub(super) async fn snapshot(&mut self) {
        for step in [Step::Hold, Step::Offsets, Step::Ends, Step::Compare] {
            self.run(step, Uuid::nil()).await;
        }
    }

    /// Lets the brokers write their incremental segments, and combines their reports. The backup
    /// generation must have begun after the snapshot, so that its image reveals a leader that
    /// was deposed meanwhile.
    pub(super) async fn assemble(
        mut self,
        backup_generation: &BackupGeneration,
    ) -> Result<Assembly, ApiError> {
        let responses = self.run(Step::Report, backup_generation.series).await;
        let backups = Arc::clone(self.backups);
        let image = Arc::clone(&backup_generation.image);
        let assemble = move || {
            let mut reports = Vec::new();
            for (_, bytes) in &responses {
                // A report that cannot be decoded counts as missing.
                if let Ok(report) = BrokerReport::take(&mut Reader::new(bytes)) {
                    reports.push(report);
                }
            }
            let is_backed_up = |name: &TopicName| {
                is_uploaded(name, &backups.partitions.resolve_topic(&image, name))
            };
            Assembly::new(&image, reports, is_backed_up)
        };
        compute(self.backups, assemble).await
    }

    /// Runs a step on all brokers. One that fails takes no further part, so its partitions are
    /// missing from the assembly. Only [`Step::Report`] uses `series`.
    async fn run(&mut self, step: Step, series: Uuid) -> Responses {
        // The brokers wait until their metadata has this generation.
        let backup_generation = self.backups.node.image().remote().last_number().cast_signed();
        let request = TakeBackup { step: step as i8, attempt: self.id, series, backup_generation };
        let results = join_all(self.brokers.iter().map(|to| self.call(*to, step, &request))).await;
        let mut responses = Vec::new();
        for (id, result) in self.brokers.drain(..).zip(results) {
            match result {
                Ok(response) => responses.push((id, response)),
                Err(error) => {
                    debug!(broker = %id, ?step, %error, "a broker has failed a step of a backup")
                }
            }
        }
        self.brokers.extend(responses.iter().map(|(id, _)| *id));
        responses
    }

    async fn call(&self, to: NodeId, step: Step, request: &TakeBackup) -> Result<Bytes, String> {
        // This broker may be unable to reach its own advertised address.
        if to == self.backups.node.id {
            return snapshot::serve(self.backups, request.clone())
                .await
                .map_err(|error| error.to_string());
        }
        let peers = &self.backups.node.peers;
        let task = ("backups", ConnectionClass::Shared);
        let call = Box::pin(peers.call_with_extra_timeout(task, to, (request, 0), step.limit()));
        let reply = timeout(step.limit(), call).await.map_err(|elapsed| elapsed.to_string())?;
        let reply = reply.map_err(|code| code.to_string())?;
        reply.content.ok_or_else(|| reply.error_message.unwrap_or_default().to_string())
    }
}
