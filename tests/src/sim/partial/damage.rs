//! The damage matrix: each kind of file × each kind of damage × leader or follower × the moment. No
//! cell may lose an acknowledged record, and each must end with three equal replicas (Alagappan et
//! al., FAST 2018).

use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::NewTopic;
use client::producer::{Producer, ProducerOptions, Record};
use protocol::batch::batches;
use protocol::ids::{NodeId, Offset, TopicPartition};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use storage::checkpoint::appendable;
use storage::disk::{Disk, DiskFile, MemDisk, OpenMode, read_file};
use storage::journal;
use tokio::time::sleep;

use super::harness::{Harness, TIMEOUT};
use crate::sim::process::Crash;
use crate::sim::shape::Role::{Broker, Controller};

#[derive(Clone, Copy, Debug)]
enum File {
    OldestSegment,
    MiddleSegment,
    NewestSegment,
    /// One of the files of the log dir's journal.
    Journal,
    /// One of the files of the partition or its log dir whose name ends like this.
    Other(&'static str),
}

#[derive(Clone, Copy, Debug)]
enum DamageKind {
    /// Flips a bit in a range of a batch's bytes.
    FlipField(usize, usize),
    Flip,
    Truncate,
    Empty,
    Zero,
    Remove,
    RestoreOlder,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Moment {
    Running,
    CleanRestart,
    CrashOfAll,
    CrashInRecovery,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    Plain,
    Compacted,
    /// Aborted transactions lie between the records, and one is open when the damage happens.
    Transactions,
}

const MOMENTS: [Moment; 4] =
    [Moment::Running, Moment::CleanRestart, Moment::CrashOfAll, Moment::CrashInRecovery];
/// The boundaries of the fields in a batch's header, and of some of its records' bytes.
const FIELDS: [usize; 15] = [0, 8, 12, 16, 17, 21, 23, 27, 35, 43, 51, 53, 57, 61, 70];
const OTHER_FILES: [&str; 11] = [
    ".index",
    ".timeindex",
    ".snapshot",
    ".txnindex",
    ".txnsum",
    "segment-manifest",
    "leader-epoch-checkpoint",
    "partition.metadata",
    "log-start-offset-checkpoint",
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
];
/// This file is empty.
const JOURNAL_ID: &str = ".journal-id";
const SETTINGS: [&str; 3] =
    ["log.roll.ms=900", "log.index.interval.bytes=256", "log.verify.interval.ms=15000"];
const VICTIM: NodeId = NodeId(1);
/// A prime that spreads consecutive seeds over the matrix.
const STRIDE: usize = 101;

/// The contents of files, by path.
type Files = BTreeMap<PathBuf, Vec<u8>>;

fn damages() -> Vec<(File, DamageKind)> {
    let whole = [
        DamageKind::Truncate,
        DamageKind::Empty,
        DamageKind::Zero,
        DamageKind::Remove,
        DamageKind::RestoreOlder,
    ];
    let mut all = Vec::new();
    for file in [File::OldestSegment, File::MiddleSegment, File::NewestSegment] {
        let flips = FIELDS.windows(2).map(|field| DamageKind::FlipField(field[0], field[1]));
        all.extend(flips.chain(whole).map(|damage_kind| (file, damage_kind)));
    }
    for file in OTHER_FILES.map(File::Other).into_iter().chain([File::Journal]) {
        all.extend(
            whole.into_iter().chain([DamageKind::Flip]).map(|damage_kind| (file, damage_kind)),
        );
    }
    all.push((File::Other(JOURNAL_ID), DamageKind::Remove));
    all
}

pub(super) fn cases() -> usize {
    damages().len() * MOMENTS.len() * 2
}

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let case = case * STRIDE % cases();
    let leads = case.is_multiple_of(2);
    let moment = MOMENTS[case / 2 % MOMENTS.len()];
    let (file, damage_kind) = damages()[case / 2 / MOMENTS.len()];
    // With a separate controller, the victim can be the only broker that has returned.
    let roles = [Broker, Broker, Broker, Controller];
    let content = match file {
        File::Other(".snapshot" | ".txnindex" | ".txnsum") => Content::Transactions,
        File::Other("segment-manifest") => Content::Compacted,
        _ => [Content::Plain, Content::Compacted, Content::Transactions]
            [harness.rng.random_range(0..3)],
    };
    harness.start((file, damage_kind, moment, leads, content), (&roles, 1), &SETTINGS).await?;
    let policy = if content == Content::Compacted { "compact,delete" } else { "delete" };
    let topic = NewTopic::new("logs").config("cleanup.policy", policy);
    let topic_partition = harness.create(topic, &harness.world.shape.brokers()).await?;
    let mut aborter = Aborter { is_used: content == Content::Transactions, open: None };
    let older = fill(harness, &topic_partition, leads, &mut aborter).await?;

