//! Reports: queries that one broker's console asks the other brokers, and their answers.
//!
//! They travel in the extension [`QueryConsole`]. A broker may respond without an answer, which
//! still shows that it is up. The console defines the contents; this module only carries them.

use bytes::Bytes;
use protocol::extension::QueryConsole;
use protocol::ids::NodeId;

use super::Peers;

/// The error when a broker cannot be reached.
#[derive(Clone, Copy, Debug)]
pub struct Unreachable;

impl Peers {
    /// Sends another broker a query. Returns `None` if it responds without an answer. It answers
    /// the queries of a task in order.
    pub async fn fetch_report(
        &self,
        task: &'static str,
        peer: NodeId,
        query: Bytes,
    ) -> Result<Option<Bytes>, Unreachable> {
        let request = QueryConsole { query };
        let response = self.call_even_if_fenced(task, peer, &request, 0).await;
        Ok(response.ok_or(Unreachable)?.content.flatten())
    }
}
