//! The writer of an offset checkpoint. A small file is replaced. A large one is [appendable], so
//! that a change does not rewrite the whole file.

use std::io::{self, IoSlice};
use std::path::Path;

use super::LogDir;
use crate::checkpoint::appendable::{self, Block, Changes};
use crate::checkpoint::{Checkpoint, Offsets, ReadError, replace, start_checksum};
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists};

/// The file of one offset checkpoint in a log dir.
#[derive(Debug)]
pub struct CheckpointFile {
    checkpoint: Checkpoint,
    /// The number of partitions up to which the file is written in Kafka's format.
    small_max: usize,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// The next save replaces the file, even without a change.
    Outdated,
    /// The next change replaces the file.
    Whole,
    /// This process has written the file, and may append to it.
    Appendable(End),
}

/// The end of an appendable file.
#[derive(Clone, Copy, Debug)]
struct End {
    position: u64,
    /// The length beyond which the file is replaced. It is twice the first length, so the cost of
    /// the replacement is amortized over the appends.
    limit: u64,
    checksum: u32,
}

impl CheckpointFile {
    /// Creates the writer of a file, which keeps Kafka's format as long as it lists at most
    /// `small_max` partitions.
    pub fn open(dir: &LogDir, checkpoint: Checkpoint, small_max: usize) -> Self {
        let path = dir.path().join(checkpoint.file_name());
        let may_be_torn = appendable::is_format_of(dir.disk(), &path);
        let state = if may_be_torn { State::Outdated } else { State::Whole };
        Self { checkpoint, small_max, state }
    }

    /// Returns the checkpoint that it holds.
    pub fn checkpoint(&self) -> Checkpoint {
        self.checkpoint
    }

    /// Returns whether the next save replaces the file in any case.
    pub fn is_outdated(&self) -> bool {
        matches!(self.state, State::Outdated)
    }

    /// Makes the next save replace the file.
    pub fn outdate(&mut self) {
        self.state = State::Outdated;
    }

    /// Makes every later save leave the file in Kafka's format.
    pub fn stop_appending(&mut self) {
        self.small_max = usize::MAX;
        if matches!(self.state, State::Appendable(_)) {
            self.outdate();
        }
    }

    /// Makes the changes since the last call durable. `all` returns the offsets that result from
    /// them.
    ///
    /// # Errors
    /// An I/O error. The next call then replaces the file, so it need not repeat the changes.
    pub fn save(
        &mut self,
        dir: &LogDir,
        changes: &Changes,
        all: impl FnOnce() -> Offsets,
    ) -> io::Result<()> {
        if changes.is_empty() && !self.is_outdated() {
            return Ok(());
        }
        // The state stays outdated if a write fails, since the file may then end with a torn block.
        let appended = match std::mem::replace(&mut self.state, State::Outdated) {
            State::Appendable(end) => self.append(dir, end, changes)?,
            State::Outdated | State::Whole => None,
        };
        self.state = match appended {
            Some(end) => State::Appendable(end),
            None => self.write_whole(dir, &all())?,
        };
        Ok(())
    }

    /// Returns `None` without writing if the file would grow too long, or if something else has
    /// removed or resized it.
    fn append(&self, dir: &LogDir, end: End, changes: &Changes) -> io::Result<Option<End>> {
        let Block { text, checksum } = Block::after(end.checksum, changes);
        let position = end.position + text.len() as u64;
        let path = dir.path().join(self.checkpoint.file_name());
        let Some(file) = if_exists(dir.disk().open(&path, OpenMode::Write))? else {
            return Ok(None);
        };
        if position > end.limit || file.size()? != end.position {
            return Ok(None);
        }
        self.write_checksum(dir, || checksum)?;
        file.write_at(&[IoSlice::new(text.as_bytes())], end.position)?;
        file.sync()?;
        if self.checkpoint == Checkpoint::LogStart {
            dir.disk().sync_dir(dir.path())?;
        }
        Ok(Some(End { position, checksum, ..end }))
    }

