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

use super::stage::{Stage, TIMEOUT};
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
enum Harm {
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

fn damages() -> Vec<(File, Harm)> {
    let whole = [Harm::Truncate, Harm::Empty, Harm::Zero, Harm::Remove, Harm::RestoreOlder];
    let mut all = Vec::new();
    for file in [File::OldestSegment, File::MiddleSegment, File::NewestSegment] {
        let flips = FIELDS.windows(2).map(|field| Harm::FlipField(field[0], field[1]));
        all.extend(flips.chain(whole).map(|harm| (file, harm)));
    }
    for file in OTHER_FILES.map(File::Other).into_iter().chain([File::Journal]) {
        all.extend(whole.into_iter().chain([Harm::Flip]).map(|harm| (file, harm)));
    }
    all.push((File::Other(JOURNAL_ID), Harm::Remove));
    all
}

pub(super) fn cases() -> usize {
    damages().len() * MOMENTS.len() * 2
}

pub(super) async fn run(stage: &mut Stage, case: usize) -> Result<()> {
    let case = case * STRIDE % cases();
    let leads = case.is_multiple_of(2);
    let moment = MOMENTS[case / 2 % MOMENTS.len()];
    let (file, harm) = damages()[case / 2 / MOMENTS.len()];
    // With a separate controller, the victim can be the only broker that has returned.
    let roles = [Broker, Broker, Broker, Controller];
    let content = match file {
        File::Other(".snapshot" | ".txnindex" | ".txnsum") => Content::Transactions,
        File::Other("segment-manifest") => Content::Compacted,
        _ => [Content::Plain, Content::Compacted, Content::Transactions]
            [stage.rng.random_range(0..3)],
    };
    stage.start((file, harm, moment, leads, content), (&roles, 1), &SETTINGS).await?;
    let policy = if content == Content::Compacted { "compact,delete" } else { "delete" };
    let topic = NewTopic::new("logs").config("cleanup.policy", policy);
    let of = stage.create(topic, &stage.world.shape.brokers()).await?;
    let mut aborter = Aborter { is_used: content == Content::Transactions, open: None };
    let older = fill(stage, &of, leads, &mut aborter).await?;

    // A clean shutdown removes the journal, so it is damaged first. Only a power cut makes it
    // matter.
    let is_journal = matches!(file, File::Journal | File::Other(JOURNAL_ID));
    let is_early = is_journal && moment == Moment::CleanRestart;
    if is_early {
        damage(stage, &of, (file, harm), &older)?;
    }
    match moment {
        Moment::Running => {}
        Moment::CleanRestart if leads => {
            for id in [3, 2, 1] {
                stage.node(NodeId(id)).stop().await;
            }
        }
        Moment::CleanRestart => stage.node(VICTIM).stop().await,
        _ if is_journal => stage.crash_all(Crash::PowerCut),
        Moment::CrashOfAll | Moment::CrashInRecovery => stage.crash_all(Crash::Killed),
    }
    let shrinks = !is_early && damage(stage, &of, (file, harm), &older)?;
    if moment != Moment::Running {
        restart_victim_first(stage, moment).await?;
    } else if shrinks && !matches!(file, File::Journal | File::Other(_)) {
        // A mapped file that shrinks ends the process with SIGBUS.
        stage.node(VICTIM).die(Crash::Killed);
        stage.start_stopped().await?;
    }
    aborter.abort().await?;
    if moment == Moment::Running {
        stage.read(&of).await?;
    }
    stage.write(&of, (2, 300), TIMEOUT).await?;
    stage.elect_preferred(&of).await?;
    ensure!(
        stage.read(&of).await? == stage.acknowledged[&of],
        "aborted or deleted records are visible"
    );
    stage.write(&of, (2, 300), TIMEOUT).await?;
    stage.converge(&of).await
}

/// A producer whose transactions all abort.
struct Aborter {
    is_used: bool,
    open: Option<Producer>,
}

impl Aborter {
    /// Aborts the open transaction, and writes a record in a new one.
    async fn write(&mut self, stage: &Stage, of: &TopicPartition) -> Result<()> {
        self.abort().await?;
        if self.is_used {
            let transactional_id = Some("aborter".into());
            let options = ProducerOptions { transactional_id, ..ProducerOptions::default() };
            let producer = self.open.insert(stage.producer(options)?);
            producer.init_transactions().await?;
            producer.begin_transaction()?;
            producer.write(Record::new(of.topic.clone(), "aborted")).await?;
        }
        Ok(())
    }

