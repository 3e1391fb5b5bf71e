//! The output of the command. The field names are those of the JSON document, and must not change.

use std::collections::BTreeSet;
use std::io::{self, Write};

use cli::output::{self, OutputFormat, counted, fitted, shortened, size};
use config::BrokerConfig;
use engine::metadata::Image;
use engine::metadata::backup::{BackupKind, BackupName, Coverage};
use protocol::ids::TimestampMs;
use serde_json::{Value, json};
use server::backups::restore::{self, Outcome, Request, Source};

use super::choice::{Choice, Cluster, age, age_ms};
use super::destination::broker_list;

/// The age from which a backup looks too old for the default of `remote.backup.interval.ms`.
const OLD_MS: i64 = 5 * 60_000;

/// The age from which retention may delete a noticeable part of a backup.
const STALE_MS: i64 = 2 * 3_600_000;

const DAY_MS: i64 = 24 * 3_600_000;

/// The width of the labels.
const INDENT: usize = 12;

/// The report that `sapwood server restore` prints.
pub(super) struct Report<'a> {
    /// True if the backup can be restored.
    pub(super) ok: bool,
    pub(super) choice: &'a Choice,
    pub(super) request: &'a Request,
    pub(super) config: &'a BrokerConfig,
    /// `None` unless this was a real run.
    pub(super) outcome: Option<&'a Outcome>,
    /// The command to run on each node.
    pub(super) command: String,
    /// True if the command line has settings, which `command` lacks.
    pub(super) has_overrides: bool,
    pub(super) is_alone: bool,
    pub(super) is_rehearsal: bool,
    pub(super) now: TimestampMs,
}

/// The content of the backup, as far as an operator must know it.
#[derive(Default)]
struct Content {
    topics: usize,
    partitions: usize,
    /// The number of offsets. Markers and compaction make the records fewer.
    records: u64,
    /// The time from its oldest remote segment to the backup.
    span_ms: Option<i64>,
    behind: Vec<String>,
    without_backup: BTreeSet<String>,
    notes: Vec<String>,
}

