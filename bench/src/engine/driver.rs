//! A driver: the thread that hands each record to its producer when the record is due.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::Error;
use client::producer::{Producer, Record, UserData};
use protocol::ids::TimestampMs;
use tokio::runtime::Handle;

use super::control::{Recorder, RunControl, Start};
use super::producer_share::ProducerShare;
use super::tracker::{RecordContext, name};
use super::transactions::Transactions;
use crate::schedule::SendSchedule;
use crate::verify::VerificationTag;
use crate::workload::Source;

/// The maximum time that a driver sleeps before it checks whether to continue.
const SLEEP_MAX: Duration = Duration::from_millis(50);
/// The minimum time that a driver sleeps: a shorter sleep would last more than twice as long as
/// requested.
const SLEEP_MIN: Duration = Duration::from_micros(5);
/// The error for records that were due but not sent before the end.
pub(crate) const OMITTED: &str = "scheduled but never sent";

/// A producer, and the state for writing with it.
#[derive(Debug)]
pub(super) struct ProducerSlot {
    pub(super) producer: Arc<Producer>,
    pub(super) source: Source,
    /// The template of its records: only key and value change.
    pub(super) record: Record,
    /// The run ID in the verification tags of its records, if they have any.
    pub(super) tag: Option<u64>,
    pub(super) share: ProducerShare,
    /// The number of its next record, counted per producer.
    pub(super) next: u64,
    /// Its transactions, if it writes any.
    pub(super) transactions: Option<Transactions>,
}

/// The next step of a driver.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// Write a record that was due at `due`. `now` is the current time.
    Write { due: Duration, now: Duration },
    /// End the transaction.
    EndTransaction,
    /// Stop writing.
    Stop,
}

/// The state of a driver.
#[derive(Debug)]
pub(super) struct Driver {
    pub(super) control: Arc<RunControl>,
    pub(super) recorder: Arc<Recorder>,
    pub(super) slots: Vec<ProducerSlot>,
    pub(super) schedule: SendSchedule,
    /// The maximum number of records across all drivers.
    pub(super) count: u64,
    pub(super) end: Option<Duration>,
    pub(super) runtime: Handle,
}

impl Driver {
    /// Writes until the driver is halted or has written its last record. Blocks the thread. Returns
    /// the slots, which must be closed.
    pub(super) fn run(mut self) -> Vec<ProducerSlot> {
        minimize_timer_slack();
        let start = self.control.started();
        let mut slots = std::mem::take(&mut self.slots);
        for at in (0..slots.len()).cycle() {
            let slot = &mut slots[at];
            let continues = match self.wait(start, slot) {
                Step::Write { due, now } => self.write(start, slot, due, now),
                Step::EndTransaction => self.end_transaction(slot),
                Step::Stop => false,
            };
            if !continues {
                break;
            }
        }
        for slot in &mut slots {
            self.end_transaction(slot);
        }
        self.report_omitted(start, &slots);
        slots
    }

    /// Hands over the next record. Returns `false` if the run ended before the buffer had space for
    /// it, or the producer can no longer write.
    fn write(&self, start: Start, slot: &mut ProducerSlot, due: Duration, now: Duration) -> bool {
        if let Some(transactions) = &mut slot.transactions
            && let Err(error) = transactions.add_record(&slot.producer, now)
        {
            self.recorder.record(|stats| stats.failed(&name(&error), 1));
            return false;
        }
        let user_data = slot.make(start, due, now);
        self.recorder.posted.fetch_add(1, Ordering::Relaxed);
        let accepted = match slot.producer.try_post(&slot.record, user_data, start.at(now)) {
            Ok(false) => self.wait_for_buffer(slot, user_data),
            accepted => accepted,
        };
        match accepted {
            Ok(true) => true,
            Ok(false) => {
                slot.withdraw();
                false
            }
            Err(error) => {
                self.failed(&error);
                if let Some(transactions) = &mut slot.transactions {
                    transactions.mark_failed();
                }
                true
            }
        }
    }

    /// Ends the producer's transaction, if one is open. Returns `false` if the producer can no
    /// longer write.
    fn end_transaction(&self, slot: &mut ProducerSlot) -> bool {
        slot.transactions.as_mut().is_none_or(|transactions| {
            transactions.end(&slot.producer, &self.control, &self.recorder, &self.runtime)
        })
    }

    /// Reports a failure for each record that was due before the end but never sent. Otherwise, a
    /// broker that cannot keep up with the rate would be measured only by the records that it
    /// accepted.
    fn report_omitted(&self, start: Start, slots: &[ProducerSlot]) {
        let Some(end) = self.end.filter(|end| start.elapsed() >= *end) else { return };
        let due = self.schedule.due_before(end).min(self.count);
        let omitted: u64 =
            slots.iter().map(|slot| slot.share.count_of(due).saturating_sub(slot.next)).sum();
        if omitted > 0 {
            self.recorder.record(|stats| stats.failed(OMITTED, omitted));
        }
    }

    /// Waits until the producer's next record is due, or its transaction must end.
    fn wait(&self, start: Start, slot: &ProducerSlot) -> Step {
        let number = slot.share.number(slot.next);
        if number >= self.count {
            return Step::Stop;
        }
        let end_due = slot.transactions.as_ref().and_then(Transactions::end_due);
        loop {
            let now = start.elapsed();
            let due = self.schedule.due(number).unwrap_or(now);
            if !self.continues(due) {
                return Step::Stop;
            }
            if end_due.is_some_and(|end| end <= now) {
                return Step::EndTransaction;
            }
            match due.saturating_sub(now) {
                early if early < SLEEP_MIN => return Step::Write { due, now },
                early => {
                    let until_end = end_due.map_or(SLEEP_MAX, |end| end.saturating_sub(now));
                    sleep(early.min(until_end).min(SLEEP_MAX));
                }
            }
        }
    }

