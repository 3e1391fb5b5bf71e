//! The supervisor: reports the state of the broker to systemd (`Type=notify`, `WatchdogSec=`).
//!
//! sd_notify(3) sends one datagram per message, to the socket in `NOTIFY_SOCKET`. Outside of a
//! service the variable is not set, and nothing is sent. A failure to send is only logged, because
//! it must not stop a running broker.

use std::time::Duration;

use sd_notify::NotifyState;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;
use tracing::debug;

/// Reports that the log dirs are about to be opened, since a recovery may take a while.
pub(super) fn starting() {
    notify(&[NotifyState::Status("opening the log directories")]);
}

/// Reports that clients are served. Must not be called earlier.
pub(super) fn serving(addresses: &str) {
    notify(&[NotifyState::Ready, NotifyState::Status(&format!("serving on {addresses}"))]);
}

/// Reports that the broker has begun to stop, with the reason.
pub(super) fn stopping(reason: &str) {
    notify(&[NotifyState::Stopping, NotifyState::Status(&format!("stopping: {reason}"))]);
}

/// Notifies the watchdog as long as the runtime is responsive, if systemd has enabled the watchdog
/// (`WATCHDOG_USEC`).
///
/// Each notification proves that the timer has fired, and that a worker has run a newly spawned
/// task. If all workers hang in handlers, no notification is sent, and the process is killed and
/// restarted. Disks are not checked: a slow disk must not get a broker killed, since recovery would
/// put even more load on that disk.
pub(super) fn watchdog() -> Option<JoinHandle<()>> {
    let limit = sd_notify::watchdog_enabled()?;
    Some(tokio::spawn(notify_every(limit / 3)))
}

async fn notify_every(pause: Duration) {
    let mut ticks = tokio::time::interval(pause.max(Duration::from_millis(1)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        if tokio::spawn(async {}).await.is_ok() {
            notify(&[NotifyState::Watchdog]);
        }
    }
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        debug!(%error, "cannot notify the supervisor");
    }
}
