//! A watch channel: holds the latest value, and notifies receivers of changes.
//!
//! It works like tokio's, except that receivers are woken in the order in which they were created.
//! tokio distributes them randomly over eight lists, so two runs with the same seed would differ.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll, Waker};

use parking_lot::{RecursiveRwLock, RecursiveRwLockReadGuard};

use super::shared_mutex::{self, SharedMutex};

/// Changes the value. Clones share the channel.
#[derive(Debug)]
pub struct Sender<T>(Arc<Channel<T>>);

/// Reads the value, and waits for changes.
#[derive(Debug)]
pub struct Receiver<T> {
    channel: Arc<Channel<T>>,
    id: u64,
    /// The version of the last value that it has seen.
    seen: u64,
    /// The waker that it has last registered, and the channel's generation at that time.
    registered: Option<(Waker, u64)>,
}

/// All senders are gone, and the last value has been seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("all senders are gone")]
pub struct Closed;

#[derive(Debug)]
struct Channel<T> {
    /// Must be locked before `state` if both are needed.
    value: RecursiveRwLock<T>,
    state: SharedMutex<State>,
    /// The number of times that the waiting receivers were woken. It changes only while `state` is
    /// locked.
    generation: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// The number of times that the value has changed.
    version: u64,
    senders: usize,
    receivers: usize,
    next_id: u64,
    /// The wakers of waiting receivers, by receiver id.
    waiting: BTreeMap<u64, Waker>,
    /// The wakers of tasks that wait until there are no receivers.
    closed_wakers: Vec<Waker>,
}

/// Creates a channel with an initial value, which counts as seen.
pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl<T> Channel<T> {
    fn receiver(self: &Arc<Self>, seen: Option<u64>) -> Receiver<T> {
        let mut state = self.state.lock();
        state.receivers += 1;
        state.next_id += 1;
        let seen = seen.unwrap_or(state.version);
        Receiver { channel: Arc::clone(self), id: state.next_id, seen, registered: None }
    }

    /// Returns the value. A thread may hold several of these guards.
    fn read(&self) -> RecursiveRwLockReadGuard<'_, T> {
        shared_mutex::count();
        self.value.read()
    }

    /// Takes the wakers of the waiting receivers. The caller uses them once it has released its
    /// locks.
    fn take_waiters(&self, state: &mut State) -> BTreeMap<u64, Waker> {
        self.generation.fetch_add(1, SeqCst);
        std::mem::take(&mut state.waiting)
    }
}

impl<T> Sender<T> {
    /// Creates a channel without receivers.
    pub fn new(value: T) -> Self {
        let state = SharedMutex::new(State { senders: 1, ..State::default() });
        Self(Arc::new(Channel {
            value: RecursiveRwLock::new(value),
            state,
            generation: AtomicU64::new(0),
        }))
    }

    /// Creates a receiver. The current value counts as seen.
    pub fn subscribe(&self) -> Receiver<T> {
        self.0.receiver(None)
    }

    /// Returns the number of receivers.
    pub fn receivers(&self) -> usize {
        self.0.state.lock().receivers
    }

