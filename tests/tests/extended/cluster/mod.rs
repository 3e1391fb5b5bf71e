//! Replication in clusters of broker processes.

mod deletions;
mod fetchers;
