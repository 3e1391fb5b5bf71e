//! Counts the work items that the dirty set produces.

use protocol::ids::Offset;
use tempfile::TempDir;

use super::*;
use crate::logs::hosted::tests::hosted;

/// A partition that a maintenance task has just processed.
struct Fixture {
    task: MaintenanceTask,
    hosted: Arc<HostedPartition>,
    _dir: TempDir,
}

impl Fixture {
    fn new(task: MaintenanceTask) -> Self {
        let dir = TempDir::new().expect("a directory");
        let fixture = Self { task, hosted: hosted(&dir), _dir: dir };
        assert!(fixture.process(0, |work_item| work_item.end(None)), "a new partition is due");
        fixture
    }

    /// Processes the partition if it is due at this time, and returns whether it was.
    fn process(&self, now: i64, work: impl FnOnce(&WorkItem)) -> bool {
        let dirty_sets = &self.hosted.membership.dirty_sets;
        let due = dirty_sets.take(self.task, LogDirId(0), TimestampMs(now)).pop();
        due.map(|hosted| work(&WorkItem::new(self.task, hosted, Arc::default()))).is_some()
    }

    fn is_due(&self, now: i64) -> bool {
        self.process(now, |work_item| work_item.end(None))
    }

    fn change(&self) {
        self.hosted.lock().expect("the lock").advance_and_wake();
    }
}

#[test]
fn many_changes_cause_one_work_item_and_a_read_causes_none() {
    let fixture = Fixture::new(MaintenanceTask::Retention);
    fixture.hosted.lock().expect("the lock").offsets();
    fixture.hosted.lock().expect("the lock").untracked_mut().advance_and_wake();
    assert!(!fixture.is_due(i64::MAX));
    for _ in 0..3 {
        fixture.change();
    }
    assert_eq!([fixture.is_due(0), fixture.is_due(0)], [true, false]);
}

#[test]
fn a_concurrent_change_and_an_unfinished_work_item_keep_the_partition_due() {
    let fixture = Fixture::new(MaintenanceTask::Sync);
    fixture.change();
    assert!(fixture.process(0, |_| ()));
    assert!(fixture.process(0, |work_item| {
        fixture.change();
        work_item.end(None);
    }));
    assert_eq!([fixture.is_due(0), fixture.is_due(0)], [true, false]);
}

#[test]
fn the_earliest_deadline_causes_one_work_item() {
    let fixture = Fixture::new(MaintenanceTask::Retention);
    for deadline in [300, 100, 200] {
        fixture.change();
        assert!(fixture.process(0, |work_item| work_item.end(Some(TimestampMs(deadline)))));
    }
    assert_eq!([99, 100, 300].map(|now| fixture.is_due(now)), [false, true, false]);
}

#[test]
fn only_force_dirty_brings_back_an_excluded_partition() {
    let fixture = Fixture::new(MaintenanceTask::Compaction);
    fixture.change();
    assert!(fixture.process(0, WorkItem::exclude));
    fixture.change();
    assert!(!fixture.is_due(0));
    fixture.hosted.force_dirty();
    assert!(fixture.is_due(0));
}

#[test]
fn a_broker_without_a_store_lists_nothing_for_uploads_or_backups() {
    let fixture = Fixture::new(MaintenanceTask::Retention);
    fixture.change();
    fixture.hosted.force_dirty();
    for task in [MaintenanceTask::Upload, MaintenanceTask::Backup] {
        assert!(!fixture.hosted.membership.dirty_sets.has_listed(task, LogDirId(0)));
    }
}

#[test]
fn a_log_that_was_read_gets_two_passes_of_idle_eviction() {
    let fixture = Fixture::new(MaintenanceTask::IdleEviction);
    let evict_idle = |work_item: &WorkItem| {
        work_item.hosted.lock().expect("the lock").untracked_mut().log_mut().evict_idle();
        work_item.end(None);
    };
    let evictions = || (0..10).filter(|_| fixture.process(0, evict_idle)).count();
    fixture.change();
    assert!(evictions() <= 2);
    drop(fixture.hosted.lock().expect("the lock").log().first_unread(Offset::ZERO, Offset::ZERO));
    assert_eq!(evictions(), 2);
}

#[test]
fn a_partition_that_is_gone_leaves_no_entry() {
    let fixture = Fixture::new(MaintenanceTask::Retention);
    fixture.change();
    assert!(fixture.process(0, |work_item| work_item.end(Some(TimestampMs(i64::MAX)))));
    let dirty_sets = Arc::clone(&fixture.hosted.membership.dirty_sets);
    drop(fixture);
    let dirty_set = &dirty_sets.by_dir[0];
    assert!(dirty_set.listed.lock().iter().all(BTreeMap::is_empty));
    let is_empty =
        |deadlines: &Deadlines| deadlines.by_time.is_empty() && deadlines.by_number.is_empty();
    assert!(dirty_set.deadlines.lock().iter().all(is_empty));
}
