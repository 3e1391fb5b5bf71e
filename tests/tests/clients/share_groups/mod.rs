//! Share groups with the Java client, librdkafka and franz-go. Each scenario runs with all three at
//! once, on one cluster.
//!
//! The tests check order, and that nothing is early. They only print how fast the clients were.

mod harness;
mod jobs;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use client::consumer;
use protocol::ids::TimestampMs;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use sapwood_tests::peers::{Broker, Peer, apache};
use sapwood_tests::process::wait;

use harness::{CLIENTS, DEAD_LETTERS, Delivery, Harness, record};

const HOUR_MS: i64 = 3_600_000;

fn accepted(all: &[Delivery]) -> BTreeSet<usize> {
    all.iter().filter(|got| got.is_accepted).map(|got| got.offset).collect()
}

fn header<'a>(dead_letter: &'a consumer::Record, name: &str) -> &'a str {
    let header = dead_letter.headers.iter().find(|header| header.key == name);
    let value = header.and_then(|header| header.value.as_deref());
    str::from_utf8(value.unwrap_or_else(|| panic!("{name} is missing: {dead_letter:?}")))
        .expect("text")
}

#[test]
fn the_java_client_acknowledges_renews_and_administers() {
    let broker = Broker::start_with(|properties| {
        properties
            .set("share.coordinator.state.topic.replication.factor", "1")
            .set("share.coordinator.state.topic.min.isr", "1")
            .set("group.share.min.record.lock.duration.ms", "1000");
    });
    let scenarios = "implicit explicit renew expired-lock record-limit read-committed admin";
    let scenarios: Vec<_> = scenarios.split(' ').map(String::from).collect();
    let peer = Peer::with_streams(apache::VERSION, "ShareGroups").expect("the peer");
    let broker = broker.expect("a broker");
    peer.run_on(&broker.bootstrap(), Path::new(""), "", &scenarios).expect("the Java client");
}

#[test]
fn by_default_a_batch_is_sent_as_it_is_stored() {
    sends_whole_batches(apache::VERSION);
}

#[test]
#[ignore = "soak tier"]
fn earlier_java_clients_accept_and_release_records() {
    ["4.1.2", "4.2.2", "4.3.1"].into_iter().for_each(sends_whole_batches);
}

/// The second delivery has one record of the batch. The broker would have to decode the batch to
/// send less than all of it.
fn sends_whole_batches(java: &'static str) {
    let mut harness = Harness::new(1, "");
    harness.java = java;
    harness.write(&[vec![record("la")], vec![record("a"); 99]].concat());
    harness.work(1, 0, 100);
    for queue in CLIENTS {
        let all = harness.until(queue, |all| accepted(all).len() == 100);
        let deliveries: Vec<_> = all.iter().map(|got| (got.offset, got.count)).collect();
        let expected: Vec<_> = (0..100).map(|offset| (offset, 1)).chain([(0, 2)]).collect();
        assert_eq!(deliveries, expected, "{queue}");
        let bytes =
            |direction| format!("sapwood_topic_bytes_{direction}_total{{topic=\"{queue}\"}}");
        let twice = 2.0 * harness.counted(&bytes("in"), 1.0);
        assert!(harness.counted(&bytes("out"), twice) <= twice, "{queue}");
    }
    harness.assert_no("error");
}

#[test]
fn members_that_log_in_need_only_to_read_their_topic_even_with_dead_letters() {
    let mut harness = Harness::secured(3, DEAD_LETTERS);
    harness.write(&[record("x"), record("la"), record("a")]);
    harness.work(1, 0, 10);
    for queue in CLIENTS {
        harness.until(queue, |all| accepted(all) == [1, 2].into());
        let dead_letters = harness.dead_letters(queue, |all| !all.is_empty());
        assert_eq!(dead_letters[0].value.as_deref(), Some(&b"x"[..]), "{queue}");
    }
    harness.assert_no("error");
}

#[test]
fn dead_letters_wait_for_their_topic_and_survive_the_leader() {
    keeps_dead_letters(Duration::ZERO);
}

#[test]
#[ignore = "soak tier"]
fn dead_letters_wait_five_minutes_for_their_topic() {
    keeps_dead_letters(Duration::from_secs(300));
}

