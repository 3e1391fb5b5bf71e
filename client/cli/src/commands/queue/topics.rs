//! The topics of a queue: the one for its jobs, and the one for its dead letters.

use std::io::Write;

use client::admin::{Admin, NewTopic, Resource};
use client::error::Kind;
use client::untrusted::command_line;

use super::settings::Settings;
use crate::commands::topic::warn_of_single_replicas;
use crate::failure::Failure;
use crate::output::counted;
use crate::terminal::print_note;

const ACCEPTS_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";
const BYTES: &str = "max.message.bytes";
const RETENTION: &str = "retention.ms";
const POLICY: &str = "cleanup.policy";
/// The size of the largest job that a broker decompresses for a dead letter.
const JOB_BYTES_MAX: i64 = 64 << 20;
/// The space for the headers of a dead letter.
const HEADER_BYTES: i64 = 1 << 20;
const RETENTION_MS_MIN: i64 = 30 * 24 * 3_600_000;

/// A topic that a queue needs.
#[derive(Debug)]
pub(super) struct QueueTopic {
    wanted: NewTopic,
    /// Its settings, if it exists.
    existing: Option<Settings>,
}

impl QueueTopic {
    /// Checks that the topic for the jobs is suitable, or can be created.
    pub(super) async fn for_jobs(admin: &Admin, mut wanted: NewTopic) -> Result<Self, Failure> {
        // The default of the cluster may be compaction.
        if !wanted.configs.iter().any(|(key, _)| key == POLICY) {
            wanted = wanted.config(POLICY, "delete");
        }
        Self::check(admin, wanted).await
    }

    /// Checks that the topic for the dead letters of these jobs is suitable, or can be created.
    pub(super) async fn for_dead_letters(
        &self,
        admin: &Admin,
        name: &str,
    ) -> Result<Self, Failure> {
        let number = |key| self.value(key).and_then(|value| value.parse::<i64>().ok()).unwrap_or(0);
        let bytes = (number(BYTES).max(JOB_BYTES_MAX) + HEADER_BYTES).min(i32::MAX.into());
        let retention_ms = match number(RETENTION) {
            ..0 => -1,
            ms => ms.max(RETENTION_MS_MIN),
        };
        let wanted = NewTopic { replicas: self.wanted.replicas, ..NewTopic::new(name) }
            .partitions(1)
            .config(ACCEPTS_DEAD_LETTERS, "true")
            .config(POLICY, "delete")
            .config(BYTES, bytes.to_string())
            .config(RETENTION, retention_ms.to_string())
            .config("retention.bytes", "-1");
        let dead_letters = Self::check(admin, wanted).await?;
        if dead_letters.value(ACCEPTS_DEAD_LETTERS) != Some("true") {
            let option = format!("{ACCEPTS_DEAD_LETTERS}=true");
            return Err(Failure::failed(format!("topic \"{name}\" does not accept dead letters"))
                .advise(command_line("sapwood topic config set", name, &option)));
        }
        Ok(dead_letters)
    }

    pub(super) fn exists(&self) -> bool {
        self.existing.is_some()
    }

    /// Creates the topic unless it exists, and says which.
    pub(super) async fn create(
        &self,
        admin: &Admin,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let name = &self.wanted.name;
        if self.exists() {
            return Ok(writeln!(out, "topic \"{name}\" already exists")?);
        }
        for (_, created) in admin.create_topics(std::slice::from_ref(&self.wanted), false).await? {
            let created = created?;
            let count = created.partitions.or(self.wanted.partitions).unwrap_or(1);
            let partitions = counted(usize::try_from(count).unwrap_or(0), "partition");
            writeln!(out, "created topic \"{name}\" with {partitions}")?;
            if created.replicas == Some(1) {
                warn_of_single_replicas(admin, vec![name.clone()]).await;
            }
        }
        Ok(())
    }

    /// Warns if an existing dead letter topic has lower limits than a new one would get.
    pub(super) fn warn_of_limits(&self) {
        let Some(existing) = &self.existing else { return };
        let unlimited = |value: i64| if value < 0 { i64::MAX } else { value };
        for (key, wanted) in
            self.wanted.configs.iter().filter(|config| [BYTES, RETENTION].contains(&&*config.0))
        {
            let Some((has, needs)) = existing.number(key).zip(wanted.parse().ok()) else {
                continue;
            };
            if unlimited(has) < unlimited(needs) {
                let name = &self.wanted.name;
                let advice =
                    command_line("sapwood topic config set", name, &format!("{key}={wanted}"));
                print_note(format!(
                    "warning: topic \"{name}\" has {key}={has}, which is low for dead letters\n  try: {advice}"
                ));
            }
        }
    }

    async fn check(admin: &Admin, wanted: NewTopic) -> Result<Self, Failure> {
        let existing = match Settings::of(admin, Resource::Topic(wanted.name.clone())).await {
            Err(error) if error.kind() == Kind::NotFound => None,
            settings => Some(settings?),
        };
        let topic = Self { wanted, existing };
        if topic.value(POLICY).is_some_and(|policy| policy.contains("compact")) {
            let name = &topic.wanted.name;
            return Err(Failure::failed(format!("a queue cannot use topic \"{name}\""))
                .because("it is compacted, so a record would delete an earlier one with its key")
                .advise("choose another topic, or cleanup.policy=delete"));
        }
        if !topic.exists() {
            let checked = admin.create_topics(std::slice::from_ref(&topic.wanted), true).await?;
            checked.into_iter().try_for_each(|(_, checked)| checked.map(drop))?;
        }
        Ok(topic)
    }

    /// Returns a setting that the topic has, or that it will be given.
    fn value(&self, key: &str) -> Option<&str> {
        match &self.existing {
            Some(settings) => settings.value(key),
            None => self
                .wanted
                .configs
                .iter()
                .rfind(|config| config.0 == key)
                .map(|config| config.1.as_str()),
        }
    }
}
