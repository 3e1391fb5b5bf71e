//! `kafka-metadata-quorum`: describes the metadata quorum, and adds or removes controllers.

use std::process::ExitCode;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use client::admin::{Quorum, QuorumReplica, RaftVoter};

use super::argparse::{Arg, Command, Group, Parsed, Parser, Refused, Type};
use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Script, table, uuid_error};
use crate::clock;
use client::properties::Properties;
use protocol::ids::{NodeId, Offset, TimestampMs};

/// `kafka-metadata-quorum.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-metadata-quorum",
    classes: &["org.apache.kafka.tools.MetadataQuorumCommand", "kafka.admin.MetadataQuorumCommand"],
    run,
};

const BOOTSTRAP_SERVER: Arg = Arg::value(
    &["--bootstrap-server"],
    "BOOTSTRAP_SERVER",
    "A comma-separated list of host:port pairs to use for establishing the connection to the Kafka cluster.",
)
.in_group(0);
const BOOTSTRAP_CONTROLLER: Arg = Arg::value(
    &["--bootstrap-controller"],
    "BOOTSTRAP_CONTROLLER",
    "A comma-separated list of host:port pairs to use for establishing the connection to the Kafka controllers.",
)
.in_group(0);
const COMMAND_CONFIG: Arg = Arg::value(
    &["--command-config"],
    "COMMAND_CONFIG",
    "Property file containing configs to be passed to Admin Client. For add-controller, the file is used to specify the \
     controller properties as well.",
);
const STATUS: Arg = Arg::flag(
    &["--status"],
    "A short summary of the quorum status and the other provides detailed information about the status of replication.",
)
.in_group(0);
const REPLICATION: Arg =
    Arg::flag(&["--replication"], "Detailed information about the status of replication")
        .in_group(1);
const HUMAN_READABLE: Arg = Arg::flag(&["--human-readable"], "Human-readable output").in_group(1);
const CONTROLLER_ID: Arg =
    Arg::value(&["--controller-id", "-i"], "CONTROLLER_ID", "The id of the controller to remove.")
        .of(Type::Integer)
        .required();
const DIRECTORY_ID: Arg = Arg::value(
    &["--controller-directory-id", "-d"],
    "CONTROLLER_DIRECTORY_ID",
    "The directory ID of the controller to remove.",
)
.required();
const DRY_RUN: Arg =
    Arg::flag(&["--dry-run"], "True if we should print what would be done, but not do it.");
/// This flag has no effect: a controller has no registration apart from its membership in the voter
/// set.
const UNREGISTER: Arg = Arg::flag(
    &["--unregister"],
    "If set, also unregister the controller after successfully removing it from the voter set.",
);

const PARSER: Parser = Parser {
    prog: "kafka-metadata-quorum",
    description: "This tool describes kraft metadata quorum status.",
    args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, COMMAND_CONFIG],
    groups: &[Group::one_of("")],
    commands: &[
        Command {
            name: "describe",
            description: "",
            help: "Describe the metadata quorum info",
            args: &[STATUS, REPLICATION, HUMAN_READABLE],
            groups: &[Group::titled("Status", ""), Group::titled("Replication", "")],
        },
        Command {
            name: "add-controller",
            description: "",
            help: "Add a controller to the KRaft controller cluster",
            args: &[DRY_RUN],
            groups: &[],
        },
        Command {
            name: "remove-controller",
            description: "",
            help: "Remove a controller from the KRaft controller cluster",
            args: &[CONTROLLER_ID, DIRECTORY_ID, DRY_RUN, UNREGISTER],
            groups: &[],
        },
    ],
    titles_commands: false,
    shows_defaults: true,
};

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| {
        let parsed = match PARSER.parse(&args, output) {
            Ok(parsed) => parsed,
            Err(Refused::Help) => return 0,
            Err(Refused::Invalid) => return 1,
        };
        match quorum(&parsed, output).await {
            Ok(()) => 0,
            Err(exception) => output.caught(&exception),
        }
    })
}

