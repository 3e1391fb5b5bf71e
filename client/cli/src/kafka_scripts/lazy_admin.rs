//! The connection to the cluster, from command-line options and a properties file.

use std::time::Duration;

use client::address::Address;
use client::admin::{Admin, ListedGroup};
use client::cluster::{Cluster, ClusterOptions, EndpointType, TopicSelection};
use client::error::Error;
use client::settings::Kind;

use super::settings::{exception, settings};
use super::{JavaException, Opt, Output, Parsed, Properties};

/// The default `default.api.timeout.ms`, which limits the time for reaching the cluster.
const API_TIMEOUT: Duration = Duration::from_secs(60);
/// The default `request.timeout.ms`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The default `client.id`.
const CLIENT_ID: &str = "adminclient-1";

/// An admin client that has not connected yet, with its time limit.
#[derive(Debug)]
pub struct LazyAdmin {
    /// The admin client.
    pub admin: Admin,
    api_timeout: Duration,
}

/// Returns the properties in the `--command-config` file, if one was given.
pub fn command_config(path: Option<&str>) -> Result<Properties, JavaException> {
    let Some(path) = path else { return Ok(Properties::default()) };
    match std::fs::read(path) {
        Ok(bytes) => Properties::parse(&bytes)
            .map_err(|_| JavaException::illegal_argument("Malformed \\uxxxx encoding.")),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            Err(JavaException::new("java.nio.file.NoSuchFileException", path))
        }
        Err(error) => Err(JavaException::new("java.io.IOException", error.to_string())),
    }
}

impl LazyAdmin {
    /// Creates a client from these settings. The bootstrap servers of the command line override
    /// those in the file.
    pub fn new(bootstrap: Option<&str>, config: &Properties) -> Result<Self, JavaException> {
        Self::for_endpoint_type(EndpointType::Brokers, bootstrap, config)
    }

    /// Creates a client for brokers or for controllers, depending on the arguments.
    pub(super) fn either(
        servers: Option<&str>,
        controllers: Option<&str>,
        config: &Properties,
    ) -> Result<Self, JavaException> {
        match controllers {
            Some(_) => Self::for_endpoint_type(EndpointType::Controllers, controllers, config),
            None => Self::new(servers, config),
        }
    }

    fn for_endpoint_type(
        endpoint_type: EndpointType,
        bootstrap: Option<&str>,
        config: &Properties,
    ) -> Result<Self, JavaException> {
        let client_settings = settings(Kind::Cluster, config)?;
        let servers =
            bootstrap.or_else(|| client_settings.get("bootstrap.servers")).unwrap_or_default();
        let mut options =
            ClusterOptions { endpoint_type, ..ClusterOptions::new(addresses(servers)?) };
        options.operation_timeout = API_TIMEOUT;
        options.connection.request_timeout = REQUEST_TIMEOUT;
        options.connection.client_id = protocol::StrBytes::from_static_str(CLIENT_ID);
        client_settings.apply_to_cluster(&mut options).map_err(exception)?;
        let connection = &mut options.connection;
        connection.connect_timeout = connection.request_timeout.min(connection.connect_timeout);
        let api_timeout = options.operation_timeout;
        Ok(Self { admin: Admin::new(Cluster::lazily(options)), api_timeout })
    }

    /// Creates a client from a parsed command line, given the options for the servers and the
    /// properties file.
    pub(super) fn of(parsed: &Parsed, servers: Opt, file: Opt) -> Result<Self, JavaException> {
        let config = command_config(parsed.value(file)?.as_deref())?;
        Self::new(parsed.value(servers)?.as_deref(), &config)
    }

    /// Sets the time limit for reaching the cluster.
    pub fn with_timeout(mut self, api_timeout: Duration) -> Self {
        self.api_timeout = api_timeout;
        self
    }

    /// Returns all groups of all brokers.
    pub(super) async fn groups(
        &self,
        output: &mut Output,
    ) -> Result<Vec<ListedGroup>, JavaException> {
        let class = "org.apache.kafka.common.KafkaException";
        let no_brokers = |_| JavaException::new(class, "Failed to find brokers to send ListGroups");
        self.reach("findAllBrokers", output).await.map_err(no_brokers)?;
        Ok(self.admin.list_groups().await?)
    }

    /// Connects to the cluster, or throws the exception that Kafka's admin client throws after its
    /// timeout. `call` is the name that Kafka's admin client uses for the next request.
    pub async fn reach(&self, call: &str, output: &mut Output) -> Result<(), JavaException> {
        let cluster = self.admin.cluster();
        let mut attempts = cluster.attempts(self.api_timeout);
        let mut has_warned = false;
        loop {
            let error = match self.probe().await {
                Ok(()) => return Ok(()),
                Err(error) if error.is_retriable() => error,
                Err(error) => return Err(error.into()),
            };
            if !has_warned {
                output.error(warning(&error, self.api_timeout));
                has_warned = true;
            }
            if !attempts.again().await {
                return Err(node_assignment_timeout(call));
            }
        }
    }

    /// Like [`LazyAdmin::reach`], for tools that do not unwrap the `ExecutionException`.
    pub async fn reach_wrapped(
        &self,
        call: &str,
        output: &mut Output,
    ) -> Result<(), JavaException> {
        self.reach(call, output).await.map_err(JavaException::in_execution)
    }

    /// Checks that a node responds, and that it is a broker or a controller as expected.
    async fn probe(&self) -> Result<(), Error> {
        let cluster = self.admin.cluster();
        if cluster.view().brokers.is_empty() {
            cluster.refresh(TopicSelection::Brokers).await.map(drop)
        } else {
            cluster.any().await.map(drop)
        }
    }
}

/// Creates the exception that Kafka's admin client throws when the cluster is unreachable.
pub(super) fn node_assignment_timeout(call: &str) -> JavaException {
    let message = format!("Timed out waiting for a node assignment. Call: {call}");
    JavaException::kafka("TimeoutException", message)
}

/// Formats the warning about an unreachable cluster. Kafka's tools log such warnings repeatedly;
/// Sapwood prints only one.
fn warning(error: &Error, timeout: Duration) -> String {
    format!("WARN {error}; trying for {} s", timeout.as_secs_f32())
}

/// Validates bootstrap servers on the command line, with the messages of Kafka's tools.
pub fn check_servers(servers: &str) -> Result<(), String> {
    if servers.trim().is_empty() {
        return Err("Error while validating the bootstrap address\n".into());
    }
    let has_port = |server: &str| {
        let port = server.trim().rsplit_once(':').map(|(_, port)| port);
        port.is_some_and(|port| !port.is_empty() && port.bytes().all(|c| c.is_ascii_digit()))
    };
    if servers.split(',').all(has_port) {
        Ok(())
    } else {
        Err("Please provide valid host:port like host1:9091,host2:9092\n".into())
    }
}

/// Parses a list of addresses. As in Kafka, every parse error has the same message.
fn addresses(servers: &str) -> Result<Vec<Address>, JavaException> {
    let failed = || {
        JavaException::new(
            "org.apache.kafka.common.KafkaException",
            "Failed to create new KafkaAdminClient",
        )
    };
    let servers = servers.trim().trim_matches(',');
    if servers.is_empty() || servers.split(',').any(|server| !server.contains(':')) {
        return Err(failed());
    }
    Address::parse_list(servers).map_err(|_| failed())
}