    /// Returns the current value.
    pub fn borrow(&self) -> RecursiveRwLockReadGuard<'_, T> {
        self.0.read()
    }

    /// Replaces the value.
    pub fn send_replace(&self, value: T) {
        self.send_modify(|held| *held = value);
    }

    /// Changes the value.
    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }

    /// Calls `modify`, and wakes the receivers if it returns true.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let mut value = self.0.value.write();
        if !modify(&mut value) {
            return false;
        }
        let mut state = self.0.state.lock();
        state.version += 1;
        let waiting = self.0.take_waiters(&mut state);
        drop(state);
        drop(value);
        for waker in waiting.into_values() {
            waker.wake();
        }
        true
    }

    /// Marks the value as changed, but wakes no task. The caller must poll each waiting receiver
    /// before its own task yields.
    pub fn notify_without_waking(&self) {
        let mut state = self.0.state.lock();
        state.version += 1;
        let waiting = self.0.take_waiters(&mut state);
        // Dropping a waker may drop a task, and with it a receiver, which takes the lock.
        drop(state);
        drop(waiting);
    }

    /// Waits until there are no receivers.
    pub async fn closed(&self) {
        poll_fn(|context| {
            let mut state = self.0.state.lock();
            if state.receivers == 0 {
                return Poll::Ready(());
            }
            state.closed_wakers.push(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

impl<T> Receiver<T> {
    /// Waits for a value that this receiver has not seen, and marks it as seen.
    pub async fn changed(&mut self) -> Result<(), Closed> {
        poll_fn(|context| self.poll_changed(context)).await
    }

    /// Waits until `is_wanted` returns true for the value, starting with the current one.
    pub async fn wait_for(
        &mut self,
        mut is_wanted: impl FnMut(&T) -> bool,
    ) -> Result<RecursiveRwLockReadGuard<'_, T>, Closed> {
        while !is_wanted(&self.borrow_and_update()) {
            self.changed().await?;
        }
        Ok(self.borrow())
    }

    /// Returns the current value.
    pub fn borrow(&self) -> RecursiveRwLockReadGuard<'_, T> {
        self.channel.read()
    }

    /// Returns the current value, and marks it as seen.
    pub fn borrow_and_update(&mut self) -> RecursiveRwLockReadGuard<'_, T> {
        let value = self.channel.read();
        // Senders cannot change the value while it is locked.
        self.seen = self.channel.state.lock().version;
        value
    }

    fn poll_changed(&mut self, context: &Context<'_>) -> Poll<Result<(), Closed>> {
        // Every connection polls for the shutdown in each time slice, so a repeated poll takes no
        // lock.
        if let Some((waker, generation)) = &self.registered
            && *generation == self.channel.generation.load(SeqCst)
            && waker.will_wake(context.waker())
        {
            return Poll::Pending;
        }
        let mut state = self.channel.state.lock();
        if state.version != self.seen {
            self.seen = state.version;
            return Poll::Ready(Ok(()));
        }
        if state.senders == 0 {
            return Poll::Ready(Err(Closed));
        }
        state.waiting.insert(self.id, context.waker().clone());
        self.registered = Some((context.waker().clone(), self.channel.generation.load(SeqCst)));
        Poll::Pending
    }
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.state.lock().senders += 1;
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.senders -= 1;
        if state.senders == 0 {
            let waiting = self.0.take_waiters(&mut state);
            drop(state);
            for waker in waiting.into_values() {
                waker.wake();
            }
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        self.channel.receiver(Some(self.seen))
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        let mut state = self.channel.state.lock();
        state.receivers -= 1;
        state.waiting.remove(&self.id);
        if state.receivers == 0 {
            let closed_wakers = std::mem::take(&mut state.closed_wakers);
            drop(state);
            for waker in closed_wakers {
                waker.wake();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    #[tokio::test]
    async fn waiting_receivers_are_woken_in_order() {
        let (sender, first) = channel(0);
        let order = Arc::new(Mutex::new(Vec::new()));
        let receivers: Vec<_> =
            std::iter::once(first).chain((0..20).map(|_| sender.subscribe())).collect();
        let waiting = receivers.into_iter().enumerate().map(|(number, mut receiver)| {
            let order = Arc::clone(&order);
            tokio::spawn(async move {
                receiver.changed().await.expect("the sender is alive");
                order.lock().push((number, *receiver.borrow()));
            })
        });
        let waiting: Vec<_> = waiting.collect();
        tokio::task::yield_now().await;
        sender.send_replace(7);
        futures::future::join_all(waiting).await;
        assert_eq!(*order.lock(), (0..21).map(|number| (number, 7)).collect::<Vec<_>>());
        sender.closed().await;
    }

    #[tokio::test]
    async fn a_change_is_seen_once_even_if_the_sender_is_gone() {
        let (sender, mut receiver) = channel(0);
        sender.send_replace(1);
        assert_eq!(*receiver.borrow_and_update(), 1);
        assert!(!sender.send_if_modified(|_| false));
        sender.send_replace(2);
        drop(sender);
        assert_eq!(receiver.changed().await, Ok(()));
        assert_eq!(*receiver.borrow(), 2);
        assert_eq!(receiver.wait_for(|value| *value == 2).await.as_deref().copied(), Ok(2));
        assert_eq!(receiver.changed().await, Err(Closed));
    }

    #[tokio::test]
    async fn a_channel_is_closed_once_its_last_receiver_is_dropped() {
        let (sender, receiver) = channel(());
        let other = receiver.clone();
        drop(receiver);
        let mut closed = std::pin::pin!(sender.closed());
        assert!(futures::poll!(&mut closed).is_pending());
        drop(other);
        closed.await;
    }
}
