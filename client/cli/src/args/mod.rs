//! Argument value types: durations, offsets, codecs and so on.

mod duration;
mod offset;
mod offset_range;
mod partitions;

use clap::ValueEnum;

use client::producer::{Acks, Compression};

pub use duration::DurationArg;
pub(crate) use offset::OffsetArg;
pub(crate) use offset_range::{OffsetRange, RangeEnd};
pub(crate) use partitions::PartitionsArg;

/// A compression codec, by Kafka's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Codec {
    /// No compression
    None,
    /// Small output, but slow to compress
    Gzip,
    /// Fast
    Snappy,
    /// Fast, and smaller than snappy
    Lz4,
    /// Small output, and fast to decompress
    Zstd,
}

impl From<Codec> for Compression {
    fn from(codec: Codec) -> Self {
        match codec {
            Codec::None => Self::None,
            Codec::Gzip => Self::Gzip,
            Codec::Snappy => Self::Snappy,
            Codec::Lz4 => Self::Lz4,
            Codec::Zstd => Self::Zstd,
        }
    }
}

/// The `acks` of a write, by Kafka's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum AcksArg {
    /// None: do not wait for a response
    #[value(name = "0")]
    None,
    /// The leader only
    #[value(name = "1")]
    Leader,
    /// All in-sync replicas
    #[value(name = "all", alias = "-1")]
    All,
}

impl From<AcksArg> for Acks {
    fn from(acks: AcksArg) -> Self {
        match acks {
            AcksArg::None => Self::None,
            AcksArg::Leader => Self::Leader,
            AcksArg::All => Self::All,
        }
    }
}
