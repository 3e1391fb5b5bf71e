//! The handlers, with one file for each path.

pub(super) mod check;
pub(super) mod compatibility;
pub(super) mod config;
pub(super) mod contexts;
pub(super) mod ids;
pub(super) mod lists;
pub(super) mod mode;
pub(super) mod registration;
pub(super) mod server;
pub(super) mod subject;
pub(super) mod version;
