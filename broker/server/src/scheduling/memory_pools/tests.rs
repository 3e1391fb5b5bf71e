//! Tests of the rule for headroom, and of the queue.

use std::task::Wake;

use super::*;

fn memory_pools() -> (Arc<MemoryPools>, [MemoryPool; 2]) {
    let memory_pools = MemoryPools::new(1200, Arc::default());
    let users = ["ada", "bob"].map(|name| memory_pools.of(&Tenant::Principal(name.into())));
    (memory_pools, users)
}

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

/// A reservation, and the task that polls it.
struct Task(Reservation, Arc<Flag>);

impl Task {
    fn of(memory_pool: &MemoryPool) -> Self {
        Self(memory_pool.reserve(MemoryCategory::Requests, 0), Arc::default())
    }

    fn grows_to(&mut self, bytes: usize) -> bool {
        let waker = Waker::from(Arc::clone(&self.1));
        self.0.poll_resize(bytes, &mut Context::from_waker(&waker)).is_ready()
    }

    fn is_woken(&self) -> bool {
        self.1.0.load(SeqCst)
    }
}

#[test]
fn the_excess_of_one_tenant_takes_no_headroom_from_another() {
    let (_, [ada, bob]) = memory_pools();
    assert!(ada.has_headroom(600) && !ada.has_headroom(601));
    let _excess = ada.reserve(MemoryCategory::Responses, 5000);
    assert!(!ada.has_headroom(0) && bob.has_headroom(300) && !bob.has_headroom(301));
    let _retained = ada.reserve(MemoryCategory::Sessions, 5000);
    assert!(bob.can_retain(200) && !bob.can_retain(201));
}

#[test]
fn unsent_responses_that_fill_the_budget_cause_no_session_to_be_refused() {
    let (memory_pools, users) = memory_pools();
    let _unsent = users.map(|user| user.reserve(MemoryCategory::Responses, 600));
    assert_eq!(memory_pools.free(), 0);
    assert!(memory_pools.of(&Tenant::Principal("cy".into())).can_retain(400));
}

#[test]
fn unsent_records_leave_headroom_for_requests() {
    let (_, [ada, _]) = memory_pools();
    let _unsent =
        [(); 10].map(|()| ada.reserve(MemoryCategory::Responses, ada.headroom_for_records()));
    assert_eq!(ada.held(MemoryCategory::Responses), 480);
    assert!(ada.has_headroom(120));
}

#[test]
fn windows_leave_headroom_for_the_sessions_of_their_tenant() {
    let (_, [ada, _]) = memory_pools();
    let _windows =
        Vec::from_iter(std::iter::from_fn(|| ada.try_retain(MemoryCategory::Windows, 10)));
    assert_eq!(ada.held(MemoryCategory::Windows), 320);
    assert!(ada.can_retain_with_margin(MemoryCategory::Sessions, 80));
}

#[test]
fn stored_state_takes_no_headroom_from_requests_or_sessions() {
    let (_, [ada, _]) = memory_pools();
    let _groups = ada.reserve(MemoryCategory::Coordinators, 900);
    assert!(ada.has_headroom(600) && ada.can_retain(400));
}

#[test]
fn a_new_budget_applies_at_once_and_leaves_no_remainder() {
    let (memory_pools, [ada, _]) = memory_pools();
    let excess = ada.reserve(MemoryCategory::Responses, 1000);
    memory_pools.set_budget(4000);
    assert!(ada.has_headroom(1000));
    drop(excess);
    assert_eq!(memory_pools.free(), 4000);
}

#[test]
fn a_memory_pool_is_closed_with_its_last_reservation() {
    let (memory_pools, [ada, bob]) = memory_pools();
    let bytes = ada.reserve(MemoryCategory::Responses, 100).attach(Bytes::from_static(b"x"));
    drop((ada, bob));
    assert_eq!((memory_pools.list().len(), memory_pools.free()), (1, 1100));
    drop(bytes);
    assert_eq!((memory_pools.list().len(), memory_pools.free()), (0, 1200));
}

