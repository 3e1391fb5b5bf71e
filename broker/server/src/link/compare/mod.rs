//! The comparison of both clusters that precedes every change of a link's state. It finds the obstacles to the command's
//! [preconditions](engine::link::Command), except for those that a switch observes while it runs.

mod clients;
pub(super) mod logs;
mod queues;

use std::time::Duration;

use client::Error;
use config::selects_old_format;
use engine::link::{Check, Command, Obstacle};
use protocol::link::{CoordinateSwitch, LinkAction, LinkState};
use tokio::time::sleep;

use super::change::scope::Scope;
use super::survey::Survey;

/// The number of times that a command asks for a round of copying settings before it reports a difference.
const ROUNDS_MAX: u32 = 3;
/// The time that it gives each round.
const ROUND_WAIT: Duration = Duration::from_secs(1);

impl Scope {
    /// Compares the clusters before the command changes anything.
    pub(super) async fn compare(&mut self) -> Vec<Obstacle> {
        let mut found = Vec::new();
        let compared: Result<(), String> = async {
            if self.change.action == LinkAction::Leave {
                found.extend(self.relayed_members().await.map_err(text)?);
                return Ok(());
            }
            let survey = self.current_survey().await?;
            found.extend(self.differences(&survey).await?);
            found.extend(self.old_formats(&survey));
            found.extend(Box::pin(logs::compare(self, &survey.view)).await.map_err(text)?);
            Ok(())
        }
        .await;
        found.extend(compared.err().map(|why| Obstacle::new(Check::Clusters, why, "")));
        self.needed(found)
    }

    /// Compares everything but the logs again, while requests are held.
    pub(super) async fn compare_again(&self) -> Result<Vec<Obstacle>, String> {
        let survey = Box::pin(Survey::take(&self.broker, &self.source)).await?;
        Ok(self.needed(self.differences(&survey).await?))
    }

    /// Surveys the source. If it has changed since the link last copied its metadata, gives the link a moment to catch up.
    async fn current_survey(&mut self) -> Result<Survey, String> {
        let is_copied = |it: &Obstacle| matches!(it.check, Check::Topics | Check::Settings);
        let mut rounds = 0;
        loop {
            let survey = Box::pin(Survey::take(&self.broker, &self.source)).await?;
            let is_behind =
                survey.obstacles(&self.broker, &self.source, false).iter().any(is_copied);
            if !is_behind || rounds == ROUNDS_MAX || !self.transition.from.follows_source() {
                self.refresh()?;
                return Ok(survey);
            }
            self.call_all(&CoordinateSwitch::CopySettings(self.change.link.clone())).await?;
            sleep(ROUND_WAIT).await;
            rounds += 1;
        }
    }

    async fn differences(&self, survey: &Survey) -> Result<Vec<Obstacle>, String> {
        let forwards = self.transition.to.is_some_and(LinkState::is_forwarded);
        let mut found = survey.obstacles(&self.broker, &self.source, forwards);
        found.extend(Box::pin(self.of_groups()).await.map_err(text)?);
        found.extend(Box::pin(self.of_transactional_ids()).await.map_err(text)?);
        Ok(found)
    }

    /// Checks that the source stores forwarded batches unchanged. With an old format, it would reject idempotent producers and headers, and
    /// a switch could not tell forwarded records from those of a direct writer.
    fn old_formats(&self, survey: &Survey) -> Option<Obstacle> {
        let old = survey.topics.iter().filter(|topic| {
            topic.configs.iter().any(|(key, value)| selects_old_format(key, value))
        });
        let names = old.map(|topic| topic.name.to_string());
        Obstacle::of(
            Check::Format,
            "message.format.version is below 0.11",
            names,
            "Raise it at the source.",
        )
    }

    fn needed(&self, mut found: Vec<Obstacle>) -> Vec<Obstacle> {
        found.retain(|obstacle| Command::Change(self.change.action).needs(obstacle.check));
        found
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn text(error: Error) -> String {
    format!("cannot compare the clusters: {error}")
}
