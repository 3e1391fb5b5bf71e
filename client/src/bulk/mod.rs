//! The bulk API of Elasticsearch and OpenSearch: records as documents, and the engine's responses.
//!
//! `sapwood topic index` uses it. This code runs for each record, so it is not in the crate of the
//! commands, which is optimized for size (docs/decisions/indexer.md).

mod batch;
mod document;
mod response;

pub use batch::{Batch, Document, Rejection};
pub use document::{Encoder, ORIGIN_HEADER, Origin, TopicEncoder};
pub use response::{ItemResult, RESPONSE_FIELDS, parse_error, parse_items};
