//! The log dirs: shows which cluster they belong to, and formats empty ones.

use std::path::{Path, PathBuf};

use cli::kafka_scripts::{JavaException, Output};
use config::{BrokerConfig, InitialControllers};
use protocol::ids::NodeId;
use server::lifecycle::{BootstrapMetadata, set_initial_controllers};
use storage::dir::{ClusterId, DirectoryId, Identity, LogDir, Owner};
use storage::disk::AnyDisk;
use uuid::Uuid;

use super::releases::terse;
use crate::migration::kraft::releases::{FEATURES, Release};

const FILE_NAME: &str = "meta.properties";

/// The output of `info`.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) found: Vec<String>,
    /// The identity of the first formatted dir, as Kafka's tool prints it.
    pub(super) identity: Option<String>,
    pub(super) problems: Vec<String>,
}

/// The parameters of `format`.
pub(super) struct FormatOptions {
    pub(super) cluster_id: String,
    pub(super) skips_formatted: bool,
    /// The initial controllers, if the command line sets them.
    pub(super) initial: Option<InitialControllers>,
    /// The initial users and feature levels of the cluster.
    pub(super) bootstrap: BootstrapMetadata,
    pub(super) release: Release,
}

fn runtime_exception(message: String) -> JavaException {
    JavaException::new("java.lang.RuntimeException", message)
}

/// Returns all dirs, sorted by name.
fn all(config: &BrokerConfig) -> Vec<PathBuf> {
    let mut dirs = config.cluster.log_dirs.clone();
    dirs.push(config.cluster.metadata_log_dir.clone());
    dirs.sort();
    dirs.dedup();
    dirs
}

