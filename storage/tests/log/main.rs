//! Tests storage through its public API: comparisons with a model, crash tests, and tests of
//! individual behaviors.

mod model;
mod support;
mod test_compact;
mod test_compact_txn;
mod test_crash;
mod test_details;
mod test_disk;
mod test_empty;
mod test_exhaustion;
mod test_flush;
mod test_follow;
mod test_formats;
mod test_indexes;
mod test_journal;
mod test_kafka;
mod test_kafka_state_files;
mod test_lost;
mod test_model;
mod test_relocate;
mod test_tail_snapshot;
mod test_txn;
