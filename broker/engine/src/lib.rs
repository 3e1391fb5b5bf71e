//! The decisions of a broker, as deterministic state machines.
//!
//! This crate has no clock, socket, thread or source of randomness. The time arrives as an
//! argument, and [`partition`] and [`coordinator`] reach their logs only through the disk that they
//! are given. The manifest and `clippy.toml` enforce this. Begin reading at [`machine`].

#![deny(clippy::iter_over_hash_type)]

pub mod controller;
pub mod coordinator;
pub mod group;
pub mod link;
pub mod machine;
pub mod metadata;
pub mod partition;
pub mod reconcile;
pub mod restore;
pub mod share;
pub mod txn;
