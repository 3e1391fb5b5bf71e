//! Syncing: makes appended records durable.
//!
//! A request puts its partition into the [`flush_queue`]. The [`flushers`] of its log dir sync it,
//! and wake the request through the [`wake_queue`].

pub(crate) mod flush_queue;
pub(crate) mod flushers;
mod saturation;
pub(crate) mod wake_queue;