    fn write_whole(&self, dir: &LogDir, offsets: &Offsets) -> io::Result<State> {
        if offsets.len() <= self.small_max {
            self.write_checksum(dir, || start_checksum::of(offsets))?;
            dir.write(self.checkpoint, offsets)?;
            return Ok(State::Whole);
        }
        let Block { text, checksum } = Block::first(offsets);
        let content = [appendable::HEAD, text.as_str()].concat();
        self.write_checksum(dir, || checksum)?;
        replace(dir.disk(), dir.path(), self.checkpoint.file_name(), content.as_bytes())?;
        let position = content.len() as u64;
        Ok(State::Appendable(End { position, limit: 2 * position, checksum }))
    }

    /// Writes the separate checksum that only the log start offsets have.
    fn write_checksum(&self, dir: &LogDir, checksum: impl FnOnce() -> u32) -> io::Result<()> {
        match self.checkpoint {
            Checkpoint::LogStart => start_checksum::write(dir.disk(), dir.path(), checksum()),
            _ => Ok(()),
        }
    }
}

/// Returns the checkpoints of a log dir that a crash has left in the appendable format.
fn left_appendable(disk: &AnyDisk, log_dir: &Path) -> Vec<Checkpoint> {
    let is_left = |checkpoint: &Checkpoint| {
        appendable::is_format_of(disk, &log_dir.join(checkpoint.file_name()))
    };
    Checkpoint::ALL.into_iter().filter(is_left).collect()
}

/// Syncs the blocks that a killed process has appended, because the next one relies on all that it
/// reads.
pub(super) fn sync_appended(disk: &AnyDisk, log_dir: &Path) -> io::Result<()> {
    for checkpoint in left_appendable(disk, log_dir) {
        disk.open(&log_dir.join(checkpoint.file_name()), OpenMode::Write)?.sync()?;
    }
    Ok(())
}

