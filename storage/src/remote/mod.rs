//! The part of a log that is in an object store (KIP-405): its objects, and the metadata that says
//! which of them are committed.
//!
//! Each object is written once, and a name never stands for two contents. This module does no I/O.

mod incremental_segment;
mod incremental_segment_directory;
mod remote_log;
mod remote_segment;
mod remote_segment_error;
mod remote_segment_index;

pub use incremental_segment::{INCREMENTAL_SEGMENTS_PREFIX, IncrementalSegmentName, SliceSequence};
pub use incremental_segment_directory::{IncrementalSegmentDirectory, IncrementalSlice};
pub use remote_log::{EpochRange, Generation, RemoteLog, RemoteUpdate};
pub use remote_segment::{EpochRangeId, REMOTE_SEGMENTS_PREFIX, RemoteSegment, RemoteSegmentName};
pub use remote_segment_error::{RemoteSegmentError, verified_batches};
pub use remote_segment_index::RemoteSegmentIndex;

#[cfg(test)]
mod tests;
