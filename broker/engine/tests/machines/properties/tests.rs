//! Tests that the checks detect state machines that break the properties, with at least one faulty
//! state machine per property.

use sapwood_engine::machine::Out;

use super::*;

/// A machine that counts. Each bug breaks one property.
#[derive(Default)]
struct Counter {
    bug: Bug,
    hard: u64,
    soft: u64,
    next_tick: Option<Instant>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Bug {
    #[default]
    None,
    /// Changes hard state in `handle`.
    HandleChangesState,
    /// Changes more hard state than it records.
    OmitsRecords,
    /// Emits outputs that do not depend on its inputs alone.
    Nondeterministic,
    /// Is invalid without its soft state.
    NeedsSoftState,
    /// Asks for ticks forever.
    TicksForever,
}

thread_local! {
    /// Outside state, which a machine must not read.
    static NOISE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

impl Machine for Counter {
    type Input = u64;
    type Record = u64;
    type Output = u64;

    fn handle(&mut self, now: Now, input: u64, out: &mut Out<Self>) {
        if self.bug == Bug::HandleChangesState {
            self.hard += 1;
        }
        if self.bug == Bug::TicksForever {
            self.next_tick = Some(now.instant);
        }
        self.soft += input;
        out.record(input);
        let noise =
            if self.bug == Bug::Nondeterministic { NOISE.replace(NOISE.get() + 1) } else { 0 };
        out.now(self.hard + noise);
    }

    fn apply(&mut self, record: &u64) {
        self.hard += record;
        if self.bug == Bug::OmitsRecords {
            self.hard += self.soft;
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.next_tick
    }
}

struct Counting(Bug);

impl Subject for Counting {
    type Machine = Counter;
    type HardState = u64;

    fn fresh(&self) -> Counter {
        Counter { bug: self.0, ..Counter::default() }
    }

    fn hard(&self, machine: &Counter) -> u64 {
        machine.hard
    }

    fn tick(&self) -> Option<u64> {
        Some(0)
    }

    fn check(&self, machine: &Counter) -> Result<(), String> {
        let is_lost = machine.bug == Bug::NeedsSoftState && machine.hard > 0 && machine.soft == 0;
        if is_lost { Err("soft state is lost".into()) } else { Ok(()) }
    }
}

fn check_properties(bug: Bug) -> Result<(), Violation> {
    let steps: Vec<_> = (1..9).map(|input| Step { wait: Duration::from_secs(1), input }).collect();
    check_all_properties(&Counting(bug), &steps)
}

#[test]
fn a_correct_machine_passes() {
    assert_eq!(check_properties(Bug::None), Ok(()));
}

#[test]
fn each_bug_is_detected() {
    for (bug, word) in [
        (Bug::HandleChangesState, "handle has changed hard state"),
        (Bug::OmitsRecords, "replay"),
        (Bug::Nondeterministic, "determinism"),
        (Bug::NeedsSoftState, "soft state is lost"),
        (Bug::TicksForever, "forever"),
    ] {
        let error = check_properties(bug).expect_err(word);
        assert!(error.contains(word), "{error}");
    }
}
