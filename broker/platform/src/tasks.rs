//! Supervision of a node's background tasks, as in Erlang/OTP. A task that died unnoticed would
//! leave a node that keeps its role without doing its work.
//!
//! A task whose state can be rebuilt is restarted after a panic. Any other is critical: its panic
//! stops the node.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::{JoinError, JoinHandle};

use super::{wakes, watch};

/// The delay before a task restarts, so that one that always panics does not flood the log.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// The number of panics after which a task of this process was restarted.
static RESTARTS: AtomicU64 = AtomicU64::new(0);

/// The tasks of a node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Tasks {
    all: Arc<Mutex<Vec<Arc<Task>>>>,
    spawned: Arc<Mutex<Vec<JoinHandle<()>>>>,
    /// The name of a critical task that has panicked.
    failed: watch::Sender<Option<&'static str>>,
}

/// The consequence of a task's panic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnPanic {
    /// The node stops.
    Stop,
    /// The task starts again a few seconds later.
    Restart,
}

/// One background task.
#[derive(Debug)]
pub struct Task {
    /// Its name in messages.
    pub name: &'static str,
    /// The consequence of its panic.
    pub on_panic: OnPanic,
    starts: AtomicU64,
    must_panic: Notify,
}

impl Tasks {
    /// Starts a task whose panic stops the node.
    pub fn spawn_critical(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let task = tokio::spawn(self.supervise_critical(name, work));
        self.spawned.lock().push(task);
    }

    /// Starts `run` with a clone of `state`, and again after each panic.
    pub fn spawn_restartable<S, F>(
        &self,
        name: &'static str,
        state: &S,
        run: impl Fn(S) -> F + Send + 'static,
    ) where
        S: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let task = self.add(name, OnPanic::Restart);
        let state = state.clone();
        let start = move || Arc::clone(&task).run(Box::pin(run(state.clone())));
        self.spawned.lock().push(tokio::spawn(restart_after_panics(name, start)));
    }

    /// Like [`Self::spawn_critical`], for a task that the caller runs and ends itself, for example
    /// on a thread of its own.
    pub fn supervise_critical(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let work = wakes::tracked(self.add(name, OnPanic::Stop).run(Box::pin(work)));
        let failed = self.failed.clone();
        Box::pin(async move {
            if AssertUnwindSafe(work).catch_unwind().await.is_err() {
                failed.send_replace(Some(name));
            }
        })
    }

    /// Waits until a critical task has panicked, and returns its name. The panic itself is in the
    /// log.
    pub async fn failed(&self) -> &'static str {
        let mut failed = self.failed.subscribe();
        loop {
            let name = *failed.borrow_and_update();
            match name {
                Some(name) => return name,
                None => failed.changed().await.expect("the sender is alive"),
            }
        }
    }

    /// Aborts the tasks that were started here, and waits until they have ended.
    pub async fn abort(&self) {
        let spawned = std::mem::take(&mut *self.spawned.lock());
        // Abort all tasks before waiting for the first, so that they end together.
        for task in &spawned {
            task.abort();
        }
        for task in spawned {
            drop(task.await);
        }
    }

    /// Returns all tasks, in the order of their start.
    pub fn all(&self) -> Vec<Arc<Task>> {
        self.all.lock().clone()
    }

    fn add(&self, name: &'static str, on_panic: OnPanic) -> Arc<Task> {
        let task =
            Arc::new(Task { name, on_panic, starts: AtomicU64::new(0), must_panic: Notify::new() });
        self.all.lock().push(Arc::clone(&task));
        task
    }
}

impl Task {
    /// Returns how often it has started.
    pub fn starts(&self) -> u64 {
        self.starts.load(Ordering::Relaxed)
    }

    /// Makes it panic where it waits, so that a test can see the consequence.
    pub fn inject_panic(&self) {
        self.must_panic.notify_one();
    }

    async fn run(self: Arc<Self>, work: BoxFuture<'static, ()>) {
        self.starts.fetch_add(1, Ordering::Relaxed);
        tokio::select! {
            biased;
            () = work => {}
            () = self.must_panic.notified() => panic!("a panic was injected into {}", self.name),
        }
    }
}

/// Runs the task that `start` returns until it ends without a panic. This is for tasks with a
/// limited lifetime, which their owner aborts.
pub async fn restart_after_panics<F: Future<Output = ()>>(
    name: &'static str,
    mut start: impl FnMut() -> F,
) {
    while AssertUnwindSafe(wakes::tracked(start())).catch_unwind().await.is_err() {
        RESTARTS.fetch_add(1, Ordering::Relaxed);
        tracing::error!(
            task = name,
            "a background task has panicked; it restarts in a few seconds"
        );
        tokio::time::sleep(RESTART_DELAY).await;
    }
}

/// Returns the number of panics after which a task of this process was restarted.
pub fn task_restarts() -> u64 {
    RESTARTS.load(Ordering::Relaxed)
}

/// Resumes the panic of a task that was awaited. Does nothing if the task was aborted, as when the
/// process ends.
pub fn propagate_panic(failure: JoinError) {
    if let Ok(panic) = failure.try_into_panic() {
        resume_unwind(panic);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_is_reported_but_one_that_ends_is_not() {
        let tasks = Tasks::default();
        tasks.supervise_critical("this", async {}).await;
        assert_eq!(tasks.failed().now_or_never(), None);
        let part = tokio::spawn(async { panic!("deliberate panic") });
        tasks.spawn_critical("that", async { propagate_panic(part.await.expect_err("it panics")) });
        assert_eq!(tasks.failed().await, "that");
    }
}