async fn quorum(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    let path = parsed.text(&COMMAND_CONFIG);
    if let Some(path) = path.as_ref().filter(|path| !std::path::Path::new(path).exists()) {
        return Err(JavaException::terse(format!("Properties file {path} does not exist.")));
    }
    let config = command_config(path.as_deref())?;
    let servers = parsed.text(&BOOTSTRAP_SERVER);
    let controllers = parsed.text(&BOOTSTRAP_CONTROLLER);
    let client = LazyAdmin::either(servers.as_deref(), controllers.as_deref(), &config)?;
    match parsed.command() {
        Some("describe") => describe(parsed, &client, output).await,
        Some("remove-controller") => remove(parsed, &client, output).await,
        _ if path.is_none() => Err(JavaException::terse(
            "You must supply the configuration file of the controller you are adding when using add-controller.",
        )),
        _ => add(parsed, &config, &client, output).await,
    }
}

/// A controller to add to the voters, as described by its `server.properties`.
struct NewVoter {
    voter: RaftVoter,
    endpoints: Vec<(String, String, u16)>,
}

const CONFIG_FILE_HINT: &str = "Is this a valid controller configuration file?";

impl NewVoter {
    fn read(config: &Properties) -> Result<Self, JavaException> {
        let value = |key: &str| config.get(key).map(str::trim).filter(|value| !value.is_empty());
        let needed = |key: &str, reason: &str| {
            value(key)
                .ok_or_else(|| JavaException::terse(format!("{key} {reason} {CONFIG_FILE_HINT}")))
        };
        let node = needed("node.id", "not found in configuration file.")?;
        let node: i32 =
            node.parse().map_err(|_| JavaException::terse(format!("invalid node.id={node}")))?;
        if node < 0 {
            return Err(JavaException::terse(format!(
                "node.id was negative in configuration file. {CONFIG_FILE_HINT}"
            )));
        }
        if !value("process.roles").is_some_and(|roles| roles.contains("controller")) {
            let reason = "process.roles did not contain 'controller' in configuration file.";
            return Err(JavaException::terse(format!("{reason} {CONFIG_FILE_HINT}")));
        }
        let dir = value("metadata.log.dir").or_else(|| value("log.dirs")?.split(',').next());
        let dir = dir.ok_or_else(|| {
            JavaException::terse(format!(
                "Neither metadata.log.dir nor log.dirs were found. {CONFIG_FILE_HINT}"
            ))
        })?;
        let directory = Self::directory(dir.trim())?;
        let names = needed("controller.listener.names", "was not found.")?;
        let endpoints = names.split(',').map(|name| {
            let name = name.trim();
            let listed = |key| endpoint(value(key).unwrap_or_default(), name);
            listed("advertised.listeners").or_else(|| listed("listeners")).ok_or_else(|| {
                let reason = "Cannot find information about controller listener name";
                JavaException::terse(format!("{reason}: {name}"))
            })
        });
        let endpoints = endpoints.collect::<Result<_, _>>()?;
        Ok(Self { voter: RaftVoter { node: NodeId(node), directory }, endpoints })
    }

    /// Returns the directory id of the controller's metadata log.
    fn directory(dir: &str) -> Result<[u8; 16], JavaException> {
        let path = std::path::Path::new(dir).join("meta.properties");
        let unreadable =
            || JavaException::terse(format!("Unable to read meta.properties from {dir}"));
        let text = std::fs::read(path).map_err(|_| unreadable())?;
        let identity = Properties::parse(&text).map_err(|_| unreadable())?;
        let id = identity.get("directory.id").and_then(directory_id);
        id.ok_or_else(|| JavaException::terse(format!("No directory id found in {dir}")))
    }
}

