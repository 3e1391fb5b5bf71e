//! The checksum of a transaction index (`.txnsum`), which Kafka's format lacks. It also reveals an
//! index that is short or missing.
//!
//! The checksum covers a prefix of the index, and is only a hint: a mismatch makes the broker
//! rebuild the index from the batches. A failed or torn write therefore does no harm.

use std::io::{self, IoSlice};

use super::Segment;
use super::name::FileKind;
use crate::checkpoint::read_if_exists;
use crate::disk::{Disk, DiskFile, OpenMode, read_exact_at};

/// The CRC-32 of the first `len` bytes of an index. The default matches any index.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TxnChecksum {
    len: u32,
    crc: u32,
}

impl TxnChecksum {
    /// Reads the checksum of a segment's index. This blocks.
    pub(super) fn read(segment: &Segment) -> io::Result<Self> {
        let bytes = read_if_exists(segment.disk(), &segment.path(FileKind::TransactionChecksum))?;
        Ok(match bytes.unwrap_or_default().as_chunks().0 {
            [len, crc] => Self { len: u32::from_be_bytes(*len), crc: u32::from_be_bytes(*crc) },
            _ => Self::default(),
        })
    }

    pub(super) fn matches(self, index: &[u8]) -> bool {
        index.get(..self.len as usize).is_some_and(|prefix| crc32fast::hash(prefix) == self.crc)
    }

    /// Extends the stored checksum to `len` bytes. It does not read the covered bytes again, so
    /// damage to them stays visible.
    pub(super) fn extend(segment: &Segment, len: u64) {
        let extend = || -> io::Result<()> {
            let old = Self::read(segment)?;
            let len = u32::try_from(len).map_err(io::Error::other)?;
            if old.len >= len {
                return Ok(());
            }
            let open = |kind, mode| segment.disk().open(&segment.path(kind), mode);
            let index = open(FileKind::TransactionIndex, OpenMode::Read)?;
            let mut added = vec![0; (len - old.len) as usize];
            read_exact_at(&index, &mut added, old.len.into())?;
            let mut hasher = crc32fast::Hasher::new_with_initial(old.crc);
            hasher.update(&added);
            let bytes = [len, hasher.finalize()].map(u32::to_be_bytes).concat();
            let file = open(FileKind::TransactionChecksum, OpenMode::Create)?;
            file.write_at(&[IoSlice::new(&bytes)], 0)?;
            file.sync()
        };
        if len > 0
            && let Err(error) = extend()
        {
            tracing::debug!(?segment, %error, "cannot update the checksum of a transaction index");
        }
    }
}
