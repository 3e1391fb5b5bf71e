//! The parts of a JVM that monitoring connects to: Java agents and JMX. The broker serves the port
//! of a JMX exporter itself, and warns about the others.

use super::{Translation, java_options};
use crate::layers::Origin;
use crate::listeners::{HostPort, HttpListener};
use crate::problem::Problem;
use crate::value::Value;

const KEY: &str = "metrics.listener";
const AGENT_OPTIONS: [&str; 3] = ["-javaagent:", "-agentlib:", "-agentpath:"];
const JMX_OPTION: &str = "-Dcom.sun.management.jmxremote.port=";
const JMX_VARIABLES: [&str; 2] = ["JMX_PORT", "KAFKA_JMX_PORT"];

/// Serves the port of Prometheus' JMX exporter, and warns of all other agents and ports.
pub(super) fn translate(translation: &mut Translation<'_>) {
    for variable in JMX_VARIABLES {
        if let Some(port) = translation.variable(variable) {
            translation.warn(no_jmx(format!("{variable}={port}")));
        }
    }
    for variable in java_options::VARIABLES {
        for word in translation.variable(variable).unwrap_or_default().split_whitespace() {
            let option = word.trim_matches(['"', '\'']);
            if option.starts_with(JMX_OPTION) {
                translation.warn(no_jmx(format!("{option} in {variable}")));
            } else if AGENT_OPTIONS.iter().any(|prefix| option.starts_with(*prefix)) {
                replace_agent(translation, option, variable);
            }
        }
    }
}

fn no_jmx(what: String) -> Problem {
    let remedy = "Collect the metrics over HTTP, from metrics.listener or http.listener";
    Problem::error(what, "Sapwood has no JMX, so nothing can connect to this port", remedy)
}

fn replace_agent(translation: &mut Translation<'_>, option: &str, variable: &str) {
    // The arguments may contain a password, so messages leave them out.
    let (agent, arguments) = option.split_once('=').unwrap_or((option, ""));
    let what = format!("{agent} in {variable}");
    let name = agent.replace('-', "_").to_ascii_lowercase();
    let is_exporter = name.contains("prometheus") || name.contains("jmx_exporter");
    let Some((address, file)) = address_and_file(arguments).filter(|_| is_exporter) else {
        let remedy = "Remove it. Metrics are on metrics.listener or http.listener";
        translation.warn(Problem::error(what, "Sapwood cannot run a Java agent", remedy));
        return;
    };
    if is_served(translation, address.port) {
        return;
    }
    if translation.get(KEY).is_some() {
        let reason = format!("{KEY} is set, so port {} is not served", address.port);
        translation.warn(Problem::error(what, reason, format!("Remove the agent, or {KEY}")));
    } else if may_be_protected(translation, file) {
        let reason =
            format!("port {} is not served: {file} may require a login or TLS", address.port);
        let remedy = format!("Use http.listener, or set {KEY}={address} to serve it without them");
        translation.warn(Problem::error(what, reason, remedy));
    } else {
        let origin = Origin::Environment(variable.into());
        translation.set_default(KEY, address.to_string(), origin.clone());
        // The dashboards that read this port expect the exporter's series for each partition.
        translation.set_default("metrics.recording.level", "DEBUG", origin);
    }
}

/// Parses the exporter's arguments, `[HOST:]PORT:FILE`.
fn address_and_file(arguments: &str) -> Option<(HostPort, &str)> {
    arguments.match_indices(':').find_map(|(at, _)| {
        let address = &arguments[..at];
        let file = &arguments[at + 1..];
        let everywhere = address.parse::<u16>().map(|port| HostPort { host: String::new(), port });
        let address = everywhere.or_else(|_| HostPort::parse(address)).ok()?;
        Some((address, file))
    })
}

/// Returns whether the configuration already serves metrics on this port.
fn is_served(translation: &Translation<'_>, port: u16) -> bool {
    let address = |key: &str| HttpListener::parse(translation.get(key)?).ok()?.address;
    [KEY, "http.listener"].into_iter().filter_map(address).any(|address| address.port == port)
}

/// Returns whether the exporter's file may restrict who gets the metrics. The file is often
/// missing, because it was part of the user's image. In that case, the port of a cluster with
/// access control lists stays closed.
fn may_be_protected(translation: &Translation<'_>, file: &str) -> bool {
    let path = if file.starts_with('/') { translation.path(file) } else { file.into() };
    let Ok(text) = std::fs::read_to_string(path) else {
        return translation.get("authorizer.class.name").is_some_and(|class| !class.is_empty());
    };
    text.split_once("httpServer")
        .is_some_and(|(_, rest)| rest.contains("authentication") || rest.contains("ssl"))
}
