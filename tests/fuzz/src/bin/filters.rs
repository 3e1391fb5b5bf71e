//! Tests a record with a filter. The input has three sections: the conditions, a text to search for,
//! and the record's value.
//!
//! The console prints a filter into its links, so the printed one must select the same records. It
//! also slices the value at the marks.
#![no_main]

use bytes::Bytes;
use client::consumer::Record;
use client::filter::{Conditions, Explanation, Filter, texts};
use protocol::batch::{Header, TimestampType};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};
use sapwood_fuzz::take_text;

sapwood_fuzz::target!(check);

fn check(mut input: &[u8]) -> Option<()> {
    let conditions: Conditions = take_text(&mut input)?.parse().ok()?;
    let search = take_text(&mut input)?;
    let record = record_with(input);
    let filter = Filter { conditions, value: search.into(), ..Filter::default() };
    let is_match = filter.matches(&record);
    assert_eq!(Explanation::default().matches(&filter, &record), is_match);
    texts(search, &record, 10);

    let printed = filter.conditions.to_string();
    let conditions = match printed.parse() {
        Ok(conditions) => conditions,
        Err(reason) => panic!("the printed filter is refused: {reason}\n{printed}"),
    };
    let printed_filter = Filter { conditions, ..filter.clone() };
    assert_eq!(printed_filter.matches(&record), is_match, "{printed} has another meaning");

    let value = str::from_utf8(input).ok()?;
    for mark in filter.marks_in_field("message", value) {
        assert!(value.get(mark).is_some(), "a mark splits a character");
    }
    Some(())
}

fn record_with(value: &[u8]) -> Record {
    let topic = TopicName::new("logs").expect("the name is valid");
    Record {
        partition: TopicPartition { topic, partition: PartitionIndex(0) },
        offset: Offset::ZERO,
        leader_epoch: LeaderEpoch::NONE,
        timestamp: TimestampMs(0),
        timestamp_type: TimestampType::CreateTime,
        key: None,
        value: Some(Bytes::copy_from_slice(value)),
        headers: vec![Header::new("source", Some("web"))],
    }
}
