//! The expiry of sessions. Every broker times all sessions on its own clock, from the moment when
//! it sees a renewal in the log.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::machine::Instant;

use super::command::{Command, SessionId};
use super::store::Store;

/// The last renewal of each session, and the time at which this broker first saw it.
#[derive(Debug, Default)]
pub(crate) struct Expiry(BTreeMap<SessionId, (i64, Instant)>);

impl Expiry {
    /// Returns the age of the last renewal at which a client's next request renews its session. A
    /// session outlives its last renewal by this much more than its timeout, so it never ends
    /// earlier than one timeout after the client's last request.
    pub(crate) fn renewal_interval(timeout: Duration) -> Duration {
        timeout / 4
    }

    /// Returns the commands that end the sessions whose time is up.
    pub(crate) fn due(&mut self, store: &Store, now: Instant) -> Vec<Command> {
        self.0.retain(|id, _| store.sessions().contains_key(id));
        let mut due = Vec::new();
        for (id, session) in store.sessions() {
            let seen = self.0.entry(*id).or_insert((session.renewed, now));
            if seen.0 != session.renewed {
                *seen = (session.renewed, now);
            }
            let timeout = Duration::from_millis(session.timeout_ms.into());
            if now.since(seen.1) > timeout + Self::renewal_interval(timeout) {
                due.push(Command::Expire { session: *id, renewed: session.renewed });
            }
        }
        due
    }
}