fn keeps_dead_letters(outage: Duration) {
    let mut harness = Harness::new(5, DEAD_LETTERS);
    let numbered = |n: usize| record("x").key(n.to_string()).header("own", n.to_string());
    harness.write(&(0..1000).map(numbered).collect::<Vec<_>>());
    harness.cluster.brokers[4].kill();
    harness.work(2, 0, 100);
    for queue in CLIENTS {
        harness.until(queue, |all| all.len() >= 1000);
    }
    wait::pause(outage / 2);
    harness.cluster.brokers[0].kill();
    wait::pause(outage / 2);
    harness.cluster.brokers[4].restart().expect("the broker restarts");
    for queue in CLIENTS {
        let has_all = |all: &[consumer::Record]| {
            all.iter().map(|dead_letter| header(dead_letter, "own")).collect::<BTreeSet<_>>().len()
                == 1000
        };
        for dead_letter in harness.dead_letters(queue, has_all) {
            let about = |name| header(&dead_letter, &format!("__dlq.errors.{name}"));
            let found = ["topic", "partition", "offset", "group", "message"].map(about);
            let own = header(&dead_letter, "own");
            assert_eq!(found, [queue, "0", own, queue, "Offset rejected by client."]);
            assert_eq!(dead_letter.key.as_deref(), Some(own.as_bytes()));
            assert_eq!(dead_letter.value.as_deref(), Some(&b"x"[..]));
        }
    }
    harness.assert_no("error poll");
}

#[test]
fn a_released_record_waits_longer_each_time_and_ends_as_a_dead_letter() {
    let backoff = "share.redelivery.backoff.ms=1000 share.redelivery.backoff.max.ms=4000";
    let mut harness = Harness::new(1, &format!("{backoff} {DEAD_LETTERS}"));
    harness.write(&[vec![record("l")], vec![record("a"); 100]].concat());
    harness.work(1, 0, 10);
    for queue in CLIENTS {
        let dead_letters = harness.dead_letters(queue, |all| !all.is_empty());
        let about = |name| header(&dead_letters[0], &format!("__dlq.errors.{name}"));
        assert_eq!(["offset", "delivery.count"].map(about), ["0", "5"], "{queue}");
        let all = harness.until(queue, |_| true);
        let attempts: Vec<_> = all.iter().filter(|got| got.offset == 0).collect();
        assert!(attempts.iter().map(|got| got.count).eq(1..=5), "{queue}: {attempts:?}");
        for (pair, min_ms) in attempts.windows(2).zip([1000, 2000, 4000, 4000]) {
            assert!(pair[1].at_ms - pair[0].at_ms >= min_ms, "{queue}: {attempts:?}");
        }
        assert!(
            attempts[4].at_ms - attempts[3].at_ms < 8000,
            "{queue} has no maximum: {attempts:?}"
        );
        assert_eq!(accepted(&all[..all.len() - 1]).len(), 100, "{queue}: the others must flow");
    }
    harness.assert_no("error");
}

#[test]
fn no_delayed_record_is_early_or_lost_when_the_leader_is_killed() {
    let mut harness = Harness::new(3, "share.delivery.time.header=due");
    let at = |ms: i64| record("a").header("due", ms.to_string());
    harness.write(&[at(wait::wall_ms() + HOUR_MS), record("a")]);
    harness.work(2, 0, 500);
    for queue in CLIENTS {
        harness.until(queue, |all| !all.is_empty());
    }
    // Every sixth record has no delay.
    let begin = wait::wall_ms() + 1000;
    let mut random = StdRng::seed_from_u64(7);
    let due = |n| (n % 6 > 0).then(|| begin + random.random_range(0..8000));
    let times: Vec<_> = (0..6000).map(due).collect();
    harness.write(&times.iter().map(|due| due.map_or(record("a"), at)).collect::<Vec<_>>());
    wait::pause(Duration::from_secs(5));
    let killed = wait::wall_ms();
    harness.cluster.brokers[0].kill();
    for queue in CLIENTS {
        let all = harness.until(queue, |all| accepted(all).len() > times.len());
        assert!(!accepted(&all).contains(&0), "{queue}: the first record is due in an hour");
        let mut delays = Vec::new();
        for got in all.iter().filter(|got| got.offset >= 2) {
            let Some(due) = times[got.offset - 2] else { continue };
            assert!(got.at_ms >= due, "{queue}: {got:?} is due at {due}");
            if got.at_ms < killed {
                delays.push(got.at_ms - due);
            }
        }
        delays.sort_unstable();
        println!("{queue}: 99 % were late by at most {:?} ms", delays.get(delays.len() * 99 / 100));
    }
    harness.assert_no("error poll");
}

