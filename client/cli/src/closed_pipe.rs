//! Detects when standard output is closed by its reader.

use std::future::pending;
use std::io;
use std::os::fd::AsFd;

use tokio::io::Interest;
use tokio::net::unix::pipe::Sender;

/// Waits until standard output is closed, for example by `| head`. Otherwise, a command that waits
/// for records would only notice when it prints the next one, which may never arrive. If the output
/// is a file, this waits forever.
pub(super) async fn wait() {
    let output = io::stdout().as_fd().try_clone_to_owned();
    // This handle is never used for writing, so the pipe can stay in blocking mode.
    if let Ok(pipe) = output.and_then(Sender::from_owned_fd_unchecked)
        && pipe.ready(Interest::ERROR).await.is_ok()
    {
        return;
    }
    pending().await
}
