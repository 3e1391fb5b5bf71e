//! The limit: the reason why a cluster sustained no higher rate.
//!
//! A cause is named only if something was measured at its capacity while a rate was missed. The
//! processors of brokers on other machines cannot be measured through Kafka's protocol, so they are
//! never named.

use protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::machine::Load;
use crate::wording::percentage;

/// The share of its capacity from which a resource counts as exhausted. Queues grow long well
/// before it is fully used.
const EXHAUSTED: f64 = 0.85;
/// The share of the time with slow syncs from which a disk counts as exhausted.
const DISK_EXHAUSTED: f64 = 0.5;

/// A limit, with its evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limit {
    /// The kind of limit.
    pub cause: Cause,
    /// The measurement that shows it, as a phrase.
    pub evidence: String,
    /// The next step, as a sentence.
    pub advice: String,
}

/// A kind of limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Cause {
    /// Records failed.
    Errors,
    /// A quota throttled the clients.
    Quota,
    /// The brokers used most of the processors that they share with the tester.
    BrokersProcessors,
    /// The tester used most of its processors, or all of one thread.
    TestersProcessors,
    /// Other programs used most of the tester's processors.
    OtherPrograms,
    /// Records waited for syncs.
    Disk,
    /// The tester's network interface was full.
    Network,
    /// Records were acknowledged in time, but read too late.
    Reading,
    /// Even the lowest rate was too slow.
    Latency,
    /// The highest rate that the user allowed was sustained.
    MaxRate,
    /// A higher rate would have needed more disk space.
    Space,
    /// Nothing that can be measured was exhausted.
    Unknown,
}

/// The measurements of a run that missed its rate.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Evidence {
    /// The error with which records failed.
    pub error: Option<String>,
    /// True if a broker reports that a quota held the clients back.
    pub is_throttled: bool,
    /// The number of processors that the tester may use.
    pub processors: usize,
    /// The load on the tester's machine.
    pub load: Load,
    /// The broker with the slowest disk, and the share of the time in which its records waited for
    /// slow syncs.
    pub slowest_disk: Option<(NodeId, f64)>,
    /// True if only the readers were too slow.
    pub are_readers_late: bool,
}

impl Limit {
    /// Returns the limit that the evidence shows, if there is one. A cause comes before those that
    /// it can imitate: for example, syncs seem slow on a machine whose processors are all busy.
    pub fn shown_by(evidence: &Evidence) -> Option<Self> {
        let load = &evidence.load;
        let slow_disk = evidence.slowest_disk.filter(|(_, share)| *share >= DISK_EXHAUSTED);
        if let Some(error) = &evidence.error {
            let advice = "Run `sapwood doctor`, and check the ACLs for the topics sapwood-bench-*.";
            Some(Self::new(Cause::Errors, error, advice))
        } else if evidence.is_throttled {
            let advice =
                "Raise it, or test as another user: `sapwood quota list --usage` shows it.";
            Some(Self::new(Cause::Quota, "the brokers throttled the tester", advice))
        } else if let Some(limit) = Self::of_processors(load, evidence.processors) {
            Some(limit)
        } else if load.network >= EXHAUSTED {
            let evidence = format!("the tester used {} of its link", percentage(load.network));
            let advice = "Test from a machine with a faster link, or from several at once.";
            Some(Self::new(Cause::Network, &evidence, advice))
        } else if let Some((broker, share)) = slow_disk {
            let share = percentage(share.min(1.0));
            let evidence = format!("broker {broker} waited for slow syncs {share} of the time");
            let advice = "Use faster disks or more of them: `sapwood cluster plan` sizes them.";
            Some(Self::new(Cause::Disk, &evidence, advice))
        } else if evidence.are_readers_late {
            let evidence = "records were acknowledged in time, but read too late";
            let advice = "Measure it alone with `sapwood bench consume`.";
            Some(Self::new(Cause::Reading, evidence, advice))
        } else {
            None
        }
    }

    fn of_processors(load: &Load, processors: usize) -> Option<Self> {
        let brokers: f64 = load.brokers.iter().sum();
        let ours = brokers + load.tester;
        // A container may have fewer processors than its machine.
        let is_ours_full = ours >= EXHAUSTED * processors.max(1) as f64;
        let is_full = is_ours_full || load.machine >= EXHAUSTED;
        let used = |user: &str, amount: f64| format!("{user} used {amount:.1} of {processors}");
        let elsewhere = "Run the tester on a machine of its own, with more processors.";
        if is_full && !is_ours_full && load.others > ours {
            let evidence = format!("they kept {:.1} processors busy", load.others);
            let advice = if load.brokers.is_empty() {
                "Stop them, or run the tester elsewhere if they are the brokers."
            } else {
                "Stop them, and test again."
            };
            Some(Self::new(Cause::OtherPrograms, &evidence, advice))
        } else if is_full && brokers >= load.tester {
            let evidence = format!("{}, and the tester {:.1}", used("they", brokers), load.tester);
            let advice = "Give the brokers more processors, or run the tester elsewhere.";
            Some(Self::new(Cause::BrokersProcessors, &evidence, advice))
        } else if is_full {
            Some(Self::new(Cause::TestersProcessors, &used("it", load.tester), elsewhere))
        } else if load.busiest_thread >= EXHAUSTED {
            Some(Self::new(
                Cause::TestersProcessors,
                "one of its threads was always busy",
                elsewhere,
            ))
        } else {
            None
        }
    }