/// Returns the identity of a dir, or `None` if it is not formatted.
fn identity(dir: &Path) -> Result<Option<Identity>, JavaException> {
    let path = dir.join(FILE_NAME);
    let to_failure = |error: String| runtime_exception(format!("{}: {error}", path.display()));
    match std::fs::read(&path) {
        Ok(bytes) => {
            Identity::parse(&bytes).map(Some).map_err(|error| to_failure(error.to_string()))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(to_failure(error.to_string())),
    }
}

/// Inspects every dir.
pub(super) fn inspect(config: &BrokerConfig) -> Result<Report, JavaException> {
    let mut report = Report::default();
    let mut first: Option<Identity> = None;
    for dir in all(config) {
        let name = dir.display();
        if !dir.exists() {
            report.problems.push(format!("{name} does not exist"));
            continue;
        }
        if !dir.is_dir() {
            report.problems.push(format!("{name} is not a directory"));
            continue;
        }
        report.found.push(name.to_string());
        let Some(found) = identity(&dir)? else {
            report.problems.push(format!("{name} is not formatted."));
            continue;
        };
        match &first {
            None => first = Some(found),
            Some(first) if first.cluster_id != found.cluster_id => {
                report.problems.push("Mismatched cluster IDs between storage directories.".into());
            }
            Some(_) => {}
        }
    }
    report.identity = first.map(|identity| display_identity(&identity));
    Ok(report)
}

fn check_node(dir: &Path, found: &Identity, config: &BrokerConfig) -> Result<(), JavaException> {
    let stored = found.node_id;
    let wanted = config.cluster.node_id;
    if stored == wanted {
        return Ok(());
    }
    let path = dir.join(FILE_NAME);
    Err(runtime_exception(format!(
        "Stored node id {stored} doesn't match previous node id {wanted} in {}. If you moved your data, make sure your configured node id matches. If you intend to create a new node, you should remove all data in your data directories.",
        path.display()
    )))
}

fn display_identity(identity: &Identity) -> String {
    let cluster = identity.cluster_id.as_ref().map(|id| format!("cluster.id={id}, "));
    let directory = identity.directory_id.map(|id| format!("directory.id={id}, "));
    format!(
        "{{{}{}node.id={}, version=1}}",
        cluster.unwrap_or_default(),
        directory.unwrap_or_default(),
        identity.node_id
    )
}

/// Formats every dir that does not belong to a cluster yet.
pub(super) fn format(
    config: &BrokerConfig,
    wanted: &FormatOptions,
    output: &mut Output,
) -> Result<(), JavaException> {
    let cluster_id = ClusterId::new(&wanted.cluster_id)
        .ok_or_else(|| terse(format!("Invalid cluster id: {:?}", wanted.cluster_id)))?;
    let mut unformatted = Vec::new();
    let mut formatted = Vec::new();
    for dir in all(config) {
        match identity(&dir)? {
            None => unformatted.push(dir),
            Some(found) => {
                check_cluster(&dir, &found, &cluster_id)?;
                check_node(&dir, &found, config)?;
                formatted.push(dir);
            }
        }
    }
    // The metadata dir comes last, as in Kafka.
    let metadata = &config.cluster.metadata_log_dir;
    unformatted.sort_by_key(|dir| dir == metadata);
    formatted.sort_by_key(|dir| dir == metadata);
    if let Some(dir) = formatted.first().filter(|_| !wanted.skips_formatted) {
        return Err(terse(format!(
            "Log directory {} is already formatted. Use --ignore-formatted to ignore this directory and format the others.",
            dir.display()
        )));
    }
    if unformatted.is_empty() {
        output.line("All of the log directories are already formatted.");
        return Ok(());
    }
    output.line(bootstrap(wanted));
    for dir in &unformatted {
        let is_dynamic = !matches!(wanted.initial, None | Some(InitialControllers::Others));
        let kind = match (dir == metadata, is_dynamic) {
            (false, _) => "data",
            (true, false) => "metadata",
            (true, true) => "dynamic metadata voter",
        };
        let dir = dir.as_path();
        let version = wanted.release.0;
        output.line(format!(
            "Formatting {kind} directory {} with metadata.version {version}.",
            dir.display()
        ));
        let is_metadata = dir == metadata;
        let node_id = config.cluster.node_id;
        let initial = wanted.initial.as_ref().filter(|_| is_metadata);
        format_dir(dir, node_id, &cluster_id, initial)?;
        if is_metadata {
            wanted.bootstrap.write(dir).map_err(|error| runtime_exception(error.to_string()))?;
        }
    }
    Ok(())
}

fn check_cluster(dir: &Path, found: &Identity, wanted: &ClusterId) -> Result<(), JavaException> {
    let Some(stored) = found.cluster_id.as_ref().filter(|stored| *stored != wanted) else {
        return Ok(());
    };
    let path = dir.join(FILE_NAME);
    Err(runtime_exception(format!(
        "Invalid cluster.id in: {}. Expected {wanted}, but read {stored}",
        path.display()
    )))
}

/// Formats a dir in the same way as a broker does when it starts with an empty dir.
fn format_dir(
    dir: &Path,
    node_id: NodeId,
    cluster_id: &ClusterId,
    initial: Option<&InitialControllers>,
) -> Result<(), JavaException> {
    let given = match initial {
        Some(InitialControllers::Listed(listed)) => {
            listed.iter().find(|(voter, _)| voter.id == node_id).map(|(_, id)| *id)
        }
        _ => None,
    };
    let fresh = || DirectoryId::from_random(Uuid::new_v4().as_u128());
    let owner = Owner {
        node_id,
        cluster_id: Some(cluster_id.clone()),
        fresh_directory_id: given.unwrap_or_else(fresh),
    };
    LogDir::open(&AnyDisk::OS, dir, &owner)
        .map(drop)
        .map_err(|error| runtime_exception(error.to_string()))?;
    match initial {
        Some(initial) => set_initial_controllers(dir, initial)
            .map_err(|error| JavaException::new("java.io.IOException", error.to_string())),
        None => Ok(()),
    }
}

/// Formats the bootstrap records as Kafka's tool prints them, since scripts may expect that output.
/// Sapwood's metadata log actually begins with different records.
fn bootstrap(wanted: &FormatOptions) -> String {
    let (_, level, features) = wanted.release;
    let record = |name: &str, level: i16| {
        format!(
            "ApiMessageAndVersion(FeatureLevelRecord(name='{name}', featureLevel={level}) at version 0)"
        )
    };
    let mut others: Vec<(&str, i16)> = FEATURES.into_iter().zip(features).collect();
    others.retain(|(name, level)| *level > 0 && *name != "kraft.version");
    others.sort_unstable();
    let records = std::iter::once(record("metadata.version", level))
        .chain(others.into_iter().map(|(name, level)| record(name, level)));
    let records = records.collect::<Vec<_>>().join(", ");
    format!(
        "Bootstrap metadata: BootstrapMetadata(records=[{records}], metadataVersionLevel={level}, source=format command)"
    )
}
