//! Checks the order of the modules within `engine` and `server`. Cargo checks the order of crates.

use super::Finding;
use super::rings::has_word;
use super::source::Source;

/// The layers of each crate, from the lowest. A module may import only those of lower layers.
const LAYERS: &[(&str, &[&str])] = &[
    (
        "broker/engine/src/",
        &[
            "machine",
            "metadata partition",
            "controller group share txn",
            "coordinator",
            "reconcile",
            "restore",
        ],
    ),
    (
        "broker/server/src/",
        &[
            "telemetry",
            "scheduling",
            "peers",
            "context",
            "logs",
            "access auto_creation",
            "coordinators",
            "backups",
            "queues",
            "link replication",
            "schemas",
            "api",
            "net",
            "lifecycle",
        ],
    ),
];

/// The file that puts the parts of a broker together, and the part that must work without the
/// others.
const BROKER: &str = "broker/server/src/broker.rs";
const LOGS: &str = "broker/server/src/logs/";

/// Finds imports from the same or a higher layer. A module in no layer may import nothing.
pub fn findings(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| source.path.starts_with(LOGS)) {
        for (line, _) in source.lines().filter(|(_, text)| has_word(text, "Broker")) {
            let what = "`logs` may not use the `Broker`: add to its fields instead".into();
            findings.push(Finding { path: source.path.clone(), line, what });
        }
    }
    let sources = sources.iter().filter(|source| source.path != BROKER);
    for (source, (dir, layers)) in sources.flat_map(|one| LAYERS.iter().map(move |of| (one, of))) {
        let Some(me) = source.path.strip_prefix(dir).and_then(|rest| rest.split(['/', '.']).next())
        else {
            continue;
        };
        let own = layers.iter().position(|layer| has_word(layer, me)).unwrap_or(0);
        for other in
            layers[own..].iter().flat_map(|layer| layer.split(' ')).filter(|other| *other != me)
        {
            let import = format!("crate::{other}");
            for (line, _) in source.lines().filter(|(_, text)| has_word(text, &import)) {
                let what = format!("`{me}` may not import `{other}`");
                findings.push(Finding { path: source.path.clone(), line, what });
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_must_not_import_transactions() {
        let count = |text| findings(&[Source::new("broker/engine/src/group/a.rs", text)]).len();
        assert_eq!(count("use crate::txn::Txn;"), 1);
        assert_eq!(count("use crate::machine::Now;"), 0);
    }
}
