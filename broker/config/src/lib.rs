//! The configuration: Kafka's own keys, each defined once.
//!
//! Every key is one [`definition::KeyDefinition`] in a table under [`definitions`]. The definition
//! provides the typed field, the validation, the entry in DescribeConfigs, the paragraph in
//! `docs/reference/configuration.md`, and whether the key may be altered at run time. The
//! [`definition::Class`] of a key says whether it is supported, accepted without effect, or refused
//! with a reason. An unknown key is an error, and the message suggests similar keys.
//!
//! Values come in `layers`: default, file, environment, `--override`, cluster-wide dynamic,
//! per-broker dynamic. [`BrokerConfig::resolve`] reads them; [`TopicConfig::resolve`] applies a
//! topic's overrides to the result.

pub mod alter;
mod balance;
mod broker;
pub mod catalogue;
mod check;
mod classify;
mod cluster;
mod definition;
pub mod definitions;
pub mod describe;
pub mod document;
mod environment;
mod grant;
mod group;
mod images;
mod inherited;
mod layers;
mod listener;
mod listener_limits;
mod listener_tls;
mod listeners;
mod load;
#[cfg(test)]
mod load_tests;
#[cfg(any(test, feature = "gssapi"))]
mod local_names;
mod logins;
mod offset_reset;
mod per_address;
mod problem;
mod provided;
mod quorum;
mod reader;
mod removed;
mod reporters;
mod resources;
mod roles;
mod settings;
mod sources;
mod suggest;
mod synonyms;
mod target;
mod throttled;
mod tiering;
mod topic;
mod value;
mod zookeeper;

pub use balance::BalanceMode;
pub use broker::BrokerConfig;
pub use check::Check;
pub use cluster::Cluster;
pub use definition::{Class, InheritedDefinition, KeyDefinition, Section, Update};
pub use definitions::{Audit, Authorization, ClientAuth, Oauth, Tls};
pub use grant::{DelegatingKey, Grant};
pub use group::GroupSettings;
pub use images::registry::RegistryContainer;
pub use layers::{Layers, Origin, Overrides, StaticValue};
pub use listener::Listener;
pub use listener_limits::ListenerLimits;
pub use listeners::{
    Endpoint, Endpoints, GraphiteAddress, HostPort, HttpListener, ListenerName, OptionalListener,
    ProtocolMap, SecurityProtocol,
};
pub use load::{Entry, Loaded, Report, load, problems_of};
#[cfg(any(test, feature = "gssapi"))]
pub use local_names::LocalNames;
#[cfg(feature = "gssapi")]
pub use logins::Kerberos;
pub use logins::Logins;
pub use offset_reset::OffsetReset;
pub use per_address::PerAddress;
pub use problem::{ConfigError, Problem, Severity};
pub use quorum::{BootstrapServers, InitialControllers, Voter, Voters};
pub use removed::selects_old_format;
pub use roles::Roles;
pub use settings::Settings;
pub use sources::{Sources, data_directory};
pub use target::Target;
pub use throttled::ThrottledReplicas;
pub use topic::{TOPIC_DEFINITIONS, TopicConfig};
pub use value::{
    CleanupPolicy, CompressionType, Count, Kind, MessageTimestampType, MinAcks, Minutes, Ms,
    Secret, Value,
};
