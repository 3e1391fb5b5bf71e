//! Counts the visits that the agenda asks for.

use protocol::ids::Offset;
use tempfile::TempDir;

use super::*;
use crate::logs::hosted::tests::hosted;

/// A partition that a chore has just visited.
struct Fixture {
    chore: Chore,
    hosted: Arc<HostedPartition>,
    _dir: TempDir,
}

impl Fixture {
    fn new(chore: Chore) -> Self {
        let dir = TempDir::new().expect("a directory");
        let fixture = Self { chore, hosted: hosted(&dir), _dir: dir };
        assert!(fixture.visit(0, |visit| visit.end(None)), "a new partition is due");
        fixture
    }

    /// Visits the partition if it is due at this time, and returns whether it was.
    fn visit(&self, now: i64, work: impl FnOnce(&Visit)) -> bool {
        let agendas = &self.hosted.enrolment.agendas;
        let due = agendas.take(self.chore, LogDirId(0), TimestampMs(now)).pop();
        due.map(|hosted| work(&Visit::new(self.chore, hosted, Arc::default()))).is_some()
    }

    fn is_due(&self, now: i64) -> bool {
        self.visit(now, |visit| visit.end(None))
    }

    fn change(&self) {
        self.hosted.lock().expect("the lock").settle();
    }
}

#[test]
fn many_changes_cause_one_visit_and_a_look_causes_none() {
    let fixture = Fixture::new(Chore::Retention);
    fixture.hosted.lock().expect("the lock").offsets();
    fixture.hosted.lock().expect("the lock").unnoticed().settle();
    assert!(!fixture.is_due(i64::MAX));
    (0..3).for_each(|_| fixture.change());
    assert_eq!([fixture.is_due(0), fixture.is_due(0)], [true, false]);
}

#[test]
fn a_change_during_a_visit_and_an_unfinished_visit_keep_the_partition_due() {
    let fixture = Fixture::new(Chore::Sync);
    fixture.change();
    assert!(fixture.visit(0, |_| ()));
    assert!(fixture.visit(0, |visit| {
        fixture.change();
        visit.end(None);
    }));
    assert_eq!([fixture.is_due(0), fixture.is_due(0)], [true, false]);
}

#[test]
fn the_earliest_deadline_causes_one_visit() {
    let fixture = Fixture::new(Chore::Retention);
    for deadline in [300, 100, 200] {
        fixture.change();
        assert!(fixture.visit(0, |visit| visit.end(Some(TimestampMs(deadline)))));
    }
    assert_eq!([99, 100, 300].map(|now| fixture.is_due(now)), [false, true, false]);
}

#[test]
fn only_a_review_brings_back_a_dismissed_partition() {
    let fixture = Fixture::new(Chore::Compaction);
    fixture.change();
    assert!(fixture.visit(0, Visit::dismiss));
    fixture.change();
    assert!(!fixture.is_due(0));
    fixture.hosted.review();
    assert!(fixture.is_due(0));
}

#[test]
fn a_broker_without_a_store_lists_nothing_for_uploads_or_backups() {
    let fixture = Fixture::new(Chore::Retention);
    fixture.change();
    fixture.hosted.review();
    for chore in [Chore::Upload, Chore::Backup] {
        assert!(!fixture.hosted.enrolment.agendas.has_listed(chore, LogDirId(0)));
    }
}

#[test]
fn a_log_that_was_read_is_cooled_twice() {
    let fixture = Fixture::new(Chore::Cooling);
    let cool = |visit: &Visit| {
        visit.hosted.lock().expect("the lock").unnoticed().log_mut().cool();
        visit.end(None);
    };
    let coolings = || (0..10).filter(|_| fixture.visit(0, cool)).count();
    fixture.change();
    assert!(coolings() <= 2);
    drop(fixture.hosted.lock().expect("the lock").log().first_unread(Offset::ZERO, Offset::ZERO));
    assert_eq!(coolings(), 2);
}

#[test]
fn a_partition_that_is_gone_leaves_no_entry() {
    let fixture = Fixture::new(Chore::Retention);
    fixture.change();
    assert!(fixture.visit(0, |visit| visit.end(Some(TimestampMs(i64::MAX)))));
    let agendas = Arc::clone(&fixture.hosted.enrolment.agendas);
    drop(fixture);
    let agenda = &agendas.by_dir[0];
    assert!(agenda.listed.lock().iter().all(BTreeMap::is_empty));
    let is_empty = |it: &Deadlines| it.by_time.is_empty() && it.by_number.is_empty();
    assert!(agenda.deadlines.lock().iter().all(is_empty));
}