    fn continues(&self, at: Duration) -> bool {
        self.end.is_none_or(|end| at < end) && !self.control.writers.is_raised()
    }

    /// Waits for space in the producer's buffer, and hands over the record. Returns `false` if the
    /// run ended first.
    fn wait_for_buffer(&self, slot: &ProducerSlot, user_data: UserData) -> Result<bool, Error> {
        let posted = self.runtime.block_on(async {
            tokio::select! {
                posted = slot.producer.post(&slot.record, user_data) => Some(posted),
                () = self.control.writers.raised() => None,
            }
        });
        match posted {
            Some(posted) => posted.map(|()| true),
            None => {
                self.recorder.posted.fetch_sub(1, Ordering::Relaxed);
                Ok(false)
            }
        }
    }

    fn failed(&self, error: &Error) {
        self.recorder.completed.fetch_add(1, Ordering::Relaxed);
        self.recorder.record(|stats| stats.failed(&name(error), 1));
    }
}

impl ProducerSlot {
    /// Creates the next record, which was due at `due`, and the user data that the producer returns
    /// with the record's outcome.
    fn make(&mut self, start: Start, due: Duration, now: Duration) -> UserData {
        let made = self.source.make();
        let (sequence, is_aborted) = match &self.transactions {
            Some(transactions) => (transactions.sequence(), transactions.is_aborted()),
            None => (self.next, false),
        };
        self.next += 1;
        let producer = self.share.producer;
        let value = match self.tag {
            Some(run) => {
                VerificationTag { run, producer, sequence, due, is_aborted }.put(&made.value)
            }
            None => made.value,
        };
        let bytes = value.len() + made.key.as_ref().map_or(0, bytes::Bytes::len);
        self.record.key = made.key;
        self.record.value = Some(value);
        self.record.timestamp = Some(TimestampMs(start.wall_ms(now)));
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        let delay = now.saturating_sub(due);
        RecordContext { due, delay, bytes, sequence }.to_user_data()
    }

    /// Withdraws the last record, which was not accepted.
    fn withdraw(&mut self) {
        self.next -= 1;
        if let Some(transactions) = &mut self.transactions {
            transactions.remove_last_record();
        }
    }

    /// Sends the remaining records, and waits for them.
    pub(super) async fn close(self) {
        let producer = Arc::into_inner(self.producer);
        producer.expect("no transaction is being ended").close().await;
    }
}

/// Asks the kernel to end this thread's sleeps on time, instead of up to 50 µs later to save a
/// wake-up.
fn minimize_timer_slack() {
    // If this call fails, the measurements are less precise but still valid.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::set_current_timer_slack(std::num::NonZeroU64::new(1));
}

#[expect(clippy::disallowed_methods, reason = "a driver has its own thread to sleep in")]
fn sleep(span: Duration) {
    std::thread::sleep(span);
}

#[cfg(test)]
mod tests {
    use client::producer::ProducerOptions;
    use client::{Address, Cluster, ClusterOptions};
    use protocol::ids::TopicName;

    use super::*;
    use crate::quantity::Rate;
    use crate::workload::{Content, Keys, Sizes, Workload};

    /// A slot that never writes.
    fn slot(share: ProducerShare) -> ProducerSlot {
        let nowhere = ClusterOptions::new(vec![Address::new("127.0.0.1", 1)]);
        let content = Content::Generated { entropy: 0.0 };
        let workload = Workload { sizes: Sizes::Fixed(1), keys: Keys::None, content, headers: 0 };
        let topic = TopicName::new("t").expect("a valid name");
        ProducerSlot {
            producer: Producer::new(Cluster::lazily(nowhere), ProducerOptions::default())
                .expect("the options are valid")
                .into(),
            source: workload.source(share.producer, &workload.pool()),
            record: Record::tombstone(topic),
            tag: None,
            share,
            next: 0,
            transactions: None,
        }
    }

    /// Runs a driver that has already been told to stop, and returns its failures. The driver
    /// serves two of the three producers, and starts 1 ms into a run that schedules one record per
    /// microsecond.
    async fn failures_after_halt(end: Option<Duration>) -> Vec<(String, u64)> {
        let control = Arc::new(RunControl::default());
        let recorder = Arc::<Recorder>::default();
        control.signal_start();
        control.writers.raise();
        tokio::time::sleep(Duration::from_millis(1)).await;
        let driver = Driver {
            control,
            recorder: Arc::clone(&recorder),
            slots: ProducerShare::of_all(3).step_by(2).map(slot).collect(),
            schedule: SendSchedule::of(Rate::PerSecond(1e6)),
            count: u64::MAX,
            end,
            runtime: Handle::current(),
        };
        driver.run();
        recorder.take().errors.into_iter().collect()
    }

    #[tokio::test]
    async fn records_that_were_due_but_not_sent_have_failed() {
        let over = Some(Duration::from_micros(100));
        assert_eq!(failures_after_halt(over).await, [(OMITTED.to_owned(), 34 + 33)]);
        let interrupted = Some(Duration::from_secs(3600));
        assert_eq!(failures_after_halt(interrupted).await, [], "the rest was not due");
        assert_eq!(failures_after_halt(None).await, []);
    }
}
