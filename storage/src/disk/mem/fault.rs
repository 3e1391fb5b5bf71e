//! The operations of a simulated disk that can fail or be slow.

/// A kind of operation that can be made to fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A write fails with EIO after half of the data was written.
    Write,
    /// A read fails with EIO.
    Read,
    /// A file's sync fails with EIO. The unsynced data is lost in the next power cut, even if later
    /// syncs succeed.
    Sync,
    /// A directory's sync fails with EIO.
    SyncDir,
    /// An allocation of space fails with ENOSPC.
    Allocate,
    /// Creating or renaming a file fails with ENOSPC, because the directory has no space for
    /// another name.
    Name,
    /// Opening a file or syncing a directory fails with EMFILE, because no descriptor is free.
    Open,
    /// Mapping a file fails with ENOMEM, because there are too many maps.
    Map,
    /// Renaming or removing a file fails with EIO.
    Rename,
}

/// The operations that can be slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Reading data that is not in memory.
    Read,
    /// Making content or names durable.
    Sync,
}
