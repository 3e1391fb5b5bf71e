//! The messages that carry records. Encoding keeps the records as slices instead of copying them.

use bytes::Bytes;

use super::{ChunkWriter, Wire, crate_codec, layout_codec, read_by_crate, write_by_crate};
use crate::messages::{
    FetchRequest, FetchResponse, ProduceRequest, ProduceResponse, ShareFetchRequest,
    ShareFetchResponse,
};

impl Wire for ProduceRequest {
    crate_codec!();

    fn shared(&self) -> Vec<Bytes> {
        let partitions = self.topic_data.iter().flat_map(|topic| &topic.partition_data);
        partitions.filter_map(|partition| partition.records.clone()).collect()
    }
}

impl Wire for FetchResponse {
    crate_codec!();

    fn shared(&self) -> Vec<Bytes> {
        let partitions = self.responses.iter().flat_map(|topic| &topic.partitions);
        partitions.filter_map(|partition| partition.records.clone()).collect()
    }
}

impl Wire for ProduceResponse {
    crate_codec!();
}

impl Wire for FetchRequest {
    crate_codec!();
}

impl Wire for ShareFetchRequest {
    layout_codec!();
}

impl Wire for ShareFetchResponse {
    crate_codec!();

    fn shared(&self) -> Vec<Bytes> {
        let partitions = self.responses.iter().flat_map(|topic| &topic.partitions);
        partitions.filter_map(|partition| partition.records.clone()).collect()
    }
}
