use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use protocol::messages::share::AcknowledgementBatch;

use super::*;
use crate::share::State;

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// A window over a log with batches of ten records, and its stored state. Record `n` has the key
/// `n % 3`, and was written at time 0.
struct Queue {
    window: Window,
    state: State,
    now_ms: u64,
    log_end: i64,
}

impl Queue {
    fn new(settings: QueueSettings, log_end: i64) -> Self {
        Self {
            window: Window::load(settings, Instant::default(), (0, true), &[]),
            state: State::default(),
            now_ms: 0,
            log_end,
        }
    }

    fn now(&self) -> Instant {
        Instant(Duration::from_millis(self.now_ms))
    }

    /// Returns the acquired offsets with their delivery counts.
    fn fetch(&mut self, member: &str, records: i64) -> Vec<(i64, i16)> {
        let now = self.now();
        let wall_time = Some(TimestampMs(self.now_ms as i64));
        self.window.advance_time(now, wall_time);
        let Some(from) = self.window.wanted().filter(|from| *from < self.log_end) else {
            return Vec::new();
        };
        let metadata = |offset| RecordMetadata {
            offset,
            timestamp: 0,
            deliver_at: None,
            key: Some(offset as u64 % 3),
        };
        let batch = |start| Batch {
            offsets: start..start + 10,
            is_deliverable: true,
            records: Some((start..start + 10).map(metadata).collect()),
            records_from: start,
        };
        let batches = Vec::from_iter((from / 10 * 10..self.log_end).step_by(10).map(batch));
        let acquired = self.window.acquire(
            &AcquireRequest { member: member.into(), records, has_others: false },
            (now, wall_time),
            from,
            &batches,
        );
        acquired
            .into_iter()
            .flat_map(|it| it.offsets.map(move |offset| (offset, it.count)))
            .collect()
    }

    fn offsets(&mut self, member: &str, records: i64) -> Vec<i64> {
        self.fetch(member, records).into_iter().map(|(offset, _)| offset).collect()
    }

    fn acknowledge(
        &mut self,
        member: &str,
        offsets: Range<i64>,
        kind: i8,
    ) -> Result<(), ErrorCode> {
        let batch = AcknowledgementBatch {
            first_offset: offsets.start,
            last_offset: offsets.end - 1,
            acknowledge_types: vec![kind],
        };
        self.window.acknowledge(member, self.now(), &[batch], true).map_err(|error| error.code)
    }

    fn store(&mut self) {
        if let Some(changes) = self.window.begin_write() {
            self.state.merge(changes.start, &changes.batches);
            assert_eq!(self.state.finished(), changes.finished);
            self.window.stored(changes.version);
        }
    }

    fn fail_over(&mut self) {
        self.window = Window::load(
            self.window.settings.clone(),
            self.now(),
            (self.state.start, false),
            &self.state.batches(),
        );
    }
}

#[test]
fn one_slow_record_does_not_stall_the_others() {
    let mut queue = Queue::new(QueueSettings { locks_max: 20, ..QueueSettings::default() }, 1_000);
    assert_eq!(queue.offsets("slow", 1), [0]);
    for start in (1..990).step_by(19) {
        assert_eq!(queue.offsets("fast", 100), Vec::from_iter(start..(start + 19).min(1_000)));
        queue.acknowledge("fast", start..(start + 19).min(1_000), ACCEPT).expect("it holds them");
    }
    assert_eq!((queue.window.start, queue.window.held), (0, 1));
}

#[test]
fn a_full_window_delivers_the_part_of_a_batch_that_it_knows() {
    let settings =
        QueueSettings { has_key_order: true, waiting_max: 10, ..QueueSettings::default() };
    let mut window = Window::load(settings, Instant::default(), (0, true), &[]);
    let request = AcquireRequest { member: "a".into(), records: 5, has_others: false };
    let mut fetch = |read: Range<i64>| {
        let metadata =
            |offset| RecordMetadata { offset, timestamp: 0, deliver_at: None, key: None };
        let offsets = 0..read.end;
        let batch = Batch {
            offsets,
            is_deliverable: true,
            records_from: read.start,
            records: Some(read.map(metadata).collect()),
        };
        let from = window.wanted().expect("it has a record to deliver");
        window.acquire(&request, (Instant::default(), Some(TimestampMs(0))), from, &[batch])
    };
    assert_eq!(fetch(0..10), [Acquired { offsets: 0..5, count: 1 }]);
    assert_eq!(fetch(10..20), [Acquired { offsets: 5..10, count: 1 }]);
    assert_eq!(window.needs_records_from(), Some(10), "it takes no further records");
}

