//! Tests of the check itself: one correct history, and one faulty history for each kind of fault.
//! Correct histories that resemble a fault must pass.

use std::time::Duration;

use protocol::ids::{LeaderEpoch, PartitionIndex, TopicName};

use super::*;

const ONCE: u32 = 0;
const AT_LEAST_ONCE: u32 = 1;
const UNTIL_POWER_CUT: u32 = 2;
const READER: u32 = 50;
const READER_OF_COPIES: u32 = 51;
const MEMBERS: [u32; 2] = [10, 11];
const GROUP: &str = "workers";
const SUBSCRIBERS: [u32; 2] = [20, 21];

/// The events of a run, and its log at the end.
#[derive(Clone, Default)]
struct Case {
    events: Vec<Timed>,
    log: Vec<Option<RecordId>>,
    copies: Vec<Position>,
    /// True if the groups move between clusters.
    is_linked: bool,
    commit_policy: CommitPolicy,
}

fn partition(topic: &str) -> TopicPartition {
    let topic = TopicName::new(topic).expect("a valid topic name");
    TopicPartition { topic, partition: PartitionIndex(0) }
}

fn record_id(writer: u32, number: u32) -> RecordId {
    RecordId { writer, number }
}

impl Case {
    fn then(mut self, event: Event) -> Self {
        let at = Duration::from_secs(self.events.len() as u64);
        self.events.push(Timed { at, event });
        self
    }

    /// Adds a record to the log, and acknowledges it.
    fn written(mut self, writer: u32, number: u32) -> Self {
        let offset = Offset(self.log.len() as i64);
        self.log.push(Some(record_id(writer, number)));
        self.acknowledged(writer, number, offset.get())
    }

    fn acknowledged(self, writer: u32, number: u32, offset: i64) -> Self {
        let partition = partition("events");
        let offset = Some(Offset(offset));
        self.then(Event::Acknowledged { record_id: record_id(writer, number), partition, offset })
    }

    fn read(self, reader: u32, offset: usize, writer: u32, number: u32) -> Self {
        let offset = Offset(offset as i64);
        let record_id = Some(record_id(writer, number));
        self.then(Event::Read { reader, partition: partition("events"), offset, record_id })
    }

    /// The reader and the groups read everything.
    fn all_read(mut self) -> Self {
        for (offset, record_id) in self.log.clone().into_iter().enumerate() {
            let record_id = record_id.unwrap_or(RecordId { writer: 99, number: 0 });
            for reader in [READER, MEMBERS[0], SUBSCRIBERS[0]] {
                self = self.read(reader, offset, record_id.writer, record_id.number);
            }
        }
        self
    }

    fn owns(self, member: u32, generation: i32) -> Self {
        self.then(Event::Assigned { member, generation, partitions: vec![partition("events")] })
    }

    fn commits(self, member: u32, generation: i32, offset: i64) -> Self {
        let offsets = [(partition("events"), Offset(offset))].into();
        self.then(Event::CommitSent { member, generation, offsets })
    }

    fn committed(self, member: u32, refused: bool) -> Self {
        let refused = refused.then(|| "no answer".to_owned());
        self.then(Event::Committed { member, refused })
    }

    fn fetched(self, offset: Option<i64>) -> Self {
        let requested_at = Duration::from_secs(self.events.len() as u64);
        let offsets = offset.map(|offset| (partition("events"), Offset(offset)));
        let offsets = offsets.into_iter().collect();
        self.then(Event::OffsetsFetched { group: GROUP, requested_at, offsets })
    }

