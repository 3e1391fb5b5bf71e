//! Generations: counters that reveal when one of a broker's log dirs was restored from an older
//! copy.
//!
//! ```text
//! 4_4QedThQ2iamiPueYyk8Q 1742
//! Pj8QmLwUQ3-0Ch9TqZ9X0g 1741
//! ```
//!
//! A disk snapshot that was taken while the broker ran has the right [process ID](super::Process),
//! but lacks the records that came later. So each dir regularly increments a counter of its own,
//! and stores it together with the latest durable counters of the other dirs. If a dir's counter is
//! lower than the value that another dir has stored for it, the dir is an older copy. A full or
//! hung dir merely stops incrementing its counter.

use std::collections::BTreeMap;
use std::io;

use super::{DirectoryId, LogDir};
use crate::checkpoint::{read_if_exists, replace};

/// The name of the file in each log dir.
pub(super) const FILE_NAME: &str = "sapwood-generations";

/// The amount added to the counter of a missing dir. It is months' worth of increments, so the
/// dir's own counter cannot be higher.
const MISSING_DIR_INCREMENT: u64 = 1_000_000;

/// The highest generation that each log dir is known to have reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Generations(BTreeMap<DirectoryId, u64>);

impl Generations {
    /// Merges `other`, keeping the higher generation of each dir.
    pub fn merge(&mut self, other: &Self) {
        for (id, generation) in &other.0 {
            let known = self.0.entry(*id).or_default();
            *known = (*known).max(*generation);
        }
    }

    /// Advances the generations of all dirs not in `present`, so that a replaced disk counts as
    /// outdated if it is mounted again.
    pub fn outdate_others(&mut self, present: &[&LogDir]) {
        let is_present = |id| present.iter().any(|dir| dir.identity.directory_id == Some(id));
        for (_, generation) in self.0.iter_mut().filter(|(id, _)| !is_present(**id)) {
            *generation = generation.saturating_add(MISSING_DIR_INCREMENT);
        }
    }

    /// Returns the generation of a dir, or 0 if no generation has been recorded for it.
    pub fn of(&self, dir: &LogDir) -> u64 {
        dir.identity.directory_id.and_then(|id| self.0.get(&id)).copied().unwrap_or(0)
    }
}

impl LogDir {
    /// Reads the generations that are stored in this dir. Invalid lines are ignored.
    ///
    /// # Errors
    /// An I/O error.
    pub fn generations(&self) -> io::Result<Generations> {
        let text = read_if_exists(&self.disk, &self.path.join(FILE_NAME))?.unwrap_or_default();
        let parse = |line: &str| {
            let (id, generation) = line.split_once(' ')?;
            Some((id.parse().ok()?, generation.parse().ok()?))
        };
        Ok(Generations(String::from_utf8_lossy(&text).lines().filter_map(parse).collect()))
    }

    /// Increments this dir's generation in `known`, and returns the result once it is durable.
    ///
    /// # Errors
    /// An I/O error.
    pub fn next_generation(&self, mut known: Generations) -> io::Result<Generations> {
        let next = known.of(self).saturating_add(1);
        if let Some(id) = self.identity.directory_id {
            known.0.insert(id, next);
        }
        let text: String = known.0.iter().map(|(id, number)| format!("{id} {number}\n")).collect();
        replace(&self.disk, &self.path, FILE_NAME, text.as_bytes())?;
        Ok(known)
    }
}