    // A clean shutdown removes the journal, so it is damaged first. Only a power cut makes it
    // matter.
    let is_journal = matches!(file, File::Journal | File::Other(JOURNAL_ID));
    let is_early = is_journal && moment == Moment::CleanRestart;
    if is_early {
        damage(harness, &topic_partition, (file, damage_kind), &older)?;
    }
    match moment {
        Moment::Running => {}
        Moment::CleanRestart if leads => {
            for id in [3, 2, 1] {
                harness.node(NodeId(id)).stop().await;
            }
        }
        Moment::CleanRestart => harness.node(VICTIM).stop().await,
        _ if is_journal => harness.crash_all(Crash::PowerCut),
        Moment::CrashOfAll | Moment::CrashInRecovery => harness.crash_all(Crash::Killed),
    }
    let shrinks = !is_early && damage(harness, &topic_partition, (file, damage_kind), &older)?;
    if moment != Moment::Running {
        restart_victim_first(harness, moment).await?;
    } else if shrinks && !matches!(file, File::Journal | File::Other(_)) {
        // A mapped file that shrinks ends the process with SIGBUS.
        harness.node(VICTIM).die(Crash::Killed);
        harness.start_stopped().await?;
    }
    aborter.abort().await?;
    if moment == Moment::Running {
        harness.read(&topic_partition).await?;
    }
    harness.write(&topic_partition, (2, 300), TIMEOUT).await?;
    harness.elect_preferred(&topic_partition).await?;
    ensure!(
        harness.read(&topic_partition).await? == harness.acknowledged[&topic_partition],
        "aborted or deleted records are visible"
    );
    harness.write(&topic_partition, (2, 300), TIMEOUT).await?;
    harness.converge(&topic_partition).await
}

/// A producer whose transactions all abort.
struct Aborter {
    is_used: bool,
    open: Option<Producer>,
}

impl Aborter {
    /// Aborts the open transaction, and writes a record in a new one.
    async fn write(&mut self, harness: &Harness, topic_partition: &TopicPartition) -> Result<()> {
        self.abort().await?;
        if self.is_used {
            let transactional_id = Some("aborter".into());
            let options = ProducerOptions { transactional_id, ..ProducerOptions::default() };
            let producer = self.open.insert(harness.producer(options)?);
            producer.init_transactions().await?;
            producer.begin_transaction()?;
            producer.write(Record::new(topic_partition.topic.clone(), "aborted")).await?;
        }
        Ok(())
    }