/// Returns the endpoint with this listener name, from a list in the format of `listeners`.
fn endpoint(list: &str, name: &str) -> Option<(String, String, u16)> {
    list.split(',').find_map(|listener| {
        let (its_name, address) = listener.trim().split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        let host = host.trim_matches(['[', ']']);
        let host = if host.is_empty() { "localhost" } else { host };
        let port = port.parse().ok()?;
        its_name.eq_ignore_ascii_case(name).then(|| (name.to_uppercase(), host.to_owned(), port))
    })
}

fn directory_id(text: &str) -> Option<[u8; 16]> {
    BASE64_URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()
}

async fn add(
    parsed: &Parsed,
    config: &Properties,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let NewVoter { voter, endpoints } = NewVoter::read(config)?;
    let verb = if parsed.has(&DRY_RUN) {
        "DRY RUN of adding"
    } else {
        client.reach_wrapped("addRaftVoter", output).await?;
        client.admin.add_voter(&voter, &endpoints).await.map_err(JavaException::wrapped)?;
        "Added"
    };
    let endpoints = endpoints.iter().map(|(name, host, port)| {
        if host.contains(':') {
            format!("{name}://[{host}]:{port}")
        } else {
            format!("{name}://{host}:{port}")
        }
    });
    let endpoints = endpoints.collect::<Vec<_>>().join(", ");
    let id = BASE64_URL_SAFE_NO_PAD.encode(voter.directory);
    output.line(format!(
        "{verb} controller {} with directory id {id} and endpoints: {endpoints}",
        voter.node
    ));
    Ok(())
}

async fn remove(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let id: i32 = parsed.number(&CONTROLLER_ID).unwrap_or(-1);
    if id < 0 {
        return Err(JavaException::terse(format!("Invalid negative --controller-id: {id}")));
    }
    let directory = parsed.text(&DIRECTORY_ID).unwrap_or_default();
    let Some(its_directory) = directory_id(&directory) else {
        let reason = uuid_error(&directory);
        return Err(JavaException::terse(format!(
            "Failed to parse --controller-directory-id: {reason}"
        )));
    };
    let verb = if parsed.has(&DRY_RUN) {
        "DRY RUN of removing"
    } else {
        let voter = RaftVoter { node: NodeId(id), directory: its_directory };
        client.reach_wrapped("removeRaftVoter", output).await?;
        client.admin.remove_voter(&voter).await.map_err(JavaException::wrapped)?;
        "Removed"
    };
    output.line(format!("{verb} KRaft controller {id} with directory id {directory}"));
    Ok(())
}

async fn describe(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let status = parsed.has(&STATUS);
    let replication = parsed.has(&REPLICATION);
    let human = parsed.has(&HUMAN_READABLE);
    match (status, replication) {
        (true, true) => Err(JavaException::terse(
            "Only one of --status or --replication should be specified with describe sub-command",
        )),
        (false, true) => print_replication(&fetch_quorum(client, output).await?, human, output),
        (true, false) if human => Err(JavaException::terse(
            "The option --human-readable is only supported along with --replication",
        )),
        (true, false) => {
            client.reach_wrapped("listNodes", output).await?;
            let cluster = client.admin.describe_cluster().await.map_err(JavaException::wrapped)?;
            print_status(&cluster.id, &fetch_quorum(client, output).await?, output);
            Ok(())
        }
        (false, false) => Err(JavaException::terse(
            "One of --status or --replication must be specified with describe sub-command",
        )),
    }
}

async fn fetch_quorum(client: &LazyAdmin, output: &mut Output) -> Result<Quorum, JavaException> {
    client.reach_wrapped("describeMetadataQuorum", output).await?;
    client.admin.quorum().await.map_err(JavaException::wrapped)
}

/// Returns the leader's entry in the list of voters, if there is one.
fn leader(quorum: &Quorum) -> Option<&QuorumReplica> {
    quorum.voters.iter().find(|voter| Some(voter.node) == quorum.leader)
}

