//! The appendable format of an offset checkpoint, which a large one has while the broker runs.
//! Kafka cannot read it.
//!
//! ```text
//! 100                    version
//! apache_logs 0 4711     the first block lists all partitions
//! apache_logs 1 4690
//! =5d0f1f6e              the checksum of this block and of those before it
//! apache_logs 0 4800     each later block lists changes
//! apache_logs 1 -        a removal
//! =52c54a3e
//! ```
//!
//! A block is synced before the next one is written, so a crash can tear only the last one.

use std::collections::BTreeMap;
use std::path::Path;

use protocol::crc32c::crc32c_of_two;
use protocol::ids::{Offset, TopicPartition};

use super::offsets::parse_partition;
use super::{Malformed, Offsets};
use crate::disk::{AnyDisk, Disk, OpenMode, read_exact_at};

/// The first line. Kafka's own versions are far from it.
pub const HEAD: &str = "100\n";

/// The new offsets of some partitions. `None` removes a partition.
pub type Changes = BTreeMap<TopicPartition, Option<Offset>>;

/// Some lines, and their checksum.
#[derive(Debug)]
pub(crate) struct Block {
    /// The lines, including that of the checksum.
    pub(crate) text: String,
    pub(crate) checksum: u32,
}

impl Block {
    /// Returns the first block of a file.
    pub(crate) fn first(offsets: &Offsets) -> Self {
        Self::with_checksum(
            0,
            &String::from_iter(offsets.iter().map(|(partition, at)| line(partition, Some(*at)))),
        )
    }

    /// Returns the block that follows the one with the checksum `previous`.
    pub(crate) fn after(previous: u32, changes: &Changes) -> Self {
        Self::with_checksum(
            previous,
            &String::from_iter(changes.iter().map(|(partition, at)| line(partition, *at))),
        )
    }

    fn with_checksum(previous: u32, lines: &str) -> Self {
        let checksum = crc32c_of_two(&previous.to_be_bytes(), lines.as_bytes());
        Self { text: format!("{lines}={checksum:08x}\n"), checksum }
    }

    /// Returns the block at the start of `content`, if it is intact.
    fn read(previous: u32, content: &[u8]) -> Option<Self> {
        let lines = content.split(|byte| *byte == b'=').next()?;
        let block = Self::with_checksum(previous, std::str::from_utf8(lines).ok()?);
        content.starts_with(block.text.as_bytes()).then_some(block)
    }

    /// Applies the lines. Returns `None` if one is invalid.
    fn apply(&self, offsets: &mut Offsets) -> Option<()> {
        for line in self.text.lines().take_while(|line| !line.starts_with('=')) {
            let mut fields = line.split(' ');
            let partition = parse_partition(&mut fields)?;
            match fields.next()? {
                "-" => offsets.remove(&partition),
                offset => offsets.insert(partition, Offset(offset.parse().ok()?)),
            };
        }
        Some(())
    }
}

fn line(topic_partition: &TopicPartition, offset: Option<Offset>) -> String {
    match offset {
        Some(offset) => {
            format!("{} {} {offset}\n", topic_partition.topic, topic_partition.partition)
        }
        None => format!("{} {} -\n", topic_partition.topic, topic_partition.partition),
    }
}

/// Returns whether a file has this format. An unreadable one has none.
pub(crate) fn is_format_of(disk: &AnyDisk, path: &Path) -> bool {
    let mut head = [0; HEAD.len()];
    let read = disk.open(path, OpenMode::Read).and_then(|file| read_exact_at(&file, &mut head, 0));
    read.is_ok() && head == HEAD.as_bytes()
}

/// Parses the content after the first line. Returns the offsets, and the checksum of the last
/// intact block.
pub(super) fn parse(mut blocks: &[u8]) -> Result<(Offsets, u32), Malformed> {
    let mut offsets = Offsets::new();
    let mut checksum = None;
    while let Some(block) = Block::read(checksum.unwrap_or(0), blocks) {
        block.apply(&mut offsets).ok_or(Malformed::Block)?;
        checksum = Some(block.checksum);
        blocks = &blocks[block.text.len()..];
    }
    let is_checksum = |line: &&[u8]| line.starts_with(b"=") && line.len() == 9;
    let is_last = blocks.split(|byte| *byte == b'\n').filter(is_checksum).count() <= 1;
    // The first block is never torn, because it replaces the file.
    Ok((offsets, checksum.filter(|_| is_last).ok_or(Malformed::Block)?))
}
