//! The four properties of a state machine, as tests for any [`Machine`].
//!
//! A [`Subject`] creates the machine and extracts its hard state. The caller supplies inputs,
//! usually from a generator, and [`check_all_properties`] feeds them to the machine as its host in
//! the broker would: it delivers each tick on time, and applies each record as soon as it is
//! emitted. [`sapwood_engine::machine`] defines the properties.

use std::fmt::Debug;
use std::time::Duration;

use protocol::ids::TimestampMs;
use sapwood_engine::machine::{Effects, Instant, Machine, Now, Release};

mod consumer;
mod controller;
mod group;
mod txn;

/// A state machine under test, with the operations that the properties need.
pub(crate) trait Subject {
    /// The machine.
    type Machine: Machine<Input: Clone, Output: Debug + PartialEq>;
    /// The hard state, which must survive a restart. It is compared, and printed if it differs.
    type HardState: Debug + PartialEq;

    /// Creates a machine that has applied no records.
    fn fresh(&self) -> Self::Machine;

    /// Returns the machine's hard state.
    fn hard(&self, machine: &Self::Machine) -> Self::HardState;

    /// The input that reports the passing of time, if the machine has timers.
    fn tick(&self) -> Option<<Self::Machine as Machine>::Input>;

    /// Checks the invariants that must hold between any two inputs. The error names the broken one.
    fn check(&self, machine: &Self::Machine) -> Result<(), String>;
}

/// An input, and the delay before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Step<I> {
    /// The time that passes before the input.
    pub(crate) wait: Duration,
    /// The input.
    pub(crate) input: I,
}

/// The time at which every run starts.
const START: TimestampMs = TimestampMs(1_700_000_000_000);

/// A description of a broken property.
pub(crate) type Violation = String;

/// All outputs, in order.
pub(crate) type Outputs<M> = Vec<(Release, <M as Machine>::Output)>;

/// A machine with a minimal host: a clock, a log, and a record of the outputs.
pub(crate) struct TestHost<'a, S: Subject> {
    subject: &'a S,
    /// The machine.
    pub(crate) machine: S::Machine,
    /// The current time.
    pub(crate) now: Now,
    /// The records, as stored by the host.
    pub(crate) log: Vec<<S::Machine as Machine>::Record>,
    /// The outputs.
    pub(crate) outputs: Outputs<S::Machine>,
}

impl<S: Subject> Debug for TestHost<'_, S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TestHost")
            .field("now", &self.now)
            .field("log", &self.log)
            .finish_non_exhaustive()
    }
}

/// The maximum number of consecutive ticks. A machine that asks for more at the same instant would
/// never stop.
const TICKS_MAX: usize = 10_000;

impl<'a, S: Subject> TestHost<'a, S> {
    /// Creates a new machine at the start time.
    pub(crate) fn new(subject: &'a S) -> Self {
        let now = Now { instant: Instant::default(), wall: START };
        Self { subject, machine: subject.fresh(), now, log: Vec::new(), outputs: Vec::new() }
    }

    /// Lets time pass, tick by tick, then delivers the input.
    pub(crate) fn step(
        &mut self,
        step: &Step<<S::Machine as Machine>::Input>,
    ) -> Result<(), Violation> {
        self.wait(step.wait)?;
        self.submit(step.input.clone())
    }

    /// Lets time pass, and delivers each tick when the machine wants it.
    pub(crate) fn wait(&mut self, wait: Duration) -> Result<(), Violation> {
        let until = self.now.instant.after(wait);
        let mut ticks = 0;
        while let Some(due) = self.machine.wake_at().filter(|due| *due <= until) {
            let Some(tick) = self.subject.tick() else {
                return Err("the machine wants ticks but has no tick input".into());
            };
            self.advance_to(due.max(self.now.instant));
            self.submit(tick)?;
            ticks += 1;
            if ticks > TICKS_MAX {
                return Err(format!("the machine wants ticks forever at {:?}", self.now.instant));
            }
        }
        self.advance_to(until);
        Ok(())
    }

    fn advance_to(&mut self, instant: Instant) {
        let passed = instant.since(self.now.instant);
        let millis = i64::try_from(passed.as_millis()).expect("a short time");
        self.now = Now { instant, wall: TimestampMs(self.now.wall.get() + millis) };
    }

