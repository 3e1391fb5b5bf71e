//! The signals that a broker or a development cluster receives. By default, each of them would kill
//! the process without a log message.

use std::task::Poll;
use std::time::Duration;
use std::{future, io};

use cli::may_ignore_hangup;
use rustix::process::{Pid, Signal as Number, getppid};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signals that ask the process to stop. SIGXCPU announces SIGKILL.
const STOPPING: &[(&str, Number)] = &[
    ("SIGTERM", Number::TERM),
    ("SIGINT", Number::INT),
    ("SIGHUP", Number::HUP),
    ("SIGXCPU", Number::XCPU),
];

/// The signals that are only logged. Operators send SIGQUIT to Kafka for a thread dump, and log
/// rotation often sends SIGUSR1. With SIGXFSZ, the write that has exceeded the limit fails too.
const IGNORED: &[(&str, Number)] = &[
    ("SIGQUIT", Number::QUIT),
    ("SIGUSR1", Number::USR1),
    ("SIGUSR2", Number::USR2),
    ("SIGALRM", Number::ALARM),
    ("SIGXFSZ", Number::XFSZ),
];

/// The interval at which a watched parent is checked.
const PARENT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A listener for the signals that ask the process to stop.
pub(super) struct StopSignals {
    stopping: Listeners,
    ignored: Listeners,
    parent: Option<Pid>,
}

impl StopSignals {
    /// Begins to listen. The end of `parent`, if there is one, counts as such a signal.
    pub(super) fn listen(parent: Option<Pid>) -> io::Result<Self> {
        let stopping =
            STOPPING.iter().filter(|(_, number)| *number != Number::HUP || !may_ignore_hangup());
        let stopping = Listeners::new(stopping)?;
        let ignored = Listeners::new(IGNORED.iter())?;
        Ok(Self { stopping, ignored, parent })
    }

    /// Waits for a signal that asks the process to stop, and returns its name.
    pub(super) async fn recv(&mut self) -> &'static str {
        loop {
            tokio::select! {
                name = self.stopping.next() => return name,
                () = parent_exit(self.parent) => return "the parent process has ended",
                signal = self.ignored.next() => tracing::warn!(signal, "ignoring a signal; SIGTERM stops the broker"),
            }
        }
    }
}

/// Waits until the parent has ended, or forever if none is watched.
///
/// Linux could send a signal instead (`PR_SET_PDEATHSIG`). But it does so as soon as the *thread*
/// that has started this process ends, and test runners have pools of threads.
async fn parent_exit(parent: Option<Pid>) {
    if parent.is_none() {
        return future::pending().await;
    }
    // An orphan gets another parent.
    while getppid() == parent {
        tokio::time::sleep(PARENT_POLL_INTERVAL).await;
    }
}

/// Several signals, with their names.
struct Listeners(Vec<(&'static str, Signal)>);

impl Listeners {
    fn new<'a>(signals: impl Iterator<Item = &'a (&'static str, Number)>) -> io::Result<Self> {
        let listeners = signals
            .map(|(name, number)| Ok((*name, signal(SignalKind::from_raw(number.as_raw()))?)));
        listeners.collect::<io::Result<_>>().map(Self)
    }

    async fn next(&mut self) -> &'static str {
        future::poll_fn(|context| {
            let received = self
                .0
                .iter_mut()
                .find_map(|(name, signal)| signal.poll_recv(context).is_ready().then_some(*name));
            received.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