    /// Returns the guarantees that are broken according to the check.
    fn violated(&self) -> Vec<&'static str> {
        let records = self.log.iter().enumerate();
        let records =
            records.map(|(offset, record_id)| (Offset(offset as i64), *record_id)).collect();
        let committed =
            [(Offset(0), Some(record_id(ONCE, 0))), (Offset(2), Some(record_id(ONCE, 1)))].into();
        let copied = (!self.copies.is_empty()).then(|| Copied {
            partition: partition("events"),
            originals: (0..self.log.len()).map(position).collect(),
            copies: self.copies.clone(),
        });
        let group = |name, members: [u32; 2], generations| Group {
            name,
            members: members.to_vec(),
            generations: if self.is_linked { Generations::PerCluster } else { generations },
            commit_policy: self.commit_policy,
        };
        let evidence = Evidence {
            guarantees: [
                (ONCE, Guarantee::Once),
                (AT_LEAST_ONCE, Guarantee::AtLeastOnce),
                (UNTIL_POWER_CUT, Guarantee::UntilPowerCut),
            ]
            .into(),
            events: &self.events,
            logs: [(partition("events"), Content { records })].into(),
            copies: copied.into_iter().collect(),
            committed: [(partition("copies"), Content { records: committed })].into(),
            reader_of_copies: READER_OF_COPIES,
            readers: vec![READER],
            groups: vec![
                group(GROUP, MEMBERS, Generations::Shared),
                group("subscribers", SUBSCRIBERS, Generations::PerMember),
            ],
            takeover: Duration::ZERO,
        };
        let mut violated: Vec<_> =
            evidence.violations().iter().map(|found| found.guarantee).collect();
        violated.dedup();
        violated
    }
}

fn position(offset: usize) -> Position {
    Position { epoch: LeaderEpoch(0), offset: Offset(offset as i64) }
}

fn good() -> Case {
    Case::default().written(ONCE, 0).written(AT_LEAST_ONCE, 0).written(ONCE, 1)
}

#[test]
fn a_correct_history_passes() {
    assert_eq!(good().all_read().violated(), [""; 0]);
}

#[test]
fn only_the_loss_of_guaranteed_records_is_reported() {
    let lost = good().acknowledged(ONCE, 2, 3).all_read();
    assert_eq!(lost.violated(), ["no acknowledged record is lost"]);
    let misplaced = good().acknowledged(ONCE, 1, 0).all_read();
    assert_eq!(misplaced.violated(), ["no acknowledged record is lost"]);
    let given_up =
        good().then(Event::SendFailed { record_id: record_id(ONCE, 2), reason: "late".into() });
    assert_eq!(given_up.all_read().violated(), [""; 0]);
    let before_power_cut =
        good().acknowledged(UNTIL_POWER_CUT, 0, 3).then(Event::UnsyncedLost("sapwood"));
    assert_eq!(before_power_cut.all_read().violated(), [""; 0]);
    let after_power_cut =
        good().then(Event::UnsyncedLost("sapwood")).acknowledged(UNTIL_POWER_CUT, 0, 3);
    assert_eq!(after_power_cut.all_read().violated(), ["no acknowledged record is lost"]);
}

#[test]
fn duplicates_are_reported_for_idempotent_producers_only() {
    let again = |writer, number| {
        let mut case = good();
        case.log.push(Some(record_id(writer, number)));
        case.all_read().violated()
    };
    assert_eq!(again(ONCE, 1), ["idempotence prevents duplicates"]);
    assert_eq!(again(AT_LEAST_ONCE, 0), [""; 0]);
}

#[test]
fn records_out_of_order_are_reported_but_late_duplicates_are_not() {
    let swapped = Case::default().written(ONCE, 1).written(ONCE, 0).all_read();
    assert_eq!(swapped.violated(), ["records are in the order of sending"]);
    let mut repeated = Case::default().written(AT_LEAST_ONCE, 0).written(AT_LEAST_ONCE, 1);
    repeated.log.push(Some(record_id(AT_LEAST_ONCE, 0)));
    assert_eq!(repeated.all_read().violated(), [""; 0]);
}

#[test]
fn a_record_that_no_writer_has_sent_is_reported() {
    let mut corrupt = good();
    corrupt.log.push(None);
    let violated = corrupt.all_read().violated();
    assert!(violated.contains(&"the log has no unknown records"), "{violated:?}");
}

