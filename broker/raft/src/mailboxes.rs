//! Mailboxes: relay messages to members that controllers cannot connect to.
//!
//! As in Kafka, a node that is only a broker has no controller listener, and firewalls are
//! configured accordingly: the broker connects to the controllers. So messages to the broker wait
//! here until it fetches them. It sends each answer with the next fetch.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use storage::dir::DirectoryId;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use super::message::RelayedMessage;

/// The maximum time that a fetch waits for a message. The member then fetches again.
const WAIT: Duration = Duration::from_secs(10);

/// The waiting messages and pending answers of all members. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mailboxes(Arc<Mutex<BTreeMap<DirectoryId, Arc<Mailbox>>>>);

/// The messages of one member.
#[derive(Debug, Default)]
struct Mailbox {
    state: Mutex<State>,
    arrived: Notify,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<(Vec<u8>, ReplyTo)>,
    /// The fetched messages without an answer, by number.
    fetched: BTreeMap<u64, ReplyTo>,
    /// The number of the last message.
    last: u64,
}

type ReplyTo = oneshot::Sender<Vec<u8>>;

impl Mailboxes {
    fn of(&self, member: DirectoryId) -> Arc<Mailbox> {
        Arc::clone(self.0.lock().entry(member).or_default())
    }

    /// Queues a message for the member, and waits for its answer. Dropping the future removes the
    /// message, unless it was fetched already.
    pub(crate) async fn send(&self, to: DirectoryId, message: Vec<u8>) -> io::Result<Vec<u8>> {
        let (reply_to, answer) = oneshot::channel();
        let mailbox = self.of(to);
        mailbox.state.lock().waiting.push_back((message, reply_to));
        mailbox.arrived.notify_one();
        answer.await.map_err(|_| io::Error::other("the message was discarded"))
    }

    /// Handles a member's restart: fails the messages that it has fetched but not answered, so that
    /// their senders retry at once.
    pub(crate) fn restarted(&self, member: DirectoryId) {
        if let Some(mailbox) = self.0.lock().get(&member) {
            mailbox.state.lock().fetched.clear();
        }
    }

    /// Accepts a member's answer, and returns the next message, or `None` if no message arrives
    /// within [`WAIT`].
    pub(crate) async fn fetch(
        &self,
        member: DirectoryId,
        answered: Option<RelayedMessage>,
    ) -> Option<RelayedMessage> {
        let mailbox = self.of(member);
        if let Some(RelayedMessage { number, bytes }) = answered {
            let reply_to = mailbox.state.lock().fetched.remove(&number);
            // The sender may have given up.
            let _ = reply_to.map(|reply_to| reply_to.send(bytes));
        }
        let next = async {
            loop {
                if let Some(relayed) = mailbox.next() {
                    return relayed;
                }
                mailbox.arrived.notified().await;
            }
        };
        timeout(WAIT, next).await.ok()
    }
}

impl Mailbox {
    fn next(&self) -> Option<RelayedMessage> {
        let mut state = self.state.lock();
        state.fetched.retain(|_, reply_to| !reply_to.is_closed());
        loop {
            let (bytes, reply_to) = state.waiting.pop_front()?;
            if !reply_to.is_closed() {
                state.last += 1;
                let number = state.last;
                state.fetched.insert(number, reply_to);
                return Some(RelayedMessage { number, bytes });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join;

    use super::*;

    fn me() -> DirectoryId {
        DirectoryId::from_random(7 << 8)
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_waits_until_it_is_fetched_and_its_answer_comes_back() {
        let mailboxes = Mailboxes::default();
        assert_eq!(mailboxes.fetch(me(), None).await, None);
        let member = async {
            let relayed = mailboxes.fetch(me(), None).await.expect("there is one");
            assert_eq!(relayed.bytes, b"are you there?");
            mailboxes.fetch(me(), Some(RelayedMessage { bytes: b"yes".to_vec(), ..relayed })).await
        };
        let sent = mailboxes.send(me(), b"are you there?".to_vec());
        let (sent, next) = join(sent, member).await;
        assert_eq!((sent.expect("it is answered"), next), (b"yes".to_vec(), None));
    }

    /// Regression: a broker-only node took ten seconds to restart, because the controller waited
    /// for its previous process.
    #[tokio::test(start_paused = true)]
    async fn a_message_fails_at_once_if_the_member_restarts_after_fetching_it() {
        let mailboxes = Mailboxes::default();
        let member = async {
            mailboxes.fetch(me(), None).await.expect("there is one");
            mailboxes.restarted(me());
        };
        let sent = timeout(Duration::from_millis(1), mailboxes.send(me(), b"entries".to_vec()));
        assert!(join(sent, member).await.0.expect("it does not wait").is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn an_abandoned_message_is_not_delivered() {
        let mailboxes = Mailboxes::default();
        let late = timeout(Duration::from_secs(1), mailboxes.send(me(), b"late".to_vec())).await;
        assert!(late.is_err());
        assert_eq!(mailboxes.fetch(me(), None).await, None);
    }
}