    async fn abort(&mut self) -> Result<()> {
        let Some(producer) = self.open.take() else { return Ok(()) };
        producer.abort_transaction().await.context("abort")
    }
}

/// Damages the oldest segment of a replica while broker 1 runs.
pub(super) fn damage_oldest_segment(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    let harms = [Harm::Flip, Harm::FlipField(0, 12), Harm::Zero, Harm::Remove];
    let harm = harms[stage.rng.random_range(0..harms.len())];
    damage(stage, of, (File::OldestSegment, harm), &Files::new()).map(drop)
}

/// Damages one of the victim's files. Returns whether it has become shorter.
fn damage(
    stage: &mut Stage,
    of: &TopicPartition,
    (file, harm): (File, Harm),
    older: &Files,
) -> Result<bool> {
    let files = files(stage, of)?;
    let path = choose(&files, file, &mut stage.rng).context("there is no such file")?;
    let content = harmed(files[path].clone(), older.get(path), harm, &mut stage.rng);
    // A broker refuses a log dir whose checkpoint seems to come from a later release. The operator
    // then removes that file.
    let is_checkpoint = path.to_string_lossy().ends_with("offset-checkpoint");
    let seems_later = |content: &[u8]| {
        matches!(content, [b'1'..=b'9', ..]) && !content.starts_with(appendable::HEAD.as_bytes())
    };
    let content = content.filter(|it| !(is_checkpoint && seems_later(it)));
    stage.note(format!("{} is damaged", path.display()));
    let shrinks = content.as_ref().is_some_and(|content| content.len() < files[path].len());
    replace(stage.world.disk(VICTIM), path, content)?;
    Ok(shrinks)
}

/// Writes several segments in several epochs. Returns the first version of each of the victim's
/// files.
async fn fill(
    stage: &mut Stage,
    of: &TopicPartition,
    leads: bool,
    aborter: &mut Aborter,
) -> Result<Files> {
    let mut older = Files::new();
    for round in 0..3 {
        stage.write(of, (3, 300), TIMEOUT).await?;
        aborter.write(stage, of).await?;
        older = files(stage, of)?.into_iter().chain(older).collect();
        aborter.write(stage, of).await?;
        stage.write(of, (3, 300), TIMEOUT).await?;
        if round == 0 {
            stage.acknowledged.entry(of.clone()).or_default().pop_first();
            stage.admin().delete_records(&[(of.clone(), Some(Offset(1)))].into()).await?;
        } else if round == 1 {
            stage.node(VICTIM).stop().await;
            stage.start_stopped().await?;
            stage.until(of, "a full ISR", |now| now.isr.len() == 3).await?;
        }
        if leads {
            stage.elect_preferred(of).await?;
        }
        // The last records come after the last checkpoint.
        sleep(Duration::from_secs(u64::from(round < 2))).await;
    }
    Ok(older)
}

async fn restart_victim_first(stage: &mut Stage, moment: Moment) -> Result<()> {
    let controller = stage.node(NodeId(4));
    if !controller.runs() {
        controller.start().await;
    }
    let changes = stage.rng.random_range(10..80);
    let victim = stage.node(VICTIM);
    if moment == Moment::CrashInRecovery {
        victim.disk.cut_power_after(changes);
        victim.start().await;
        victim.die(Crash::PowerCut);
    }
    victim.start().await;
    sleep(Duration::from_secs(3)).await;
    stage.start_stopped().await
}

/// Reads the files of the victim's replica and of its log dir.
fn files(stage: &Stage, of: &TopicPartition) -> Result<Files> {
    let disk = stage.world.disk(VICTIM);
    let folder = stage.folder(VICTIM, of)?;
    let mut files = Files::new();
    let journal = Some(folder.with_file_name(journal::DIR_NAME)).filter(|it| disk.list(it).is_ok());
    for dir in folder.ancestors().take(2).chain(journal.as_deref()) {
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
fn harmed(
    mut content: Vec<u8>,
    older: Option<&Vec<u8>>,
    harm: Harm,
    rng: &mut SmallRng,
) -> Option<Vec<u8>> {
    let used = content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let bit = 1 << rng.random_range(0..8);
    match harm {
        Harm::FlipField(from, to) => {
            let all = batches(content.clone().into()).map_while(Result::ok);
            let sizes: Vec<_> = all.map(|batch| batch.size_in_bytes()).collect();
            let position: usize = sizes[..rng.random_range(0..sizes.len())].iter().sum();
            content[position + rng.random_range(from..to)] ^= bit;
        }
        Harm::Flip => content[rng.random_range(0..used)] ^= bit,
        Harm::Truncate => content.truncate(rng.random_range(0..used)),
        Harm::Empty => content.clear(),
        Harm::Zero => content.fill(0),
        Harm::Remove => return None,
        Harm::RestoreOlder => return older.cloned(),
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
