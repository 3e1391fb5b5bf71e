//! The backups in the store, and the check that one of them has all its objects.

use std::collections::BTreeMap;
use std::ops::Range;

use client::untrusted::command_line;
use engine::metadata::Image;
use engine::metadata::backup::{BACKUPS_PREFIX, Backup, BackupKind, BackupName, LogBackup};
use platform::{Object, Store};
use protocol::ids::{Offset, PartitionIndex};
use storage::remote::{RUNS_PREFIX, Run, RunName, Span, TAILS_PREFIX, TailName};

use super::RestoreError;
use super::requests::{self, Location};
use crate::logs::hosted::Key;

/// Returns all backups in the store, in ascending order.
pub async fn list(store: &dyn Store) -> Result<Vec<BackupName>, RestoreError> {
    let objects = requests::list(store, BACKUPS_PREFIX).await?;
    let mut names = Vec::from_iter(objects.iter().filter_map(|it| BackupName::parse(&it.key)));
    names.sort();
    Ok(names)
}

/// Returns the newest consistent backup of the *new* cluster among `names`, which ascend. All partitions had a leader then, so that
/// cluster waits for no restore, and a node that is restored now would take old records for the current ones.
pub fn superseding<'a>(names: &'a [BackupName], cluster_id: &str) -> Option<&'a BackupName> {
    names.iter().rfind(|name| name.cluster_id == cluster_id && name.kind == BackupKind::Consistent)
}

/// A backup that was read and checked.
#[derive(Debug)]
pub struct Source {
    /// Its name.
    pub name: BackupName,
    /// Its content.
    pub backup: Backup,
    /// One sentence for each missing or truncated tail, and for each range of missing runs.
    pub missing: Vec<String>,
    /// The remedy for each partition whose consumers would wait at a missing run.
    pub remedies: Vec<String>,
    /// Its tails that the store has, with their sizes.
    pub(super) tails: BTreeMap<TailName, u64>,
    /// Its runs that the store has, in ascending order.
    runs: BTreeMap<Key, Vec<Run>>,
}

impl Source {
    /// Reads a backup, and lists its objects.
    pub async fn open(store: &dyn Store, name: &BackupName) -> Result<Self, RestoreError> {
        let backup = read(store, name).await?;
        let runs = needed_runs(&backup, &requests::list(store, RUNS_PREFIX).await?);
        let (tails, missing) = needed_tails(&backup, &requests::list(store, TAILS_PREFIX).await?);
        let source =
            Self { name: name.clone(), backup, missing, remedies: Vec::new(), tails, runs };
        Ok(source.with_missing_runs())
    }

    /// Returns the runs of a partition.
    pub(super) fn runs(&self, partition: Key) -> &[Run] {
        self.runs.get(&partition).map(Vec::as_slice).unwrap_or_default()
    }

    /// Returns the offsets of a partition's spans that no run has.
    pub(super) fn missing_runs(&self, log: &LogBackup) -> Vec<Range<Offset>> {
        let runs = self.runs(log.partition);
        let of_span = |span: &Span| {
            let runs = &runs[runs.partition_point(|run| run.first < span.first)..];
            let wanted = span.first.max(log.remote.start)..span.end;
            gaps(wanted, runs.iter().map(|run| run.first..run.end))
        };
        log.remote.spans.iter().flat_map(of_span).collect()
    }

    fn with_missing_runs(mut self) -> Self {
        let image = Image::default().apply(&self.backup.records);
        for log in &self.backup.logs {
            let ((id, index), gaps) = (log.partition, self.missing_runs(log));
            let Some((first, last)) = gaps.first().zip(gaps.last()) else { continue };
            let trashed = image.trash().get(id).map(|it| &it.topic);
            let topic = image.topics().by_id(id).or(trashed);
            let topic = topic.map_or_else(|| id.to_string(), |it| it.name.to_string());
            for Range { start, end } in &gaps {
                let (last, prefix) = (end.plus(-1), RunName::prefix(log.partition));
                self.missing.push(format!(
                    "the offsets {start} to {last} of {topic}-{index} are missing in {prefix}"
                ));
            }
            if log.remote.may_have_history() {
                self.remedies.push(remedy(&topic, index, first.start..last.end));
            }
        }
        self
    }
}

