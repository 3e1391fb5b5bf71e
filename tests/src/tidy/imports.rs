//! Checks which module may import which.
//!
//! The tables match docs/architecture.md, section 7: each entry lists the modules that a module may import. A module that is not listed may
//! import none of ours, so a new module must first be added to a table, where a reviewer will see it.

use super::Finding;
use super::rings::has_word;
use super::source::Source;

/// Each crate, identified by its directory, and the workspace crates that it may import.
const CRATES: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("storage", &["protocol"]),
    ("client", &["protocol"]),
    ("cli", &["protocol", "client"]),
    ("bench", &["protocol", "client", "cli"]),
    ("broker", &["protocol", "storage", "client", "cli", "bench"]),
    ("tests", &["protocol", "storage", "client", "cli", "bench", "broker"]),
];

/// Each module of the broker, and the broker modules that it may import. `config` and `telemetry` belong to no ring (layer).
const MODULES: &[(&str, &[&str])] = &[
    ("machine", &[]),
    ("platform", &["machine"]),
    ("config", &[]),
    ("telemetry", &["config"]),
    ("metadata", &["machine", "config"]),
    ("kraft", &["metadata", "config"]),
    ("controller", &["machine", "metadata", "config"]),
    ("group", &["machine", "metadata", "config"]),
    ("txn", &["machine", "config"]),
    ("auth", &["machine", "metadata", "config"]),
    ("quota", &["machine", "metadata", "config"]),
    ("znode", &["machine", "metadata"]),
    ("switch", &["machine", "metadata"]),
    ("partition", &["machine", "config"]),
    ("coordinator", &["machine", "partition", "group", "txn", "config"]),
    ("raft", &["platform", "machine", "metadata", "controller", "config", "telemetry"]),
    (
        "reconcile",
        &["machine", "metadata", "partition", "coordinator", "raft", "config", "telemetry"],
    ),
    (
        "node",
        &[
            "switch",
            "platform",
            "machine",
            "metadata",
            "controller",
            "group",
            "txn",
            "auth",
            "quota",
            "partition",
            "coordinator",
            "raft",
            "config",
            "telemetry",
        ],
    ),
    (
        "housekeeping",
        &["platform", "machine", "partition", "node", "replication", "config", "telemetry"],
    ),
    (
        "replication",
        &[
            "platform",
            "machine",
            "metadata",
            "controller",
            "partition",
            "raft",
            "node",
            "txn",
            "config",
            "telemetry",
        ],
    ),
    (
        "link",
        &[
            "switch",
            "txn",
            "platform",
            "machine",
            "metadata",
            "controller",
            "group",
            "partition",
            "node",
            "config",
            "telemetry",
        ],
    ),
    (
        "api",
        &[
            "znode",
            "switch",
            "link",
            "platform",
            "machine",
            "metadata",
            "controller",
            "group",
            "txn",
            "auth",
            "quota",
            "partition",
            "coordinator",
            "raft",
            "reconcile",
            "node",
            "config",
            "telemetry",
        ],
    ),
    ("net", &["platform", "metadata", "api", "auth", "raft", "config", "telemetry"]),
    (
        "console",
        &[
            "link",
            "platform",
            "machine",
            "metadata",
            "auth",
            "group",
            "txn",
            "partition",
            "raft",
            "node",
            "net",
            "config",
            "telemetry",
        ],
    ),
    ("zookeeper", &["platform", "metadata", "znode", "node", "net", "config"]),
    (
        "server",
        &[
            "platform",
            "machine",
            "metadata",
            "kraft",
            "controller",
            "group",
            "txn",
            "auth",
            "quota",
            "partition",
            "coordinator",
            "raft",
            "reconcile",
            "node",
            "housekeeping",
            "replication",
            "link",
            "api",
            "net",
            "console",
            "zookeeper",
            "config",
            "telemetry",
        ],
    ),
    ("commands", &["server", "kraft", "metadata", "config"]),
];

/// Restricted libraries, each with the only paths where it may be used.
const KEPT: &[(&str, &[&str])] = &[
    ("openraft", &["broker/src/raft"]),
    ("openraft_rt", &["broker/src/raft"]),
    ("openraft_rt_tokio", &["broker/src/raft"]),
    ("memmap2", &["storage/src/disk/os", "storage/src/map", "storage/src/disk/map"]),
    ("kafka_protocol", &["protocol/src", "client/src/wire"]),
    ("clap", &["client/cli", "bench/src", "broker/src"]),
];

/// Finds imports that the tables do not allow.
pub fn findings(sources: &[Source]) -> Vec<Finding> {
    sources
        .iter()
        .flat_map(|source| {
            let mut all = foreign_crates(source);
            all.extend(foreign_modules(source));
            all.extend(kept_libraries(source));
            all
        })
        .collect()
}

fn refusal(me: &str, other: &str) -> String {
    format!("`{me}` may not import `{other}`")
}