#[test]
fn an_expired_backlog_is_counted_and_not_delivered() {
    let mut harness = Harness::new(1, &format!("share.record.ttl.ms={HOUR_MS} {DEAD_LETTERS}"));
    let old = record("a").timestamp(TimestampMs(wait::wall_ms() - 2 * HOUR_MS));
    harness.write(&[vec![old; 3000], vec![record("a")]].concat());
    harness.work(1, 0, 500);
    for queue in CLIENTS {
        assert_eq!(harness.dead_letters(queue, |all| all.len() >= 3000).len(), 3000, "{queue}");
        assert_eq!(
            accepted(&harness.until(queue, |all| !all.is_empty())),
            [3000].into(),
            "{queue}"
        );
        let labels = format!("group=\"{queue}\",topic=\"{queue}\",reason=\"expired\"");
        let expired = format!("sapwood_share_abandoned_records_total{{{labels}}}");
        assert!(harness.counted(&expired, 3000.0) <= 3000.0, "{queue}");
    }
    harness.assert_no("error");
}

#[test]
#[ignore = "soak tier: needs an optimized broker for 150 members"]
fn fifty_members_accept_each_key_in_order_while_they_release_records_and_are_killed() {
    const KEYS: usize = 1000;
    const WORK_MS: u32 = 100;
    let mut harness = Harness::new(1, "share.key.order=true");
    // Records with the same key are close, so that members would get them at the same time.
    let mut random = StdRng::seed_from_u64(7);
    let key = |offset: usize| offset / 30 * 10 + offset % 10;
    let mut plan = || if random.random_ratio(1, 10) { "la" } else { "a" };
    let records: Vec<_> = (0..3 * KEYS).map(|n| record(plan()).key(key(n).to_string())).collect();
    harness.write(&records);
    harness.work(10, WORK_MS, 1);
    harness.work(40, WORK_MS, 1);
    for (index, queue) in CLIENTS.into_iter().enumerate() {
        harness.until(queue, |all| all.len() >= KEYS / 2);
        harness.workers[index].kill();
    }
    harness.work(10, WORK_MS, 1);
    for queue in CLIENTS {
        let all = harness.until(queue, |all| accepted(all).len() == records.len());
        let mut latest = BTreeMap::new();
        for got in &all {
            match latest.insert(key(got.offset), got) {
                None => assert!(got.offset % 30 < 10, "{queue}: {got:?} is not the first"),
                Some(last) if last.offset == got.offset => {}
                Some(last) => {
                    let is_done = last.is_accepted && last.at_ms + i64::from(WORK_MS) <= got.at_ms;
                    assert!(is_done && got.offset == last.offset + 10, "{queue}: {last:?} {got:?}");
                }
            }
        }
        println!(
            "{queue}: {} deliveries in {} ms",
            all.len(),
            all[all.len() - 1].at_ms - all[0].at_ms
        );
    }
}

#[test]
fn a_stuck_key_blocks_only_itself_and_a_busy_key_does_not_resend_its_batch() {
    let mut harness = Harness::new(1, "share.key.order=true share.record.lock.duration.ms=600000");
    harness.write(&[record("h").key("stuck"), record("a").key("stuck")]);
    harness.work(2, 0, 10);
    for queue in CLIENTS {
        harness.until(queue, |all| !all.is_empty());
    }
    harness.write(&vec![record(&format!("a {:30}", "")).key("busy"); 1000]);
    for queue in CLIENTS {
        // One key advances by one record for each round trip, which is slow on a busy machine. So
        // the time limit applies to each hundred records.
        for count in (100..1000).step_by(100) {
            harness.until(queue, |all| accepted(all).len() >= count);
        }
        let all = harness.until(queue, |all| accepted(all).len() >= 1000);
        assert!(all.iter().map(|got| got.offset).eq([0].into_iter().chain(2..1002)), "{queue}");
        let bytes =
            |direction| format!("sapwood_topic_bytes_{direction}_total{{topic=\"{queue}\"}}");
        let stored = harness.counted(&bytes("in"), 1.0);
        assert!(harness.counted(&bytes("out"), stored) <= 5.0 * stored, "{queue}");
    }
    harness.assert_no("error");
}
