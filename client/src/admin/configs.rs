//! Configurations of topics, brokers, groups and other resources.

use std::fmt;

use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use super::{Admin, ItemResults, text};
use crate::boxed;
use crate::cluster::ConnectionType;
use crate::connection::Connection;
use crate::error::Error;
pub use protocol::ConfigSource;
use protocol::ids::NodeId;
use protocol::{ConfigOperation, ConfigResourceKind, ErrorCode};

/// The resources in one DescribeConfigs request. A broker needs about 10 KB for each, and refuses a
/// request that needs too much.
const DESCRIBED_MAX: usize = 500;

/// A resource that has a configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Resource {
    /// A topic, by its name.
    Topic(String),
    /// A broker, or the defaults of all brokers if `None`.
    Broker(Option<NodeId>),
    /// A consumer group.
    Group(String),
    /// The levels of a broker's loggers.
    BrokerLogger(NodeId),
    /// A subscription to client metrics.
    ClientMetrics(String),
}

impl Resource {
    fn kind(&self) -> ConfigResourceKind {
        match self {
            Self::Topic(_) => ConfigResourceKind::Topic,
            Self::Broker(_) => ConfigResourceKind::Broker,
            Self::Group(_) => ConfigResourceKind::Group,
            Self::BrokerLogger(_) => ConfigResourceKind::BrokerLogger,
            Self::ClientMetrics(_) => ConfigResourceKind::ClientMetrics,
        }
    }

    fn name(&self) -> String {
        match self {
            Self::Topic(name) | Self::Group(name) | Self::ClientMetrics(name) => name.clone(),
            Self::Broker(Some(id)) | Self::BrokerLogger(id) => id.to_string(),
            Self::Broker(None) => String::new(),
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic \"{name}\""),
            Self::Group(name) => write!(f, "group \"{name}\""),
            Self::Broker(Some(id)) => write!(f, "broker {id}"),
            Self::Broker(None) => f.write_str("all brokers"),
            Self::BrokerLogger(id) => write!(f, "the loggers of broker {id}"),
            Self::ClientMetrics(name) => write!(f, "client metrics \"{name}\""),
        }
    }
}

/// One configuration entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigEntry {
    /// Kafka's name for it.
    pub name: String,
    /// Its value; `None` if it is unset or sensitive.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
    /// True if it cannot be changed while the broker runs.
    pub read_only: bool,
    /// True if the value is a secret.
    pub sensitive: bool,
    /// The broker's documentation of it, if requested and available.
    pub documentation: Option<String>,
    /// Its values from each configuration source, in order of precedence, if requested.
    pub synonyms: Vec<ConfigSynonym>,
}

/// A value from one of the sources of a configuration entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The key in that source.
    pub name: String,
    /// The value in that source.
    pub value: Option<String>,
    /// The source.
    pub source: ConfigSource,
}

/// A change to a configuration entry (KIP-339).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// Sets a value.
    Set(String),
    /// Removes the value, which restores the default.
    Delete,
    /// Appends to a list.
    Append(String),
    /// Removes from a list.
    Subtract(String),
}

impl ConfigChange {
    fn to_wire(&self) -> (ConfigOperation, Option<&str>) {
        match self {
            Self::Set(value) => (ConfigOperation::Set, Some(value)),
            Self::Delete => (ConfigOperation::Delete, None),
            Self::Append(value) => (ConfigOperation::Append, Some(value)),
            Self::Subtract(value) => (ConfigOperation::Subtract, Some(value)),
        }
    }
}

impl Admin {
    /// Describes the configuration of each resource. A broker's own configuration comes from that
    /// broker.
    #[boxed]
    pub async fn describe_configs(
        &self,
        resources: &[Resource],
    ) -> Result<ItemResults<Resource, Vec<ConfigEntry>>, Error> {
        let mut each = Vec::with_capacity(resources.len());
        let is_broker = |resource: &&Resource| {
            matches!(resource, Resource::Broker(Some(_)) | Resource::BrokerLogger(_))
        };
        let on_any_broker: Vec<&Resource> = resources.iter().filter(|r| !is_broker(r)).collect();
        for chunk in on_any_broker.chunks(DESCRIBED_MAX) {
            each.extend(describe(&self.cluster.any().await?, chunk, false).await?);
        }
        for resource in resources.iter().filter(is_broker) {
            let connection = self.connection_for(resource).await?;
            each.extend(describe(&connection, &[resource], false).await?);
        }
        Ok(each)
    }

    /// Describes the configuration of a resource, including the synonyms of each entry.
    #[boxed]
    pub async fn describe_configs_with_synonyms(
        &self,
        resource: &Resource,
    ) -> Result<Vec<ConfigEntry>, Error> {
        let connection = self.connection_for(resource).await?;
        let mut each = describe(&connection, &[resource], true).await?;
        each.pop().map_or(Ok(Vec::new()), |(_, described)| described)
    }

    /// Returns those of `keys` that the broker accepts for a resource but ignores, each with the
    /// reason. Only Sapwood reports them.
    #[boxed]
    pub async fn configs_without_effect(
        &self,
        resource: &Resource,
        keys: &[&str],
    ) -> Result<Vec<(String, String)>, Error> {
        let described = DescribeConfigsResource::default()
            .with_resource_type(resource.kind().code())
            .with_resource_name(text(&resource.name()))
            .with_configuration_keys(Some(keys.iter().map(|key| text(key)).collect()));
        let request = DescribeConfigsRequest::default()
            .with_resources(vec![described])
            .with_include_documentation(true);
        let response = self.cluster.any().await?.call(&request).await?;
        let mut ignored = Vec::new();
        for config in response.results.iter().flat_map(|result| &result.configs) {
            let documentation = config.documentation.as_deref().unwrap_or_default();
            if let Some((_, reason)) = documentation.split_once(protocol::NO_EFFECT) {
                ignored.push((config.name.to_string(), reason.to_owned()));
            }
        }
        Ok(ignored)
    }

