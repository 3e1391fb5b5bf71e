//! Tests of the rule for room, and of the queue.

use std::task::Wake;

use super::*;

fn accounts() -> (Arc<Accounts>, [Account; 2]) {
    let accounts = Accounts::new(1200, Arc::default());
    let users = ["ada", "bob"].map(|name| accounts.of(&Tenant::Principal(name.into())));
    (accounts, users)
}

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

/// A charge, and the task that polls it.
struct Task(Charge, Arc<Flag>);

impl Task {
    fn of(account: &Account) -> Self {
        Self(account.charge(Holding::Requests, 0), Arc::default())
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
fn the_excess_of_one_tenant_takes_no_room_from_another() {
    let (_, [ada, bob]) = accounts();
    assert!(ada.has_room(600) && !ada.has_room(601));
    let _excess = ada.charge(Holding::Responses, 5000);
    assert!(!ada.has_room(0) && bob.has_room(300) && !bob.has_room(301));
    let _kept = ada.charge(Holding::Sessions, 5000);
    assert!(bob.can_keep(200) && !bob.can_keep(201));
}

#[test]
fn unsent_responses_that_fill_the_budget_cost_nobody_a_session() {
    let (accounts, users) = accounts();
    let _unsent = users.map(|user| user.charge(Holding::Responses, 600));
    assert_eq!(accounts.free(), 0);
    assert!(accounts.of(&Tenant::Principal("cy".into())).can_keep(400));
}

#[test]
fn unsent_records_leave_room_for_requests() {
    let (_, [ada, _]) = accounts();
    let _unsent = [(); 10].map(|()| ada.charge(Holding::Responses, ada.room_for_records()));
    assert_eq!(ada.held(Holding::Responses), 480);
    assert!(ada.has_room(120));
}

#[test]
fn windows_leave_room_for_the_sessions_of_their_tenant() {
    let (_, [ada, _]) = accounts();
    let _windows = Vec::from_iter(std::iter::from_fn(|| ada.try_keep(Holding::Windows, 10)));
    assert_eq!(ada.held(Holding::Windows), 320);
    assert!(ada.can_spare(Holding::Sessions, 80));
}

#[test]
fn stored_state_takes_no_room_from_requests_or_sessions() {
    let (_, [ada, _]) = accounts();
    let _groups = ada.charge(Holding::Coordinators, 900);
    assert!(ada.has_room(600) && ada.can_keep(400));
}

#[test]
fn a_new_budget_applies_at_once_and_leaves_no_remainder() {
    let (accounts, [ada, _]) = accounts();
    let excess = ada.charge(Holding::Responses, 1000);
    accounts.set_budget(4000);
    assert!(ada.has_room(1000));
    drop(excess);
    assert_eq!(accounts.free(), 4000);
}

#[test]
fn an_account_is_closed_with_its_last_charge() {
    let (accounts, [ada, bob]) = accounts();
    let bytes = ada.charge(Holding::Responses, 100).attach(Bytes::from_static(b"x"));
    drop((ada, bob));
    assert_eq!((accounts.list().len(), accounts.free()), (1, 1100));
    drop(bytes);
    assert_eq!((accounts.list().len(), accounts.free()), (0, 1200));
}

#[test]
fn one_charge_overdraws_until_it_has_repaid_everything() {
    let (_, [ada, _]) = accounts();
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
async fn slow_work_loses_its_overdraft_only_if_another_tenant_waits() {
    for (waiting, is_finished) in [(0, true), (1, false)] {
        let (_, users) = accounts();
        let [mut slow, mut waiter] = [&users[0], &users[waiting]].map(Task::of);
        assert!(slow.grows_to(2000) && !waiter.grows_to(2000));
        let limit = OverdraftLimit::of(&slow.0);
        let work = async move {
            tokio::time::sleep(2 * OVERDRAFT_TURN).await;
            drop(slow);
        };
        assert_eq!(limit.run(work).await.is_some(), is_finished);
        assert!(waiter.grows_to(2000));
    }
}

#[test]
fn another_tenant_overdraws_next_and_a_cancelled_waiter_passes_its_turn_on() {
    let (_, [ada, bob]) = accounts();
    let _held = ada.charge(Holding::Responses, 100);
    let [mut first, mut large, mut small] = [&ada, &ada, &bob].map(Task::of);
    assert!(first.grows_to(2000) && !large.grows_to(2000) && !small.grows_to(2000));
    drop(first);
    assert!(small.is_woken() && !large.is_woken());
    drop(small);
    assert!(large.is_woken() && large.grows_to(2000));
}

#[test]
fn two_tenants_cannot_keep_the_overdraft_from_a_larger_holder() {
    let (accounts, [eve, mallory]) = accounts();
    let ada = accounts.of(&Tenant::Principal("cy".into()));
    let _held = ada.charge(Holding::Responses, 100);
    let mut tasks = [&eve, &mallory, &eve, &mallory, &ada].map(Task::of);
    assert_eq!(
        tasks.each_mut().map(|task| task.grows_to(2000)),
        [true, false, false, false, false]
    );
    let [first, second, _third, _fourth, mut honest] = tasks;
    assert!(first.0.blocks_other_tenants());
    drop(first);
    assert!(second.is_woken());
    drop(second);
    assert!(honest.grows_to(2000));
}

#[test]
fn a_waiter_continues_when_its_tenant_has_room_again() {
    let (_, [ada, bob]) = accounts();
    let [mut overdrawn, mut waiter] = [&ada, &bob].map(Task::of);
    let held = bob.charge(Holding::Responses, 300);
    assert!(overdrawn.grows_to(2000) && !waiter.grows_to(200));
    drop(held);
    assert!(waiter.is_woken() && waiter.grows_to(200) && !waiter.0.is_overdrawn());
}

#[test]
fn an_overdraft_ends_when_its_tenant_has_room_again() {
    let (_, [ada, _]) = accounts();
    let mut task = Task::of(&ada);
    let burst = ada.charge(Holding::Responses, 600);
    assert!(task.grows_to(100) && task.0.is_overdrawn());
    drop(burst);
    task.0.resize(100);
    assert!(!task.0.is_overdrawn());
}

#[test]
fn a_release_wakes_only_as_many_waiters_as_fit() {
    let (_, [ada, bob]) = accounts();
    let mut overdrawn = Task::of(&ada);
    let held = bob.charge(Holding::Responses, 300);
    let mut waiters = [&bob; 5].map(Task::of);
    assert!(overdrawn.grows_to(2000) && !waiters.iter_mut().any(|task| task.grows_to(200)));
    drop(held);
    assert_eq!(waiters.each_ref().map(Task::is_woken), [true, false, false, false, false]);
}

#[test]
fn a_much_smaller_waiter_overdraws_before_an_older_one() {
    let (_, [ada, bob]) = accounts();
    let [mut first, mut huge, mut small] = [&ada, &bob, &bob].map(Task::of);
    assert!(first.grows_to(2000) && !huge.grows_to(100 << 20) && !small.grows_to(2000));
    drop(first);
    assert!(small.is_woken() && !huge.is_woken());
}
