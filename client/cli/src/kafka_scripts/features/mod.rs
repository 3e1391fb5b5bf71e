//! `kafka-features`: shows and changes the feature levels of a cluster (KIP-584, KIP-1022).

mod options;
mod releases;
mod update;

use std::process::ExitCode;

use client::error::Error;
use protocol::ids::NodeId;

use super::argparse::{Parsed, Refused};
use super::lazy_admin::{LazyAdmin, command_config, node_assignment_timeout};
use super::{JavaException, Output, Script};
use options::{
    BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, DESCRIBE, DISABLE, FEATURE,
    FEATURE_DEPENDENCIES, NODE_ID, PARSER, RELEASE_VERSION, VERSION_MAPPING,
};
use releases::METADATA_VERSION;

/// `kafka-features.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-features",
    classes: &["org.apache.kafka.tools.FeatureCommand", "kafka.admin.FeatureCommand"],
    run,
};

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| {
        let parsed = match PARSER.parse_tersely(&args, output, usage_error) {
            Ok(parsed) => parsed,
            Err(Refused::Help) => return 0,
            Err(Refused::Invalid) => return 1,
        };
        match features(&parsed, output).await {
            Ok(code) => code,
            Err(exception) => output.caught(&exception),
        }
    })
}

/// Formats the error for an invalid command line.
fn usage_error(reason: &str) -> String {
    format!("Command line error: {reason}. Type --help for help.")
}

/// Runs the command, and returns the exit code.
async fn features(parsed: &Parsed, output: &mut Output) -> Result<u8, JavaException> {
    let command = parsed.command().unwrap_or_default();
    match command {
        VERSION_MAPPING => {
            releases::print_mapping(parsed.text(&RELEASE_VERSION).as_deref(), output)?;
            return Ok(0);
        }
        FEATURE_DEPENDENCIES => {
            for feature in parsed.texts(&FEATURE) {
                let (name, level) = name_and_level(&feature)?;
                releases::print_dependencies(name, level, output)?;
            }
            return Ok(0);
        }
        _ => {}
    }
    let config = command_config(parsed.text(&COMMAND_CONFIG).as_deref())?;
    let servers = parsed.text(&BOOTSTRAP_SERVER);
    let controllers = parsed.text(&BOOTSTRAP_CONTROLLER);
    if servers.is_none() && controllers.is_none() {
        let reason = "You must specify either --bootstrap-controller or --bootstrap-server.";
        output.error_text(usage_error(reason));
        return Ok(1);
    }
    let client = LazyAdmin::either(servers.as_deref(), controllers.as_deref(), &config)?;
    match command {
        DESCRIBE => describe(parsed.number(&NODE_ID), &client, output).await?,
        DISABLE => {
            let disabled = parsed.texts(&FEATURE).into_iter().map(|name| (name, 0)).collect();
            update::update(command, disabled, parsed, &client, output).await?;
        }
        _ => {
            let wanted = update::wanted(command, parsed, output)?;
            update::update(command, wanted, parsed, &client, output).await?;
        }
    }
    Ok(0)
}

async fn describe(
    node: Option<i32>,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    if let Some(node) = node.filter(|node| *node < 0) {
        let message = format!("Invalid node id {node}: must be non-negative.");
        return Err(JavaException::illegal_argument(message));
    }
    client.reach_wrapped("describeFeatures", output).await?;
    let fetch = || client.admin.features(node.map(NodeId));
    let features = client.admin.cluster().retrying(fetch).await.map_err(|error| match error {
        // The node was not reachable, even after several attempts.
        Error::Unreachable { .. } => node_assignment_timeout("describeFeatures").in_execution(),
        error => JavaException::wrapped(error),
    })?;
    let epoch = features.epoch.map_or_else(|| "-".into(), |epoch| epoch.to_string());
    for feature in features.known {
        let shown = |level: i16| match releases::metadata_version(level) {
            _ if feature.name != METADATA_VERSION => level.to_string(),
            Some(version) => version.to_owned(),
            None => format!("UNKNOWN {level}"),
        };
        let first = shown(*feature.supported.start());
        let last = shown(*feature.supported.end());
        output.line(format!(
            "Feature: {:40}  SupportedMinVersion: {first:15}  SupportedMaxVersion: {last:15}  FinalizedVersionLevel: {:15}  Epoch: {epoch}",
            feature.name,
            shown(feature.level),
        ));
    }
    Ok(())
}

fn name_and_level(text: &str) -> Result<(&str, i16), JavaException> {
    let failed = |reason: &str| {
        JavaException::runtime(format!("Can't parse feature=level string {text}: {reason}"))
    };
    let (name, level) = text.split_once('=').ok_or_else(|| failed("equals sign not found."))?;
    let name = name.trim();
    let level = level.trim();
    match level.parse() {
        Ok(level) => Ok((name, level)),
        Err(_) => Err(failed(&format!("unable to parse {level} as a short."))),
    }
}
