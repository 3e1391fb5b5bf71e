//! Links: copying topics, settings and group offsets from another cluster, which is called the source.
//!
//! The metadata says which links exist and which topics belong to them. [`admin`] handles the requests of operators.

pub(crate) mod admin;
mod change;
mod describe;
