//! The choice of the backup.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cli::Failure;
use engine::metadata::backup::{BackupKind, BackupName};
use jiff::SignedDuration;
use platform::Store;
use protocol::ids::TimestampMs;
use server::restore::{RestoreError, Source};

use super::list;

/// The most backups that are read in search of a complete one. Each costs a listing of all objects.
const ATTEMPTS_MAX: usize = 15;

/// The chosen backup.
pub(super) struct Choice {
    pub(super) name: BackupName,
    /// Its content; `None` if the store was not asked.
    pub(super) source: Option<Source>,
    /// The clusters that have backups, the most recent first.
    pub(super) clusters: Vec<Cluster>,
    /// A sentence for each newer backup that was passed over.
    pub(super) skipped: Vec<String>,
}

/// A cluster in the store. One that has only announced itself, as an interrupted restore does, is none.
pub(super) struct Cluster {
    pub(super) id: String,
    /// Its backups that are not empty, newest first. There is at least one.
    pub(super) backups: Vec<BackupName>,
}

/// The options that select a backup.
#[derive(Debug, clap::Args)]
pub(super) struct ChoiceArgs {
    /// The cluster to restore, if the store has backups of several
    #[arg(long, value_name = "CLUSTER_ID", allow_hyphen_values = true)]
    from: Option<String>,
    /// Take the newest backup even if it is inconsistent: it may have a part of a transaction, and some partitions may be behind
    #[arg(long)]
    latest: bool,
    /// The backup to restore [default: the newest one that is consistent and complete]
    #[arg(long, value_name = "KEY", value_parser = parse_key, conflicts_with_all = ["from", "latest"])]
    pub(super) backup: Option<BackupName>,
}

impl Choice {
    /// Returns a backup of which only the name is known.
    pub(super) fn unread(name: &BackupName) -> Self {
        Self { name: name.clone(), source: None, clusters: Vec::new(), skipped: Vec::new() }
    }

    /// Returns a sentence for each missing object.
    pub(super) fn missing(&self) -> &[String] {
        self.source.as_ref().map_or(&[], |source| source.missing.as_slice())
    }
}

impl ChoiceArgs {
    /// Chooses the newest candidate that is readable, and complete unless a loss is accepted. If none is, it chooses the newest.
    pub(super) async fn choose(
        &self,
        store: &dyn Store,
        accepts_loss: bool,
        now: TimestampMs,
    ) -> Result<Choice, Failure> {
        let clusters = clusters(list(store).await?);
        let (newest, older) = self.candidates(&clusters, now)?;
        let (mut source, mut skipped) = (open(store, newest).await?, Vec::new());
        if let Some(why) = obstacle(&source, accepts_loss) {
            let mut passed = vec![why];
            for name in older.into_iter().take(ATTEMPTS_MAX - 1) {
                let earlier = open(store, name).await?;
                let Some(why) = obstacle(&earlier, accepts_loss) else {
                    (source, skipped) = (earlier, passed);
                    break;
                };
                passed.push(why);
            }
        }
        let source = source.map_err(|error| unreadable(&error))?;
        Ok(Choice { name: source.name.clone(), source: Some(source), clusters, skipped })
    }