/// Describes the way past the missing runs of a history, which all lie within `gaps`.
fn remedy(topic: &str, index: PartitionIndex, gaps: Range<Offset>) -> String {
    let Range { start, end } = gaps;
    let trim = command_line("sapwood topic trim", topic, &format!("-p {index} -o {end}"));
    let dump = command_line("sapwood topic dump", topic, &format!("-o start:{start} --file FILE"));
    format!(
        "consumers of {topic}-{index} will wait at offset {start}, until `{trim}` deletes all records before offset {end}. Save the \
         intact ones first, as in `{dump}`"
    )
}

async fn read(store: &dyn Store, name: &BackupName) -> Result<Backup, RestoreError> {
    let key = name.key();
    let unreadable = |why: String| RestoreError::Unreadable { key: name.key(), why };
    if name.kind == BackupKind::Empty {
        return Err(unreadable("it only announces a cluster, and has no data".into()));
    }
    let objects = requests::list(store, BACKUPS_PREFIX).await?;
    let Some(bytes) = objects.iter().find(|it| it.key == key).map(|it| it.bytes) else {
        return Err(RestoreError::NoBackup(key));
    };
    let whole = Location { key: key.into(), range: 0..bytes };
    let bytes = requests::get(store, &whole).await?;
    let backup = Backup::decode(&bytes).map_err(|error| unreadable(error.to_string()))?;
    backup.check().map_err(|why| unreadable(why.into()))?;
    Ok(backup)
}

/// An object that is shorter than its name says counts as missing.
fn needed_runs(backup: &Backup, objects: &[Object]) -> BTreeMap<Key, Vec<Run>> {
    let mut runs = BTreeMap::<Key, Vec<Run>>::new();
    for object in objects {
        let name = RunName::parse(&object.key);
        if let Some(name) = name.filter(|it| backup.needs_run(it) && it.run.bytes <= object.bytes) {
            runs.entry(name.partition).or_default().push(name.run);
        }
    }
    runs.values_mut().for_each(|runs| runs.sort_by_key(|run| (run.first, run.end, run.bytes)));
    runs
}

/// Returns the sizes of the usable tails, and a sentence for each other one.
fn needed_tails(backup: &Backup, objects: &[Object]) -> (BTreeMap<TailName, u64>, Vec<String>) {
    let listed = objects.iter().filter_map(|it| Some((TailName::parse(&it.key)?, it.bytes)));
    let listed = BTreeMap::from_iter(listed);
    let (mut tails, mut missing) = (BTreeMap::new(), Vec::new());
    for name in &backup.tails {
        match listed.get(name) {
            None => missing.push(format!("{} is missing", name.key())),
            Some(&bytes) if bytes < u64::from(name.directory_bytes) => {
                missing.push(format!("{} is truncated", name.key()));
            }
            Some(&bytes) => _ = tails.insert(*name, bytes),
        }
    }
    (tails, missing)
}

/// Returns the offsets of `wanted` that no part has. The parts must be sorted by their starts.
pub(super) fn gaps(
    wanted: Range<Offset>,
    parts: impl Iterator<Item = Range<Offset>>,
) -> Vec<Range<Offset>> {
    let (mut gaps, mut covered) = (Vec::new(), wanted.start);
    for part in parts.take_while(|part| part.start < wanted.end) {
        gaps.extend((covered < part.start).then_some(covered..part.start));
        covered = covered.max(part.end);
    }
    gaps.extend((covered < wanted.end).then_some(covered..wanted.end));
    gaps
}
