//! Sends signals to processes by pid, and only to those that the test started.

use std::fs;
use std::time::Duration;

use super::wait;

/// Asks the process to shut down gracefully (SIGTERM).
pub fn terminate(pid: u32) {
    send(pid, libc::SIGTERM);
}

/// Interrupts the process, as Ctrl-C does (SIGINT).
pub fn interrupt(pid: u32) {
    send(pid, libc::SIGINT);
}

/// Tells the process that its terminal is gone (SIGHUP).
pub fn hang_up(pid: u32) {
    send(pid, libc::SIGHUP);
}

/// Asks the process to quit, as Ctrl-\ does (SIGQUIT).
pub fn quit(pid: u32) {
    send(pid, libc::SIGQUIT);
}

/// Kills the process, as a crash would (SIGKILL).
pub fn kill(pid: u32) {
    send(pid, libc::SIGKILL);
}

/// Stops the process where it is, like a virtual machine that is being migrated (SIGSTOP). Its
/// connections stay open.
///
/// One thread receives the signal, and the others keep running until that thread is scheduled. So
/// this waits until they have stopped.
pub fn freeze(pid: u32) {
    send(pid, libc::SIGSTOP);
    let is_active = |thread: fs::DirEntry| {
        let stat = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'S']))
    };
    let stopped = wait::until("the threads to stop", Duration::from_secs(5), || {
        let mut threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        (!threads.any(is_active)).then_some(())
    });
    // The thread that receives the signal may be blocked on a disk that hangs. The process then
    // stops later.
    drop(stopped);
}

/// Resumes a stopped process, which is unaware of the pause (SIGCONT).
pub fn thaw(pid: u32) {
    send(pid, libc::SIGCONT);
}

#[expect(unsafe_code, reason = "kill(2) has no safe wrapper in std")]
fn send(pid: u32, signal: libc::c_int) {
    let pid = libc::pid_t::try_from(pid).expect("a pid fits pid_t");
    assert!(pid > 1, "the pid must not refer to a process group or init");
    // SAFETY: kill(2) touches no memory of ours. The pid belongs to a child that has not been
    // reaped, so it cannot have been given to another process; `Child` ensures this.
    unsafe { libc::kill(pid, signal) };
}
