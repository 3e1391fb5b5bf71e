//! A bounded pool of codec contexts.
//!
//! Creating a context costs more than a small batch does. A context for each thread would take too
//! much memory, because a blocking pool has hundreds of threads. So the process has a few slots,
//! and fills only as many as are in use at the same time. A thread returns to the slot that it used
//! last, so that threads rarely share a lock or a cache line.

use std::cell::Cell;
use std::iter;
use std::sync::{Mutex, MutexGuard};

use zstd::zstd_safe::{CCtx, DCtx};

/// The state that outlives a batch. Each part is created on first use, and reset before each use.
/// Together they occupy at most about 5 MB.
pub(super) struct CodecContexts {
    /// The space for decompressed data. It still has the bytes of earlier batches.
    pub(super) buffer: Vec<u8>,
    pub(super) gzip_decoder: Option<flate2::Decompress>,
    /// The encoder, with its level.
    pub(super) gzip_encoder: Option<(flate2::Compression, flate2::Compress)>,
    pub(super) zstd_decoder: Option<DCtx<'static>>,
    pub(super) zstd_encoder: Option<CCtx<'static>>,
}

const SLOT_COUNT: usize = 16;

static SLOTS: [Mutex<CodecContexts>; SLOT_COUNT] =
    [const { Mutex::new(CodecContexts::new()) }; SLOT_COUNT];

thread_local! {
    /// The index of the slot that this thread used last.
    static LAST_SLOT: Cell<usize> = const { Cell::new(0) };
}

impl CodecContexts {
    pub(super) const fn new() -> Self {
        Self {
            buffer: Vec::new(),
            gzip_decoder: None,
            gzip_encoder: None,
            zstd_decoder: None,
            zstd_encoder: None,
        }
    }

    /// Runs `work` with contexts from the pool, or with new ones if all are in use.
    pub(super) fn with<T>(work: impl FnOnce(&mut Self) -> T) -> T {
        match Self::acquire() {
            Some(mut contexts) => work(&mut contexts),
            None => work(&mut Self::new()),
        }
    }

    /// Locks a free slot of the pool. Never waits, and returns `None` if all are in use.
    pub(super) fn acquire() -> Option<MutexGuard<'static, Self>> {
        for index in iter::once(LAST_SLOT.get()).chain(0..SLOT_COUNT) {
            // A slot whose user has panicked stays poisoned, so its state is never used again.
            if let Ok(contexts) = SLOTS.get(index)?.try_lock() {
                LAST_SLOT.set(index);
                return Some(contexts);
            }
        }
        None
    }
}
