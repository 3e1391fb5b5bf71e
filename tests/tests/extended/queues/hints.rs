//! Backlog hints: a member does not wait at one leader while another has records for it.

use sapwood_tests::process::Cluster;

use super::*;

/// A wait that no hint may end.
const QUIET: Duration = Duration::from_millis(1_500);

/// Two brokers, of which each leads one partition. All records go to the first.
struct Leaders {
    cluster: Cluster,
    /// A member's session with the first broker.
    busy: Worker,
    /// Its session with the second.
    idle: Worker,
}

impl Leaders {
    async fn start(settings: &str) -> Self {
        let cluster = Cluster::start_with(2, |_, properties| {
            properties
                .set("group.share.min.record.lock.duration.ms", "1000")
                .set("share.coordinator.state.topic.num.partitions", "1")
                .set("offsets.topic.num.partitions", "1");
        })
        .expect("a cluster");
        let run = |words: &str| run_sapwood(&cluster.bootstrap(), words).expect(words);
        run(&format!("topic create {TOPIC} --replica-assignment 1,2"));
        run(format!("group config set {GROUP} share.auto.offset.reset=earliest {settings}").trim());
        let client = TestClient::to(cluster.brokers[0].address());
        let view = client.cluster().require(&[name(TOPIC)]).await.expect("metadata");
        let [mut busy, mut idle] = [0, 1].map(|index| Worker {
            client: RawClient::connect(cluster.brokers[index].address()),
            member: "ada",
            topic: view.topics[&name(TOPIC)].id.0,
            epoch: 0,
        });
        let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![text(GROUP)]);
        let has_joined = || {
            busy.client.call(6, &find);
            let mut assigned = [&mut busy, &mut idle].map(|it| it.heartbeat(0).assignment);
            assigned.iter_mut().find_map(|it| it.take()?.topic_partitions.pop())
        };
        wait::until("an assignment", LIMIT, has_joined).expect("the member joins");
        let mut this = Self { cluster, busy, idle };
        this.write();
        this.busy.take(1);
        this.busy.acknowledge(0..1, AcknowledgeType::Accept);
        this.await_quiet();
        this
    }

    fn write(&self) {
        let mut producer = RawClient::connect(self.cluster.brokers[0].address());
        let response = producer.call(9, &sapwood_tests::raw_client::one_record(TOPIC, 30_000));
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    }

    /// Returns whether a fetch at the second broker ends before its time.
    fn is_cut_short(&mut self, max_wait: Duration) -> bool {
        let mut request = self.idle.request(1, max_wait.as_millis() as i32);
        request.topics[0].partitions[0].partition_index = 1;
        let began = wait::now();
        assert_eq!(acquired(&self.idle.client.call(2, &request)), []);
        began.elapsed() < max_wait
    }

    #[track_caller]
    fn assert_hinted(&mut self) {
        assert!(self.is_cut_short(LIMIT));
    }

    /// Waits until the hints have stopped, and the last one has run out.
    #[track_caller]
    fn await_quiet(&mut self) {
        // It is shorter than the default lock, after which any hints stop.
        let limit = Duration::from_secs(20);
        wait::until("a whole wait", limit, || (!self.is_cut_short(QUIET)).then_some(()))
            .expect("the hints stop");
    }
}

#[tokio::test]
async fn a_fetch_does_not_wait_while_another_leader_has_a_backlog() {
    let mut leaders = Leaders::start("").await;
    for _ in 0..2 {
        leaders.write();
    }
    leaders.assert_hinted();
    assert_eq!(leaders.busy.acquire_offsets(1), [1]);
    // The job takes longer than one hint is valid.
    let began = wait::now();
    while began.elapsed() < QUIET {
        leaders.assert_hinted();
    }
    assert_eq!(leaders.busy.acquire_offsets(1), [2]);
    leaders.await_quiet();
    leaders.busy.acknowledge(1..2, AcknowledgeType::Release);
    leaders.assert_hinted();
}

#[tokio::test]
async fn a_backlog_behind_the_limit_on_locks_is_hinted_only_when_there_is_capacity() {
    let mut leaders = Leaders::start("share.partition.max.record.locks=100").await;
    for _ in 0..101 {
        leaders.write();
    }
    let mut held = 0;
    while held < 100 {
        held += leaders.busy.take(100).len();
    }
    leaders.await_quiet();
    leaders.busy.acknowledge(1..2, AcknowledgeType::Accept);
    leaders.assert_hinted();
}

#[tokio::test]
async fn a_record_is_hinted_only_after_its_backoff() {
    let mut leaders = Leaders::start("share.redelivery.backoff.ms=8000").await;
    leaders.write();
    leaders.busy.take(1);
    leaders.await_quiet();
    leaders.busy.acknowledge(1..2, AcknowledgeType::Release);
    assert!(!leaders.is_cut_short(QUIET));
    leaders.assert_hinted();
    assert_eq!(leaders.busy.take(1), [(1, 2)]);
}

#[tokio::test]
async fn hints_stop_if_no_member_comes_for_the_records_and_resume_with_a_delivery() {
    let mut leaders = Leaders::start("share.record.lock.duration.ms=3000").await;
    for _ in 0..2 {
        leaders.write();
    }
    leaders.assert_hinted();
    leaders.await_quiet();
    leaders.write();
    assert!(!leaders.is_cut_short(QUIET));
    leaders.busy.take(1);
    leaders.assert_hinted();
}