/// Rewrites the appendable checkpoints in Kafka's format. A damaged one counts as empty, as it does
/// at startup.
pub(super) fn convert_for_kafka(disk: &AnyDisk, log_dir: &Path) -> io::Result<()> {
    for checkpoint in left_appendable(disk, log_dir) {
        let offsets = match checkpoint.read(disk, log_dir) {
            Err(ReadError::Io { error, .. }) => return Err(error),
            read => read.unwrap_or_default(),
        };
        checkpoint.write(disk, log_dir, &offsets)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};

    use super::*;
    use crate::dir::{ClusterId, DirectoryId, Owner};
    use crate::disk::{Fault, MemDisk, read_file};

    const CHECKPOINT: Checkpoint = Checkpoint::LogStart;

    /// A checkpoint that has begun with 100 partitions.
    struct Fixture {
        disk: MemDisk,
        dir: LogDir,
        file: CheckpointFile,
        offsets: Offsets,
    }

    fn open(disk: &MemDisk) -> LogDir {
        let owner = Owner {
            node_id: NodeId(1),
            cluster_id: ClusterId::new("ours"),
            fresh_directory_id: DirectoryId::from_random(2),
        };
        LogDir::open(&disk.any(), Path::new("/data"), &owner).expect("no fault")
    }

    fn partition(index: i32) -> TopicPartition {
        let topic = TopicName::new("logs").expect("legal");
        TopicPartition { topic, partition: PartitionIndex(index) }
    }

    impl Fixture {
        fn new() -> Self {
            let disk = MemDisk::new();
            let dir = open(&disk);
            let file = CheckpointFile::open(&dir, CHECKPOINT, 10);
            let offsets = (0..100).map(|index| (partition(index), Offset(7))).collect();
            let mut fixture = Self { disk, dir, file, offsets };
            fixture.set(0, Some(8)).expect("no fault");
            fixture
        }

        fn set(&mut self, index: i32, offset: Option<i64>) -> io::Result<()> {
            let offset = offset.map(Offset);
            self.offsets.remove(&partition(index));
            self.offsets.extend(offset.map(|offset| (partition(index), offset)));
            let changes = Changes::from([(partition(index), offset)]);
            self.file.save(&self.dir, &changes, || self.offsets.clone())
        }

        fn content(&self) -> Vec<u8> {
            let path = self.dir.path().join(CHECKPOINT.file_name());
            read_file(self.dir.disk(), &path).expect("it exists")
        }

        fn assert_intact(&self) {
            assert_eq!(self.dir.read(CHECKPOINT).expect("intact"), self.offsets);
            let matches = start_checksum::matches(self.dir.disk(), self.dir.path(), &self.offsets);
            assert_eq!(matches, Some(true));
        }
    }

    #[test]
    fn a_change_costs_its_own_size_on_average() {
        let mut fixture = Fixture::new();
        let mut written = 0;
        for index in 0..1000_i32 {
            let before = fixture.content();
            fixture.set(index % 150, (index % 7 > 0).then_some(index.into())).expect("no fault");
            fixture.assert_intact();
            let after = fixture.content();
            written += after.strip_prefix(before.as_slice()).unwrap_or(&after).len();
            assert!(after.len() < 4000, "the file has grown to {} bytes", after.len());
        }
        assert!(written < 1000 * 60, "{written} bytes were written");
    }

    #[test]
    fn a_power_cut_during_an_append_leaves_the_old_offsets_or_the_new() {
        for seed in 0..20 {
            for cut in 1..=10 {
                let mut fixture = Fixture::new();
                fixture.set(1, None).expect("no fault");
                let old = fixture.offsets.clone();
                fixture.disk.cut_power_after(cut);
                let is_saved = fixture.set(2, Some(3)).is_ok();
                fixture.disk.crash(seed);
                let found = CHECKPOINT.read(&fixture.disk.any(), Path::new("/data"));
                let found = found.expect("a torn block is no damage");
                assert!(found == fixture.offsets || !is_saved && found == old, "{seed}, {cut}");
            }
        }
    }

    #[test]
    fn the_save_after_a_failed_one_includes_its_changes() {
        for fault in [Fault::Write, Fault::Sync] {
            let mut fixture = Fixture::new();
            fixture.disk.inject(fault, 2);
            fixture.set(1, Some(9)).expect_err("the fault");
            fixture.disk.clear_faults();
            fixture.set(2, None).expect("no fault");
            fixture.assert_intact();
        }
    }

    #[test]
    fn damage_before_the_last_block_is_reported_and_a_lost_block_fails_the_checksum() {
        let mut fixture = Fixture::new();
        let second = fixture.content().len();
        fixture.set(1, Some(9)).expect("no fault");
        fixture.set(2, Some(9)).expect("no fault");
        let content = fixture.content();
        let dir = &fixture.dir;
        let store = |content: &[u8]| {
            replace(dir.disk(), dir.path(), CHECKPOINT.file_name(), content).expect("no fault");
            dir.read(CHECKPOINT)
        };
        for at in [appendable::HEAD.len(), second] {
            let mut damaged = content.clone();
            damaged[at] ^= 1;
            store(&damaged).expect_err("it is damaged");
        }
        let older = store(&content[..second]).expect("its blocks are intact");
        assert_eq!(start_checksum::matches(dir.disk(), dir.path(), &older), Some(false));
    }

    #[test]
    fn a_stop_and_a_release_leave_kafkas_format() {
        let mut stopped = Fixture::new();
        stopped.file.stop_appending();
        let Fixture { dir, file, offsets, .. } = &mut stopped;
        file.save(dir, &Changes::new(), || offsets.clone()).expect("no fault");
        stopped.assert_intact();

        let released = Fixture::new();
        convert_for_kafka(released.dir.disk(), released.dir.path()).expect("no fault");
        assert!(released.content().starts_with(b"0\n100\n"));
        assert_eq!(released.content(), stopped.content());
    }
}