/// Returns the log end offset of a member, or −1 if it is unknown.
fn end(replica: &QuorumReplica) -> i64 {
    replica.end.map_or(-1, Offset::get)
}

fn print_status(cluster: &str, quorum: &Quorum, output: &mut Output) {
    let (lag, lag_ms) = follower_lag(quorum);
    for (name, value) in [
        ("ClusterId", cluster.to_owned()),
        ("LeaderId", quorum.leader.map_or(-1, NodeId::get).to_string()),
        ("LeaderEpoch", quorum.epoch.to_string()),
        ("HighWatermark", quorum.high_watermark.to_string()),
        ("MaxFollowerLag", lag.to_string()),
        ("MaxFollowerLagTimeMs", lag_ms.to_string()),
        ("CurrentVoters", listed(&quorum.voters)),
        ("CurrentObservers", listed(&quorum.observers)),
    ] {
        output.line(format!("{:24}{value}", format!("{name}:")));
    }
}

/// Returns the lag of the slowest voter, in offsets and in milliseconds.
fn follower_lag(quorum: &Quorum) -> (i64, i64) {
    let slowest = quorum.voters.iter().min_by_key(|voter| end(voter));
    let (Some(leader), Some(slowest)) = (leader(quorum), slowest) else { return (0, -1) };
    let lag_ms = match (leader.last_caught_up, slowest.last_caught_up) {
        _ if leader.node == slowest.node => 0,
        (Some(leader), Some(slowest)) => leader.get() - slowest.get(),
        _ => -1,
    };
    (end(leader) - end(slowest), lag_ms)
}

fn listed(replicas: &[QuorumReplica]) -> String {
    let replica = |replica: &QuorumReplica| {
        let mut text = format!("{{\"id\": {}", replica.node);
        if replica.directory != [0; 16] {
            text.push_str(&format!(", \"directoryId\": \"{}\"", directory(replica)));
        }
        if !replica.endpoints.is_empty() {
            let endpoints = replica.endpoints.iter();
            let endpoints: Vec<String> =
                endpoints.map(|(name, host, port)| format!("\"{name}://{host}:{port}\"")).collect();
            text.push_str(&format!(", \"endpoints\": [{}]", endpoints.join(", ")));
        }
        text + "}"
    };
    let replicas: Vec<String> = replicas.iter().map(replica).collect();
    format!("[{}]", replicas.join(", "))
}

fn directory(replica: &QuorumReplica) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(replica.directory)
}

fn print_replication(
    quorum: &Quorum,
    human: bool,
    output: &mut Output,
) -> Result<(), JavaException> {
    let header = [
        "NodeId",
        "DirectoryId",
        "LogEndOffset",
        "Lag",
        "LastFetchTimestamp",
        "LastCaughtUpTimestamp",
        "Status",
    ];
    let Some(leader) = leader(quorum) else {
        return Err(JavaException::new("java.util.NoSuchElementException", "No value present"));
    };
    let followers = quorum.voters.iter().filter(|voter| Some(voter.node) != quorum.leader);
    let replicas = std::iter::once((leader, "Leader"))
        .chain(followers.map(|voter| (voter, "Follower")))
        .chain(quorum.observers.iter().map(|observer| (observer, "Observer")));
    let mut rows = Vec::new();
    for (replica, status) in replicas {
        rows.push([
            replica.node.to_string(),
            directory(replica),
            end(replica).to_string(),
            (end(leader) - end(replica)).to_string(),
            time(replica.last_fetch, human),
            time(replica.last_caught_up, human),
            status.to_owned(),
        ]);
    }
    table::print(header, &rows, output);
    Ok(())
}

fn time(at: Option<TimestampMs>, human: bool) -> String {
    match at {
        None => "-1".into(),
        Some(at) if human => format!("{} ms ago", clock::now().get() - at.get()),
        Some(at) => at.to_string(),
    }
}