    /// Changes entries of one resource atomically.
    #[boxed]
    pub async fn alter_configs(
        &self,
        resource: &Resource,
        changes: &[(String, ConfigChange)],
        validate_only: bool,
    ) -> Result<(), Error> {
        let request = alter_request(std::slice::from_ref(resource), changes, validate_only);
        let request = &request;
        let send = |connection: Connection| async move {
            let response = connection.call(request).await?;
            for result in &response.responses {
                Error::check(result.error_code, result.error_message.as_deref(), || {
                    format!("change the settings of {resource}")
                })?;
            }
            Ok(())
        };
        let is_one_broker = matches!(resource, Resource::Broker(Some(_)));
        match self.on_controller(send).await {
            // Sapwood accepts the change on any broker, even while the changed one is down. Kafka
            // requires that broker itself.
            Err(error) if is_one_broker && error.code() == Some(ErrorCode::InvalidRequest) => {
                send(self.connection_for(resource).await.map_err(|_| error)?).await
            }
            done => done,
        }
    }

    /// Makes the same changes to several topics or groups with one request. Returns the outcome for
    /// each, in their order.
    #[boxed]
    pub async fn alter_configs_of(
        &self,
        resources: &[Resource],
        changes: &[(String, ConfigChange)],
        validate_only: bool,
    ) -> Result<Vec<Result<(), Error>>, Error> {
        let request = &alter_request(resources, changes, validate_only);
        let response = self
            .on_controller(|connection: Connection| async move { connection.call(request).await })
            .await?;
        let outcome = |resource: &Resource| {
            let name = resource.name();
            let operation = || format!("change the settings of {resource}");
            let result = response.responses.iter().find(|result| *result.resource_name == *name);
            result.map_or_else(
                || Err(Error::refused(operation(), ErrorCode::UnknownServerError, None)),
                |result| {
                    Error::check(result.error_code, result.error_message.as_deref(), operation)
                },
            )
        };
        Ok(resources.iter().map(outcome).collect())
    }

    /// Returns a connection to a broker that can describe a resource's configuration.
    async fn connection_for(&self, resource: &Resource) -> Result<Connection, Error> {
        let (Resource::Broker(Some(id)) | Resource::BrokerLogger(id)) = resource else {
            return self.cluster.any().await;
        };
        if !self.cluster.view().brokers.contains_key(id) {
            self.cluster.refresh(crate::cluster::TopicSelection::Brokers).await?;
        }
        self.cluster.node(*id, ConnectionType::Ordinary).await
    }
}

async fn describe(
    connection: &Connection,
    resources: &[&Resource],
    synonyms: bool,
) -> Result<ItemResults<Resource, Vec<ConfigEntry>>, Error> {
    let wire = resources.iter().map(|resource| {
        DescribeConfigsResource::default()
            .with_resource_type(resource.kind().code())
            .with_resource_name(text(&resource.name()))
            .with_configuration_keys(None)
    });
    let request = DescribeConfigsRequest::default()
        .with_resources(wire.collect())
        .with_include_synonyms(synonyms);
    let response = connection.call(&request).await?;
    let configs_of = |result: &DescribeConfigsResult| {
        let same = |resource: &&&Resource| {
            resource.kind().code() == result.resource_type
                && resource.name() == *result.resource_name
        };
        let resource: Resource = (*resources.iter().find(same)?).clone();
        let checked = Error::check(result.error_code, result.error_message.as_deref(), || {
            format!("describe the settings of {resource}")
        });
        Some((resource, checked.map(|()| result.configs.iter().map(entry).collect())))
    };
    Ok(response.results.iter().filter_map(configs_of).collect())
}

fn entry(config: &DescribeConfigsResourceResult) -> ConfigEntry {
    ConfigEntry {
        name: config.name.to_string(),
        value: config.value.as_ref().map(ToString::to_string),
        source: source(config.config_source),
        read_only: config.read_only,
        sensitive: config.is_sensitive,
        documentation: config.documentation.as_ref().map(ToString::to_string),
        synonyms: config.synonyms.iter().map(synonym).collect(),
    }
}

fn source(code: i8) -> ConfigSource {
    ConfigSource::from_code(code).unwrap_or(ConfigSource::Unknown)
}

fn synonym(synonym: &DescribeConfigsSynonym) -> ConfigSynonym {
    ConfigSynonym {
        name: synonym.name.to_string(),
        value: synonym.value.as_ref().map(ToString::to_string),
        source: source(synonym.source),
    }
}

fn alter_request(
    resources: &[Resource],
    changes: &[(String, ConfigChange)],
    validate_only: bool,
) -> IncrementalAlterConfigsRequest {
    let config = |(name, change): &(String, ConfigChange)| {
        let (operation, value) = change.to_wire();
        AlterableConfig::default()
            .with_name(text(name))
            .with_config_operation(operation.code())
            .with_value(value.map(text))
    };
    let wire = |resource: &Resource| {
        AlterConfigsResource::default()
            .with_resource_type(resource.kind().code())
            .with_resource_name(text(&resource.name()))
            .with_configs(changes.iter().map(config).collect())
    };
    IncrementalAlterConfigsRequest::default()
        .with_resources(resources.iter().map(wire).collect())
        .with_validate_only(validate_only)
}
