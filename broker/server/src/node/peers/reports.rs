//! Reports: questions that one broker's console asks the other brokers, and their answers.
//!
//! Both travel in a tagged field of a DescribeLogDirs request for no partitions (KIP-482). An older broker skips the field and responds
//! as usual, which still shows that it is up. The console defines the contents; this module only carries them.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use protocol::ids::NodeId;
use protocol::messages::DescribeLogDirsRequest;

use crate::node::Broker;

/// The tag of the question in the request, and of the answer in the response. Kafka numbers its own tags from 0.
pub(crate) const REPORT_TAG: i32 = 10_100;

/// The version of DescribeLogDirs that carries reports.
const VERSION: i16 = 4;

/// Answers the questions of other brokers.
pub trait Reporter: Debug + Send + Sync {
    /// Returns the answer, or `None` if this release does not know the question.
    fn answer(
        self: Arc<Self>,
        broker: Arc<Broker>,
        question: Bytes,
    ) -> BoxFuture<'static, Option<Bytes>>;
}

/// The error when a broker cannot be reached.
#[derive(Clone, Copy, Debug)]
pub struct Unreachable;

impl Broker {
    /// Returns this node's answer to a question, if it has one.
    pub async fn report(self: Arc<Self>, question: Bytes) -> Option<Bytes> {
        let reporter = Arc::clone(self.peers.reporter.get()?);
        reporter.answer(self, question).await
    }

    /// Asks another broker a question. Returns `None` if it responds without an answer. It answers the questions of a task in order.
    pub async fn fetch_report(
        &self,
        task: &'static str,
        peer: NodeId,
        question: Bytes,
    ) -> Result<Option<Bytes>, Unreachable> {
        let request = DescribeLogDirsRequest::default()
            .with_topics(Some(Vec::new()))
            .with_unknown_tagged_fields(BTreeMap::from([(REPORT_TAG, question)]));
        let response = self.peers.call_even_if_fenced(task, peer, &request, VERSION).await;
        Ok(response.ok_or(Unreachable)?.unknown_tagged_fields.remove(&REPORT_TAG))
    }
}
