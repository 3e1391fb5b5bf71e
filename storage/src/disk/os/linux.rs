//! The file operations that only Linux has.

use std::fs::File;
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::AsRawFd;

use rustix::fs::{Advice, FallocateFlags, fadvise, fallocate};
use rustix::io::{Errno, ReadWriteFlags, preadv2, retry_on_intr};

use super::{Portable, System, memory};

#[derive(Debug)]
pub(super) struct Linux;

impl System for Linux {
    fn is_memory_short(&self) -> bool {
        memory::is_short()
    }

    fn read_resident_at(&self, file: &File, into: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        let mut done = 0;
        while let Some(rest @ [_, ..]) = into.get_mut(done..) {
            let parts = &mut [IoSliceMut::new(rest)];
            match preadv2(file, parts, at + done as u64, ReadWriteFlags::NOWAIT) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(Errno::INTR) => {}
                // Either the data is not in memory, or the file system cannot tell. Treat both
                // cases the same.
                Err(Errno::AGAIN | Errno::OPNOTSUPP) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Some(done))
    }

    fn zero(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        let mode = FallocateFlags::ZERO_RANGE | FallocateFlags::KEEP_SIZE;
        match retry_on_intr(|| fallocate(file, mode, range.start, range.end - range.start)) {
            // Some file systems lack this mode (tmpfs, NFS).
            Err(Errno::OPNOTSUPP) => Portable.zero(file, range),
            result => Ok(result?),
        }
    }

    #[expect(unsafe_code, reason = "rustix has no sync_file_range")]
    fn start_writeback(&self, file: &File) {
        // SAFETY: the descriptor is open for as long as `file` is borrowed, and the call takes no
        // pointer.
        unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE) };
    }

    fn forget_cached(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        // The kernel takes signed positions.
        let len = range.end.min(i64::MAX as u64) - range.start;
        Ok(fadvise(file, range.start, NonZeroU64::new(len), Advice::DontNeed)?)
    }

    /// Takes both kinds of file lock, which do not see each other on Linux: `flock`, and a record
    /// lock, which Java uses.
    fn try_lock(&self, file: &File) -> io::Result<bool> {
        Ok(Portable.try_lock(file)? && try_record_lock(file)?)
    }
}

/// Takes a record lock on the whole file until it is closed. Returns `false` if another process has
/// one.
///
/// The lock belongs to the open file, whereas Java's belongs to the process. The two kinds exclude
/// each other.
#[expect(unsafe_code, reason = "std has no record locks")]
fn try_record_lock(file: &File) -> io::Result<bool> {
    // SAFETY: zeros are valid for this plain struct; they select the whole file, however long it
    // grows, and no process ID.
    let mut lock: libc::flock = unsafe { std::mem::zeroed() };
    lock.l_type = libc::F_WRLCK as libc::c_short;
    lock.l_whence = libc::SEEK_SET as libc::c_short;
    // SAFETY: the descriptor is open for as long as `file` is borrowed, and `lock` outlives the
    // call.
    let result = unsafe { libc::fcntl(file.as_raw_fd(), libc::F_OFD_SETLK, &raw const lock) };
    if result >= 0 {
        return Ok(true);
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        Some(libc::EAGAIN | libc::EACCES) => Ok(false),
        _ => Err(error),
    }
}
