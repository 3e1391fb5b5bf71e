//! Confirmed state: the votes and entries that each member has confirmed to this node.
//!
//! A voter whose disk was restored from a backup has forgotten votes and entries that others rely
//! on. Under its old identity it could vote twice in one term, or help elect a leader that lacks
//! committed entries. Its partitions lack acknowledged records too. So a starting member first asks
//! the other voters which votes and entries it has confirmed to them ([`super::stale_disk`]), and
//! stops if its disk lacks any of them. Until the check ends, it neither votes nor accepts entries.
//!
//! ```text
//! __cluster_metadata-0/confirmed
//!
//! one line per member: directory.id, term, leader's directory.id, entries
//! ```
//!
//! The file preserves the confirmed states across restarts. It is written rarely and may lag: the
//! check is still safe with older states.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use storage::dir::DirectoryId;
use storage::disk::{AnyDisk, read_file};
use tokio::time::Instant;

use super::types::DurableState;
use super::writer::{CONFIRMED_FILE, Writer};

/// The minimum time between two writes of the file.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);

/// The last known state of each member.
#[derive(Debug, Default)]
pub(crate) struct ConfirmedStates {
    members: BTreeMap<DirectoryId, DurableState>,
    is_written: bool,
    written_at: Option<Instant>,
}

impl ConfirmedStates {
    /// Reads the file of an earlier run. Damaged lines are ignored.
    pub(crate) fn read(disk: &AnyDisk, dir: &Path) -> io::Result<Self> {
        let text = match read_file(disk, &dir.join(CONFIRMED_FILE)) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(error),
        };
        let members = String::from_utf8_lossy(&text).lines().filter_map(parse).collect();
        Ok(Self { members, is_written: true, written_at: None })
    }

    pub(crate) fn to_text(&self) -> String {
        let line = |(member, confirmed): (&DirectoryId, &DurableState)| {
            let DurableState { term, leader, entries } = confirmed;
            format!("{member} {term} {leader} {entries}\n")
        };
        self.members.iter().map(line).collect()
    }

    /// Updates the state of a member. Ignores older states, since responses may arrive out of
    /// order.
    pub(crate) fn record(&mut self, member: DirectoryId, confirmed: DurableState) {
        let known = self.members.get(&member).copied();
        if Some(confirmed) > known {
            self.members.insert(member, confirmed);
            self.is_written = false;
        }
    }
}

fn parse(line: &str) -> Option<(DirectoryId, DurableState)> {
    let mut words = line.split(' ');
    let member = words.next()?.parse().ok()?;
    let term = words.next()?.parse().ok()?;
    let leader = words.next()?.parse().ok()?;
    let entries = words.next()?.parse().ok()?;
    Some((member, DurableState { term, leader, entries }))
}

/// The votes and entries that each member has confirmed to this node. Clones share their state.
#[derive(Clone, Debug)]
pub(crate) struct Confirmations {
    known: Arc<Mutex<ConfirmedStates>>,
    writer: Writer,
}

impl Confirmations {
    /// Continues from the known state. `writer` writes the file.
    pub(crate) fn new(known: ConfirmedStates, writer: Writer) -> Self {
        Self { known: Arc::new(Mutex::new(known)), writer }
    }

    /// Stores the state that a member has confirmed to be on its disk.
    pub(crate) fn record(&self, member: DirectoryId, confirmed: DurableState) {
        let mut known = self.known.lock();
        known.record(member, confirmed);
        if known.written_at.is_none_or(|at| at.elapsed() >= WRITE_INTERVAL) {
            self.write(&mut known);
        }
    }

    /// Returns the latest state that a member has confirmed.
    pub(crate) fn of(&self, member: DirectoryId) -> Option<DurableState> {
        self.known.lock().members.get(&member).copied()
    }

    /// Writes the file if its content has changed.
    pub(crate) fn flush(&self) {
        self.write(&mut self.known.lock());
    }

    fn write(&self, known: &mut ConfirmedStates) {
        if !known.is_written {
            self.writer.replace_confirmed(known.to_text());
            known.is_written = true;
            known.written_at = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use storage::disk::{MemDisk, write_file};

    use super::*;

    fn dir(number: u128) -> DirectoryId {
        DirectoryId::from_random(number << 8)
    }

    fn state(term: u64, leader: u128, entries: u64) -> DurableState {
        DurableState { term, leader: dir(leader), entries }
    }

    #[test]
    fn a_disk_is_older_if_it_lacks_a_vote_or_entries_of_the_same_leader() {
        let confirmed = state(5, 1, 100);
        assert!(state(5, 1, 99) < confirmed, "entries are missing");
        assert!(state(4, 1, 200) < confirmed, "the vote is missing");
        assert!(state(5, 1, 101) > confirmed);
        assert!(state(6, 2, 90) > confirmed, "a later leader had fewer entries");
    }

    #[test]
    fn the_latest_confirmed_states_are_stored_and_read_back() {
        let mut known = ConfirmedStates::default();
        for entries in [7, 9, 8, 0] {
            known.record(dir(3), state(5, 1, entries));
        }
        known.record(dir(3), state(4, 2, 50));
        known.record(dir(4), state(1, 4, 0));
        let expected = BTreeMap::from([(dir(3), state(5, 1, 9)), (dir(4), state(1, 4, 0))]);
        assert_eq!(known.members, expected);

        let disk = MemDisk::new();
        let dir = Path::new("/");
        assert!(ConfirmedStates::read(&disk.any(), dir).expect("no file").members.is_empty());
        let text = known.to_text() + "damaged\n";
        write_file(&disk.any(), &dir.join(CONFIRMED_FILE), text.as_bytes())
            .expect("the disk works");
        assert_eq!(
            ConfirmedStates::read(&disk.any(), dir).expect("the file exists").members,
            expected
        );
    }
}
