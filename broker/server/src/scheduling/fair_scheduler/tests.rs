//! Tests of the order of time slices. `tests/loom` checks the interleavings of threads.

use std::future::poll_fn;
use std::net::Ipv4Addr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, ready};

use super::connection::SchedulerHandle;
use super::status::Status;
use super::*;

/// Counts its wake-ups.
#[derive(Default)]
struct Task(AtomicUsize);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn handle(scheduler: &Arc<FairScheduler>, user: &str) -> SchedulerHandle {
    let user = Arc::new(OnceLock::from(Arc::from(user)));
    SchedulerHandle::new(scheduler, Origin { user, ..Origin::new(Ipv4Addr::LOCALHOST.into()) })
}

struct Fixture(Vec<(SchedulerHandle, Arc<Task>)>);

impl Fixture {
    /// Returns connections that all have something to do, in this order.
    fn new(slots: usize, users: &[&str]) -> Self {
        Self::with_share(slots, slots, users)
    }

    fn with_share(slots: usize, share: usize, users: &[&str]) -> Self {
        let scheduler = FairScheduler::new(slots, share);
        let mut fixture =
            Self(users.iter().map(|user| (handle(&scheduler, user), Arc::default())).collect());
        // Each is polled once before it has something to do, like a real task.
        for number in 0..users.len() {
            assert!(!fixture.time_slice(number, false));
        }
        for (handle, _) in fixture.0.iter() {
            handle.begin();
        }
        fixture
    }

    /// Polls a connection, which may have more to do afterwards. Returns whether it had a time
    /// slice.
    fn time_slice(&mut self, number: usize, has_more: bool) -> bool {
        let (handle, task) = &self.0[number];
        let waker = Arc::clone(task).into();
        let time_slice = |cx: &mut Context<'_>| {
            if has_more {
                cx.waker().wake_by_ref();
            }
            Poll::Ready(())
        };
        handle.poll_time_slice(&mut Context::from_waker(&waker), time_slice).is_ready()
    }

    /// Returns the connections that were woken since the last call.
    fn woken(&self) -> Vec<usize> {
        let woken = |number: &usize| self.0[*number].1.0.swap(0, Ordering::Relaxed) > 0;
        (0..self.0.len()).filter(woken).collect()
    }
}

#[test]
fn no_connection_waits_while_slots_are_free() {
    let mut fixture = Fixture::new(2, &["ada", "ada", "ada"]);
    assert_eq!(fixture.woken(), [0, 1]);
    assert!(fixture.time_slice(0, false));
    assert_eq!(fixture.woken(), [2]);
    assert!(fixture.time_slice(1, false) && fixture.time_slice(2, false));
    assert!(fixture.woken().is_empty());
    fixture.0[0].0.begin();
    assert_eq!(fixture.woken(), [0], "slots are free again");
}

#[test]
fn tenants_get_equal_time_slices_regardless_of_their_number_of_connections() {
    let users = ["ada", "ada", "ada", "bob", "eve"];
    let mut fixture = Fixture::new(1, &users);
    let served = (0..7).map(|_| {
        let woken = fixture.woken();
        assert!(woken.len() == 1 && fixture.time_slice(woken[0], true));
        users[woken[0]]
    });
    let served: Vec<_> = served.collect();
    // The first connection did not wait in a queue, so its time slice does not count for its
    // tenant.
    assert_eq!(served, ["ada", "ada", "bob", "eve", "ada", "bob", "eve"]);
}

#[test]
fn a_tenant_has_all_slots_while_it_is_alone_and_only_its_share_beside_others() {
    let mut fixture = Fixture::with_share(3, 1, &["eve", "eve", "eve", "eve", "ada"]);
    assert_eq!(fixture.woken(), [0, 1, 2]);
    assert!(fixture.time_slice(0, true));
    assert_eq!(fixture.woken(), [4]);
    assert!(fixture.time_slice(4, false) && fixture.time_slice(1, true));
    assert!(fixture.woken().is_empty(), "Eve still has a time slice in progress");
    fixture.0[4].0.begin();
    assert_eq!(fixture.woken(), [4], "Ada finds a free slot");
    assert!(fixture.time_slice(4, false) && fixture.time_slice(2, true));
    assert_eq!(fixture.woken(), [3]);
}

