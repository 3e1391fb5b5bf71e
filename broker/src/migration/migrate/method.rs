//! The methods of migration.

/// A method of migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Method {
    /// Stop Kafka, and start Sapwood on the same disks
    Adopt,
    /// Copy to a new cluster while Kafka keeps running
    Link,
}

impl Method {
    /// All methods, in order of preference. Adoption comes first, because it needs no new machines
    /// and no changes to clients.
    pub(super) const ALL: [Self; 2] = [Self::Adopt, Self::Link];

    /// The value of `--method`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Adopt => "adopt",
            Self::Link => "link",
        }
    }

    /// The benefit and the cost of the method.
    pub(super) fn summary(self) -> &'static str {
        match self {
            Self::Adopt => "keeps the machines, disks and addresses; all brokers stop briefly",
            Self::Link => {
                "copies all data while Kafka runs; clients stop once, and get a new address"
            }
        }
    }
}
