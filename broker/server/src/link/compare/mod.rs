//! The comparison of both clusters that precedes every change of a link's state. It checks the
//! command's [preconditions](engine::link::Command), except for those that a switch observes while
//! it runs.

mod clients;
pub(super) mod logs;
mod queues;

use std::time::Duration;

use client::Error;
use engine::link::{Check, Command, FailedPrecondition};
use protocol::link::CoordinateSwitch;
use tokio::time::sleep;

use super::change::context::ChangeContext;
use super::source_metadata::SourceMetadata;

/// The number of times that a command asks for a sync of the settings before it reports a
/// difference.
const SYNCS_MAX: u32 = 3;
/// The time that it gives each sync.
const SYNC_WAIT: Duration = Duration::from_secs(1);

impl ChangeContext {
    /// Compares the clusters before the command changes anything.
    pub(super) async fn compare(&mut self) -> Vec<FailedPrecondition> {
        let mut found = Vec::new();
        let compared: Result<(), String> = async {
            let metadata = self.current_source_metadata().await?;
            found.extend(self.differences(&metadata).await?);
            found.extend(
                Box::pin(logs::compare(self, &metadata.view)).await.map_err(describe_error)?,
            );
            Ok(())
        }
        .await;
        found.extend(
            compared.err().map(|reason| FailedPrecondition::new(Check::Clusters, reason, "")),
        );
        self.needed(found)
    }

    /// Compares everything but the logs again, just before the offset transfer.
    pub(super) async fn compare_again(&self) -> Result<Vec<FailedPrecondition>, String> {
        let metadata = Box::pin(SourceMetadata::read(&self.manager, &self.source)).await?;
        Ok(self.needed(self.differences(&metadata).await?))
    }

    /// Reads the metadata of the source. If it has changed since the link last copied its metadata,
    /// gives the link a moment to catch up.
    async fn current_source_metadata(&mut self) -> Result<SourceMetadata, String> {
        let is_copied = |precondition: &FailedPrecondition| {
            matches!(precondition.check, Check::Topics | Check::Settings)
        };
        let mut syncs = 0;
        loop {
            let metadata = Box::pin(SourceMetadata::read(&self.manager, &self.source)).await?;
            let is_behind =
                metadata.failed_preconditions(&self.manager, &self.source).iter().any(is_copied);
            if !is_behind || syncs == SYNCS_MAX || !self.state.is_copy() {
                self.refresh()?;
                return Ok(metadata);
            }
            self.call_active(&CoordinateSwitch::CopySettings(self.change.link.clone())).await?;
            sleep(SYNC_WAIT).await;
            syncs += 1;
        }
    }

    async fn differences(
        &self,
        metadata: &SourceMetadata,
    ) -> Result<Vec<FailedPrecondition>, String> {
        let mut found = metadata.failed_preconditions(&self.manager, &self.source);
        found.extend(Box::pin(self.compare_groups()).await.map_err(describe_error)?);
        found.extend(Box::pin(self.check_transactional_ids()).await.map_err(describe_error)?);
        Ok(found)
    }

    /// Keeps the failed preconditions that apply to this command.
    fn needed(&self, mut found: Vec<FailedPrecondition>) -> Vec<FailedPrecondition> {
        found.retain(|failed_precondition| {
            Command::Change(self.change.action).needs(failed_precondition.check)
        });
        found
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn describe_error(error: Error) -> String {
    format!("cannot compare the clusters: {error}")
}
