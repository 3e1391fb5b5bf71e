//! The rules for the object store.

use jiff::SignedDuration;
use protocol::extension::StoreState;
use protocol::ids::NodeId;

use super::Warning;
use crate::wording::{counted, size};

/// The time by which a backup may be late.
const BACKUP_DELAY_MAX_MS: i64 = 15 * 60_000;

/// The remedy for a broker that finds no backup of its cluster.
pub const UNCONFIRMED_ADVICE: &str = "check remote.store.url, the credentials, and that a directory is mounted and shared. For a new bucket, \
                                      copy all objects of the old one; only if those are lost permanently, run `sapwood cluster backups init`";

/// Returns the remedy for foreign backups. They are `unrelated` if this cluster was not restored
/// from all of them.
pub fn foreign_advice(unrelated: bool) -> &'static str {
    if unrelated {
        "if the other cluster is lost, run `sapwood server restore` on empty directories: its backups may be the only copy of its \
         records. If it still runs, give each cluster its own remote.store.url. `sapwood cluster backups discard --dry-run` shows \
         the records that only those backups have"
    } else {
        "run `sapwood cluster backups claim` once the other cluster is gone permanently, or no longer uses this store: its backups \
         are empty, or this cluster was restored from them"
    }
}

/// The object store, as one broker sees it.
#[derive(Clone, Debug)]
pub struct Store {
    /// The broker.
    pub broker: NodeId,
    /// `None` if it has no store.
    pub state: Option<StoreState>,
}

impl Store {
    /// Returns the name by which messages refer to it.
    pub fn subject(&self) -> String {
        format!("object store of broker {}", self.broker)
    }

    fn warning(&self) -> Option<Warning> {
        let (detail, advice) = match &self.state {
            None => (
                "this broker has no store although others do, so it uploads nothing and cannot serve old records".to_owned(),
                "give all nodes the same remote.store.url",
            ),
            Some(state) if state.is_absent => {
                let detail = "this broker has no remote.store.url, so the records that are only in the store cannot be read";
                let advice = "set remote.store.url again. To stop using a store, get its records with `sapwood server restore --download`";
                return Some(Warning::new(self.subject(), detail, advice).critical_if(true));
            }
            Some(state) if state.is_read_only => (
                "this is a rehearsal: the broker refuses all records, and takes no backups".to_owned(),
                "delete its data afterwards. For a real restore, empty its directories, and restore it without remote.store.read.only",
            ),
            Some(state) if !state.is_confirmed => (
                "the broker has found no backup of this cluster there that it may read, so it uploads nothing".to_owned(),
                UNCONFIRMED_ADVICE,
            ),
            Some(state) if state.partitions_behind > 0 => (
                format!(
                    "uploads are behind in {}, and {} exist only on the disks",
                    counted(state.partitions_behind as usize, "partition"),
                    size(state.lag_bytes.unsigned_abs())
                ),
                "if the lag in `sapwood topic usage` does not fall, read the broker's log, and check remote.log.manager.copy.max.bytes.per.second",
            ),
            Some(_) => return None,
        };
        Some(Warning::new(self.subject(), detail, advice))
    }
}

/// Checks the stores of all brokers. A cluster without a store has no warnings.
pub(super) fn of_cluster(stores: &[Store]) -> Vec<Warning> {
    let states = Vec::from_iter(stores.iter().filter_map(|store| store.state.as_ref()));
    let has_store = states.iter().any(|state| !state.is_absent);
    let relevant = stores.iter().filter(|store| has_store || store.state.is_some());
    let mut warnings = Vec::from_iter(relevant.filter_map(Store::warning));
    if let Some(damaged) =
        states.iter().map(|state| state.damaged_partitions).max().filter(|count| *count > 0)
    {
        let partitions = counted(damaged as usize, "partition");
        let detail = format!(
            "objects of {partitions} are missing or damaged in the store, so the backups lack their records"
        );
        let advice = "leaders upload the records that they still have, and `sapwood doctor` names the others. Check that no lifecycle rule \
                      or person deletes objects";
        warnings.push(Warning::new("damaged objects", detail, advice).critical_if(true));
    }
    // A rehearsal runs beside the cluster whose backups it reads.
    let writable = || states.iter().copied().filter(|state| !state.is_read_only);
    warnings.extend(writable().find_map(of_late_backup));
    if let Some(foreign) =
        writable().map(|state| state.foreign_backups).max().filter(|count| *count > 0)
    {
        let backups = counted(foreign as usize, "backup");
        let detail = format!(
            "the object store has {backups} of another cluster, so no records are deleted there"
        );
        let advice = foreign_advice(writable().any(|state| state.unrelated_backups > 0));
        warnings.push(Warning::new("foreign backups", detail, advice));
    }
    warnings
}

fn of_late_backup(state: &StoreState) -> Option<Warning> {
    let age_max = state.backup_interval_ms.saturating_add(BACKUP_DELAY_MAX_MS);
    let age = SignedDuration::from_secs(state.backup_age_ms.filter(|ms| *ms > age_max)? / 1000);
    Some(Warning::new(
        "backups",
        format!("the newest consistent backup is {age:#} old"),
        "read the log of the live broker with the lowest id, which takes the backups",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subjects(states: [Option<StoreState>; 2]) -> Vec<String> {
        let store = |(id, state)| Store { broker: NodeId(id), state };
        let stores = Vec::from_iter((1..).zip(states).map(store));
        of_cluster(&stores).into_iter().map(|warning| warning.subject).collect()
    }

    #[test]
    fn each_problem_of_a_store_has_one_warning() {
        let healthy = || StoreState { is_confirmed: true, lag_bytes: 9, ..StoreState::default() };
        let shared = || Some(StoreState { foreign_backups: 2, ..healthy() });
        let rehearsal = StoreState { is_read_only: true, foreign_backups: 2, ..Default::default() };
        assert!(subjects([None, None]).is_empty());
        assert_eq!(subjects([Some(healthy()), Some(rehearsal)]), ["object store of broker 2"]);
        let absent = StoreState { is_absent: true, ..StoreState::default() };
        assert_eq!(subjects([None, Some(absent)]), ["object store of broker 2"]);
        let damaged = || Some(StoreState { damaged_partitions: 1, ..healthy() });
        assert_eq!(subjects([damaged(), damaged()]), ["damaged objects"]);
        assert_eq!(subjects([shared(), shared()]), ["foreign backups"]);
        let late = StoreState { backup_age_ms: Some(BACKUP_DELAY_MAX_MS + 1), ..healthy() };
        assert_eq!(subjects([Some(late), Some(healthy())]), ["backups"]);
        let behind = StoreState { partitions_behind: 1, ..healthy() };
        for second in [None, Some(StoreState::default()), Some(behind)] {
            assert_eq!(subjects([Some(healthy()), second]), ["object store of broker 2"]);
        }
    }
}
