//! The requests to the coordinator and its replies, by subject. [`Request`](super::Request) lists them all.
//!
//! Requests mirror Kafka's without their versions: where versions differ in meaning, a field makes it explicit. Replies
//! have the fields of Kafka's newest responses. The files in `api` convert them from and to the client's version.

mod admin;
pub(super) mod classic;
mod consumer;
mod offsets;

pub use admin::*;
pub use classic::*;
pub use consumer::*;
pub use offsets::*;