#[test]
fn one_reservation_overcommits_until_it_has_released_all_excess() {
    let (_, [ada, _]) = memory_pools();
    let [mut first, mut second] = [&ada, &ada].map(Task::of);
    assert!(first.grows_to(2000) && first.grows_to(3000));
    assert!(!second.grows_to(2000));
    first.0.resize(1000);
    assert!(!second.is_woken() && !second.grows_to(2000));
    first.0.resize(0);
    assert!(second.is_woken());
    assert!(!first.grows_to(2000), "it must not overtake the waiter");
    assert!(second.grows_to(2000));
}

#[tokio::test(start_paused = true)]
async fn slow_work_loses_its_overcommit_only_if_another_tenant_waits() {
    for (waiting, is_finished) in [(0, true), (1, false)] {
        let (_, users) = memory_pools();
        let [mut slow, mut waiter] = [&users[0], &users[waiting]].map(Task::of);
        assert!(slow.grows_to(2000) && !waiter.grows_to(2000));
        let limit = OvercommitLimit::of(&slow.0);
        let work = async move {
            tokio::time::sleep(2 * OVERCOMMIT_TIME_SLICE).await;
            drop(slow);
        };
        assert_eq!(limit.run(work).await.is_some(), is_finished);
        assert!(waiter.grows_to(2000));
    }
}

#[test]
fn another_tenant_overcommits_next_and_a_cancelled_waiter_passes_the_overcommit_on() {
    let (_, [ada, bob]) = memory_pools();
    let _held = ada.reserve(MemoryCategory::Responses, 100);
    let [mut first, mut large, mut small] = [&ada, &ada, &bob].map(Task::of);
    assert!(first.grows_to(2000) && !large.grows_to(2000) && !small.grows_to(2000));
    drop(first);
    assert!(small.is_woken() && !large.is_woken());
    drop(small);
    assert!(large.is_woken() && large.grows_to(2000));
}

#[test]
fn two_tenants_cannot_keep_the_overcommit_from_a_larger_holder() {
    let (memory_pools, [eve, mallory]) = memory_pools();
    let ada = memory_pools.of(&Tenant::Principal("cy".into()));
    let _held = ada.reserve(MemoryCategory::Responses, 100);
    let mut tasks = [&eve, &mallory, &eve, &mallory, &ada].map(Task::of);
    assert_eq!(
        tasks.each_mut().map(|task| task.grows_to(2000)),
        [true, false, false, false, false]
    );
    let [first, second, _third, _fourth, mut benign] = tasks;
    assert!(first.0.blocks_other_tenants());
    drop(first);
    assert!(second.is_woken());
    drop(second);
    assert!(benign.grows_to(2000));
}

#[test]
fn a_waiter_continues_when_its_tenant_has_headroom_again() {
    let (_, [ada, bob]) = memory_pools();
    let [mut overcommitted, mut waiter] = [&ada, &bob].map(Task::of);
    let held = bob.reserve(MemoryCategory::Responses, 300);
    assert!(overcommitted.grows_to(2000) && !waiter.grows_to(200));
    drop(held);
    assert!(waiter.is_woken() && waiter.grows_to(200) && !waiter.0.is_overcommitted());
}

#[test]
fn an_overcommit_ends_when_its_tenant_has_headroom_again() {
    let (_, [ada, _]) = memory_pools();
    let mut task = Task::of(&ada);
    let burst = ada.reserve(MemoryCategory::Responses, 600);
    assert!(task.grows_to(100) && task.0.is_overcommitted());
    drop(burst);
    task.0.resize(100);
    assert!(!task.0.is_overcommitted());
}

#[test]
fn a_release_wakes_only_as_many_waiters_as_fit() {
    let (_, [ada, bob]) = memory_pools();
    let mut overcommitted = Task::of(&ada);
    let held = bob.reserve(MemoryCategory::Responses, 300);
    let mut waiters = [&bob; 5].map(Task::of);
    assert!(overcommitted.grows_to(2000) && !waiters.iter_mut().any(|task| task.grows_to(200)));
    drop(held);
    assert_eq!(waiters.each_ref().map(Task::is_woken), [true, false, false, false, false]);
}

#[test]
fn a_much_smaller_waiter_overcommits_before_an_older_one() {
    let (_, [ada, bob]) = memory_pools();
    let [mut first, mut huge, mut small] = [&ada, &bob, &bob].map(Task::of);
    assert!(first.grows_to(2000) && !huge.grows_to(100 << 20) && !small.grows_to(2000));
    drop(first);
    assert!(small.is_woken() && !huge.is_woken());
}
