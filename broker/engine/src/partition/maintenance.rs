//! Maintenance: the changes that background tasks may make to a partition's log.
//!
//! The log's methods that delete records are missing here on purpose:
//! [`Partition::delete`](super::Partition::delete) is the only way.

use std::io;
use std::ops::Deref;
use std::path::Path;

use protocol::ids::{Offset, TimestampMs};
use storage::compact::Swap;
use storage::log::{
    AppendError, CloseError, DeletedSegments, Log, LogConfig, LogCopy, OpenError, RelocateError,
    Removal, SegmentSnapshot,
};
use storage::producer::Producers;

/// A log that can be read and maintained, but not shortened.
#[derive(Debug)]
pub struct LogMaintenance<'a>(pub(super) &'a mut Log);

macro_rules! forward {
    ($($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)+) => {$(
        #[doc = concat!("Calls [`Log::", stringify!($name), "`].")]
        pub fn $name(&mut self, $($argument: $type),*) $(-> $result)? {
            self.0.$name($($argument),*)
        }
    )+};
}

impl LogMaintenance<'_> {
    forward! {
        set_config(config: LogConfig);
        evict_idle();
        producers_mut() -> &mut Producers;
        record_forgotten_producers(count: usize) -> io::Result<()>;
        release_preallocated() -> io::Result<()>;
        close_for_recovery() -> Result<(), CloseError>;
        roll_if_due(now: TimestampMs) -> Result<bool, AppendError>;
        try_roll() -> Result<bool, AppendError>;
        delete_before_start() -> Result<DeletedSegments, AppendError>;
        swap_in(swap: &Swap) -> Result<Option<Removal>, AppendError>;
        relocate(copy: &mut LogCopy, dir: &Path, rename: impl FnOnce() -> Result<(), RelocateError>) -> Result<(), RelocateError>;
        mark_suspect(from: Offset) -> io::Result<()>;
        clear_suspect() -> io::Result<()>;
        mark_beyond_repair(segment: &SegmentSnapshot);
        rebuild_aborted(base: Offset) -> Result<(), OpenError>;
    }
}

impl Deref for LogMaintenance<'_> {
    type Target = Log;

    fn deref(&self) -> &Log {
        self.0
    }
}