#[test]
fn a_reader_may_go_back_but_not_skip_a_record() {
    let gap = good().read(READER, 0, ONCE, 0).read(READER, 2, ONCE, 1).all_read();
    assert_eq!(gap.violated(), ["no reader skips a record"]);
    let back = good().read(READER, 0, UNTIL_POWER_CUT, 7).all_read();
    assert_eq!(back.violated(), [""; 0], "the log lost a record, and has another in its place");
    let stale = good().all_read().read(READER, 2, UNTIL_POWER_CUT, 7);
    assert_eq!(stale.violated(), ["no reader skips a record"]);
    let unread_by_the_group = good().all_read().written(ONCE, 2).read(READER, 3, ONCE, 2);
    assert_eq!(unread_by_the_group.violated(), ["no reader skips a record"]);
}

#[test]
fn missing_duplicate_and_reordered_copies_are_reported() {
    let with = |copies: &[usize]| {
        let copies = copies.iter().copied().map(position).collect();
        Case { copies, ..good() }.all_read().violated()
    };
    assert_eq!(with(&[0, 1, 2]), [""; 0]);
    assert_eq!(with(&[0, 7, 1, 2]), [""; 0], "the original was lost in a power cut");
    for wrong in [&[0, 1][..], &[0, 2], &[0, 1, 1, 2], &[0, 2, 1], &[0, 1, 2, 2]] {
        assert_eq!(with(wrong), ["each record is copied once, in order"], "{wrong:?}");
    }
}

#[test]
fn a_read_committed_reader_must_see_only_committed_copies() {
    let sees = |offset, number| {
        let partition = partition("copies");
        let offset = Offset(offset);
        let reader = READER_OF_COPIES;
        let record_id = Some(record_id(ONCE, number));
        good().all_read().then(Event::Read { reader, partition, offset, record_id }).violated()
    };
    assert_eq!(sees(2, 1), [""; 0]);
    for (offset, number) in [(1, 1), (2, 0)] {
        assert_eq!(sees(offset, number), ["read_committed readers see only committed records"]);
    }
}

#[test]
fn a_partition_may_have_only_one_owner_per_generation() {
    let [one, other] = MEMBERS;
    let guarantee = "a partition has one owner";
    assert_eq!(good().all_read().owns(one, 1).owns(other, 1).violated(), [guarantee]);
    assert_eq!(good().all_read().owns(one, 1).owns(other, 2).violated(), [""; 0]);
    let late = good().all_read().owns(one, 1).owns(other, 2).commits(one, 1, 1);
    assert_eq!(late.clone().committed(one, false).violated(), [guarantee]);
    assert_eq!(late.committed(one, true).violated(), [""; 0], "the commit was refused");
    let refused = Some("the group does not exist (GROUP_ID_NOT_FOUND, 69)".to_owned());
    let with_deleted_group =
        |case: Case| case.then(Event::Committed { member: one, refused: refused.clone() });
    let recreated_group = with_deleted_group(good().all_read().owns(one, 1)).owns(other, 1);
    assert_eq!(
        recreated_group.violated(),
        [""; 0],
        "the next group with this name starts with generation 1"
    );
    let with_offsets = good().all_read().owns(one, 1).commits(one, 1, 1).committed(one, false);
    assert!(
        with_deleted_group(with_offsets).owns(other, 1).violated().contains(&guarantee),
        "it has offsets"
    );
}

#[test]
fn a_group_that_changes_clusters_may_repeat_generations_but_not_share_a_partition() {
    let [one, other] = MEMBERS;
    let linked = Case { is_linked: true, ..good() }.all_read().owns(one, 5);
    let reassigned = linked.owns(other, 5).commits(other, 5, 1).committed(other, false);
    let commits = |case: Case, generation, is_refused| {
        case.commits(one, generation, 2).committed(one, is_refused).violated()
    };
    assert_eq!(commits(reassigned.clone(), 5, false), ["a partition has one owner"]);
    assert_eq!(commits(reassigned.clone(), 5, true), [""; 0], "the commit was refused");
    assert_eq!(commits(reassigned.owns(one, 1), 1, false), [""; 0], "it has the partition again");
}