    /// Returns the limit of a search that ended without evidence, or without missing a rate.
    pub fn without_evidence(cause: Cause) -> Self {
        let (evidence, advice) = match cause {
            Cause::MaxRate => ("the cluster sustained it", "Raise --max, or leave it out."),
            Cause::Space => {
                ("a higher rate needs more than it may use", "Free some space, or raise --space.")
            }
            Cause::Latency => {
                ("even the lowest rate was too slow", "Test from nearer, or raise --p99.")
            }
            _ => (
                "nothing that the tester can measure was exhausted",
                "Test again, and watch the brokers' processors, disks, network and quotas.",
            ),
        };
        Self::new(cause, evidence, advice)
    }

    fn new(cause: Cause, evidence: &str, advice: &str) -> Self {
        Self { cause, evidence: evidence.to_owned(), advice: advice.to_owned() }
    }

    /// Returns the cause with its evidence, as a phrase.
    pub fn summary(&self) -> String {
        format!("{}: {}", self.cause.name(), self.evidence)
    }
}

impl Cause {
    /// Returns its name, as a phrase.
    pub fn name(self) -> &'static str {
        match self {
            Self::Errors => "errors",
            Self::Quota => "a quota",
            Self::BrokersProcessors => "the brokers' processors",
            Self::TestersProcessors => "the tester's processors",
            Self::OtherPrograms => "other programs on this machine",
            Self::Disk => "the disk",
            Self::Network => "the network",
            Self::Reading => "reading",
            Self::Latency => "the latency",
            Self::MaxRate => "the rate of --max",
            Self::Space => "the test's disk space",
            Self::Unknown => "not found",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The evidence from a machine with four processors, on which the tester, the brokers and other
    /// programs use these amounts.
    fn using(tester: f64, brokers: &[f64], others: f64) -> Evidence {
        let machine = (tester + brokers.iter().sum::<f64>() + others) / 4.0;
        let load = Load { tester, brokers: brokers.to_vec(), others, machine, ..Load::default() };
        Evidence { processors: 4, load, ..Evidence::default() }
    }

    #[test]
    fn a_cause_is_named_only_if_the_evidence_shows_it() {
        use Cause::*;
        let idle = || using(0.5, &[0.5], 0.1);
        let busy = || using(1.0, &[0.9, 0.9, 0.9], 0.1);
        let loaded = |load: Load| Evidence { load, ..idle() };
        let disk = |share| Some((NodeId(2), share));
        let in_container = loaded(Load { machine: 0.95, others: 56.0, ..busy().load });
        for (case, evidence, cause) in [
            ("idle", idle(), None),
            ("no measurements", Evidence::default(), None),
            ("remote brokers", using(1.0, &[], 0.1), None),
            ("a spare processor", using(1.0, &[2.0], 0.0), None),
            ("three brokers together", busy(), Some(BrokersProcessors)),
            ("a container's share", in_container, Some(BrokersProcessors)),
            ("the tester beside a broker", using(2.5, &[1.2], 0.0), Some(TestersProcessors)),
            ("the tester alone", using(3.6, &[], 0.0), Some(TestersProcessors)),
            (
                "one thread",
                loaded(Load { busiest_thread: 0.97, ..idle().load }),
                Some(TestersProcessors),
            ),
            ("a compiler", using(0.5, &[0.5], 3.0), Some(OtherPrograms)),
            ("a full link", loaded(Load { network: 0.94, ..idle().load }), Some(Network)),
            ("half of a link", loaded(Load { network: 0.5, ..idle().load }), None),
            ("slow syncs", Evidence { slowest_disk: disk(0.8), ..idle() }, Some(Disk)),
            ("a few slow syncs", Evidence { slowest_disk: disk(0.1), ..idle() }, None),
            (
                "starved syncs",
                Evidence { slowest_disk: disk(0.8), ..busy() },
                Some(BrokersProcessors),
            ),
            ("late readers", Evidence { are_readers_late: true, ..idle() }, Some(Reading)),
            (
                "starved readers",
                Evidence { are_readers_late: true, ..busy() },
                Some(BrokersProcessors),
            ),
            ("a quota", Evidence { is_throttled: true, ..busy() }, Some(Quota)),
            (
                "errors",
                Evidence { error: Some("X".into()), is_throttled: true, ..busy() },
                Some(Errors),
            ),
        ] {
            assert_eq!(Limit::shown_by(&evidence).map(|limit| limit.cause), cause, "{case}");
        }
    }
}
