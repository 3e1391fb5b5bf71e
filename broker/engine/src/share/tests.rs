use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::share_state::{EpochStart, StateChange};

use super::*;
use crate::machine::{Effects, Machine, Now, Ticket};

const CONFIG: ShareConfig = ShareConfig { updates_max: 2, reply_timeout: Duration::from_secs(5) };

/// A coordinator, and another one that reads its encoded records.
struct Pair([Coordinator; 2]);

impl Pair {
    fn initialized() -> Self {
        let mut pair = Self([CONFIG, CONFIG].map(Coordinator::new));
        assert_eq!(
            pair.call(Request::Initialize { state_epoch: 2, start: -1, keeps_existing: true }),
            Ok(Reply::Done)
        );
        pair.read(1, &[]).expect("a state");
        pair
    }

    fn call(&mut self, request: Request) -> Result<Reply, ErrorCode> {
        let key = Key { group: "g".into(), topic: TopicId::ZERO, partition: PartitionIndex(0) };
        let mut out = Effects::new();
        self.0[0].handle(Now::default(), Input::Request(Ticket(1), key, request), &mut out);
        let (records, mut outputs) = out.into_parts();
        for record in records {
            let encoded = record.encode();
            self.0[0].apply(&record);
            self.0[1].apply(
                &Record::decode(encoded.key, encoded.value)
                    .expect("it decodes")
                    .expect("it is known"),
            );
        }
        assert_eq!(self.0[0], self.0[1]);
        outputs.remove(0).1.1
    }

    fn read(&mut self, leader_epoch: i32, starts: &[(i32, i64)]) -> Result<(i64, i32), ErrorCode> {
        let epoch_starts =
            starts.iter().map(|&(epoch, offset)| EpochStart { epoch, offset }).collect();
        let Reply::State(state) = self.call(Request::Read { leader_epoch, epoch_starts })? else {
            panic!("no state")
        };
        Ok((state.start, state.finished))
    }

    fn write(
        &mut self,
        (state_epoch, leader_epoch): (i32, i32),
        start_offset: i64,
        accepted: std::ops::Range<i64>,
    ) -> Result<(), ErrorCode> {
        let state_batches = vec![Outcome::Acknowledged.batch(&accepted, 1)];
        self.call(Request::Write(StateChange {
            state_epoch,
            leader_epoch,
            start_offset,
            state_batches,
            ..StateChange::default()
        }))
        .map(drop)
    }
}

#[test]
fn earlier_leaders_and_windows_are_fenced() {
    let mut pair = Pair::initialized();
    for at in 0..5 {
        pair.write((2, 1), 3, 10 + at..11 + at).expect("it is stored");
    }
    assert_eq!(pair.read(2, &[(1, 0), (2, 20)]), Ok((3, 5)));
    assert_eq!(pair.write((2, 1), 9, 20..21), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(
        pair.call(Request::Initialize { state_epoch: 9, start: -1, keeps_existing: true }),
        Ok(Reply::Done)
    );
    assert_eq!(pair.read(2, &[]), Ok((3, 5)), "a late initialization changes nothing");
    assert_eq!(
        pair.call(Request::Initialize { state_epoch: 3, start: 1, keeps_existing: false }),
        Ok(Reply::Done)
    );
    assert_eq!(pair.write((2, 2), 9, 20..21), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(
        pair.read(3, &[(3, 0)]),
        Ok((1, 0)),
        "the first read after an initialization truncates nothing"
    );
}

#[test]
fn the_state_drops_offsets_that_the_log_has_lost() {
    let mut pair = Pair::initialized();
    pair.write((2, 1), 10, 12..20).expect("it is stored");
    assert_eq!(pair.read(2, &[(0, 0), (1, 5), (2, 15)]), Ok((10, 3)));
    assert_eq!(pair.read(5, &[(0, 0), (4, 4), (5, 30)]), Ok((4, 0)));
}
