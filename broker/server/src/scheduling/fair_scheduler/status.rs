//! The scheduling state of a connection: an atomic state machine, like that of a task in tokio.
//!
//! | from | to | when |
//! |---|---|---|
//! | idle | waiting | an event arrives |
//! | waiting | running | the connection gets a slot |
//! | running | notified | an event arrives |
//! | notified | running | its task begins the poll, which handles that event too |
//! | running | idle | the time slice ends |
//! | notified | waiting | the time slice ends, and the event needs another one |
//! | any | closed | the connection ends |
//!
//! Only the thread that moves a connection to *waiting* asks for a slot. So a connection is never
//! queued twice, and never has two slots.

use std::sync::atomic::Ordering::{AcqRel, SeqCst};

use super::primitives::AtomicU8;

const IDLE: u8 = 0;
const WAITING: u8 = 1;
const RUNNING: u8 = 2;
const NOTIFIED: u8 = 3;
const CLOSED: u8 = 4;

#[derive(Debug)]
pub(super) struct Status(AtomicU8);

impl Status {
    pub(super) fn idle() -> Self {
        Self(AtomicU8::new(IDLE))
    }

    /// Records an event. Returns `true` if the caller must now ask for a slot.
    pub(super) fn notify(&self) -> bool {
        loop {
            match self.0.load(SeqCst) {
                IDLE if self.transition(IDLE, WAITING) => return true,
                RUNNING if self.transition(RUNNING, NOTIFIED) => return false,
                // Another thread has changed the state since the load.
                IDLE | RUNNING => {}
                // A poll is already due, or the connection has ended.
                _ => return false,
            }
        }
    }

    /// Begins a time slice. Returns `false` if the connection has ended.
    pub(super) fn begin_time_slice(&self) -> bool {
        self.transition(WAITING, RUNNING)
    }

    /// Returns whether the connection has a time slice. If so, the caller's poll handles all events
    /// up to now.
    pub(super) fn begin_poll(&self) -> bool {
        // In the other order, an event between the two checks would make both fail, and nothing
        // would wake the task again.
        self.0.load(SeqCst) == RUNNING || self.transition(NOTIFIED, RUNNING)
    }

    /// Ends the time slice. Returns `true` if an event has arrived during the poll, so that the
    /// caller must ask for a slot again.
    pub(super) fn end_time_slice(&self) -> bool {
        if self.transition(RUNNING, IDLE) {
            return false;
        }
        self.transition(NOTIFIED, WAITING)
    }

    /// Ends the connection. Returns `true` if it had a time slice, whose slot the caller must free.
    pub(super) fn close(&self) -> bool {
        matches!(self.0.swap(CLOSED, AcqRel), RUNNING | NOTIFIED)
    }

    fn transition(&self, from: u8, to: u8) -> bool {
        self.0.compare_exchange(from, to, SeqCst, SeqCst).is_ok()
    }
}
