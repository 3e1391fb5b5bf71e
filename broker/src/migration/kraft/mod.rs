//! KRaft: Apache Kafka's metadata log and snapshots, converted to and from an
//! [`Image`](engine::metadata::Image).
//!
//! ```text
//! <offset>-<epoch>.checkpoint, <offset>.log ─► read_dir ─► KafkaMetadata      sapwood server adopt
//! Image ─► Export ─► write_snapshot ─► <offset>-<epoch>.checkpoint            sapwood server release
//! ```
//!
//! The reader applies Kafka's records by Kafka's rules, and builds the image only at the end.
//! Unlike [`engine::metadata`], it does not trust its input: a record that does not fit is an
//! error, never a panic. It never skips a record that it does not understand, because that record
//! could deny access or move a partition.
//!
//! The layouts of the records are in [`protocol::kraft`]. All I/O goes through an injected disk.

mod error;
mod export;
mod metadata;
mod position;
mod reader;
pub mod releases;
mod replay;
mod security;
#[cfg(test)]
mod tests;
mod topics;
mod writer;

pub use error::{Problem, ReadError};
pub use export::{Export, ExportError, OLDEST_TARGET, Voter};
pub use metadata::KafkaMetadata;
pub use position::Position;
pub use reader::{read_dir, read_snapshot};
pub use writer::write_snapshot;
