//! The steps of a migration, with their commands.

use cli::output::{counted, size};

use super::method::Method;
use super::source::Source;

/// The name of the link in the printed commands.
const LINK: &str = "kafka";

/// The addresses for the printed commands.
#[derive(Debug)]
pub(super) struct Endpoints {
    /// The bootstrap brokers of the Kafka cluster.
    pub(super) source: String,
    /// The bootstrap brokers of the new cluster, if they are known.
    pub(super) target: Option<String>,
    /// True if the Kafka cluster requires TLS or authentication.
    pub(super) is_secured: bool,
    /// True if clients authenticate with a password or a private key.
    pub(super) needs_secret: bool,
}

/// One step of a migration.
#[derive(Debug)]
pub(super) struct Step {
    /// The instruction, as a sentence.
    pub(super) action: String,
    pub(super) command: Option<String>,
}

impl Step {
    fn manual(action: impl Into<String>) -> Self {
        Self { action: action.into(), command: None }
    }

    fn run(action: impl Into<String>, command: impl Into<String>) -> Self {
        Self { action: action.into(), command: Some(command.into()) }
    }
}

/// Returns the steps of a method, in order.
pub(super) fn of(source: &Source, method: Method, endpoints: &Endpoints) -> Vec<Step> {
    match method {
        Method::Adopt => adoption(source, endpoints),
        Method::Link => link(source, endpoints),
    }
}

/// Returns the steps that replace the source's schema registry, if it has one. `cluster` has the
/// flags that reach Sapwood.
fn registry(source: &Source, cluster: &str) -> Vec<Step> {
    if !source.has_schemas() {
        return Vec::new();
    }
    vec![
        Step::run(
            "To replace your schema registry, set schema.registry.listener=:8081 on the brokers, stop that registry, and enable Sapwood's.",
            format!("sapwood cluster config set schema.registry.enable=true {cluster}"),
        ),
        Step::run(
            "Check the schemas, and point schema.registry.url of the clients at port 8081 of the brokers.",
            format!("sapwood schema list {cluster}"),
        ),
    ]
}

fn adoption(source: &Source, endpoints: &Endpoints) -> Vec<Step> {
    let login = if endpoints.is_secured { " --command-config admin.properties" } else { "" };
    let cluster = format!("-b {}{login}", endpoints.source);
    let mut steps = vec![
        Step::run(
            "On each node, check the configuration and the disks. The only blocker should be that Kafka is still running.",
            "sapwood server adopt --config server.properties --dry-run",
        ),
        Step::manual("Stop all of Kafka's brokers, and then its controllers."),
        Step::run(
            "On each node, adopt the data directory.",
            "sapwood server adopt --config server.properties",
        ),
        Step::run(
            "On each node, start Sapwood. Clients reconnect by themselves.",
            "sapwood server start --config server.properties",
        ),
        Step::run(
            "Check the cluster. To return to Kafka, see `sapwood server release --help`.",
            format!("sapwood cluster health {cluster}"),
        ),
    ];
    steps.extend(registry(source, &cluster));
    steps
}

fn link(source: &Source, endpoints: &Endpoints) -> Vec<Step> {
    let target = endpoints.target.as_deref().unwrap_or("SAPWOOD_HOST:9092");
    let command =
        |verb: &str, flags: &str| format!("sapwood link {verb} {LINK}{flags} -b {target}");
    let login = if endpoints.is_secured { " --source-config kafka.properties" } else { "" };
    let mut steps = vec![Step::run(new_cluster(source), format!("sapwood doctor -b {target}"))];
    if endpoints.needs_secret {
        steps.extend([
            Step::manual(
                "The link needs password.encoder.secret to encrypt its credentials. `sapwood server secure` and the Helm chart set it. \
                 Otherwise, set it to the same long random string on all Sapwood brokers, and restart them.",
            ),
            Step::manual("Create a user for the link in Kafka. docs/migrating/moving-in.md lists the permissions that it needs."),
        ]);
    }
    if endpoints.is_secured {
        steps.push(Step::manual("Write the link's client settings for Kafka to kafka.properties."));
    }
    steps.push(Step::run(
        "Start copying topics, settings, ACLs, quotas and group offsets.",
        command("create", &format!(" --source {}{login}", endpoints.source)),
    ));
    if source.users.is_some_and(|users| users > 0) && !source.uses_zookeeper() {
        steps.push(Step::run(
            "Import the users from a copy of the metadata directory of a Kafka controller.",
            command("users", " --from __cluster_metadata-0"),
        ));
    }
    steps.push(Step::run("Wait until the lag is small.", command("describe", " --watch")));
    steps.push(Step::manual("Stop all clients of the copied topics, the producers first."));
    if source.has_schemas() {
        steps.push(Step::manual(
            "Stop the schema registry, because the switch refuses its group. Afterwards, restart \
             it on Sapwood, or replace it.",
        ));
    }
    steps.extend([
        Step::run("Switch. This cannot be undone.", command("switch", "")),
        Step::manual(format!("Start the clients with bootstrap.servers={target}.")),
    ]);
    steps.push(Step::run(
        "End the link. This checks that no client has stayed with Kafka.",
        command("finish", ""),
    ));
    steps.extend(registry(source, &format!("-b {target}")));
    steps
}

/// Describes the cluster that can hold the copies.
fn new_cluster(source: &Source) -> String {
    let topics = source.view.topics.values().filter(|topic| !topic.internal);
    let replicas = topics.flat_map(|topic| &topic.partitions).map(|one| one.replicas.len()).max();
    let brokers = counted(replicas.unwrap_or(1), "broker");
    let bytes = source.size_bytes.and_then(|bytes| u64::try_from(bytes).ok());
    let space = bytes.map(|bytes| format!(" and space for {} before replication", size(bytes)));
    format!("Start a Sapwood cluster with at least {brokers}{}.", space.unwrap_or_default())
}