    fn submit(&mut self, input: <S::Machine as Machine>::Input) -> Result<(), Violation> {
        let mut out = Effects::new();
        let before = self.subject.hard(&self.machine);
        self.machine.handle(self.now, input, &mut out);
        if self.subject.hard(&self.machine) != before {
            return Err("handle has changed hard state".into());
        }
        let (records, outputs) = out.into_parts();
        for record in records.iter() {
            self.machine.apply(record);
        }
        self.log.extend(records);
        self.outputs.extend(outputs);
        self.subject.check(&self.machine)
    }

    /// Drops the machine with all its soft state, and rebuilds it from the log.
    pub(crate) fn restart(&mut self) -> Result<(), Violation> {
        self.machine = replayed(self.subject, &self.log);
        self.subject.check(&self.machine)
    }
}

/// Returns a machine that has applied exactly these records.
pub(crate) fn replayed<S: Subject>(
    subject: &S,
    log: &[<S::Machine as Machine>::Record],
) -> S::Machine {
    let mut machine = subject.fresh();
    for record in log.iter() {
        machine.apply(record);
    }
    machine
}

/// Plays the steps from the start.
pub(crate) fn run_steps<'a, S: Subject>(
    subject: &'a S,
    steps: &[Step<<S::Machine as Machine>::Input>],
) -> Result<TestHost<'a, S>, Violation> {
    let mut host = TestHost::new(subject);
    steps.iter().try_for_each(|step| host.step(step))?;
    Ok(host)
}

/// Checks all four properties for one run.
pub(crate) fn check_all_properties<S: Subject>(
    subject: &S,
    steps: &[Step<<S::Machine as Machine>::Input>],
) -> Result<(), Violation> {
    replay(subject, steps)?;
    pure_apply(subject, steps)?;
    determinism(subject, steps)?;
    recovery(subject, steps)
}

/// Checks that the hard state rebuilt from the records equals the live hard state, and that
/// `handle` alone does not change it.
pub(crate) fn replay<S: Subject>(
    subject: &S,
    steps: &[Step<<S::Machine as Machine>::Input>],
) -> Result<(), Violation> {
    let host = run_steps(subject, steps)?;
    same_hard_state(&host)
}

fn same_hard_state<S: Subject>(host: &TestHost<'_, S>) -> Result<(), Violation> {
    let live = host.subject.hard(&host.machine);
    let rebuilt = host.subject.hard(&replayed(host.subject, &host.log));
    if live == rebuilt {
        Ok(())
    } else {
        Err(format!("replay: live {live:#?}\nrebuilt {rebuilt:#?}"))
    }
}

/// Checks that applying a record cannot fail: the machine applies the log from its start, and must
/// be valid after every record. The signature of `apply` already ensures that it emits nothing.
pub(crate) fn pure_apply<S: Subject>(
    subject: &S,
    steps: &[Step<<S::Machine as Machine>::Input>],
) -> Result<(), Violation> {
    let log = run_steps(subject, steps)?.log;
    let mut machine = subject.fresh();
    for record in &log {
        machine.apply(record);
        subject.check(&machine)?;
    }
    Ok(())
}

/// Checks that the same inputs at the same times give the same records and outputs.
pub(crate) fn determinism<S: Subject>(
    subject: &S,
    steps: &[Step<<S::Machine as Machine>::Input>],
) -> Result<(), Violation> {
    let one = run_steps(subject, steps)?;
    let two = run_steps(subject, steps)?;
    if one.log != two.log {
        return Err(format!("determinism: records {:#?}\nand {:#?}", one.log, two.log));
    }
    if one.outputs != two.outputs {
        return Err(format!("determinism: outputs {:#?}\nand {:#?}", one.outputs, two.outputs));
    }
    Ok(())
}

/// Checks that a machine rebuilt from its records, without soft state, is still valid. The rest of
/// the run then uses the rebuilt machine.
pub(crate) fn recovery<S: Subject>(
    subject: &S,
    steps: &[Step<<S::Machine as Machine>::Input>],
) -> Result<(), Violation> {
    for restart_at in [steps.len() / 3, steps.len() / 2, steps.len() * 4 / 5] {
        let (before, after) = steps.split_at(restart_at);
        let mut host = run_steps(subject, before)?;
        host.restart()?;
        after.iter().try_for_each(|step| host.step(step))?;
        same_hard_state(&host)?;
    }
    Ok(())
}

mod tests;
