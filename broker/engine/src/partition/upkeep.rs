//! Upkeep: the changes that housekeeping may make to a partition's log.
//!
//! The log's methods that delete records are missing here on purpose: [`Partition::delete`](super::Partition::delete) is the only way.

use std::io;
use std::ops::Deref;
use std::path::Path;

use protocol::ids::{Offset, TimestampMs};
use storage::compact::Swap;
use storage::disk::Disk;
use storage::log::{
    AppendError, Log, LogConfig, LogCopy, OpenError, RelocateError, Removal, Retained,
    SegmentSnapshot,
};
use storage::producer::Producers;

/// A log that can be read and maintained, but not shortened.
#[derive(Debug)]
pub struct Upkeep<'a, D: Disk>(pub(super) &'a mut Log<D>);

macro_rules! forward {
    ($($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)+) => {$(
        #[doc = concat!("Calls [`Log::", stringify!($name), "`].")]
        pub fn $name(&mut self, $($argument: $type),*) $(-> $result)? {
            self.0.$name($($argument),*)
        }
    )+};
}

impl<D: Disk> Upkeep<'_, D> {
    forward! {
        set_config(config: LogConfig);
        cool();
        producers_mut() -> &mut Producers;
        release_preallocated() -> io::Result<()>;
        roll_if_due(now: TimestampMs) -> Result<bool, AppendError>;
        roll_if_there_is_room() -> Result<bool, AppendError>;
        delete_before_start() -> Result<Retained<D>, AppendError>;
        swap_in(swap: &Swap) -> Result<Option<Removal<D>>, AppendError>;
        relocate(copy: &mut LogCopy<D>, dir: &Path, rename: impl FnOnce() -> Result<(), RelocateError>) -> Result<(), RelocateError>;
        mark_suspect(from: Offset) -> io::Result<()>;
        clear_suspect() -> io::Result<()>;
        mark_beyond_repair(segment: &SegmentSnapshot<D>);
        rebuild_aborted(base: Offset) -> Result<(), OpenError>;
    }
}

impl<D: Disk> Deref for Upkeep<'_, D> {
    type Target = Log<D>;

    fn deref(&self) -> &Log<D> {
        self.0
    }
}
