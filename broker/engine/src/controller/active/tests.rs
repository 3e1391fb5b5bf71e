//! Tests of the active controller, without a log or a clock.

use std::sync::Arc;
use std::time::Duration;

use protocol::ids::{NodeId, TimestampMs, TopicId};
use uuid::Uuid;

use super::*;
use crate::controller::{
    AnyConfig, CreateTopics, DeleteTopics, Heartbeat, NewTopic, Options, RegisterBroker, TopicRef,
    UnregisterBroker,
};
use crate::metadata::framing;

const AMPLE_SPACE: LogSpace = LogSpace { free_bytes: 8 << 20, headroom: 4 << 20 };

/// Clients are identified by numbers.
type Active = ActiveController<u32>;

const NO_CLIENTS: [u32; 0] = [];

fn at(seconds: u64) -> Now {
    Now { instant: Instant(Duration::from_secs(seconds)), wall: TimestampMs(0) }
}

fn new_active(options: Options) -> Active {
    Active::new(Controller::new(Image::default(), Arc::new(options), Arc::new(AnyConfig)))
}

/// Returns a controller with two brokers, 1 and 2, that have just registered.
fn with_brokers() -> Active {
    let mut active = new_active(Options::default());
    for id in [1, 2] {
        submit(&mut active, at(0), 0, registration(id));
        commit(&mut active, at(0));
    }
    active
}

fn registration(id: i32) -> RegisterBroker {
    RegisterBroker {
        id: NodeId(id),
        cluster_id: None,
        incarnation: Uuid::from_u128(id as u128),
        log_dirs: Vec::new(),
        endpoints: Vec::new(),
        rack: None,
        fenced: false,
    }
}

