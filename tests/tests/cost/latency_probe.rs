//! A latency probe: a second client, which requests metadata continuously.
//!
//! Its delay is the part of a wait during which the broker had a processor. The rest of the wait
//! depends on the machine's other work.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use protocol::messages::MetadataRequest;
use sapwood_tests::process::{cpu_seconds, wait};
use sapwood_tests::raw_client::{RawClient, frame};

/// The pause between two requests. It is a tenth of the longest acceptable delay, yet long enough
/// to keep their own cost negligible.
const PAUSE: Duration = Duration::from_millis(10);

pub(crate) struct LatencyProbe {
    observations: Arc<Observations>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Observations {
    ended: AtomicBool,
    waits: Mutex<Waits>,
}

#[derive(Default)]
struct Waits {
    longest: Duration,
    pending: Option<Wait>,
}

/// The beginning of a wait for a response.
#[derive(Clone, Copy)]
struct Wait {
    began: Instant,
    /// The broker's process id.
    broker: u32,
    /// The broker's processor time, in seconds.
    cpu_time: f64,
}

impl Wait {
    fn begin(broker: u32) -> Self {
        Self { began: wait::now(), broker, cpu_time: cpu_seconds(broker) }
    }

    /// Returns the broker's processor time since the beginning. The clock only caps it, since
    /// several threads may work at once.
    fn delay(self) -> Duration {
        let cpu_time = (cpu_seconds(self.broker) - self.cpu_time).max(0.0);
        Duration::from_secs_f64(cpu_time).min(self.began.elapsed())
    }
}

impl LatencyProbe {
    pub(crate) fn start(address: SocketAddr, broker: u32) -> Self {
        let observations = Arc::new(Observations::default());
        let mut client = RawClient::connect(address);
        let request = frame(12, &MetadataRequest::default().with_topics(None));
        let shared = Arc::clone(&observations);
        let probe = move || {
            while !shared.ended.load(Ordering::Relaxed) {
                let pending = Wait::begin(broker);
                shared.waits().pending = Some(pending);
                client.send(&request);
                let mut waits = shared.waits();
                waits.longest = waits.longest.max(pending.delay());
                waits.pending = None;
                drop(waits);
                wait::pause(PAUSE);
            }
        };
        #[expect(clippy::disallowed_methods, reason = "a separate client")]
        let thread = Some(std::thread::spawn(probe));
        Self { observations, thread }
    }

    /// The longest delay of a response while `act` runs.
    pub(crate) fn wait_during(&self, act: impl FnOnce()) -> Duration {
        self.observations.waits().longest = Duration::ZERO;
        act();
        let waits = self.observations.waits();
        waits.longest.max(waits.pending.map_or(Duration::ZERO, Wait::delay))
    }
}

impl Observations {
    fn waits(&self) -> MutexGuard<'_, Waits> {
        self.waits.lock().expect("no thread panicked with the lock")
    }
}

impl Drop for LatencyProbe {
    fn drop(&mut self) {
        self.observations.ended.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _panic_already_reported = thread.join();
        }
    }
}
