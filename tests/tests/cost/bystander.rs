//! A bystander: another client, which requests metadata continuously.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use protocol::messages::MetadataRequest;
use sapwood_tests::process::wait;
use sapwood_tests::raw_client::{RawClient, frame};

/// The pause between two requests. It is a tenth of the longest acceptable delay, yet long enough to keep their own cost negligible.
const PAUSE: Duration = Duration::from_millis(10);

pub(crate) struct Bystander {
    seen: Arc<Seen>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Seen {
    ended: AtomicBool,
    waits: Mutex<Waits>,
}

#[derive(Default)]
struct Waits {
    longest: Duration,
    /// The time at which the pending request was sent.
    since: Option<Instant>,
}

impl Bystander {
    pub(crate) fn start(address: SocketAddr) -> Self {
        let seen = Arc::new(Seen::default());
        let mut client = RawClient::connect(address);
        let question = frame(12, &MetadataRequest::default().with_topics(None));
        let mine = Arc::clone(&seen);
        let probe = move || {
            while !mine.ended.load(Ordering::Relaxed) {
                let began = wait::now();
                mine.waits().since = Some(began);
                client.send(&question);
                let mut waits = mine.waits();
                waits.longest = waits.longest.max(began.elapsed());
                waits.since = None;
                drop(waits);
                wait::pause(PAUSE);
            }
        };
        #[expect(clippy::disallowed_methods, reason = "a separate client")]
        let thread = Some(std::thread::spawn(probe));
        Self { seen, thread }
    }

    /// The longest wait for a response while `act` runs.
    pub(crate) fn wait_during(&self, act: impl FnOnce()) -> Duration {
        self.seen.waits().longest = Duration::ZERO;
        act();
        let waits = self.seen.waits();
        waits.longest.max(waits.since.map_or(Duration::ZERO, |since| since.elapsed()))
    }
}

impl Seen {
    fn waits(&self) -> MutexGuard<'_, Waits> {
        self.waits.lock().expect("no thread panicked with the lock")
    }
}

impl Drop for Bystander {
    fn drop(&mut self) {
        self.seen.ended.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _its_own_panic_was_told = thread.join();
        }
    }
}
