//! The dropouts that a coordinator finds among the departures from a classic group.

use protocol::extension::DepartureCause::{self, Left, PollTimeout, SessionTimeout};

use super::*;

const POLL_INTERVAL: Duration = Duration::from_secs(10);
const JAVA_REASON: Option<&str> = Some("consumer poll timeout has expired.");

/// The consumers of one group, each of which is known by the port of its connection.
struct Consumers {
    host: Host,
    is_static: bool,
}

impl Consumers {
    fn new() -> Self {
        Self { host: Host::new(), is_static: false }
    }

    fn wait(&mut self, seconds: u64) {
        self.host.wait(Duration::from_secs(seconds));
    }

    /// Sends a first join, and returns the id that the member gets.
    fn join(&mut self, client_port: u16) -> MemberId {
        let unique = self.host.tickets.to_string();
        let id = MemberId::from(format!("indexer-{unique}"));
        self.host.call(JoinGroup {
            instance_id: self.is_static.then(|| "indexer".into()),
            client_port,
            unique: unique.into(),
            rebalance_timeout: POLL_INTERVAL,
            requires_known_member_id: false,
            ..join("indexer", "")
        });
        id
    }

    /// Lets the only member join, and get its assignment.
    fn start(&mut self, port: u16) -> MemberId {
        let id = self.join(port);
        let replies = self.host.wait(Duration::from_secs(3));
        if let Some(reply) = joined(&replies).first() {
            self.host.call(sync(reply, &Bytes::new()));
        }
        id
    }

    fn leave(&mut self, member_id: MemberId, reason: Option<&str>) {
        let member = LeavingMember { member_id, instance_id: None, reason: reason.map(Into::into) };
        self.host.call(LeaveGroup { group: "g".into(), members: vec![member] });
    }

    fn heartbeat(&mut self, member_id: MemberId) {
        let generation = Generation(1);
        self.host.call(Heartbeat { group: "g".into(), generation, member_id, instance_id: None });
    }

    fn dropouts(&self) -> Option<(i32, DepartureCause)> {
        let found = self.host.coordinator.dropouts(self.host.now.instant).pop()?;
        Some((found.count, DepartureCause::named(&found.cause).expect("a cause")))
    }
}

#[test]
fn only_a_client_that_keeps_running_drops_out() {
    // The seconds of each membership, the reason, and the step from one port to the next.
    for (claim, seconds, reason, port_step, expected) in [
        ("Java says why", 10, JAVA_REASON, 1, Some((3, PollTimeout))),
        ("librdkafka returns on its connection", 10, None, 0, Some((3, PollTimeout))),
        ("too soon for a poll timeout", 1, None, 0, Some((3, Left))),
        ("another reason", 10, Some("unsubscribed"), 0, Some((3, Left))),
        ("restarts", 10, None, 1, None),
        ("restarts with a reason", 10, Some("the consumer is being closed"), 1, None),
    ] {
        let mut consumers = Consumers::new();
        let mut id = consumers.start(1);
        for round in 1..=3 {
            consumers.wait(seconds);
            consumers.leave(id.clone(), reason);
            consumers.heartbeat(id);
            consumers.wait(20);
            id = consumers.start(1 + round * port_step);
        }
        assert_eq!(consumers.dropouts(), expected, "{claim}");
        consumers.wait(101);
        assert_eq!(consumers.dropouts(), None, "{claim}: the loop has ended");
    }
}

#[test]
fn a_first_dropout_lasts_for_a_poll_interval_and_a_minute_after_the_return() {
    let mut consumers = Consumers::new();
    let id = consumers.start(1);
    consumers.wait(10);
    consumers.leave(id, None);
    consumers.wait(5);
    consumers.start(1);
    consumers.wait(62);
    assert_eq!(consumers.dropouts(), Some((1, Left)));
    consumers.wait(10);
    assert_eq!(consumers.dropouts(), None);
}

#[test]
fn an_expired_session_is_a_dropout_only_if_the_member_was_not_killed() {
    for (was_paused, expected) in [(true, Some((3, SessionTimeout))), (false, None)] {
        let mut consumers = Consumers::new();
        for port in 1..=3 {
            let id = consumers.start(port);
            consumers.wait(50);
            if was_paused {
                consumers.heartbeat(id);
            }
        }
        assert_eq!(consumers.dropouts(), expected);
    }
}

#[test]
fn a_static_member_drops_out_if_it_replaces_itself_without_a_restart() {
    for (port_step, expected) in [(0, Some((3, PollTimeout))), (1, None)] {
        let mut consumers = Consumers { is_static: true, ..Consumers::new() };
        for round in 0..4 {
            consumers.start(1 + round * port_step);
            consumers.wait(20);
        }
        assert_eq!(consumers.dropouts(), expected);
    }
}

#[test]
fn members_that_drop_out_together_count_once() {
    let mut consumers = Consumers::new();
    let ids = Vec::from_iter((0..20).map(|port| consumers.join(port)));
    for id in ids {
        consumers.leave(id, JAVA_REASON);
    }
    consumers.wait(1);
    for port in 0..20 {
        consumers.join(port);
    }
    assert_eq!(consumers.dropouts(), Some((1, PollTimeout)));
}

#[test]
fn the_departures_are_bounded_charged_and_forgotten() {
    let mut consumers = Consumers::new();
    let group = GroupId::new("g");
    let reason = "x".repeat(30_000);
    let mut footprints = Vec::new();
    for port in 0..200 {
        let id = consumers.start(port);
        consumers.leave(id, Some(&reason));
        footprints.push(consumers.host.coordinator.footprint(&group));
    }
    assert!(footprints[0] < footprints[100] && footprints[100] < 20_000, "{footprints:?}");
    assert_eq!(footprints[100], footprints[199]);
    consumers.wait(1_000);
    assert_eq!(consumers.host.coordinator.footprint(&group), 0);
}
