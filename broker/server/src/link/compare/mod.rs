//! The comparison of both clusters that precedes every change of a link's state. It finds the
//! failed preconditions to the command's [preconditions](engine::link::Command), except for those
//! that a switch observes while it runs.

mod clients;
pub(super) mod logs;
mod queues;

use std::time::Duration;

use client::Error;
use engine::link::{Check, Command, FailedPrecondition};
use protocol::link::CoordinateSwitch;
use tokio::time::sleep;

use super::change::scope::Scope;
use super::survey::SourceMetadata;

/// The number of times that a command asks for a round of copying settings before it reports a
/// difference.
const ROUNDS_MAX: u32 = 3;
/// The time that it gives each round.
const ROUND_WAIT: Duration = Duration::from_secs(1);

impl Scope {
    /// Compares the clusters before the command changes anything.
    pub(super) async fn compare(&mut self) -> Vec<FailedPrecondition> {
        let mut found = Vec::new();
        let compared: Result<(), String> = async {
            let survey = self.current_survey().await?;
            found.extend(self.differences(&survey).await?);
            found.extend(Box::pin(logs::compare(self, &survey.view)).await.map_err(text)?);
            Ok(())
        }
        .await;
        found.extend(compared.err().map(|why| FailedPrecondition::new(Check::Clusters, why, "")));
        self.needed(found)
    }

    /// Compares everything but the logs again, just before the handover.
    pub(super) async fn compare_again(&self) -> Result<Vec<FailedPrecondition>, String> {
        let survey = Box::pin(SourceMetadata::take(&self.manager, &self.source)).await?;
        Ok(self.needed(self.differences(&survey).await?))
    }

    /// Surveys the source. If it has changed since the link last copied its metadata, gives the
    /// link a moment to catch up.
    async fn current_survey(&mut self) -> Result<SourceMetadata, String> {
        let is_copied =
            |it: &FailedPrecondition| matches!(it.check, Check::Topics | Check::Settings);
        let mut rounds = 0;
        loop {
            let survey = Box::pin(SourceMetadata::take(&self.manager, &self.source)).await?;
            let is_behind =
                survey.failed_preconditions(&self.manager, &self.source).iter().any(is_copied);
            if !is_behind || rounds == ROUNDS_MAX || !self.state.is_copy() {
                self.refresh()?;
                return Ok(survey);
            }
            self.call_active(&CoordinateSwitch::CopySettings(self.change.link.clone())).await?;
            sleep(ROUND_WAIT).await;
            rounds += 1;
        }
    }

    async fn differences(
        &self,
        survey: &SourceMetadata,
    ) -> Result<Vec<FailedPrecondition>, String> {
        let mut found = survey.failed_preconditions(&self.manager, &self.source);
        found.extend(Box::pin(self.of_groups()).await.map_err(text)?);
        found.extend(Box::pin(self.of_transactional_ids()).await.map_err(text)?);
        Ok(found)
    }

    fn needed(&self, mut found: Vec<FailedPrecondition>) -> Vec<FailedPrecondition> {
        found.retain(|failed_precondition| {
            Command::Change(self.change.action).needs(failed_precondition.check)
        });
        found
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn text(error: Error) -> String {
    format!("cannot compare the clusters: {error}")
}
