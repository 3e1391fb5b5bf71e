//! Kafka's messages, with a struct for each request and response.
//!
//! Most structs are those of the `kafka-protocol` crate. If the crate lacks a field of a newer version, a struct with the
//! same name in this module replaces the crate's struct.

pub use kafka_protocol::messages::*;

pub mod api_versions_request;
pub mod delete_groups_response;
pub mod write_txn_markers_request;

pub use api_versions_request::ApiVersionsRequest;
pub use delete_groups_response::DeleteGroupsResponse;
pub use write_txn_markers_request::WriteTxnMarkersRequest;