/// A fetch omits the records that the window knew when it began. New settings make the window
/// forget them.
#[test]
fn a_window_skips_compacted_records_but_not_omitted_ones() {
    let settings = QueueSettings { has_key_order: true, ..QueueSettings::default() };
    let mut window = Window::load(settings, Instant::default(), (0, true), &[]);
    let request = AcquireRequest { member: "a".into(), records: 10, has_others: false };
    let mut fetch = |records_from| {
        let metadata =
            |offset| RecordMetadata { offset, timestamp: 0, deliver_at: None, key: None };
        let records = Some((5..10).map(metadata).collect());
        let batch = Batch { offsets: 0..10, is_deliverable: true, records, records_from };
        let acquired =
            window.acquire(&request, (Instant::default(), Some(TimestampMs(0))), 0, &[batch]);
        (acquired, window.needs_records_from())
    };
    assert_eq!(fetch(5), (Vec::new(), Some(0)));
    assert_eq!(fetch(0), (vec![Acquired { offsets: 5..10, count: 1 }], Some(10)));
}

#[test]
fn acknowledgements_apply_as_a_whole_and_only_to_their_holder() {
    let mut queue = Queue::new(QueueSettings::default(), 20);
    assert_eq!(queue.offsets("a", 10).len(), 10);
    assert_eq!(queue.acknowledge("b", 0..1, ACCEPT), Err(ErrorCode::InvalidRecordState));
    assert_eq!(queue.acknowledge("a", 0..11, ACCEPT), Err(ErrorCode::InvalidRecordState));
    assert_eq!(queue.acknowledge("a", 0..1, 5), Err(ErrorCode::InvalidRequest));
    assert_eq!(queue.window.held, 10);
    queue.now_ms = 30_000;
    assert_eq!(
        queue.acknowledge("a", 0..1, ACCEPT),
        Err(ErrorCode::InvalidRecordState),
        "the lock has expired"
    );
}

#[test]
fn a_poison_record_does_not_affect_the_others() {
    let mut queue = Queue::new(QueueSettings::default(), 10);
    let mut accepted = BTreeSet::new();
    while let records @ [_, ..] = &queue.offsets("a", 100)[..] {
        if records.contains(&6) {
            queue.window.release_all("a", queue.now());
        } else {
            for at in records.iter() {
                queue.acknowledge("a", *at..at + 1, ACCEPT).expect("it holds them");
            }
            accepted.extend(records.iter().copied());
        }
    }
    assert_eq!((accepted.len(), queue.window.start), (9, 10));
    assert_eq!(
        queue.window.take_events().abandoned,
        [AbandonedRange { offsets: 6..7, count: 5, cause: Cause::DeliveryLimit }]
    );
}

#[test]
fn a_released_record_backs_off_and_ends_as_a_dead_letter() {
    let [backoff, backoff_max] = [1, 4].map(Duration::from_secs);
    let mut queue = Queue::new(
        QueueSettings { backoff, backoff_max, has_dead_letters: true, ..QueueSettings::default() },
        10,
    );
    queue.offsets("a", 10);
    queue.acknowledge("a", 1..10, ACCEPT).expect("it holds them");
    for wait_ms in [1_000, 2_000, 4_000, 4_000] {
        queue.acknowledge("a", 0..1, RELEASE).expect("it holds it");
        queue.now_ms += wait_ms - 1;
        assert_eq!(queue.offsets("a", 10), [0; 0]);
        queue.now_ms += 1;
        assert_eq!(queue.offsets("a", 10), [0]);
    }
    queue.acknowledge("a", 0..1, RELEASE).expect("it holds it");
    assert_eq!(queue.window.dead_letters().count(), 0, "it is stored as archiving first");
    queue.store();
    queue.fail_over();
    assert_eq!(
        Vec::from_iter(queue.window.dead_letters()),
        [AbandonedRange { offsets: 0..1, count: 5, cause: Cause::DeliveryLimit }]
    );
    queue.window.archive(0..1);
    assert_eq!(queue.window.start, 10);
}

#[test]
fn records_wait_for_their_delay_and_expire_after_their_ttl() {
    let mut queue = Queue::new(
        QueueSettings { delay_ms: 500, ttl_ms: Some(100), ..QueueSettings::default() },
        20,
    );
    assert_eq!(queue.offsets("a", 5), [0; 0]);
    assert_eq!(
        queue.window.wake_at(queue.now(), TimestampMs(0)),
        Some(Instant(Duration::from_millis(500)))
    );
    queue.now_ms = 500;
    assert_eq!(queue.offsets("a", 2), [0, 1]);
    queue.now_ms = 601;
    assert_eq!(queue.offsets("a", 5), [0; 0]);
    assert_eq!(
        queue
            .window
            .take_events()
            .abandoned
            .iter()
            .map(|it| it.offsets.end - it.offsets.start)
            .sum::<i64>(),
        18
    );
}

