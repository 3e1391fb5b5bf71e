//! The memory for decompressing records, which follows the budget for clients.
//!
//! A kilobyte can decompress to gigabytes. Even a job that decompresses as a stream can hold much
//! of that, in the window of zstd or in a block of snappy. So the size of a batch and the number of
//! jobs both have a limit.

use protocol::batch::RecordBatch;

/// The size that every broker decompresses, however small its budget is.
const BATCH_LEN_MIN: usize = 16 << 20;

/// The most that a job holds in one buffer, however large the budget is.
const HELD_LEN_MAX: usize = 256 << 20;

/// The limits for decompressing records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DecompressionLimits {
    budget: usize,
}

impl DecompressionLimits {
    /// Returns the limits for this value of `client.memory.max.bytes`.
    pub(crate) fn new(budget: usize) -> Self {
        Self { budget }
    }

    /// Returns the maximum decompressed size of a batch that is decompressed as a stream.
    pub(crate) fn batch_len_max(self) -> usize {
        (self.budget / 2).clamp(BATCH_LEN_MIN, RecordBatch::DECOMPRESSED_LEN_MAX)
    }

    /// Returns the maximum decompressed size of a batch that is held in memory.
    pub(crate) fn held_len_max(self) -> usize {
        self.batch_len_max().min(HELD_LEN_MAX)
    }

    /// Returns how many jobs fit into the budget, if each holds a batch of this size and a copy of
    /// it.
    pub(crate) fn jobs_max(self, batch_len: usize) -> usize {
        (self.budget / (2 * batch_len)).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_follow_the_budget() {
        let limits = |budget| {
            let decompression_limits = DecompressionLimits::new(budget);
            let held = decompression_limits.held_len_max();
            (decompression_limits.batch_len_max(), held, decompression_limits.jobs_max(held))
        };
        assert_eq!(limits(1 << 20), (16 << 20, 16 << 20, 1));
        assert_eq!(limits(128 << 20), (64 << 20, 64 << 20, 1));
        assert_eq!(limits(4 << 30), (RecordBatch::DECOMPRESSED_LEN_MAX, 256 << 20, 8));
    }
}