fn finding(source: &Source, line: usize, what: String) -> Finding {
    Finding { path: source.path.clone(), line, what }
}

fn foreign_crates(source: &Source) -> Vec<Finding> {
    let folder = source.path.split_once("/src/").map(|(folder, _)| folder);
    let home = folder.and_then(|folder| folder.rsplit('/').next());
    let Some((me, allowed)) = CRATES.iter().find(|(name, _)| home == Some(name)) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    for (line, text) in source.lines() {
        for (other, _) in CRATES {
            let named = has_path_start(text, other);
            if named && other != me && !allowed.contains(other) {
                findings.push(finding(source, line, refusal(me, other)));
            }
        }
    }
    findings
}

/// Returns whether the line has a path that begins with `name::`, and does not merely contain it.
pub(super) fn has_path_start(line: &str, name: &str) -> bool {
    let start = format!("{name}::");
    line.match_indices(&start).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        !before.is_some_and(|c| c.is_alphanumeric() || matches!(c, '_' | ':' | '.'))
    }) && !line.trim_start().starts_with("mod ")
}

fn foreign_modules(source: &Source) -> Vec<Finding> {
    let Some(rest) = source.path.strip_prefix("broker/src/") else { return Vec::new() };
    let me = rest.split(['/', '.']).next().unwrap_or_default();
    if matches!(me, "lib" | "main" | "bin" | "cli") {
        return Vec::new();
    }
    let allowed = MODULES.iter().find(|(name, _)| *name == me).map(|(_, allowed)| *allowed);
    let Some(allowed) = allowed else {
        return vec![finding(
            source,
            1,
            format!("the module `{me}` is not in the table of imports (tests/src/tidy/imports.rs)"),
        )];
    };
    crate_paths(&source.code)
        .into_iter()
        .filter(|(_, module)| module != me && !allowed.contains(&module.as_str()))
        .filter(|(_, module)| MODULES.iter().any(|(name, _)| name == module))
        .map(|(at, module)| finding(source, source.line_of(at), refusal(me, &module)))
        .collect()
}

/// The first name after each `crate::`, with its position. A group such as `crate::{a, b::c}` has several.
fn crate_paths(code: &str) -> Vec<(usize, String)> {
    let mut paths = Vec::new();
    for (at, start) in code.match_indices("crate::") {
        let rest = &code[at + start.len()..];
        if let Some(group) = rest.strip_prefix('{') {
            paths.extend(group_members(group).into_iter().map(|name| (at, name)));
        } else {
            paths.push((at, name(rest)));
        }
    }
    paths
}

/// The first names of the members of `{a, b::{c, d}, e}`.
fn group_members(group: &str) -> Vec<String> {
    let mut depth = 0;
    let mut members = vec![String::new()];
    for c in group.chars() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => members.push(String::new()),
            _ if depth == 0 => members.last_mut().expect("never empty").push(c),
            _ => {}
        }
    }
    members.iter().map(|member| name(member.trim())).filter(|name| !name.is_empty()).collect()
}

fn name(text: &str) -> String {
    text.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
}

fn kept_libraries(source: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (library, places) in KEPT {
        let at_home = places.iter().any(|place| source.path.starts_with(place));
        let lines = source.lines().filter(|(_, text)| has_word(text, library));
        if !at_home {
            findings.extend(lines.map(|(line, _)| {
                finding(source, line, format!("only {} may name `{library}`", places.join(" and ")))
            }));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(path: &str, text: &str) -> usize {
        findings(&[Source::new(path, text)]).len()
    }

    #[test]
    fn importing_a_crate_of_a_higher_layer_is_reported() {
        assert_eq!(count("protocol/src/a.rs", "use storage::Log;"), 1);
        assert_eq!(count("storage/src/a.rs", "use protocol::ids::Offset;"), 0);
        assert_eq!(count("client/src/a.rs", "use cli::Failure;"), 1);
        assert_eq!(count("client/cli/src/a.rs", "use client::Error;"), 0);
        assert_eq!(count("storage/src/a.rs", "use crate::client::X; fn f(a: my::broker::B) {}"), 0);
    }

    #[test]
    fn groups_must_not_import_transactions() {
        assert_eq!(count("broker/src/group/a.rs", "use crate::txn::Txn;"), 1);
        assert_eq!(count("broker/src/group/a.rs", "use crate::{machine::Now, txn::{A, B}};"), 1);
        assert_eq!(count("broker/src/group/a.rs", "use crate::machine::Now;"), 0);
        assert_eq!(count("broker/src/newcomer.rs", ""), 1);
    }

    #[test]
    fn openraft_may_be_named_in_one_place_only() {
        assert_eq!(count("broker/src/raft/host.rs", "use openraft::Raft;"), 0);
        assert_eq!(count("broker/src/api/mod.rs", "use openraft::Raft;"), 1);
    }
}
