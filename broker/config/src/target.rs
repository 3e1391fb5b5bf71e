//! The kinds of resources that have a configuration.

/// The kind of resource whose configuration is altered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A topic.
    Topic,
    /// One broker.
    Broker,
    /// The default for all brokers that have no value of their own.
    EveryBroker,
    /// A consumer, share or streams group.
    Group,
    /// A client metrics subscription.
    ClientMetrics,
}
