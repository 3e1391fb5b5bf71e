//! Sends signals to processes by pid, and only to those that the test started.

/// Asks the process to shut down gracefully (SIGTERM).
pub fn terminate(pid: u32) {
    send(pid, libc::SIGTERM);
}

/// Interrupts the process, as Ctrl-C does (SIGINT).
pub fn interrupt(pid: u32) {
    send(pid, libc::SIGINT);
}

/// Kills the process, as a crash would (SIGKILL).
pub fn kill(pid: u32) {
    send(pid, libc::SIGKILL);
}

/// Stops the process where it is, like a virtual machine that is being migrated (SIGSTOP). Its connections stay open.
pub fn freeze(pid: u32) {
    send(pid, libc::SIGSTOP);
}

/// Resumes a stopped process, which is unaware of the pause (SIGCONT).
pub fn thaw(pid: u32) {
    send(pid, libc::SIGCONT);
}

#[expect(unsafe_code, reason = "kill(2) has no safe wrapper in std")]
fn send(pid: u32, signal: libc::c_int) {
    let pid = libc::pid_t::try_from(pid).expect("a pid fits pid_t");
    assert!(pid > 1, "not a process group or init");
    // SAFETY: kill(2) touches no memory of ours. The pid belongs to a child that has not been reaped, so it cannot have been given to
    // another process; `Child` ensures this.
    unsafe { libc::kill(pid, signal) };
}
