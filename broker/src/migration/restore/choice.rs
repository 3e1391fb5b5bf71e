//! The choice of the backup.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cli::output::{counted, size};
use cli::{Failure, Status};
use engine::metadata::backup::{BackupKind, BackupName};
use engine::restore::Destination;
use jiff::SignedDuration;
use protocol::ids::TimestampMs;
use server::backups::restore::{
    RestoreError, Source, Verification, VerifyProgress, predict_losses,
};

use super::{Node, list};

/// The most backups that are read in search of a complete one. Each costs a listing of all objects.
const ATTEMPTS_MAX: usize = 15;

/// The chosen backup.
pub(super) struct Choice {
    pub(super) name: BackupName,
    /// Its content; `None` if the store was not asked.
    pub(super) source: Option<Source>,
    /// The clusters that have backups, the most recent first.
    pub(super) clusters: Vec<Cluster>,
    /// A description of each loss that its restore would cause.
    pub(super) losses: Vec<String>,
    /// The objects whose content was read, with `--verify`.
    pub(super) verified: Option<VerifyProgress>,
}

/// A cluster in the store. One with only empty backups, as an interrupted restore leaves, does not
/// count.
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
    /// Use the newest backup even if it is inconsistent: it may have a part of a transaction, and
    /// some partitions may be behind
    #[arg(long)]
    latest: bool,
    /// The backup to restore [default: the newest consistent one]
    #[arg(long, value_name = "KEY", value_parser = parse_key, conflicts_with_all = ["from", "latest"])]
    pub(super) backup: Option<BackupName>,
}

impl Choice {
    /// Returns a backup of which only the name is known.
    pub(super) fn name_only(name: &BackupName) -> Self {
        Self {
            name: name.clone(),
            source: None,
            clusters: Vec::new(),
            losses: Vec::new(),
            verified: None,
        }
    }

    /// Returns a description of each missing object.
    pub(super) fn missing(&self) -> &[String] {
        self.source.as_ref().map_or(&[], |source| source.missing.as_slice())
    }
}

impl ChoiceArgs {
    /// Chooses and reads the backup. It never uses an older one in place of one that is damaged or
    /// incomplete.
    pub(super) async fn choose(
        &self,
        node: &Node,
        to: &Destination,
        verifies: bool,
    ) -> Result<Choice, Failure> {
        let clusters = clusters(list(&*node.store).await?);
        let name = self.select(&clusters, node.now())?.clone();
        let mut status = Status::default();
        let mut verified = None;
        let mut show = |progress: VerifyProgress| {
            status.show(format!(
                "verified {} of {}",
                size(progress.bytes),
                size(progress.bytes_total)
            ));
            verified = Some(progress);
        };
        let verification =
            if verifies { Verification::Content(&mut show) } else { Verification::Listing };
        let inspected = Box::pin(inspect(node, &name, to, verification)).await;
        status.finish();
        match inspected {
            Ok((source, losses)) => {
                Ok(Choice { name, source: Some(source), clusters, losses, verified })
            }
            Err(error @ RestoreError::Unreadable { .. }) => {
                let advice = self.suggest_another(node, to, &clusters, &name).await?;
                Err(unreadable(&error).advise(advice))
            }
            Err(error) => Err(unreadable(&error)),
        }
    }

    /// Refuses a backup whose restore is known to lose records.
    pub(super) async fn require_complete(
        &self,
        node: &Node,
        to: &Destination,
        choice: &Choice,
    ) -> Result<(), Failure> {
        if choice.missing().is_empty() && choice.losses.is_empty() {
            return Ok(());
        }
        // The search for another backup reads no content, so it would miss the same damage there.
        let other = match choice.verified {
            Some(_) => "check an older backup with `--verify --backup KEY` (`-o wide` lists them). If the cluster still runs, it repairs \
                        what its disks have once it has read the objects: restart its broker with the lowest id with \
                        remote.scrub.interval.ms=1 until its next garbage collection has ended"
                .to_owned(),
            None => self.suggest_another(node, to, &choice.clusters, &choice.name).await?,
        };
        Err(Failure::failed("objects of the backup are missing or damaged").advise(format!(
            "put them back, or give up their records with --accept-loss. Or {other}"
        )))
    }

