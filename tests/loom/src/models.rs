//! The models. A lost wake-up fails as a deadlock, or as a connection that was not woken.

use std::future::poll_fn;
use std::net::Ipv4Addr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

use loom::cell::UnsafeCell;
use loom::future::block_on;
use loom::thread;

use crate::connection::SchedulerHandle;
use crate::origin::Origin;
use crate::primitives::{SharedMutex, Slot};
use crate::scheduler::FairScheduler;
use crate::slots::TenantHash;

/// The number of times that an execution may preempt a thread. `LOOM_MAX_PREEMPTIONS` overrides it.
const PREEMPTIONS_MAX: usize = 3;

fn model(run: impl Fn() + Send + Sync + 'static) {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound.get_or_insert(PREEMPTIONS_MAX);
    builder.check(run);
}

fn origin(user: &str) -> Origin {
    let user = Arc::new(OnceLock::from(Arc::from(user)));
    Origin { user, ..Origin::new(Ipv4Addr::LOCALHOST.into()) }
}

/// Asserts that no connection is queued, and that no slot has leaked.
fn assert_idle(scheduler: &FairScheduler, slots: usize) {
    assert!(scheduler.state.lock().waiting.is_empty(), "a connection is still queued");
    let tenant = TenantHash::of(&origin("any").tenant());
    for _ in 0..slots {
        assert!(scheduler.slots.acquire(tenant, slots, 0).is_some(), "a slot has leaked");
    }
}

/// A connection whose task the model polls by hand.
struct Client {
    handle: SchedulerHandle,
    task: Arc<Task>,
}

/// Records a wake-up. loom does not see the flag, so read it only after joining all threads.
#[derive(Default)]
struct Task(std::sync::atomic::AtomicBool);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}

impl Client {
    /// Returns an idle connection whose task has registered its waker.
    fn idle(scheduler: &Arc<FairScheduler>, user: &str) -> Self {
        let handle = SchedulerHandle::new(scheduler, origin(user));
        let client = Self { handle, task: Arc::default() };
        assert!(!client.poll(|_| {}));
        client
    }

    /// Returns a connection that has a slot, or waits for one.
    fn with_work(scheduler: &Arc<FairScheduler>, user: &str) -> Self {
        let client = Self::idle(scheduler, user);
        client.handle.begin();
        client
    }

    /// Polls the task. Returns whether it had a time slice, in which it has run `work`.
    fn poll(&self, work: impl FnOnce(&Waker)) -> bool {
        self.task.0.store(false, Relaxed);
        let waker = Waker::from(Arc::clone(&self.task));
        let poll = |cx: &mut Context<'_>| {
            work(cx.waker());
            Poll::Ready(())
        };
        self.handle.poll_time_slice(&mut Context::from_waker(&waker), poll).is_ready()
    }

    fn is_woken(&self) -> bool {
        self.task.0.load(Relaxed)
    }

    /// Returns the waker with which its events arrive.
    fn event_waker(&self) -> Waker {
        Arc::clone(&self.handle.connection).into()
    }

    fn assert_served(&self) {
        assert!(self.is_woken(), "a wake-up was lost");
        assert!(self.poll(|_| {}), "a woken connection has no time slice");
    }
}

#[test]
fn two_connections_never_hold_one_slot_at_once_and_both_are_served() {
    model(|| {
        let scheduler = FairScheduler::new(1, 1);
        // loom fails if two accesses to the cell are not ordered.
        let exclusive = Arc::new(UnsafeCell::new(()));
        let threads = ["ada", "bob"].map(|user| {
            let scheduler = Arc::clone(&scheduler);
            let exclusive = Arc::clone(&exclusive);
            let work = async move { exclusive.with_mut(|_| {}) };
            thread::spawn(move || block_on(scheduler.serve(origin(user), work)))
        });
        for thread in threads {
            thread.join().expect("it ends");
        }
        assert_idle(&scheduler, 1);
    });
}

