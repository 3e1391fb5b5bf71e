//! Producers of numbered records with `acks=1`. Each keeps writing to one broker, whether it leads
//! or not, so their pauses are those of the cluster and not of a client's search for the leader.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::messages::ProduceRequest;
use sapwood_tests::process::wait;
use sapwood_tests::raw_client::{RawClient, frame, one_record_of};

const VERSION: i16 = 9;
const PAUSE_AFTER_RECORD: Duration = Duration::from_millis(5);
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_millis(50);

/// The producers, and the acknowledgements that they have got.
#[derive(Debug, Default)]
pub(super) struct Writers {
    next_number: AtomicU64,
    is_stopping: AtomicBool,
    acks: Mutex<Vec<Ack>>,
}

/// The acknowledgement of a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ack {
    pub(super) topic: &'static str,
    /// The record's value, which no other record has.
    pub(super) number: u64,
    pub(super) broker: SocketAddr,
    pub(super) at: Instant,
}

/// Stops the producers even if the test panics, which would otherwise wait for them.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Writers {
    /// Writes to each topic on each broker while `action` runs.
    pub(super) fn during<T>(
        &self,
        brokers: &[SocketAddr],
        topics: &[&'static str],
        action: impl FnOnce() -> T,
    ) -> T {
        self.is_stopping.store(false, Ordering::Relaxed);
        std::thread::scope(|scope| {
            let _stop = StopOnDrop(&self.is_stopping);
            for &broker in brokers {
                for &topic in topics {
                    let client = RawClient::connect(broker);
                    scope.spawn(move || self.write(client, broker, topic));
                }
            }
            action()
        })
    }

    /// Writes until the producers are stopped, or the broker closes the connection.
    fn write(&self, mut client: RawClient, broker: SocketAddr, topic: &'static str) {
        while !self.is_stopping.load(Ordering::Relaxed) {
            let number = self.next_number.fetch_add(1, Ordering::Relaxed);
            let request = one_record_of(topic, number.to_string().as_bytes(), 30_000).with_acks(1);
            let Some(payload) = client.try_send(&frame(VERSION, &request)) else { return };
            let response = RawClient::decode::<ProduceRequest>(VERSION, payload);
            if response.responses[0].partition_responses[0].error_code == 0 {
                self.acks.lock().push(Ack { topic, number, broker, at: wait::now() });
                wait::pause(PAUSE_AFTER_RECORD);
            } else {
                wait::pause(PAUSE_AFTER_REFUSAL);
            }
        }
    }

    /// Waits for an acknowledgement that meets a condition, and arrives after this call.
    pub(super) fn await_ack(&self, is_wanted: impl Fn(&Ack) -> bool) {
        let earlier = self.acks.lock().len();
        let has_come = || self.acks.lock()[earlier..].iter().any(&is_wanted).then_some(());
        wait::until("an acknowledgement", Duration::from_secs(60), has_come).expect("in time");
    }

    /// Returns the acknowledgements so far, in the order of their arrival, and forgets them.
    pub(super) fn take_acks(&self) -> Vec<Ack> {
        std::mem::take(&mut self.acks.lock())
    }
}