#[test]
fn a_stuck_time_slice_does_not_stop_its_tenant_and_the_shares_end_without_competition() {
    let mut fixture = Fixture::with_share(4, 1, &["eve", "ada", "eve", "eve", "eve"]);
    let scheduler = Arc::clone(&fixture.0[0].0.connection.scheduler);
    assert_eq!(fixture.woken(), [0, 1]);
    assert!(fixture.time_slice(1, false));
    assert!(scheduler.periodic_check() && fixture.woken().is_empty());
    assert!(scheduler.periodic_check());
    assert_eq!(fixture.woken(), [2]);
    scheduler.state.lock().checks_left = 1;
    assert!(!scheduler.periodic_check());
    assert_eq!(fixture.woken(), [3, 4]);
}

#[test]
fn time_slices_take_no_lock_below_the_share_or_after_a_burst() {
    let mut fixture = Fixture::with_share(3, 2, &["ada"; 4]);
    assert!((0..4).all(|number| fixture.time_slice(number, false)));
    let before = platform::shared_locks_taken();
    for (handle, _) in fixture.0[..2].iter() {
        handle.begin();
    }
    assert!(
        fixture.time_slice(0, true) && fixture.time_slice(1, false) && fixture.time_slice(0, false)
    );
    assert_eq!(platform::shared_locks_taken(), before);
}

#[test]
fn closed_connections_free_their_slots() {
    let mut fixture = Fixture::new(1, &["ada", "bob", "eve"]);
    let scheduler = Arc::clone(&fixture.0[0].0.connection.scheduler);
    drop(fixture.0.remove(1));
    drop(fixture.0.remove(0));
    assert_eq!(fixture.woken(), [0], "Eve is next: Ada and Bob have left");
    drop(fixture);
    assert!(scheduler.slots.has_free() && scheduler.state.lock().waiting.is_empty());
}

#[test]
fn unauthenticated_clients_are_separated_by_address() {
    let from = |last| Origin::new(Ipv4Addr::new(10, 0, 0, last).into());
    let tenant = |last| from(last).tenant();
    assert!(tenant(1) != tenant(2) && tenant(1) == tenant(1));
    let known = from(1);
    known.tls_principal.set("User:CN=ada".into()).expect("empty");
    assert_eq!(known.tenant(), Tenant::Principal("User:CN=ada".into()));
}

#[test]
fn an_event_during_the_check_of_a_time_slice_does_not_end_it() {
    let status = Status::idle();
    assert!(status.notify() && status.begin_time_slice());
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                status.notify();
            }
        });
        let is_always_served = (0..1_000_000).all(|_| status.begin_poll());
        is_over.store(true, Ordering::Relaxed);
        assert!(is_always_served);
    });
}

/// No event may be lost between threads.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn every_event_is_handled() {
    let scheduler = FairScheduler::new(3, 1);
    let tasks = (0..8).map(|number| {
        let handle = handle(&scheduler, ["ada", "bob"][number % 2]);
        let (events, mut received) = tokio::sync::mpsc::unbounded_channel();
        let sender = tokio::spawn(async move {
            for event in 0..2_000 {
                events.send(event).expect("it is received");
                if event % 3 == 0 {
                    tokio::task::yield_now().await;
                }
            }
        });
        tokio::spawn(async move {
            handle.begin();
            let mut seen = 0;
            let mut time_slice = |cx: &mut Context<'_>| {
                while let Some(event) = ready!(received.poll_recv(cx)) {
                    assert_eq!(event, seen);
                    seen += 1;
                }
                Poll::Ready(())
            };
            poll_fn(|cx| handle.poll_time_slice(cx, &mut time_slice)).await;
            sender.await.expect("it ends");
            seen
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        assert_eq!(task.await.expect("it ends"), 2_000);
    }
}
