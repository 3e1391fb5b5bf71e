//! Mutations: deliberate bugs that test the simulation, which must find each of them.
//!
//! One build contains them all, and [`SWITCH`] selects the one that is active.

mod broker;
mod cluster;
mod journal;
mod leadership;
mod link;
mod losses;
mod pipelines;
mod queues;
mod registry;
mod tiers;

/// The environment variable with the number of the active mutation.
pub const SWITCH: &str = "SAPWOOD_MUTATION";

/// The simulation that finds a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum By {
    /// A single broker with its clients, its disk and its network.
    Broker,
    /// Clusters of whole nodes.
    Cluster,
    /// The replicas of one partition and the controller, with messages in any order.
    Replicas,
    /// Logs that share a journal, with a power cut at every step
    /// (`storage/tests/log/test_journal/mod.rs`).
    Journal,
    /// Copies of such logs that mix older and newer files
    /// (`storage/tests/log/test_journal/copies.rs`).
    Copies,
    /// Links with a careless operator.
    Careless,
    /// Budgets of topics and disks.
    Budgets,
    /// The deletion and undeletion of a topic.
    Undelete,
    /// Faults that could make the brokers lose records.
    Losses,
    /// Logs in an object store.
    Tiers,
    /// A tiered topic with one other feature at a time.
    TieredFeatures,
    /// Backups, restores, and two clusters in one bucket.
    Backups,
    /// The schema registry.
    Registry,
    /// Queues in which only workers fail.
    Queues,
    /// Planned changes of leader.
    Handovers,
    /// Planned changes beside a slow controller or a frozen follower.
    SlowNodes,
    /// Stops of all nodes together.
    ClusterStops,
    /// Clients of a cluster that is still forming.
    Formation,
    /// The loss of one broker, with the default settings.
    LostBroker,
    /// One or two cut links.
    CutLinks,
    /// Network partitions.
    NetworkPartitions,
    /// A store that loses, empties and corrupts objects.
    DamagedObjects,
}

/// A mutation: an expression or statement in the production code, and the faulty version that
/// replaces it.
#[derive(Clone, Copy, Debug)]
pub struct Mutation {
    /// The description of the bug.
    pub description: &'static str,
    /// The simulation that finds it.
    pub by: By,
    /// The file, relative to the root of the workspace.
    pub file: &'static str,
    /// Text that occurs once in the file, with the correct expression between `«` and `»`.
    pub place: &'static str,
    /// The expression that replaces the correct one.
    pub wrong: &'static str,
}

impl Mutation {
    /// Returns the text as it appears in the production code.
    pub fn text(&self) -> String {
        self.place.replace(['«', '»'], "")
    }

    /// Returns the text with the mutation built in. It is active if [`SWITCH`] is set to
    /// `number`.
    pub fn switched(&self, number: usize) -> String {
        let is_active = format!(
            "{{ static IS: std::sync::LazyLock<bool> = std::sync::LazyLock::new(|| \
             std::env::var_os({SWITCH:?}).is_some_and(|one| one == \"{number}\")); *IS }}"
        );
        let begin = format!("if {is_active} {{ {} }} else {{ ", self.wrong);
        self.place.replace('«', &begin).replace('»', " }")
    }
}

/// Returns all mutations. The descriptions say which of them were real bugs once.
pub fn mutations() -> impl Iterator<Item = &'static Mutation> {
    [
        broker::MUTATIONS,
        cluster::MUTATIONS,
        journal::MUTATIONS,
        link::MUTATIONS,
        pipelines::MUTATIONS,
        queues::MUTATIONS,
        journal::MUTATIONS_OF_COPIES,
        losses::MUTATIONS,
        tiers::MUTATIONS,
        registry::MUTATIONS,
        queues::MUTATIONS_OF_RULES,
        cluster::MUTATIONS_OF_REASSIGNMENTS,
        leadership::MUTATIONS,
        tiers::MUTATIONS_OF_DAMAGE,
        registry::MUTATIONS_OF_ELECTIONS,
        leadership::MUTATIONS_OF_DEFAULTS_AND_STOPS,
    ]
    .into_iter()
    .flatten()
}
