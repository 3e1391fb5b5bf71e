//! `kafka-cluster`: shows the id and endpoints of a cluster, and unregisters brokers.

use std::process::ExitCode;

use client::admin::RegisteredBroker;
use client::cluster::EndpointType;
use protocol::ids::NodeId;

use super::argparse::{Arg, Command, Group, Parsed, Parser, Refused, Type};
use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Script, broker_api_versions};

/// `kafka-cluster.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-cluster",
    classes: &["org.apache.kafka.tools.ClusterTool", "kafka.tools.ClusterTool"],
    run,
};

const BOOTSTRAP_SERVER: Arg = Arg::value(
    &["--bootstrap-server", "-b"],
    "BOOTSTRAP_SERVER",
    "A list of host/port pairs to use for establishing the connection to the Kafka cluster.",
)
.in_group(0);
const BOOTSTRAP_CONTROLLER: Arg = Arg::value(
    &["--bootstrap-controller", "-C"],
    "BOOTSTRAP_CONTROLLER",
    "A list of host/port pairs to use for establishing the connection to the KRaft controllers.",
)
.in_group(0);
const CONFIG: Arg = Arg::value(
    &["--config"],
    "CONFIG",
    "(DEPRECATED) A property file containing configurations for the Admin client. This option will be removed in a future \
     version. Use --command-config instead.",
);
const COMMAND_CONFIG: Arg = Arg::value(
    &["--command-config", "-c"],
    "COMMAND_CONFIG",
    "Config properties file for the Admin client.",
);
const ID: Arg = Arg::value(&["--id", "-i"], "ID", "The ID of the broker to unregister.")
    .of(Type::Integer)
    .required();
const CONTROLLER: Arg =
    Arg::value(&["--id", "-i"], "ID", "The ID of the controller to unregister.")
        .of(Type::Integer)
        .required();
const INCLUDE_FENCED: Arg = Arg::flag(
    &["--include-fenced-brokers"],
    "Whether to include fenced brokers when listing broker endpoints",
);

const CLUSTER_ID: &str = "cluster-id";
const UNREGISTER: &str = "unregister";
const UNREGISTER_CONTROLLER: &str = "unregister-controller";
const LIST_ENDPOINTS: &str = "list-endpoints";
const API_VERSIONS: &str = "api-versions";
const CONNECTION: &[Group] = &[Group::one_of("")];
const PARSER: Parser = Parser {
    prog: "kafka-cluster",
    description: "The Kafka cluster tool.",
    args: &[],
    groups: &[],
    commands: &[
        Command {
            name: CLUSTER_ID,
            description: "",
            help: "Get information about the ID of a cluster.",
            args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, CONFIG, COMMAND_CONFIG],
            groups: CONNECTION,
        },
        Command {
            name: UNREGISTER,
            description: "",
            help: "Unregister a broker.",
            args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, CONFIG, COMMAND_CONFIG, ID],
            groups: CONNECTION,
        },
        Command {
            name: UNREGISTER_CONTROLLER,
            description: "",
            help: "Unregister a controller.",
            args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, CONFIG, COMMAND_CONFIG, CONTROLLER],
            groups: CONNECTION,
        },
        Command {
            name: LIST_ENDPOINTS,
            description: "",
            help: "List endpoints",
            args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, CONFIG, COMMAND_CONFIG, INCLUDE_FENCED],
            groups: CONNECTION,
        },
        Command {
            name: API_VERSIONS,
            description: "",
            help: "Get information about the api versions of the brokers or controllers.",
            args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, CONFIG, COMMAND_CONFIG],
            groups: CONNECTION,
        },
    ],
    titles_commands: false,
    shows_defaults: true,
};

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| {
        let parsed = match PARSER.parse(&args, output) {
            Ok(parsed) => parsed,
            // In Kafka, argparse4j terminates the process here, with code 1 even for help.
            Err(Refused::Help | Refused::Invalid) => return 1,
        };
        match cluster(&parsed, output).await {
            Ok(()) => 0,
            Err(exception) => output.caught(&exception),
        }
    })
}

