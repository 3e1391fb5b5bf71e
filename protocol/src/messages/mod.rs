//! Kafka's messages, with a struct for each request and response.
//!
//! Most structs are those of the `kafka-protocol` crate. If the crate lacks a field of a newer
//! version, a struct with the same name in this module replaces the crate's struct.

pub use kafka_protocol::messages::*;

pub mod api_versions_request;
pub mod delete_groups_response;
pub mod share;
pub mod share_state;
pub mod streams;
pub mod write_txn_markers_request;

pub use crate::ApiKey;
pub use api_versions_request::ApiVersionsRequest;
pub use delete_groups_response::DeleteGroupsResponse;
pub use share::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareFetchRequest, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
pub use share_state::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, InitializeShareGroupStateRequest,
    InitializeShareGroupStateResponse, ReadShareGroupStateRequest, ReadShareGroupStateResponse,
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
    WriteShareGroupStateRequest, WriteShareGroupStateResponse,
};
pub use streams::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
};
pub use write_txn_markers_request::WriteTxnMarkersRequest;
