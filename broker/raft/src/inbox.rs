//! The inbox: accepts requests to this node's own controller.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::controller::{Reply, Request, Submission, SubmitError};
use platform::Clock;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// Receives the controller's reply.
pub(crate) type ReplyTo = oneshot::Sender<Result<Reply, SubmitError>>;

/// Accepts requests for this node's own controller. Clones share their state.
#[derive(Clone, Debug)]
pub(crate) struct ControllerInbox {
    pub(crate) clock: Clock,
    pub(crate) submissions: mpsc::Sender<Submission<ReplyTo>>,
    /// Heartbeats have their own queue, so that they are never stuck behind requests that are
    /// waiting for the log.
    pub(crate) heartbeats: mpsc::Sender<Submission<ReplyTo>>,
    /// The first entry that is not in this node's image yet.
    pub(crate) applied: Arc<AtomicU64>,
}

impl ControllerInbox {
    /// Submits a request to this node's controller, which might not be active. The reply comes
    /// after the changes are in the image.
    pub(crate) async fn call(
        &self,
        request: Request,
        wait: Duration,
    ) -> Result<Reply, SubmitError> {
        let queue = match request {
            Request::Heartbeat(_) => &self.heartbeats,
            _ => &self.submissions,
        };
        let deadline = self.clock.instant().after(wait);
        let (reply_to, answer) = oneshot::channel();
        let submission = Submission { request, deadline, reply_to };
        let reply = async {
            queue.send(submission).await.map_err(|_| SubmitError::Stopped)?;
            answer.await.unwrap_or(Err(SubmitError::Stopped))
        };
        timeout(wait, reply).await.unwrap_or(Err(SubmitError::TimedOut))
    }

    /// Returns the first entry that is not in this node's image yet.
    pub(crate) fn applied(&self) -> u64 {
        self.applied.load(Ordering::Acquire)
    }
}
