//! Signals that stop a long-running tool.

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The exit codes that a shell reports for a process killed by SIGHUP, SIGINT or SIGTERM.
const HUNG_UP: u8 = 129;
const INTERRUPTED: u8 = 130;
const TERMINATED: u8 = 143;

/// A listener for the signals that stop a tool.
#[derive(Debug)]
pub struct Signals {
    interrupt: Option<Signal>,
    terminate: Option<Signal>,
    hangup: Option<Signal>,
}

impl Signals {
    /// Starts listening for SIGINT and SIGTERM.
    #[expect(clippy::new_without_default, reason = "it starts to listen")]
    pub fn new() -> Self {
        Self {
            interrupt: signal(SignalKind::interrupt()).ok(),
            terminate: signal(SignalKind::terminate()).ok(),
            hangup: None,
        }
    }

    /// Also listens for SIGHUP, except under `nohup`. It counts only as the first signal, so a
    /// terminal that closes never interrupts a cleanup.
    pub fn with_hangup() -> Self {
        let hangup = if may_ignore_hangup() { None } else { signal(SignalKind::hangup()).ok() };
        Self { hangup, ..Self::new() }
    }

    /// Waits for the next signal, and returns its exit code.
    pub async fn next(&mut self) -> u8 {
        let code = tokio::select! {
            () = received(self.interrupt.as_mut()) => INTERRUPTED,
            () = received(self.terminate.as_mut()) => TERMINATED,
            () = received(self.hangup.as_mut()) => HUNG_UP,
        };
        self.hangup = None;
        code
    }

    /// Waits for Ctrl-C only. It may interrupt a cleanup, unlike SIGTERM, which `timeout` sends
    /// twice.
    pub(crate) async fn interrupt(&mut self) {
        received(self.interrupt.as_mut()).await;
    }
}

async fn received(signal: Option<&mut Signal>) {
    match signal {
        Some(signal) => drop(signal.recv().await),
        None => std::future::pending().await,
    }
}

/// Returns whether the process may have been started with SIGHUP ignored, as by `nohup`. A listener
/// would undo that.
pub fn may_ignore_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    mask.is_none_or(|mask| mask & (1 << (SignalKind::hangup().as_raw_value() - 1)) != 0)
}