impl Report<'_> {
    /// Prints the report as JSON, YAML or text.
    pub(super) fn print(
        &self,
        format: OutputFormat,
        out: &mut (dyn Write + Send),
    ) -> io::Result<()> {
        let source = self.choice.source.as_ref();
        let mut content =
            source.map(|source| Content::of(source, self.config, self.request)).unwrap_or_default();
        // The notes of a real run include those about the metadata, and the missing objects.
        if let Some(outcome) = self.outcome {
            let missing = BTreeSet::from_iter(self.choice.missing());
            content.notes =
                outcome.notes.iter().filter(|note| !missing.contains(note)).cloned().collect();
        } else if let Some(source) = source {
            content.notes.extend(self.choice.losses.iter().chain(&source.remedies).cloned());
        }
        match format {
            OutputFormat::Json => output::json(out, &self.to_json(&content)),
            OutputFormat::Yaml => output::yaml(out, &self.to_json(&content)),
            _ if self.was_restored_before() => {
                let id = &self.request.to.cluster_id;
                let advice = "If it was started without a restore, and partitions have no leader: stop it, empty its directories, run \
                              this command again, start it, and run `sapwood topic elect --unclean`.";
                writeln!(
                    out,
                    "This node already belongs to cluster {id}, so nothing was restored now."
                )?;
                writeln!(out, "{}", fitted(advice, 0))
            }
            _ => {
                let is_wide = matches!(format, OutputFormat::Wide);
                self.print_backup(is_wide, out)?;
                self.print_content(&content, is_wide, out)?;
                self.print_next_steps(out)
            }
        }
    }

    fn was_restored_before(&self) -> bool {
        self.outcome.is_some_and(|outcome| outcome.was_restored_before)
    }

    fn to_json(&self, content: &Content) -> Value {
        let Choice { name, clusters, .. } = self.choice;
        let cluster = |Cluster { id, backups }: &Cluster| {
            let keys = Vec::from_iter(backups.iter().map(BackupName::key));
            json!({ "cluster_id": id, "age_ms": age_ms(&backups[0], self.now), "backups": keys })
        };
        json!({
            "ok": self.ok,
            "restored": self.outcome.is_some() && !self.was_restored_before(),
            "was_restored_before": self.was_restored_before(),
            "is_rehearsal": self.is_rehearsal,
            "clusters": Vec::from_iter(clusters.iter().map(cluster)),
            "backup": name.key(),
            "from": name.cluster_id,
            "age_ms": age_ms(name, self.now),
            "is_consistent": name.kind == BackupKind::Consistent,
            "topics": content.topics,
            "partitions": content.partitions,
            "records": content.records,
            "span_ms": content.span_ms,
            "verified_objects": self.choice.verified.map(|verified| verified.objects),
            "verified_bytes": self.choice.verified.map(|verified| verified.bytes),
            "behind": content.behind,
            "without_backup": content.without_backup,
            "missing": self.choice.missing(),
            "notes": content.notes,
            "cluster_id": self.request.to.cluster_id,
            "brokers": broker_list(&self.request.to),
            "command": self.command,
            "local_partitions": self.outcome.map(|outcome| outcome.partitions),
            "local_bytes": self.outcome.map(|outcome| outcome.bytes),
            "aborted_transactions": self.outcome.map(|outcome| outcome.aborted_transactions),
        })
    }

    fn print_backup(&self, is_wide: bool, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let Choice { name, clusters, .. } = self.choice;
        for Cluster { id, backups } in clusters {
            let count = counted(backups.len(), "backup");
            let last = age(&backups[0], self.now);
            line(out, "found", &format!("cluster {id}: {count}, the last {last} ago"))?;
            for backup in backups.iter().filter(|_| is_wide) {
                writeln!(out, "{:INDENT$}{}  {} ago", "", backup.key(), age(backup, self.now))?;
            }
        }
        // Users copy the key, so it is never wrapped.
        writeln!(out, "{:INDENT$}{}", "backup", name.key())?;
        let mut text = age(name, self.now);
        if age_ms(name, self.now) >= OLD_MS {
            text += ". An idle cluster writes only one backup an hour; a busy one has records that this backup lacks";
        }
        line(out, "age", &text)?;
        if age_ms(name, self.now) >= STALE_MS {
            let text = "the restored brokers soon delete the records that have outlived retention.ms since this backup";
            line(out, "warning", text)?;
        }
        let own = clusters.iter().find(|cluster| cluster.id == name.cluster_id);
        let newest = own.map(|cluster| &cluster.backups[0]).filter(|newest| *newest != name);
        if let Some(newest) = newest.filter(|newest| newest.kind == BackupKind::Inconsistent) {
            let age = age(newest, self.now);
            line(out, "newer", &format!("--latest uses an inconsistent backup from {age} ago"))?;
        }
        if name.kind == BackupKind::Inconsistent {
            let text = "it is inconsistent: it may have a part of a transaction, and a group may skip records";
            line(out, "warning", text)?;
        }
        Ok(())
    }

    fn print_content(
        &self,
        content: &Content,
        is_wide: bool,
        out: &mut (dyn Write + Send),
    ) -> io::Result<()> {
        let brief = |all: Vec<String>| if is_wide { all } else { shortened(all) };
        if self.choice.source.is_some() {
            let topics = counted(content.topics, "topic");
            let partitions = counted(content.partitions, "partition");
            let records = counted(usize::try_from(content.records).unwrap_or(usize::MAX), "record");
            let days = content.span_ms.map(|ms| (ms / DAY_MS) as usize).filter(|days| *days > 0);
            let days =
                days.map(|days| format!(" from {}", counted(days, "day"))).unwrap_or_default();
            line(out, "content", &format!("{topics}, {partitions}, up to {records}{days}"))?;
        }
        if let Some(verified) = self.choice.verified {
            line(
                out,
                "verified",
                &format!("read {} ({})", counted(verified.objects, "object"), size(verified.bytes)),
            )?;
        }
        if !content.behind.is_empty() {
            let names = brief(content.behind.clone()).join(", ");
            line(out, "behind", &format!("these partitions lack their latest records: {names}"))?;
        }
        if !content.without_backup.is_empty() {
            let names = Vec::from_iter(content.without_backup.iter().cloned()).join(", ");
            let text = format!("these topics have only the records that were uploaded: {names}");
            line(out, "no backup", &text)?;
        }
        for sentence in brief(self.choice.missing().to_vec()) {
            line(out, "missing", &sentence)?;
        }
        content.notes.iter().try_for_each(|note| line(out, "note", note))?;
        let id = &self.request.to.cluster_id;
        let brokers = broker_list(&self.request.to);
        line(out, "new cluster", &format!("{id}, brokers {brokers}"))?;
        let Some(outcome) = self.outcome else { return Ok(()) };
        let replicas = counted(outcome.partitions, "replica");
        let bytes = size(outcome.bytes);
        let aborted = counted(outcome.aborted_transactions, "open transaction");
        line(out, "here", &format!("{replicas}, {bytes} downloaded, {aborted} aborted"))
    }

    fn print_next_steps(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        if !self.ok {
            return writeln!(out, "Nothing was changed.");
        }
        if self.outcome.is_none() {
            let place = if self.is_alone { "this node" } else { "each node, controllers included" };
            let more = if self.has_overrides { ", with the node's settings added" } else { "" };
            let text = format!("Nothing was changed. Run this command on {place}{more}:");
            writeln!(out, "\n{}\n\n  {}", fitted(&text, 0), self.command)?;
        }
        let start = match (self.outcome.is_some(), self.is_alone) {
            (true, true) => "This node is restored. Start it.",
            (true, false) => "This node is restored. When all nodes are, start them.",
            (false, true) => "Then start the node.",
            (false, false) => "Then start the nodes.",
        };
        let then = if self.is_rehearsal {
            "This is a rehearsal: keep remote.store.read.only=true, and delete the data afterwards. It accepts no records."
        } else if self.request.downloads {
            "It needs no store: remove remote.store.url before you start it. Delete the bucket only after you have checked the topics."
        } else {
            "Once the old cluster is permanently gone, run `sapwood cluster backups claim`. Until then, no records are deleted from the store."
        };
        writeln!(out, "\n{}\n{}", fitted(start, 0), fitted(then, 0))
    }
}

