//! The rules for the object store.

use jiff::SignedDuration;
use protocol::extension::StoreState;
use protocol::ids::NodeId;

use super::Warning;
use crate::wording::{counted, size};

/// The time by which a backup may be late.
const BACKUP_DELAY_MAX_MS: i64 = 15 * 60_000;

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
            Some(state) if state.is_read_only => return None,
            Some(state) if !state.is_confirmed => (
                "the broker has found no backup of this cluster there that it may read, so it uploads nothing".to_owned(),
                "check remote.store.url, the credentials, and that a folder is mounted and shared; if the bucket has been emptied for good, run `sapwood cluster backups claim`",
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

/// Checks the stores of all brokers. A cluster without a store has no warnings. Nor has a rehearsal, which only reads.
pub(super) fn of_cluster(stores: &[Store]) -> Vec<Warning> {
    let written = || stores.iter().filter_map(|it| it.state.as_ref()).filter(|it| !it.is_read_only);
    let Some(foreign) = written().map(|state| state.foreign_backups).max() else {
        return Vec::new();
    };
    let mut warnings = Vec::from_iter(stores.iter().filter_map(Store::warning));
    warnings.extend(written().find_map(of_late_backup));
    if foreign > 0 {
        warnings.push(Warning::new(
            "foreign backups",
            format!(
                "the object store has {} of another cluster, so no records are deleted there",
                counted(foreign as usize, "backup")
            ),
            "give each cluster its own remote.store.url, and run `sapwood cluster backups claim` once the other one is gone for good",
        ));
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
        let well = || StoreState { is_confirmed: true, lag_bytes: 9, ..StoreState::default() };
        let shared = || Some(StoreState { foreign_backups: 2, ..well() });
        let rehearsal = StoreState { is_read_only: true, foreign_backups: 2, ..Default::default() };
        assert!(subjects([None, None]).is_empty());
        assert!(subjects([Some(well()), Some(rehearsal)]).is_empty());
        assert_eq!(subjects([shared(), shared()]), ["foreign backups"]);
        let late = StoreState { backup_age_ms: Some(BACKUP_DELAY_MAX_MS + 1), ..well() };
        assert_eq!(subjects([Some(late), Some(well())]), ["backups"]);
        let behind = StoreState { partitions_behind: 1, ..well() };
        for second in [None, Some(StoreState::default()), Some(behind)] {
            assert_eq!(subjects([Some(well()), second]), ["object store of broker 2"]);
        }
    }
}
