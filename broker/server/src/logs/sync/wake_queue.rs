//! The wake queue: lets a flusher's thread wake many tasks of the runtime at the cost of one wake.
//!
//! A waker that is used outside the runtime puts its task into the shared queue of the workers, and
//! wakes a worker to check that queue. That worker finds the task, assumes that there are more, and
//! wakes the next one. With few cores, these needless wake-ups cost more than the response itself.
//! So the flushers only store the wakers here and write to a pipe. The worker that polls the
//! sockets sees that as one more event, and wakes the tasks from within the runtime.
//!
//! Each log dir has its own queue, so that several workers can wake tasks at once.

use std::io;
use std::os::fd::OwnedFd;
use std::task::Waker;

use platform::SharedMutex;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;

/// The flushers' end of the queue.
#[derive(Debug)]
pub(crate) struct WakeQueue {
    due: SharedMutex<Vec<Waker>>,
    /// A raw descriptor, because tokio's sender does not write until its driver has polled the pipe
    /// once. `None` if there is only one thread, in which case tasks are woken at once.
    sender: Option<OwnedFd>,
}

/// The runtime's end of the pipe.
#[derive(Debug)]
pub(crate) struct WakeReceiver(pipe::Receiver);

impl WakeQueue {
    /// Returns an empty queue. Must be called within the runtime whose tasks it wakes.
    pub(crate) fn new() -> io::Result<(Self, WakeReceiver)> {
        let (sender, receiver) = pipe::pipe()?;
        let sender = Some(sender.into_nonblocking_fd()?);
        Ok((Self { due: SharedMutex::default(), sender }, WakeReceiver(receiver)))
    }

    /// Returns a queue for a simulation, whose flushers are tasks on the same thread.
    pub(crate) fn at_once() -> Self {
        Self { due: SharedMutex::default(), sender: None }
    }

    /// Asks the runtime to wake these tasks.
    pub(crate) fn submit(&self, wakers: Vec<Waker>) {
        if wakers.is_empty() {
            return;
        }
        let Some(sender) = &self.sender else {
            for waker in wakers {
                waker.wake();
            }
            return;
        };
        let mut due = self.due.lock();
        let is_notified = !due.is_empty();
        due.extend(wakers);
        drop(due);
        if !is_notified {
            // A full pipe notifies the runtime anyway.
            let _ = rustix::io::write(sender, &[1]);
        }
    }

    /// Wakes the tasks that are submitted, until the runtime ends.
    pub(crate) async fn run(&self, mut receiver: WakeReceiver) {
        let mut buffer = [0; 64];
        while receiver.0.read(&mut buffer).await.is_ok() {
            let due = std::mem::take(&mut *self.due.lock());
            for waker in due {
                waker.wake();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::logs::signal::Signal;

    #[tokio::test]
    async fn every_waker_handed_over_by_another_thread_is_woken() {
        let (wakes, receiver) = WakeQueue::new().expect("a pipe");
        let wakes = Arc::new(wakes);
        let waker = Arc::clone(&wakes);
        let waker = tokio::spawn(async move { waker.run(receiver).await });
        for _ in 0..100 {
            let one = Signal::after(1);
            let other = Signal::after(1);
            let wakes = Arc::clone(&wakes);
            let due = vec![one.waker(), other.waker()];
            let thread = std::thread::Builder::new().spawn(move || wakes.submit(due));
            one.fired().await;
            other.fired().await;
            thread.expect("a thread").join().expect("it ends");
        }
        waker.abort();
    }
}