    /// Returns the newest backup that the options allow, and the older ones.
    fn candidates<'a>(
        &'a self,
        clusters: &'a [Cluster],
        now: TimestampMs,
    ) -> Result<(&'a BackupName, Vec<&'a BackupName>), Failure> {
        if let Some(name) = &self.backup {
            if !clusters.iter().any(|cluster| cluster.backups.contains(name)) {
                return Err(Failure::missing(format!("the store has no backup {}", name.key()))
                    .because("it has expired, or remote.store.url is not the old cluster's")
                    .advise("without --backup, `--dry-run -o wide` lists the backups"));
            }
            return Ok((name, Vec::new()));
        }
        let Cluster { id, backups } = self.cluster(clusters, now)?;
        let mut allowed =
            backups.iter().filter(|name| self.latest || name.kind == BackupKind::Consistent);
        let newest = allowed.next().ok_or_else(|| {
            Failure::missing(format!("cluster {id} has no consistent backup"))
                .advise("--latest takes an inconsistent one")
        })?;
        Ok((newest, allowed.collect()))
    }

    /// Returns the cluster to restore. It never guesses: the more recent one may be a trial, or an old cluster that has returned.
    fn cluster<'a>(
        &self,
        clusters: &'a [Cluster],
        now: TimestampMs,
    ) -> Result<&'a Cluster, Failure> {
        let all = || {
            let describe =
                |it: &Cluster| format!("{} (last backup {} ago)", it.id, age(&it.backups[0], now));
            format!("it has {}", Vec::from_iter(clusters.iter().map(describe)).join(", "))
        };
        match (&self.from, clusters) {
            (_, []) => Err(Failure::missing("the store has no backups").advise(
                "check that remote.store.url is the old cluster's, including its prefix, and that a folder is mounted",
            )),
            (None, [only]) => Ok(only),
            (None, _) => Err(Failure::usage("the store has backups of several clusters")
                .because(all())
                .advise("choose one with --from. After an earlier restore, the restored cluster has the newer records")),
            (Some(id), _) => clusters.iter().find(|cluster| cluster.id == *id).ok_or_else(|| {
                Failure::missing(format!("the store has no backups of cluster {id}")).because(all())
            }),
        }
    }
}

/// Groups backups, which are in ascending order.
fn clusters(names: Vec<BackupName>) -> Vec<Cluster> {
    let mut by_id: BTreeMap<String, Vec<BackupName>> = BTreeMap::new();
    for name in names.into_iter().rev().filter(|name| name.kind != BackupKind::Empty) {
        by_id.entry(name.cluster_id.clone()).or_default().push(name);
    }
    let mut clusters =
        Vec::from_iter(by_id.into_iter().map(|(id, backups)| Cluster { id, backups }));
    clusters.sort_by_key(|cluster| Reverse(cluster.backups[0].time));
    clusters
}

/// Reads a backup. The inner error concerns only this one, so another may do.
async fn open(
    store: &dyn Store,
    name: &BackupName,
) -> Result<Result<Source, RestoreError>, Failure> {
    match Box::pin(Source::open(store, name)).await {
        Err(error @ RestoreError::Store(_)) => Err(unreadable(&error)),
        source => Ok(source),
    }
}

fn unreadable(error: &RestoreError) -> Failure {
    Failure::other("read the backup", error)
}

/// Returns the reason to prefer an older backup, if there is one.
fn obstacle(source: &Result<Source, RestoreError>, accepts_loss: bool) -> Option<String> {
    match source {
        Ok(Source { name, missing, .. }) => {
            let first = missing.first().filter(|_| !accepts_loss)?;
            Some(format!("{} needs --accept-loss: {first}", name.key()))
        }
        Err(RestoreError::Unreadable { key, why }) => Some(format!("{key}: {why}")),
        Err(error) => Some(error.to_string()),
    }
}

fn parse_key(key: &str) -> Result<BackupName, &'static str> {
    match BackupName::parse(key) {
        Some(name) if name.kind == BackupKind::Empty => Err("an empty backup cannot be restored"),
        Some(name) => Ok(name),
        None => Err("expected a key that begins with backups/, as --dry-run prints it"),
    }
}

/// Returns the age of a backup. It is 0 if the clock of its cluster was ahead.
pub(super) fn age_ms(name: &BackupName, now: TimestampMs) -> i64 {
    now.get().saturating_sub(name.time.get()).max(0)
}

/// Returns that age for users.
pub(super) fn age(name: &BackupName, now: TimestampMs) -> String {
    format!("{:#}", SignedDuration::from_secs(age_ms(name, now) / 1_000))
}