#[test]
fn an_event_at_any_moment_leads_to_another_poll() {
    #[derive(Default)]
    struct Socket {
        is_readable: bool,
        reader: Option<Waker>,
    }
    model(|| {
        let scheduler = FairScheduler::new(1, 1);
        let socket = Arc::new(SharedMutex::<Socket>::default());
        let remote = Arc::clone(&socket);
        let event = thread::spawn(move || {
            let mut socket = remote.lock();
            socket.is_readable = true;
            let reader = socket.reader.take();
            drop(socket);
            if let Some(reader) = reader {
                reader.wake();
            }
        });
        let read = poll_fn(|cx| {
            let mut socket = socket.lock();
            if socket.is_readable {
                return Poll::Ready(());
            }
            socket.reader = Some(cx.waker().clone());
            Poll::Pending
        });
        block_on(scheduler.serve(origin("ada"), read));
        event.join().expect("it ends");
        assert_idle(&scheduler, 1);
    });
}

#[test]
fn concurrent_events_neither_lose_a_time_slice_nor_grant_two() {
    model(|| {
        let scheduler = FairScheduler::new(2, 2);
        let ada = Client::with_work(&scheduler, "ada");
        let events =
            [ada.event_waker(), ada.event_waker()].map(|waker| thread::spawn(move || waker.wake()));
        ada.assert_served();
        for event in events {
            event.join().expect("it ends");
        }
        if ada.is_woken() {
            ada.assert_served();
        }
        assert_idle(&scheduler, 2);
    });
}

#[test]
fn a_connection_that_queues_while_the_slot_is_freed_is_served() {
    model(|| {
        let scheduler = FairScheduler::new(1, 1);
        let ada = Client::with_work(&scheduler, "ada");
        let bob = Client::idle(&scheduler, "bob");
        let waker = bob.event_waker();
        let event = thread::spawn(move || waker.wake());
        ada.assert_served();
        event.join().expect("it ends");
        bob.assert_served();
        assert_idle(&scheduler, 1);
    });
}

#[test]
fn a_connection_that_ends_while_it_waits_does_not_hold_up_the_next() {
    model(|| {
        let scheduler = FairScheduler::new(1, 1);
        let [ada, bob, eve] = ["ada", "bob", "eve"].map(|user| Client::with_work(&scheduler, user));
        let cancel = thread::spawn(move || drop(bob));
        ada.assert_served();
        cancel.join().expect("it ends");
        eve.assert_served();
        assert_idle(&scheduler, 1);
    });
}

#[test]
fn a_connection_that_ends_on_the_fast_path_leaks_no_slot() {
    model(|| {
        let scheduler = FairScheduler::new(1, 1);
        let [ada, bob] = ["ada", "bob"].map(|user| Client::idle(&scheduler, user));
        let events =
            [ada.event_waker(), bob.event_waker()].map(|waker| thread::spawn(move || waker.wake()));
        drop(ada);
        for event in events {
            event.join().expect("it ends");
        }
        bob.assert_served();
        assert_idle(&scheduler, 1);
    });
}

#[test]
fn a_poll_that_blocks_releases_its_slot_once() {
    model(|| {
        let scheduler = FairScheduler::new(1, 1);
        let ada = Client::with_work(&scheduler, "ada");
        let bob = Client::idle(&scheduler, "bob");
        let waker = bob.event_waker();
        let event = thread::spawn(move || waker.wake());
        assert!(ada.poll(|_| ada.handle.connection.release()));
        event.join().expect("it ends");
        assert!(!scheduler.slots.has_free(), "the end of Ada's poll has freed Bob's slot");
        bob.assert_served();
        assert_idle(&scheduler, 1);
    });
}

#[test]
fn a_periodic_check_during_the_end_of_a_time_slice_leaks_no_slot() {
    model(|| {
        let scheduler = FairScheduler::new(2, 1);
        let [first, bob, second] =
            ["ada", "bob", "ada"].map(|user| Client::with_work(&scheduler, user));
        bob.assert_served();
        assert!(!second.is_woken(), "Ada has her share");
        let checked = Arc::clone(&scheduler);
        let timer = thread::spawn(move || checked.periodic_check() && checked.periodic_check());
        first.assert_served();
        assert!(timer.join().expect("it ends"));
        second.assert_served();
        assert_idle(&scheduler, 2);
    });
}
