//! A limited share of the blocking threads, so that a hung mount cannot starve the local disks.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use crate::failure::Failure;

/// Runs a limited number of blocking operations at once.
#[derive(Debug)]
pub(super) struct Threads {
    free: Arc<Semaphore>,
    timeout: Duration,
}

impl Threads {
    pub(super) fn new(count: usize, timeout: Duration) -> Self {
        Self { free: Arc::new(Semaphore::new(count)), timeout }
    }

    /// Runs `work` once a thread is free. It occupies that thread until it returns, even after a
    /// timeout.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let done = async {
            let permit = Arc::clone(&self.free).acquire_owned().await;
            let permit = permit.expect("the semaphore is never closed");
            let running = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                work()
            });
            running.await
        };
        match tokio::time::timeout(self.timeout, done).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(interrupted)) => Err(Failure::unavailable(interrupted.to_string())),
            Err(_) => Err(Failure::unavailable(format!(
                "there is no response after {} s; check the directory's mount",
                self.timeout.as_secs()
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{TryRecvError, channel};

    use super::*;

    #[tokio::test]
    async fn a_hung_operation_keeps_its_thread_after_the_timeout() {
        let threads = Threads::new(1, Duration::ZERO);
        let (release, released) = channel::<()>();
        threads.run(move || Ok(released.recv())).await.expect_err("it hangs");

        let (begin, begun) = channel();
        threads.run(move || Ok(begin.send(()))).await.expect_err("no thread is free");
        assert_eq!(begun.try_recv(), Err(TryRecvError::Disconnected));

        drop(release);
        drop(threads.free.acquire().await.expect("the thread is free again"));
    }
}
