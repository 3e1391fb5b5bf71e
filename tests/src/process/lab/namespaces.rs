//! A set of namespaces with its own network, mounts and processes, invisible from outside.
//!
//! Namespaces belong to threads. So a new thread enters them, runs a function there, and ends. The
//! processes that it starts remain.

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use anyhow::{Context, Result};

/// A set of namespaces. Clones refer to the same namespaces.
#[derive(Clone, Debug)]
#[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux has namespaces"))]
pub struct Namespaces {
    network: Arc<File>,
    mounts: Arc<File>,
    processes: Arc<File>,
}

impl Namespaces {
    /// The namespaces in which the children of the process `pid` run. That process must already have
    /// started a child.
    pub(super) fn of_children(pid: u32) -> Result<Self> {
        let open = |kind: &str| {
            let path = format!("/proc/{pid}/ns/{kind}");
            File::open(&path).map(Arc::new).with_context(|| format!("open {path}"))
        };
        Ok(Self {
            network: open("net")?,
            mounts: open("mnt")?,
            processes: open("pid_for_children")?,
        })
    }

    /// The same namespaces with a new, empty network.
    pub(super) fn with_new_network(&self) -> Result<Self> {
        let network = self.run(new_network);
        Ok(Self { network: Arc::new(network.context("a new network")?), ..self.clone() })
    }

    /// The descriptor of the network namespace, for `ip`.
    pub(super) fn network(&self) -> RawFd {
        self.network.as_raw_fd()
    }

    /// Runs a function in these namespaces. The function may start processes, but not threads.
    pub fn run<T: Send>(&self, action: impl FnOnce() -> T + Send) -> T {
        thread::scope(|scope| {
            let inside = scope.spawn(|| {
                self.enter().expect("the namespaces exist while the init process runs");
                action()
            });
            inside.join().unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    #[cfg(not(target_os = "linux"))]
    fn enter(&self) -> io::Result<()> {
        Err(io::Error::other("namespaces need Linux"))
    }

    #[cfg(target_os = "linux")]
    fn enter(&self) -> io::Result<()> {
        // By default, threads share their working directory. A thread that shares it cannot enter
        // another mount namespace.
        unshare(libc::CLONE_FS)?;
        set(&self.mounts, libc::CLONE_NEWNS)?;
        set(&self.network, libc::CLONE_NEWNET)?;
        set(&self.processes, libc::CLONE_NEWPID)
    }
}

#[cfg(not(target_os = "linux"))]
fn new_network() -> io::Result<File> {
    Err(io::Error::other("namespaces need Linux"))
}

#[cfg(target_os = "linux")]
fn new_network() -> io::Result<File> {
    unshare(libc::CLONE_NEWNET)?;
    File::open("/proc/thread-self/ns/net")
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "namespaces have no safe wrapper in std")]
fn unshare(what: libc::c_int) -> io::Result<()> {
    // SAFETY: unshare(2) touches no memory of ours, and affects only the calling thread.
    check_return_code(unsafe { libc::unshare(what) })
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "namespaces have no safe wrapper in std")]
fn set(namespace: &File, kind: libc::c_int) -> io::Result<()> {
    // SAFETY: setns(2) touches no memory of ours; the descriptor is open for the duration of the
    // call.
    check_return_code(unsafe { libc::setns(namespace.as_raw_fd(), kind) })
}

#[cfg(target_os = "linux")]
fn check_return_code(code: libc::c_int) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