    /// Returns advice that names the newest complete backup of the same cluster as `refused`.
    async fn suggest_another(
        &self,
        node: &Node,
        to: &Destination,
        clusters: &[Cluster],
        refused: &BackupName,
    ) -> Result<String, Failure> {
        let mut others = Vec::from_iter(clusters.iter().flat_map(|cluster| &cluster.backups));
        others.retain(|backup| {
            backup.cluster_id == refused.cluster_id && *backup != refused && self.allows(backup)
        });
        for name in others.into_iter().take(ATTEMPTS_MAX) {
            match Box::pin(inspect(node, name, to, Verification::Listing)).await {
                // The first backup of a cluster is complete, and of no use.
                Ok((source, _)) if source.backup.logs.is_empty() => {}
                Ok((source, losses)) if source.missing.is_empty() && losses.is_empty() => {
                    let partitions = counted(source.backup.logs.len(), "partition");
                    let age = age(name, node.now());
                    let key = name.key();
                    return Ok(format!(
                        "use the newest complete backup, which is {age} old and has {partitions}: --backup {key}"
                    ));
                }
                Err(error @ RestoreError::Store(_)) => return Err(unreadable(&error)),
                _ => {}
            }
        }
        Ok("look for a complete backup with `--dry-run --backup KEY`: no recent one is".to_owned())
    }

    fn allows(&self, name: &BackupName) -> bool {
        self.latest || name.kind == BackupKind::Consistent
    }

    /// Returns the newest backup that the options allow.
    fn select<'a>(
        &'a self,
        clusters: &'a [Cluster],
        now: TimestampMs,
    ) -> Result<&'a BackupName, Failure> {
        if let Some(name) = &self.backup {
            if !clusters.iter().any(|cluster| cluster.backups.contains(name)) {
                return Err(Failure::missing(format!("the store has no backup {}", name.key()))
                    .because("it has expired, or remote.store.url is not the old cluster's")
                    .advise("without --backup, `--dry-run -o wide` lists the backups"));
            }
            return Ok(name);
        }
        let Cluster { id, backups } = self.cluster(clusters, now)?;
        backups.iter().find(|name| self.allows(name)).ok_or_else(|| {
            Failure::missing(format!("cluster {id} has no consistent backup"))
                .advise("--latest uses an inconsistent one")
        })
    }

    /// Returns the cluster to restore. It never guesses: the more recent one may be a trial, or an
    /// old cluster that has returned.
    fn cluster<'a>(
        &self,
        clusters: &'a [Cluster],
        now: TimestampMs,
    ) -> Result<&'a Cluster, Failure> {
        let all = || {
            let describe = |cluster: &Cluster| {
                format!("{} (last backup {} ago)", cluster.id, age(&cluster.backups[0], now))
            };
            format!("it has {}", Vec::from_iter(clusters.iter().map(describe)).join(", "))
        };
        match (&self.from, clusters) {
            (_, []) => Err(Failure::missing("the store has no backups").advise(
                "check that remote.store.url is the old cluster's, including its prefix, and that a directory is mounted",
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

/// Reads a backup, and describes the losses that its restore would cause.
async fn inspect(
    node: &Node,
    name: &BackupName,
    to: &Destination,
    verification: Verification<'_>,
) -> Result<(Source, Vec<String>), RestoreError> {
    let source = Source::open(&*node.store, &node.platform.workers, name, verification).await?;
    let losses = predict_losses(&*node.store, &node.config, &source, to).await?;
    Ok((source, losses))
}

fn unreadable(error: &RestoreError) -> Failure {
    Failure::other("read the backup", error)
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
