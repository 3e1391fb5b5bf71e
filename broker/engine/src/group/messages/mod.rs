//! The requests to the coordinator and its replies, by subject. [`Request`](super::Request) lists
//! them all.
//!
//! Requests mirror Kafka's, but have no version. If the meaning of a request depends on its
//! version, a field says which meaning applies. Replies have the fields of Kafka's newest
//! responses. The files in `api` convert them from and to the client's version.

mod admin;
pub(super) mod classic;
mod consumer;
mod offsets;

pub use admin::*;
pub use classic::*;
pub use consumer::*;
pub use offsets::*;
