//! Checks that the verifier correctly identifies gaps, duplicates and reordered records.

use std::time::Duration;

use proptest::prelude::*;
use protocol::batch::TimestampType;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName};

use super::*;

fn partition(index: i32) -> TopicPartition {
    let topic = TopicName::new("t").expect("a valid name");
    TopicPartition { topic, partition: PartitionIndex(index) }
}

fn tag(producer: u32, sequence: u64) -> VerificationTag {
    VerificationTag { run: 1, producer, sequence, due: Duration::ZERO, is_aborted: false }
}

fn verifier(seen: impl IntoIterator<Item = (i32, u32, u64)>) -> Verifier {
    let mut verifier = Verifier::default();
    for (index, producer, number) in seen {
        verifier.saw(&partition(index), tag(producer, number));
    }
    verifier
}

fn numbers(all: impl IntoIterator<Item = u64>) -> NumberSet {
    let mut numbers = NumberSet::default();
    for number in all {
        numbers.insert(number);
    }
    numbers
}

proptest! {
    #[test]
    fn records_read_once_and_in_order_are_clean(sources in prop::collection::vec((0..4i32, 0..3u32), 0..200)) {
        let mut next = [0; 3];
        let seen: Vec<_> = sources.into_iter().map(|(index, producer)| {
            let number = next[producer as usize];
            next[producer as usize] += 1;
            (index, producer, number)
        }).collect();
        let count = seen.len() as u64;
        let integrity = verifier(seen.clone()).report();
        prop_assert!(integrity.is_clean());
        prop_assert_eq!(integrity.verified, count);
        // Partitions may be read one after the other, or interleaved.
        let mut by_partition = seen;
        by_partition.sort_by_key(|(index, _, _)| *index);
        prop_assert!(verifier(by_partition).report().is_clean());
    }

    #[test]
    fn an_omitted_record_is_lost(count in 2u64..200, at: prop::sample::Index) {
        let hole = at.index(count as usize - 1) as u64;
        let verifier = verifier((0..count).filter(|number| *number != hole).map(|number| (0, 0, number)));
        prop_assert_eq!(verifier.report(), IntegrityReport { verified: count - 1, lost: Some(1), ..IntegrityReport::default() });
        prop_assert_eq!(verifier.gaps(5).len(), 1);
    }

    #[test]
    fn a_repeated_record_is_duplicated(count in 1u64..200, at: prop::sample::Index) {
        let again = at.index(count as usize) as u64;
        let seen = (0..count).chain([again]).map(|number| (0, 0, number));
        let integrity = verifier(seen).report();
        prop_assert_eq!(integrity, IntegrityReport { verified: count, lost: Some(0), duplicated: 1, ..IntegrityReport::default() });
    }

    #[test]
    fn swapped_records_are_reordered(count in 2u64..200, at: prop::sample::Index) {
        let at = at.index(count as usize - 1);
        let mut numbers: Vec<u64> = (0..count).collect();
        numbers.swap(at, at + 1);
        let integrity = verifier(numbers.into_iter().map(|number| (0, 0, number))).report();
        prop_assert_eq!(integrity, IntegrityReport { verified: count, lost: Some(0), reordered: 1, ..IntegrityReport::default() });
    }
}

#[test]
fn records_missing_at_the_end_are_lost() {
    let mut verifier = verifier((0..8).map(|number| (0, 0, number)));
    let producer_key = ProducerKey { run: 1, producer: 0 };
    verifier.wrote(producer_key, &numbers(0..10));
    assert_eq!(verifier.report().lost, Some(2));
}

#[test]
fn a_rejected_record_is_not_lost() {
    let mut verifier = verifier([(0, 0, 0), (0, 0, 2)]);
    let producer_key = ProducerKey { run: 1, producer: 0 };
    verifier.wrote(producer_key, &numbers([0, 2]));
    assert!(verifier.report().is_clean());
}

#[test]
fn aborted_records_must_not_be_read() {
    let aborted = VerificationTag { is_aborted: true, ..tag(0, 1) };
    let record = |tag: VerificationTag| Record {
        partition: partition(0),
        offset: Offset(0),
        leader_epoch: LeaderEpoch::NONE,
        timestamp: TimestampMs(0),
        timestamp_type: TimestampType::CreateTime,
        key: None,
        value: Some(tag.put(b"")),
        headers: Vec::new(),
    };
    let mut verifier = Verifier::default();
    assert!(verifier.read(&record(tag(0, 0))).is_some());
    assert!(verifier.read(&record(tag(0, 1))).is_some(), "committed under the same number");
    assert!(verifier.report().is_clean());
    assert!(verifier.read(&record(aborted)).is_none());
    let expected =
        IntegrityReport { verified: 2, lost: Some(0), aborted: 1, ..IntegrityReport::default() };
    assert_eq!(verifier.report(), expected);
    assert!(!expected.is_clean());
}