    async fn abort(&mut self) -> Result<()> {
        let Some(producer) = self.open.take() else { return Ok(()) };
        producer.abort_transaction().await.context("abort")
    }
}

/// Damages the oldest segment of a replica while broker 1 runs.
pub(super) fn damage_oldest_segment(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
) -> Result<()> {
    let damage_kinds =
        [DamageKind::Flip, DamageKind::FlipField(0, 12), DamageKind::Zero, DamageKind::Remove];
    let damage_kind = damage_kinds[harness.rng.random_range(0..damage_kinds.len())];
    damage(harness, topic_partition, (File::OldestSegment, damage_kind), &Files::new()).map(drop)
}

/// Damages one of the victim's files. Returns whether it has become shorter.
fn damage(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
    (file, damage_kind): (File, DamageKind),
    older: &Files,
) -> Result<bool> {
    let files = files(harness, topic_partition)?;
    let path = choose(&files, file, &mut harness.rng).context("there is no such file")?;
    let content =
        damaged_content(files[path].clone(), older.get(path), damage_kind, &mut harness.rng);
    // A broker refuses a log dir whose checkpoint seems to come from a later release. The operator
    // then removes that file.
    let is_checkpoint = path.to_string_lossy().ends_with("offset-checkpoint");
    let seems_later = |content: &[u8]| {
        matches!(content, [b'1'..=b'9', ..]) && !content.starts_with(appendable::HEAD.as_bytes())
    };
    let content = content.filter(|it| !(is_checkpoint && seems_later(it)));
    harness.log_event(format!("{} is damaged", path.display()));
    let shrinks = content.as_ref().is_some_and(|content| content.len() < files[path].len());
    replace(harness.world.disk(VICTIM), path, content)?;
    Ok(shrinks)
}

/// Writes several segments in several epochs. Returns the first version of each of the victim's
/// files.
async fn fill(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
    leads: bool,
    aborter: &mut Aborter,
) -> Result<Files> {
    let mut older = Files::new();
    for iteration in 0..3 {
        harness.write(topic_partition, (3, 300), TIMEOUT).await?;
        aborter.write(harness, topic_partition).await?;
        older = files(harness, topic_partition)?.into_iter().chain(older).collect();
        aborter.write(harness, topic_partition).await?;
        harness.write(topic_partition, (3, 300), TIMEOUT).await?;
        if iteration == 0 {
            harness.acknowledged.entry(topic_partition.clone()).or_default().pop_first();
            harness
                .admin()
                .delete_records(&[(topic_partition.clone(), Some(Offset(1)))].into())
                .await?;
        } else if iteration == 1 {
            harness.node(VICTIM).stop().await;
            harness.start_stopped().await?;
            harness.until(topic_partition, "a full ISR", |now| now.isr.len() == 3).await?;
        }
        if leads {
            harness.elect_preferred(topic_partition).await?;
        }
        // The last records come after the last checkpoint.
        sleep(Duration::from_secs(u64::from(iteration < 2))).await;
    }
    Ok(older)
}

async fn restart_victim_first(harness: &mut Harness, moment: Moment) -> Result<()> {
    let controller = harness.node(NodeId(4));
    if !controller.runs() {
        controller.start().await;
    }
    let changes = harness.rng.random_range(10..80);
    let victim = harness.node(VICTIM);
    if moment == Moment::CrashInRecovery {
        victim.disk.cut_power_after(changes);
        victim.start().await;
        victim.die(Crash::PowerCut);
    }
    victim.start().await;
    sleep(Duration::from_secs(3)).await;
    harness.start_stopped().await
}

/// Reads the files of the victim's replica and of its log dir.
fn files(harness: &Harness, topic_partition: &TopicPartition) -> Result<Files> {
    let disk = harness.world.disk(VICTIM);
    let subdir = harness.subdir(VICTIM, topic_partition)?;
    let mut files = Files::new();
    let journal = Some(subdir.with_file_name(journal::DIR_NAME)).filter(|it| disk.list(it).is_ok());
    for dir in subdir.ancestors().take(2).chain(journal.as_deref()) {
        for entry in disk.list(dir)?.into_iter().filter(|entry| !entry.is_dir) {
            let path = dir.join(entry.name);
            files.insert(path.clone(), read_file(&disk.any(), &path)?);
        }
    }
    Ok(files)
}

fn choose<'a>(files: &'a Files, file: File, rng: &mut SmallRng) -> Option<&'a PathBuf> {
    let ending = if let File::Other(ending) = file { ending } else { ".log" };
    let is_wanted = |path: &&PathBuf| match file {
        File::Journal => path.parent().is_some_and(|dir| dir.ends_with(journal::DIR_NAME)),
        _ => path.to_string_lossy().ends_with(ending),
    };
    let is_used =
        |path: &&PathBuf| ending == JOURNAL_ID || files[*path].iter().any(|byte| *byte != 0);
    let paths: Vec<_> = files.keys().filter(is_wanted).filter(is_used).collect();
    match file {
        File::OldestSegment => paths.first().copied(),
        File::MiddleSegment => paths.get(1).copied(),
        File::NewestSegment => paths.last().copied(),
        File::Journal | File::Other(_) => paths.choose(rng).copied(),
    }
}

/// Returns the damaged content of a file, or `None` if the file disappears.
fn damaged_content(
    mut content: Vec<u8>,
    older: Option<&Vec<u8>>,
    damage_kind: DamageKind,
    rng: &mut SmallRng,
) -> Option<Vec<u8>> {
    let used = content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let bit = 1 << rng.random_range(0..8);
    match damage_kind {
        DamageKind::FlipField(from, to) => {
            let all = batches(content.clone().into()).map_while(Result::ok);
            let sizes: Vec<_> = all.map(|batch| batch.size_in_bytes()).collect();
            let position: usize = sizes[..rng.random_range(0..sizes.len())].iter().sum();
            content[position + rng.random_range(from..to)] ^= bit;
        }
        DamageKind::Flip => content[rng.random_range(0..used)] ^= bit,
        DamageKind::Truncate => content.truncate(rng.random_range(0..used)),
        DamageKind::Empty => content.clear(),
        DamageKind::Zero => content.fill(0),
        DamageKind::Remove => return None,
        DamageKind::RestoreOlder => return older.cloned(),
    }
    Some(content)
}

/// Changes a file in place, so that a running broker sees the change.
fn replace(disk: &MemDisk, path: &Path, content: Option<Vec<u8>>) -> Result<()> {
    let Some(content) = content else {
        disk.remove_file(path)?;
        return Ok(disk.sync_dir(path.parent().context("no directory")?)?);
    };
    let file = disk.open(path, OpenMode::Write)?;
    file.set_len(content.len() as u64)?;
    file.write_at(&[IoSlice::new(&content)], 0)?;
    file.sync()?;
    disk.evict();
    Ok(())
}