async fn cluster(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    let old = parsed.text(&CONFIG);
    let path = parsed.text(&COMMAND_CONFIG);
    if old.is_some() && path.is_some() {
        let message = "--config and --command-config cannot be specified together.";
        return Err(JavaException::illegal_argument(message));
    }
    if old.is_some() {
        output.line("Option --config has been deprecated and will be removed in a future version. Use --command-config instead.");
    }
    let config = command_config(old.or(path).as_deref())?;
    let controllers = parsed.text(&BOOTSTRAP_CONTROLLER);
    let client = LazyAdmin::either(
        parsed.text(&BOOTSTRAP_SERVER).as_deref(),
        controllers.as_deref(),
        &config,
    )?;
    match parsed.command() {
        Some(UNREGISTER) => {
            unregister(&client, NodeId(parsed.number(&ID).unwrap_or(-1)), output).await
        }
        Some(LIST_ENDPOINTS) => {
            let fenced = parsed.has(&INCLUDE_FENCED);
            if fenced && controllers.is_some() {
                let message = "The option --include-fenced-brokers is only supported with --bootstrap-server option";
                return Err(JavaException::illegal_argument(message));
            }
            list_endpoints(&client, fenced, output).await
        }
        Some(UNREGISTER_CONTROLLER) => {
            // Sapwood does not support unregistering controllers.
            client.reach_wrapped("unregisterController", output).await?;
            output.line("The target cluster does not support the controller unregistration API.");
            Ok(())
        }
        Some(API_VERSIONS) => {
            client.reach_wrapped("listNodes", output).await?;
            let brokers = broker_api_versions::versions_by_broker(&client).await;
            for line in brokers.map_err(JavaException::wrapped)?.iter() {
                output.line(line);
            }
            Ok(())
        }
        _ => cluster_id(&client, output).await,
    }
}

async fn cluster_id(client: &LazyAdmin, output: &mut Output) -> Result<(), JavaException> {
    client.reach_wrapped("listNodes", output).await?;
    let described = client.admin.describe_cluster().await.map_err(JavaException::wrapped)?;
    output.line(format!("Cluster ID: {}", described.id));
    Ok(())
}

async fn unregister(
    client: &LazyAdmin,
    id: NodeId,
    output: &mut Output,
) -> Result<(), JavaException> {
    client.reach_wrapped("unregisterBroker", output).await?;
    match client.admin.unregister_broker(id).await.map_err(JavaException::from) {
        Ok(()) => output.line(format!("Broker {id} is no longer registered.")),
        Err(exception) if exception.is_a("UnsupportedVersionException") => {
            output.line("The target cluster does not support the broker unregistration API.");
        }
        Err(exception) => return Err(exception.in_execution()),
    }
    Ok(())
}

async fn list_endpoints(
    client: &LazyAdmin,
    fenced: bool,
    output: &mut Output,
) -> Result<(), JavaException> {
    client.reach_wrapped("listNodes", output).await?;
    let mut brokers =
        client.admin.describe_cluster().await.map_err(JavaException::wrapped)?.brokers;
    brokers.retain(|broker| fenced || !broker.fenced);
    let host = brokers.iter().map(|broker| broker.address.host.len()).max().unwrap_or(100);
    let racks = brokers.iter().filter_map(|broker| Some(broker.rack.as_ref()?.len()));
    let rack = racks.max().unwrap_or(10);
    // The state (fenced or not) is only shown for brokers.
    let of_brokers = client.admin.cluster().options().endpoint_type == EndpointType::Brokers;
    let line = |[id, at, port, of, state, endpoint]: [&str; 6]| {
        let state = if of_brokers { format!("{state:10} ") } else { String::new() };
        format!("{id:10} {at:host$} {port:10} {of:rack$} {state}{endpoint:15}")
    };
    output.line(line(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"]));
    let endpoint_type = if of_brokers { "broker" } else { "controller" };
    for RegisteredBroker { id, address, rack, fenced } in brokers {
        let state = if fenced { "fenced" } else { "unfenced" };
        let id = id.to_string();
        let port = address.port.to_string();
        let rack = rack.as_deref().unwrap_or("null");
        output.line(line([&id, &address.host, &port, rack, state, endpoint_type]));
    }
    Ok(())
}
