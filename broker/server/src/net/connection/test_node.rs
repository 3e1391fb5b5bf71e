//! A real node, and a client whose connection runs in the task of the test.

use std::net::{Ipv4Addr, SocketAddr};

use config::{Sources, load};
use platform::{Clock, Platform};
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::codec::{self, RequestBody};
use protocol::ids::Offset;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    CreateTopicsRequest, FetchRequest, FetchResponse, ProduceRequest, TopicName,
};
use protocol::{StrBytes, header};
use tempfile::TempDir;
use tokio::io::{AsyncWriteExt, DuplexStream};

use super::tests::LENIENT;
use super::*;
use crate::api::{ClientConnection, Dispatcher};
use crate::lifecycle::listeners::{bind_all, endpoints};
use crate::lifecycle::{Node, OpenedNode};
use crate::net::permit::{ConnectionCounts, ConnectionLimits};

/// Starts a single broker that answers `acks=1` without a sync.
pub(super) async fn start(dir: &TempDir) -> Node {
    let sources = Sources {
        file: None,
        environment: Vec::new(),
        overrides: vec!["listeners=PLAINTEXT://127.0.0.1:0".to_owned(), "min.acks=1".to_owned()],
        lenient: false,
        data_directory: dir.path().join("data"),
    };
    let settings = load(&sources).into_settings().expect("the settings are valid").0;
    let bound = bind_all(settings.broker()).await.expect("a free port");
    let opened = OpenedNode::open(Platform::system(), settings, Vec::new()).await;
    let node = opened.expect("it opens").join(endpoints(&bound)).await.expect("it joins");
    node.start_serving().await;
    node
}

/// Serves a connection as a listener does, but in the caller's task.
pub(super) async fn serve(node: &Node, stream: DuplexStream) -> Closed {
    let broker = node.broker();
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let counts = ConnectionCounts::new(|_| ConnectionLimits {
        total: 1,
        per_ip: 1,
        files: usize::MAX,
        memory_bytes: usize::MAX,
    });
    let permit = counts.enter(address.ip(), 1, false).expect("a slot is free");
    let peer = ClientConnection::new(address, "PLAINTEXT".into(), Arc::default());
    let origin = peer.origin();
    let login_pool = broker.memory_pools().of(&peer.tenant());
    let requests = Box::new((Dispatcher::new(Arc::clone(broker)), peer));
    let (_shutdown, stopping) = watch::channel(false);
    let connection =
        Connection::new(stream, requests, LENIENT, permit, login_pool, Arc::default(), stopping);
    broker.scheduler().serve(origin, Box::pin(connection.serve())).await
}

pub(super) struct Client(pub(super) DuplexStream);

impl Client {
    pub(super) async fn call<R: RequestBody>(&mut self, version: i16, request: &R) -> R::Response {
        let frame = codec::encode_request(version, 1, Some("test"), request).expect("it encodes");
        self.0.write_all(&frame.into_bytes()).await.expect("the broker reads");
        let mut response = vec![0; self.0.read_u32().await.expect("a length") as usize];
        self.0.read_exact(&mut response).await.expect("a response");
        let mut response = Bytes::from(response);
        header::decode_correlation_id(&mut response).expect("a header");
        codec::decode_response(version, &mut response).expect("it decodes")
    }

    /// Writes a record, and returns whether that has succeeded.
    pub(super) async fn produce(&mut self, acks: i16) -> bool {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(Clock::system().wall(), None, Some(b"x"), &[]);
        let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
        let partitions = vec![PartitionProduceData::default().with_records(Some(batch))];
        let data = TopicProduceData::default().with_name(topic()).with_partition_data(partitions);
        let request = ProduceRequest::default().with_acks(acks).with_timeout_ms(60_000);
        let response = self.call(9, &request.with_topic_data(vec![data])).await;
        response.responses[0].partition_responses[0].error_code == 0
    }

    /// Reads the first records, and returns whether there are any.
    pub(super) async fn fetch(&mut self) -> bool {
        has_records(&self.call(12, &fetch_from(0)).await)
    }

    /// Opens a fetch session at this offset, and returns its next request, which names no
    /// partition.
    pub(super) async fn open_session(&mut self, offset: i64) -> FetchRequest {
        let id = self.call(12, &fetch_from(offset).with_session_epoch(0)).await.session_id;
        assert_ne!(id, 0, "the broker keeps a session");
        FetchRequest::default().with_session_id(id).with_session_epoch(1)
    }

    pub(super) async fn continue_session(&mut self, next: &mut FetchRequest) -> FetchResponse {
        let response = self.call(12, &*next).await;
        assert_eq!(response.error_code, 0);
        next.session_epoch += 1;
        response
    }

    pub(super) async fn create_topic(&mut self) {
        let topic = CreatableTopic::default().with_name(topic());
        let topics = vec![topic.with_num_partitions(1).with_replication_factor(1)];
        let request = CreateTopicsRequest::default().with_topics(topics).with_timeout_ms(60_000);
        assert_eq!(self.call(7, &request).await.topics[0].error_code, 0);
        for _ in 0..6_000 {
            if self.produce(-1).await {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("the partition has no leader");
    }
}

pub(super) fn topic() -> TopicName {
    TopicName(StrBytes::from_static_str("orders"))
}

pub(super) fn fetch_from(offset: i64) -> FetchRequest {
    let partition = FetchPartition::default().with_fetch_offset(offset);
    let partitions = vec![partition.with_partition_max_bytes(1_000)];
    let wanted = FetchTopic::default().with_topic(topic()).with_partitions(partitions);
    FetchRequest::default().with_topics(vec![wanted])
}

pub(super) fn has_records(response: &FetchResponse) -> bool {
    response.responses[0].partitions[0].records.as_ref().is_some_and(|records| !records.is_empty())
}