fn creation(name: &str, partitions: i32) -> CreateTopics {
    let topic = NewTopic {
        name: name.into(),
        id: TopicId(Uuid::from_u128(name.len() as u128)),
        partitions,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    CreateTopics { topics: vec![topic], validate_only: false }
}

fn heartbeat(id: i32) -> Heartbeat {
    let epoch = i64::from(id);
    Heartbeat {
        id: NodeId(id),
        epoch,
        caught_up: true,
        want_fence: false,
        is_stopping: false,
        want_shut_down: false,
        read_only: false,
    }
}

/// Submits a request that times out after 30 seconds.
fn submit(active: &mut Active, now: Now, reply_to: u32, request: impl Into<Request>) {
    let deadline = now.instant.after(Duration::from_secs(30));
    active.submit(now, Submission { request: request.into(), deadline, reply_to });
}

/// Commits the next proposal and returns the clients that got a reply.
fn commit(active: &mut Active, now: Now) -> Vec<u32> {
    active.propose(now, AMPLE_SPACE).expect("there are changes to propose");
    active.committed();
    answered(active)
}

fn answered(active: &mut Active) -> Vec<u32> {
    active
        .take_answers()
        .into_iter()
        .map(|(client, answer)| answer.map(|_| client).expect("a reply"))
        .collect()
}

fn refused(active: &mut Active) -> Vec<(u32, SubmitError)> {
    let refused = |(client, answer): Answered<u32>| (client, answer.expect_err("rejected"));
    active.take_answers().into_iter().map(refused).collect()
}

#[test]
fn pending_requests_share_an_entry_and_are_answered_once_it_is_committed() {
    let mut active = with_brokers();
    submit(&mut active, at(1), 1, creation("a", 1));
    submit(&mut active, at(1), 2, creation("bb", 1));
    let proposal = active.propose(at(1), AMPLE_SPACE).expect("two requests are pending");
    assert_eq!(proposal.entries.len(), 1);
    assert_eq!(framing::decode(&proposal.entries[0]).map(|records| records.len()), Ok(4));
    submit(&mut active, at(1), 3, creation("ccc", 1));
    assert!(active.propose(at(1), AMPLE_SPACE).is_none(), "one proposal at a time");
    assert_eq!(answered(&mut active), NO_CLIENTS);
    active.committed();
    assert_eq!(answered(&mut active), [1, 2]);
    assert_eq!(commit(&mut active, at(1)), [3]);
    assert!(active.propose(at(1), AMPLE_SPACE).is_none(), "no request is pending");
}

#[test]
fn a_refusal_writes_nothing_and_waits_until_leadership_is_confirmed() {
    let mut active = with_brokers();
    submit(&mut active, at(1), 1, creation("a", 1));
    commit(&mut active, at(1));
    submit(&mut active, at(1), 2, creation("a", 1));
    let proposal = active.propose(at(1), AMPLE_SPACE).expect("a request is pending");
    assert!(proposal.entries.is_empty());
    assert_eq!(answered(&mut active), NO_CLIENTS);
    active.committed();
    assert_eq!(answered(&mut active), [2]);
}

#[test]
fn a_slow_log_neither_delays_heartbeats_nor_fences_live_brokers() {
    let mut active = with_brokers();
    submit(&mut active, at(0), 7, creation("a", 1));
    active.propose(at(0), AMPLE_SPACE).expect("a request is pending");
    // The commit takes a minute. Broker 1 keeps sending heartbeats, broker 2 is silent.
    for second in (0..60).step_by(2) {
        submit(&mut active, at(second), 1, heartbeat(1));
        assert_eq!(answered(&mut active), [1], "after {second} seconds");
        if second == 28 {
            assert_eq!(active.wake_at(), Some(at(30).instant), "the first request times out then");
            active.expire(at(30).instant);
            assert_eq!(refused(&mut active), [(7, SubmitError::TimedOut)]);
        }
    }
    active.committed();
    assert_eq!(answered(&mut active), NO_CLIENTS, "a request that timed out gets no second reply");
    commit(&mut active, at(60));
    let brokers = active.controller.image().brokers();
    assert!(brokers.is_active(NodeId(1)) && !brokers.is_active(NodeId(2)));
}

#[test]
fn a_heartbeat_that_changes_or_depends_on_uncommitted_state_waits_for_the_log() {
    let mut active = with_brokers();
    submit(&mut active, at(1), 1, Heartbeat { want_fence: true, ..heartbeat(1) });
    assert_eq!(answered(&mut active), NO_CLIENTS);
    active.propose(at(1), AMPLE_SPACE).expect("broker 1 must be fenced");
    submit(&mut active, at(1), 2, Heartbeat { want_fence: true, ..heartbeat(1) });
    assert_eq!(answered(&mut active), NO_CLIENTS, "its fencing is not committed yet");
    active.committed();
    assert_eq!(answered(&mut active), [1]);
    assert_eq!(commit(&mut active, at(1)), [2]);
}

#[test]
fn a_queued_request_that_times_out_has_no_effect() {
    let mut active = with_brokers();
    submit(&mut active, at(0), 1, creation("a", 1));
    active.propose(at(0), AMPLE_SPACE).expect("a request is pending");
    submit(&mut active, at(0), 2, creation("bb", 1));
    active.expire(at(30).instant);
    let timed_out = |client| (client, SubmitError::TimedOut);
    assert_eq!(refused(&mut active), [timed_out(2), timed_out(1)]);
    active.committed();
    commit(&mut active, at(30));
    let topics = active.controller.image().topics();
    assert!(topics.by_name("a").is_some(), "it had already been proposed");
    assert!(topics.by_name("bb").is_none(), "it was still queued");
}

#[test]
fn a_proposal_without_space_in_the_log_is_discarded() {
    let mut active = with_brokers();
    submit(&mut active, at(1), 1, creation("a", 1));
    let proposal = active.propose(at(1), AMPLE_SPACE).expect("a request is pending");
    assert!(proposal.fits(AMPLE_SPACE));
    assert!(
        !proposal.fits(LogSpace { free_bytes: 2 << 20, ..AMPLE_SPACE }),
        "half of it is reserved"
    );
    active.refused(&SubmitError::NoSpace);
    assert_eq!(refused(&mut active), [(1, SubmitError::NoSpace)]);
    submit(&mut active, at(1), 2, creation("a", 1));
    commit(&mut active, at(1));
    assert!(active.controller.image().topic("a").is_some());
}

#[test]
fn when_space_is_short_a_creation_does_not_block_a_deletion() {
    let mut active = with_brokers();
    submit(&mut active, at(1), 1, creation("a", 1));
    commit(&mut active, at(1));
    let short = LogSpace { free_bytes: 1 << 20, ..AMPLE_SPACE };
    submit(&mut active, at(1), 2, DeleteTopics { topics: vec![TopicRef::Name("a".into())] });
    submit(&mut active, at(1), 3, creation("bb", 1));
    let deletion = active.propose(at(1), short).expect("two requests are pending");
    assert!(deletion.fits(short));
    active.committed();
    assert_eq!(answered(&mut active), [2]);
    let creation = active.propose(at(1), short).expect("one request is pending");
    assert!(!creation.fits(short));
}

#[test]
fn unregistering_a_broker_with_many_partitions_writes_entries_of_bounded_size() {
    let options = Options { partitions_per_request_max: usize::MAX, ..Options::default() };
    let mut active = new_active(options);
    submit(&mut active, at(0), 0, registration(1));
    submit(&mut active, at(0), 0, creation("a", 60_000));
    commit(&mut active, at(0));
    submit(&mut active, at(0), 1, UnregisterBroker { id: NodeId(1) });
    let before = active.committed.clone();
    let proposal = active.propose(at(0), AMPLE_SPACE).expect("a request is pending");
    let sizes: Vec<usize> = proposal.entries.iter().map(Vec::len).collect();
    assert!(sizes.len() >= 2 && sizes.iter().all(|size| *size < (1 << 20) + 100), "{sizes:?}");
    let fold = |image: Image, entry: &Vec<u8>| image.apply(&framing::decode(entry).expect("ours"));
    let after = proposal.entries.iter().fold(before, fold);
    assert_eq!(&after, active.controller.image());
}

#[test]
fn all_pending_requests_are_answered_when_leadership_is_lost() {
    let mut active = with_brokers();
    submit(&mut active, at(1), 1, creation("a", 1));
    active.propose(at(1), AMPLE_SPACE).expect("a request is pending");
    submit(&mut active, at(1), 2, creation("bb", 1));
    let lost = SubmitError::NotController(Some(NodeId(2)));
    let replies = active.resign(&lost);
    assert_eq!(replies, [(1, Err(SubmitError::Interrupted)), (2, Err(lost))]);
}

/// Regression: requests that wrote nothing were decided 256 at a time, however large they were.
#[test]
fn a_heartbeat_is_handled_between_two_large_requests() {
    let mut active = with_brokers();
    for client in [1, 2] {
        let request = CreateTopics { validate_only: true, ..creation("a", 10_000) };
        submit(&mut active, at(1), client, request);
    }
    assert_eq!(commit(&mut active, at(1)), [1]);
    submit(&mut active, at(1), 3, heartbeat(1));
    assert_eq!(commit(&mut active, at(1)), [3, 2]);
}
