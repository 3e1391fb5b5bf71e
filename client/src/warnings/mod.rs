//! Warnings about settings and trends that lead to an outage unless they are corrected.
//!
//! The rules are pure functions of plain facts. `sapwood doctor` collects the facts over the
//! network, `sapwood server check-config` from a file, and the web console from the state of its
//! broker. A caller fills in the [`Facts`] that it knows and leaves out the others, or checks a
//! single fact with its `warning` method.

mod certificate;
mod clock;
mod disk;
mod listener;
mod load;
mod replication;
mod store;

pub use certificate::Certificate;
pub use clock::Clock;
pub use disk::Disk;
pub use listener::{Advertised, Listener};
pub use load::Load;
pub use load::REPLICAS_PER_BROKER;
pub use replication::{Replication, Topic};
pub use store::{Store, UNCONFIRMED_ADVICE, foreign_advice};

/// The facts that a caller knows. An empty field causes no warning.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The number of registered brokers, including those that are down. The rules for replication
    /// need at least two.
    pub brokers: usize,
    /// The topics.
    pub topics: Vec<Topic>,
    /// The defaults for new topics.
    pub defaults: Option<Replication>,
    /// The clocks that disagree with the others.
    pub clocks: Vec<Clock>,
    /// The advertised addresses.
    pub advertised: Vec<Advertised>,
    /// The listeners.
    pub listeners: Vec<Listener>,
    /// The certificates.
    pub certificates: Vec<Certificate>,
    /// The log directories that are online.
    pub disks: Vec<Disk>,
    /// The number of replicas on each broker.
    pub loads: Vec<Load>,
    /// The object store of each broker.
    pub stores: Vec<Store>,
}

impl Facts {
    /// Applies every rule. Critical warnings come first.
    pub fn warnings(&self) -> Vec<Warning> {
        let mut warnings: Vec<Warning> = self.disks.iter().filter_map(Disk::warning).collect();
        warnings.extend(self.certificates.iter().filter_map(Certificate::warning));
        warnings.extend(self.clocks.iter().map(Clock::warning));
        warnings.extend(self.advertised.iter().filter_map(Advertised::warning));
        warnings.extend(self.listeners.iter().filter_map(Listener::warning));
        if self.brokers > 1 {
            warnings.extend(replication::of_topics(&self.topics, self.brokers));
            warnings.extend(self.defaults.and_then(replication::of_defaults));
        }
        warnings.extend(self.loads.iter().filter_map(Load::warning));
        warnings.extend(store::of_cluster(&self.stores));
        warnings.sort_by_key(|warning| !warning.is_critical);
        warnings
    }

    /// Returns whether a topic has a single replica although the cluster could hold more.
    pub fn has_single_replicas(&self) -> bool {
        self.brokers > 1 && self.topics.iter().any(|topic| topic.replication.factor == 1)
    }
}

/// A warning. Its texts are phrases, without a capital letter or a final period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The affected part, such as `log dir /data of broker 2`.
    pub subject: String,
    /// The problem and its consequence.
    pub detail: String,
    /// The remedy, as an instruction.
    pub advice: String,
    /// True if the harm has begun or is imminent.
    pub is_critical: bool,
}

impl Warning {
    fn new(
        subject: impl Into<String>,
        detail: impl Into<String>,
        advice: impl Into<String>,
    ) -> Self {
        let subject = subject.into();
        let detail = detail.into();
        let advice = advice.into();
        Self { subject, detail, advice, is_critical: false }
    }

    fn critical_if(self, is_critical: bool) -> Self {
        Self { is_critical, ..self }
    }
}