#[test]
fn a_group_that_commits_on_revocation_must_not_read_a_record_twice() {
    let once = |commit_policy| Case { commit_policy, ..good() }.all_read();
    let twice = |commit_policy| once(commit_policy).read(MEMBERS[1], 2, ONCE, 1).violated();
    assert_eq!(once(CommitPolicy::OnRevocation).violated(), [""; 0]);
    assert_eq!(
        twice(CommitPolicy::OnRevocation),
        ["a group that commits on revocation reads no record twice"]
    );
    assert_eq!(twice(CommitPolicy::Frequent), [""; 0]);
}

#[test]
fn a_committed_offset_may_go_back_only_if_the_last_commit_is_in_doubt() {
    let [one, _] = MEMBERS;
    let guarantee = "committed offsets never go back";
    let twice = good().all_read().owns(one, 1).commits(one, 1, 1).committed(one, false);
    let twice = twice.commits(one, 1, 2);
    assert_eq!(twice.clone().committed(one, false).fetched(Some(2)).violated(), [""; 0]);
    assert_eq!(twice.clone().committed(one, false).fetched(Some(1)).violated(), [guarantee]);
    assert_eq!(twice.clone().committed(one, false).fetched(None).violated(), [guarantee]);
    assert_eq!(twice.clone().committed(one, false).fetched(Some(3)).violated(), [guarantee]);
    for fetched in [1, 2] {
        let indeterminate = twice.clone().committed(one, true).fetched(Some(fetched));
        assert_eq!(indeterminate.violated(), [""; 0], "the second commit may have taken effect");
    }
}

#[test]
fn a_recreated_group_may_repeat_a_generation() {
    let [one, other] = MEMBERS;
    let idle = |member| Event::Assigned { member, generation: 2, partitions: Vec::new() };
    let first = good().all_read().owns(one, 2).then(idle(other));
    assert_eq!(first.clone().owns(other, 2).violated(), [""; 0]);
    // A group with a committed offset is not deleted.
    let kept = first.commits(one, 2, 1).committed(one, false);
    assert_eq!(kept.owns(other, 2).violated(), ["a partition has one owner"]);
}

#[test]
fn a_subscriber_may_not_commit_for_another_members_partition() {
    let [one, other] = SUBSCRIBERS;
    let owned = good().all_read().owns(one, 1).owns(other, 2);
    let late = owned.clone().commits(one, 2, 1).committed(one, false);
    assert_eq!(late.violated(), ["a partition has one owner"]);
    let refused = owned.clone().commits(one, 2, 1).committed(one, true);
    assert_eq!(refused.violated(), [""; 0]);
    let own = owned.commits(other, 2, 1).committed(other, false);
    assert_eq!(own.violated(), [""; 0]);
}

/// Previously, the check missed an assignment that arrived in the same instant as the commit (seed
/// 9651 of the clusters).
#[test]
fn a_subscriber_may_commit_as_soon_as_it_gets_a_partition() {
    let [one, other] = SUBSCRIBERS;
    let mut case = good().all_read().owns(one, 1).owns(other, 2).commits(other, 2, 1);
    let [.., assigned, commit] = case.events.as_mut_slice() else { panic!("two events") };
    commit.at = assigned.at;
    assert_eq!(case.committed(other, false).violated(), [""; 0]);
}

#[test]
fn a_delayed_assignment_does_not_make_a_fenced_subscriber_the_owner() {
    let [fenced, owner] = SUBSCRIBERS;
    let owned = good().all_read().owns(fenced, 1).owns(owner, 2).owns(fenced, 1);
    assert_eq!(owned.clone().commits(owner, 2, 1).committed(owner, false).violated(), [""; 0]);
    let late = owned.commits(fenced, 1, 1).committed(fenced, false);
    assert_eq!(late.violated(), ["a partition has one owner"]);
}