#[test]
fn a_shorter_backoff_applies_to_the_records_that_wait() {
    let mut queue = Queue::new(
        QueueSettings { backoff: Duration::from_secs(600), ..QueueSettings::default() },
        10,
    );
    queue.offsets("a", 10);
    queue.acknowledge("a", 0..1, RELEASE).expect("it holds it");
    assert_eq!(queue.offsets("a", 10), [0; 0]);
    queue.window.configure(&QueueSettings::default());
    assert_eq!(queue.offsets("a", 10), [0]);
}

#[test]
fn a_loaded_window_reads_only_its_unfinished_records() {
    let settings = QueueSettings { ttl_ms: Some(60_000), ..QueueSettings::default() };
    let finished = [1..500, 501..900].map(|range| Outcome::Acknowledged.batch(&range, 1));
    let mut queue = Queue::new(settings.clone(), 1_000);
    queue.window = Window::load(settings, queue.now(), (0, false), &finished);
    assert_eq!(queue.window.unfinished_end(0..100), 1);
    for (offset, next) in [(0, 500), (500, 900)] {
        assert_eq!((queue.offsets("a", 1), queue.window.wanted()), (vec![offset], Some(next)));
    }
    assert_eq!(queue.window.backlog(1_000), 100);
}

/// Regression: the window wanted to read the deleted record until its lock ended.
#[test]
fn a_held_record_that_was_deleted_is_not_read_again() {
    let settings = QueueSettings { ttl_ms: Some(60_000), ..QueueSettings::default() };
    let mut queue = Queue::new(settings.clone(), 100);
    queue.offsets("a", 1);
    queue.window.configure(&QueueSettings { delivery_limit: 9, ..settings });
    queue.window.follow_log_start(50);
    assert_eq!(queue.window.wanted(), Some(50));
}

#[test]
fn a_full_window_delivers_the_known_part_of_a_batch() {
    let mut queue = Queue::new(QueueSettings::default(), 10);
    queue.offsets("a", 2);
    queue.acknowledge("a", 0..1, RELEASE).expect("it holds it");
    queue.store();
    queue.fail_over();
    queue.window.set_memory_limited(true);
    assert_eq!(queue.offsets("a", 9), [0]);
}

#[test]
fn deleted_records_are_skipped_once_no_member_holds_them() {
    let mut queue = Queue::new(QueueSettings::default(), 100);
    queue.offsets("a", 2);
    queue.window.follow_log_start(50);
    assert_eq!((queue.window.start, queue.offsets("b", 1)), (0, vec![50]));
    queue.window.release_all("a", queue.now());
    assert_eq!((queue.window.start, queue.window.take_events().deleted), (50, 50));
}

proptest! {
    /// Compares the window with what its members have seen, under random events.
    #[test]
    fn no_record_is_skipped_held_twice_or_delivered_after_its_stored_acceptance(
        has_key_order: bool,
        backoff_s in 0..2_u64,
        events in prop::collection::vec((0..12_u8, 0..3_usize, 0..60_i64), 0..300),
    ) {
        let settings = QueueSettings { has_key_order, backoff: Duration::from_secs(backoff_s), delivery_limit: 1_000, locks_max: 25, ..QueueSettings::default() };
        let mut queue = Queue::new(settings, 60);
        let mut holders = BTreeMap::new();
        let mut finished = BTreeSet::new();
        let mut stored = BTreeSet::new();
        let drain = (0..60).flat_map(|_| [(11, 0, 0), (11, 0, 0), (0, 0, 59), (8, 0, 0), (9, 0, 0)]);
        for (event, member, number) in events.into_iter().chain(drain) {
            let member = ["a", "b", "c"][member];
            let before = holders.len();
            let own = Vec::from_iter(holders.iter().filter(|(_, holder)| **holder == member).map(|(offset, _)| *offset));
            match event {
                0..3 => for (offset, _) in queue.fetch(member, number + 1) {
                    prop_assert!(holders.len() - before <= number as usize, "it has asked for fewer");
                    prop_assert!(holders.insert(offset, member).is_none() && !finished.contains(&offset), "{offset}");
                    prop_assert!(!has_key_order || offset < 3 || stored.contains(&(offset - 3)), "{offset} overtakes its key");
                },
                3..9 => for offset in own.iter().copied().filter(|offset| event == 8 || offset % 4 == number % 4) {
                    let kind = [RELEASE, REJECT, ACCEPT][usize::from(event - 3).min(2)];
                    prop_assert_eq!(queue.acknowledge(member, offset..offset + 1, kind), Ok(()));
                    holders.remove(&offset);
                    if kind != RELEASE {
finished.insert(offset);
}
                },
                9 => { queue.store(); stored.clone_from(&finished); }
                10 => { queue.fail_over(); holders.clear(); finished.clone_from(&stored); }
                _ => { queue.now_ms += 30_000; queue.window.advance_time(queue.now(), None); holders.clear(); }
            }
            prop_assert_eq!(queue.window.held, holders.len() as i64);
        }
        prop_assert_eq!((stored.len(), queue.state.start), (60, 60));
    }
}
