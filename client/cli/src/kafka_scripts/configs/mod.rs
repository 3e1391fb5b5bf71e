//! `kafka-configs`: shows and changes the settings of topics, brokers, users, clients, IP
//! addresses, groups and client metrics.

mod alter;
mod changes;
mod checks;
mod credentials;
mod describe;
mod entity;
mod options;
mod quotas;

use std::process::ExitCode;

use client::admin::Resource;

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Script, Stop};
use options::{ALTER, BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, PARSER};

/// `kafka-configs.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-configs",
    classes: &["org.apache.kafka.tools.ConfigCommand", "kafka.admin.ConfigCommand"],
    run,
};

/// The exceptions for which only the message is printed.
const PLAIN: &[&str] = &[
    "UnsupportedVersionException",
    "IllegalArgumentException",
    "InvalidConfigurationException",
    "InvalidTopicException",
    "NumberFormatException",
];

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| match configs(&args, output).await {
        Ok(()) => 0,
        Err(stop) => stop.handle_common(&PARSER, output).unwrap_or_else(|exception| {
            failed(&args, &exception, output);
            1
        }),
    })
}

fn failed(args: &[String], exception: &JavaException, output: &mut Output) {
    if PLAIN.iter().any(|class| exception.is_a(class))
        || exception.class().starts_with("joptsimple.")
    {
        output.error(exception.message());
        return;
    }
    let line = args.join(" ");
    output.error(format!("Error while executing config command with args '{line}'"));
    output.error(exception);
}

async fn configs(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, client-metrics or \
         group",
    )?;
    let entities = checks::check(&parsed)?;
    let config = command_config(parsed.value(COMMAND_CONFIG)?.as_deref())?;
    let servers = parsed.value(BOOTSTRAP_SERVER)?;
    let controllers = parsed.value(BOOTSTRAP_CONTROLLER)?;
    let client = LazyAdmin::either(servers.as_deref(), controllers.as_deref(), &config)?;
    if parsed.has(ALTER) && entities.types.len() != entities.names.len() {
        let message = "An entity name must be specified for every entity type";
        return Err(JavaException::illegal_argument(message).into());
    }
    if parsed.has(ALTER) {
        alter::alter(&parsed, &entities, &client, output).await?
    } else {
        describe::describe(&parsed, &entities, &client, output).await?
    }
    Ok(())
}

/// Returns the config resource for an entity, or `None` for users, clients and IP addresses, which
/// have quotas instead.
fn resource(of_type: &str, name: &str) -> Result<Option<Resource>, JavaException> {
    let broker = || {
        let message = format!(
            "The entity name for {of_type} must be a valid integer broker id, found: {name}"
        );
        let id = name.parse().map(protocol::ids::NodeId);
        id.map_err(|_| JavaException::illegal_argument(message))
    };
    Ok(Some(match of_type {
        "topics" => Resource::Topic(name.to_owned()),
        "brokers" if name.is_empty() => Resource::Broker(None),
        "brokers" => Resource::Broker(Some(broker()?)),
        "broker-loggers" => Resource::BrokerLogger(broker()?),
        "client-metrics" => Resource::ClientMetrics(name.to_owned()),
        "groups" => Resource::Group(name.to_owned()),
        _ => return Ok(None),
    }))
}
