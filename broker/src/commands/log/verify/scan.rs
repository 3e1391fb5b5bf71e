//! Reads a segment, and checks the checksum, records and order of its batches.

use std::io;
use std::path::Path;
use std::time::Duration;

use protocol::batch::{BatchHeader, RecordBatch};
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::segment::ScanItem;

use super::epochs::FirstOffset;
use super::progress::Progress;
use super::report::Problem;
use crate::commands::log::files::segment_file;

/// The properties of a batch that indexes refer to.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchSummary {
    pub(super) position: u64,
    pub(super) base_offset: Offset,
    pub(super) last_offset: Offset,
    pub(super) max_timestamp: TimestampMs,
}

/// The state after the batches that have been read so far. It carries over from one segment to the
/// next.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ScanState {
    /// The last offset of the last batch.
    pub(super) last_offset: Option<Offset>,
    pub(super) epoch: Option<LeaderEpoch>,
}

/// The result of reading a segment.
#[derive(Debug, Default)]
pub(super) struct Scan {
    pub(super) batches: Vec<BatchSummary>,
    pub(super) records: u64,
    pub(super) bytes: u64,
    pub(super) gaps: u64,
    /// The first offset of each leader epoch.
    pub(super) epochs: Vec<FirstOffset>,
    pub(super) state: ScanState,
    /// The position up to which batches could be read.
    pub(super) readable: u64,
    pub(super) problems: Vec<Problem>,
}

/// The number of retries at the end of the newest segment, and the pause between them: a running
/// broker may be writing there.
const RETRIES: u32 = 25;
const PAUSE: Duration = Duration::from_millis(40);

/// Reads the segment at `path`, whose base offset is `base`. `state` is the state at the end of the
/// previous segment.
pub(super) fn scan(
    path: &Path,
    base: Offset,
    state: ScanState,
    newest: bool,
    progress: &mut Progress,
) -> io::Result<Scan> {
    let mut file = segment_file(path, u64::MAX)?;
    let mut scan = Scan { state, ..Scan::default() };
    let dir = path.parent().unwrap_or(path);
    let mut retries = if newest { RETRIES } else { 0 };
    while let Some(segment_item) = file.next()? {
        let damaged_at = match &segment_item {
            ScanItem::Batch { position, batch } => batch.verify_crc().err().map(|_| *position),
            ScanItem::Damage { position, .. } => Some(*position),
            ScanItem::Zeros { .. } => None,
        };
        if let Some(position) = damaged_at.filter(|_| retries > 0) {
            retries -= 1;
            pause(PAUSE);
            file.rewind(position);
            continue;
        }
        match segment_item {
            ScanItem::Batch { position, batch } => {
                scan.batch(path, base, position, &batch);
                progress.add(batch.size_in_bytes() as u64, dir);
                scan.readable = file.position();
            }
            ScanItem::Zeros { .. } => {}
            ScanItem::Damage { position, left, problem } => {
                let what = format!("{problem}; the {left} bytes from here on cannot be read");
                scan.problems.push(Problem::of(path, what).at(position));
            }
        }
    }
    Ok(scan)
}

/// Gives a running broker time to finish what it is writing.
#[expect(clippy::disallowed_methods, reason = "runs on a command's own thread")]
pub(super) fn pause(length: Duration) {
    std::thread::sleep(length);
}

impl Scan {
    fn batch(&mut self, path: &Path, base: Offset, position: u64, batch: &RecordBatch) {
        let header = batch.header();
        let problems = [order(header, base, self.state), content(batch, &mut self.records)];
        let to_problem = |what| Problem::of(path, what).at(position).offset(header.base_offset);
        self.problems.extend(problems.into_iter().flatten().map(to_problem));
        if self.state.epoch != Some(header.partition_leader_epoch) {
            let epoch = header.partition_leader_epoch;
            let offset = header.base_offset;
            self.epochs.push(FirstOffset { epoch, offset });
        }
        let follows = self.state.last_offset.map(|last| last.get() + 1);
        if follows.is_some_and(|next| header.base_offset.get() > next) {
            self.gaps += 1;
        }
        self.bytes += batch.size_in_bytes() as u64;
        self.state = ScanState {
            last_offset: Some(header.last_offset()).max(self.state.last_offset),
            epoch: Some(header.partition_leader_epoch),
        };
        self.batches.push(BatchSummary {
            position,
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            max_timestamp: header.max_timestamp,
        });
    }
}

/// Returns what is wrong with the position of a batch in the log, if anything.
fn order(header: &BatchHeader, base: Offset, state: ScanState) -> Option<String> {
    let offset = header.base_offset;
    if offset < base {
        return Some(format!(
            "a batch begins at offset {offset}, before the segment's base offset {base}"
        ));
    }
    if let Some(last) = state.last_offset.filter(|last| offset <= *last) {
        return Some(format!("a batch begins at offset {offset}, after one that ends at {last}"));
    }
    let epoch = header.partition_leader_epoch;
    let earlier = state.epoch.filter(|earlier| *earlier > epoch)?;
    Some(format!("a batch of leader epoch {epoch} follows one of epoch {earlier}"))
}

/// Returns what is wrong inside a batch, if anything, and counts its records.
fn content(batch: &RecordBatch, counted: &mut u64) -> Option<String> {
    // If the checksum is wrong, other problems are only consequences.
    if let Err(error) = batch.verify_crc() {
        return Some(error.to_string());
    }
    let records = match batch.records() {
        Ok(records) => records,
        Err(error) => return Some(error.to_string()),
    };
    let mut count = 0;
    let mut previous = None;
    for record in records {
        let offset = match record {
            Ok(record) => record.offset,
            Err(error) => return Some(error.to_string()),
        };
        if previous.is_some_and(|previous| offset <= previous)
            || offset > batch.header().last_offset()
        {
            return Some(format!("record {count} of the batch has invalid offset {offset}"));
        }
        count += 1;
        previous = Some(offset);
    }
    *counted += count;
    let declared = batch.header().record_count;
    (i64::from(declared) != count as i64)
        .then(|| format!("the batch header declares {declared} records, but found {count}"))
}
