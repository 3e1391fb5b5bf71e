//! Vital tasks: if one of them fails, the process must stop. Otherwise the node would keep its role without doing its work.

use std::panic::{AssertUnwindSafe, resume_unwind};

use futures::FutureExt;
use tokio::task::{JoinError, JoinHandle};

use super::watch;

/// Runs vital tasks, and reports if one has panicked.
#[derive(Debug, Default)]
pub struct Vital(watch::Sender<Option<&'static str>>);

impl Vital {
    /// Runs a task. The name is used in messages.
    pub fn run(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        let failed = self.0.clone();
        tokio::spawn(async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                failed.send_replace(Some(name));
            }
        })
    }

    /// Waits until a task has panicked, and returns its name. The panic itself is in the log.
    pub async fn failed(&self) -> &'static str {
        let mut failed = self.0.subscribe();
        loop {
            let name = *failed.borrow_and_update();
            match name {
                Some(name) => return name,
                None => failed.changed().await.expect("the sender is alive"),
            }
        }
    }
}

/// Resumes the panic of a task that was awaited. Does nothing if the task was aborted, as when the process ends.
pub fn pass_on(failure: JoinError) {
    if let Ok(panic) = failure.try_into_panic() {
        resume_unwind(panic);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_is_reported_but_one_that_ends_is_not() {
        let vital = Vital::default();
        vital.run("this", async {}).await.expect("it has ended");
        assert_eq!(vital.failed().now_or_never(), None);
        let part = tokio::spawn(async { panic!("deliberate panic") });
        let that = async { pass_on(part.await.expect_err("it panics")) };
        vital.run("that", that).await.expect("it is caught");
        assert_eq!(vital.failed().await, "that");
    }
}
