//! Splits a segment into batches like Kafka's reader does, using only the length and the magic
//! byte.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use cli::kafka_scripts::JavaException;
use protocol::batch::{LOG_OVERHEAD, MAGIC, RecordBatch};

use super::paths::cannot_read;

/// The number of bytes up to and including the magic byte. Kafka's reader stops when fewer bytes
/// remain.
const UP_TO_MAGIC: u64 = 17;
/// The smallest size that a batch may declare: the overhead of a record in the oldest format.
const OVERHEAD_MIN: i32 = 14;

/// A slice of a segment file.
pub(super) struct Batches {
    file: File,
    path: PathBuf,
    size: u64,
    position: u64,
    end: u64,
}

/// A batch.
pub(super) enum Framed {
    /// A batch parsed as format 2. As in Kafka, any magic byte other than 0 and 1 counts as this
    /// format.
    Current { batch: RecordBatch, magic: i8 },
    /// The bytes of a batch in a format before Kafka 0.11.
    Old(Vec<u8>),
}

impl Batches {
    pub(super) fn open(path: &Path) -> Result<Self, JavaException> {
        let file = File::open(path).map_err(|error| cannot_read(path, &error))?;
        let size = file.metadata().map_err(|error| cannot_read(path, &error))?.len();
        Ok(Self { file, path: path.to_owned(), size, position: 0, end: size })
    }

    /// Returns a slice of the same file, which starts at `position` and has at most `size` bytes.
    pub(super) fn slice(&self, position: i32, size: i32) -> Result<Self, JavaException> {
        let file = self.file.try_clone().map_err(|error| cannot_read(&self.path, &error))?;
        let start = u64::try_from(position).map_err(|_| {
            JavaException::illegal_argument(format!(
                "Invalid position: {position} in read from {self}"
            ))
        })?;
        if start > self.size {
            let message = format!("Slice from position {position} exceeds end position of {self}");
            return Err(JavaException::illegal_argument(message));
        }
        let end = self.size.min(start.saturating_add(u64::try_from(size).unwrap_or(0)));
        Ok(Self { file, path: self.path.clone(), size: self.size, position: start, end })
    }

    /// Returns the position in the file at which this slice ends.
    pub(super) fn len(&self) -> u64 {
        self.end
    }

    /// Returns the next batch, or `None` if no complete batch is left or only preallocated zeros
    /// remain.
    pub(super) fn next(&mut self) -> Result<Option<Framed>, JavaException> {
        let left = self.end.saturating_sub(self.position);
        if left <= UP_TO_MAGIC {
            return Ok(None);
        }
        let head = self.read(UP_TO_MAGIC as usize)?;
        let declared = head.get(8..).and_then(<[u8]>::first_chunk).copied();
        let declared = i32::from_be_bytes(declared.unwrap_or_default());
        if declared < OVERHEAD_MIN {
            if self.is_zeros()? {
                self.end = self.position;
                return Ok(None);
            }
            return Err(self.corrupt(declared));
        }
        let size = declared as u64 + LOG_OVERHEAD as u64;
        if size > left {
            return Ok(None);
        }
        let mut bytes = self.read(size as usize)?;
        self.position += size;
        let Some(format) = bytes.get_mut(16) else { return Ok(None) };
        if matches!(*format, 0 | 1) {
            return Ok(Some(Framed::Old(bytes)));
        }
        let magic = std::mem::replace(format, MAGIC).cast_signed();
        RecordBatch::parse(bytes.into())
            .map(|batch| Some(Framed::Current { batch, magic }))
            .map_err(|error| JavaException::kafka("CorruptRecordException", error.to_string()))
    }

    fn corrupt(&self, declared: i32) -> JavaException {
        let path = self.path.display();
        let message = format!(
            "Found record size {declared} smaller than minimum record overhead ({OVERHEAD_MIN}) in file {path}."
        );
        JavaException::kafka("CorruptRecordException", message)
    }

    fn read(&self, length: usize) -> Result<Vec<u8>, JavaException> {
        let mut bytes = vec![0; length];
        self.file
            .read_exact_at(&mut bytes, self.position)
            .map_err(|error| cannot_read(&self.path, &error))?;
        Ok(bytes)
    }

    fn is_zeros(&self) -> Result<bool, JavaException> {
        let mut at = self.position;
        let mut chunk = vec![0; 64 << 10];
        while at < self.end {
            let read = match self.file.read_at(&mut chunk, at) {
                Ok(0) => break,
                Ok(read) => read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(cannot_read(&self.path, &error)),
            };
            if chunk.iter().take(read).any(|byte| *byte != 0) {
                return Ok(false);
            }
            at += read as u64;
        }
        Ok(true)
    }
}

impl std::fmt::Display for Batches {
    /// Formats the slice like Java's `FileRecords`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let size = self.size;
        let file = self.path.display();
        write!(f, "FileRecords(size={size}, file={file}, start=0, end={})", i32::MAX)
    }
}