impl Content {
    fn of(source: &Source, config: &BrokerConfig, request: &Request) -> Self {
        let image = Image::default().apply(&source.backup.records);
        let notes = restore::metadata(source, config, request).notes;
        let span_ms = source
            .oldest_remote_segment()
            .map(|oldest| source.name.time.get().saturating_sub(oldest.get()).max(0));
        let mut topics = BTreeSet::new();
        let mut content = Self { notes, span_ms, ..Self::default() };
        for log in &source.backup.logs {
            let (id, index) = log.partition;
            // The others are in the trash.
            let Some(topic) = image.topics().by_id(id) else { continue };
            topics.insert(id);
            content.partitions += 1;
            content.records =
                content.records.saturating_add(log.end.get().abs_diff(log.remote.start.get()));
            match log.coverage {
                Coverage::Complete => {}
                Coverage::Behind => content.behind.push(format!("{}-{index}", topic.name)),
                Coverage::Excluded => {
                    content.without_backup.insert(topic.name.to_string());
                }
            }
        }
        content.behind.sort();
        Self { topics: topics.len(), ..content }
    }
}

fn line(out: &mut (dyn Write + Send), label: &str, text: &str) -> io::Result<()> {
    writeln!(out, "{}", fitted(&format!("{label:INDENT$}{text}"), INDENT))
}
