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

const SERVER: &str = "broker/server/src/";

/// The file that puts the parts of a broker together. It may import all of them.
const BROKER_FILE: &str = "broker/server/src/broker.rs";

/// The modules of the server that may name the `Broker`. Through it, any other module could reach
/// the higher layers without importing them.
const MAY_SEE_BROKER: &[&str] = &["api", "net", "lifecycle", "broker", "lib"];

/// Finds imports from the same or a higher layer, and uses of the `Broker` below the top layers.
pub fn findings(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources {
        find_uses_of_broker(source, &mut findings);
        if source.path != BROKER_FILE {
            find_upward_imports(source, &mut findings);
        }
    }
    findings
}

fn find_uses_of_broker(source: &Source, findings: &mut Vec<Finding>) {
    let Some(module) = top_level_module(source, SERVER) else { return };
    if MAY_SEE_BROKER.contains(&module) {
        return;
    }
    for (line, text) in source.lines() {
        if names_broker(text) {
            let what = format!(
                "`{module}` may not use the `Broker`: add the handle that it needs to its own struct"
            );
            findings.push(Finding { path: source.path.clone(), line, what });
        }
    }
}

/// Returns whether a line names the server's `Broker`. A path into another crate or an enum, such
/// as `ResourceKind::Broker`, does not count.
fn names_broker(line: &str) -> bool {
    for path in line.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':') {
        let is_in_server = matches!(path.split("::").next(), Some("Broker" | "crate" | "super"));
        if is_in_server && has_word(path, "Broker") {
            return true;
        }
    }
    false
}

/// A module that is in no layer may import nothing.
fn find_upward_imports(source: &Source, findings: &mut Vec<Finding>) {
    for (dir, layers) in LAYERS {
        let Some(module) = top_level_module(source, dir) else { continue };
        let own_layer = layers.iter().position(|layer| has_word(layer, module)).unwrap_or(0);
        for other in layers[own_layer..].iter().flat_map(|layer| layer.split(' ')) {
            if other == module {
                continue;
            }
            let import = format!("crate::{other}");
            for (line, text) in source.lines() {
                if has_word(text, &import) {
                    let what = format!("`{module}` may not import `{other}`");
                    findings.push(Finding { path: source.path.clone(), line, what });
                }
            }
        }
    }
}

/// Returns the module directly below `dir` that contains a file.
fn top_level_module<'a>(source: &'a Source, dir: &str) -> Option<&'a str> {
    source.path.strip_prefix(dir)?.split(['/', '.']).next()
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

    #[test]
    fn only_the_top_layers_see_the_broker() {
        let count = |file: &str, text: &str| {
            findings(&[Source::new(&format!("{SERVER}{file}"), text)]).len()
        };
        for file in ["logs/a.rs", "replication/balancer/a.rs", "context.rs", "new_module/a.rs"] {
            assert_eq!(count(file, "use crate::Broker;"), 1, "{file}");
        }
        for file in ["api/a.rs", "net/a.rs", "lifecycle/a.rs", "broker.rs"] {
            assert_eq!(count(file, "use crate::Broker;"), 0, "{file}");
        }
        assert_eq!(count("queues/a.rs", "fn run(broker: Arc<Broker>) {}"), 1);
        assert_eq!(count("queues/a.rs", "use crate::broker::Broker as Node;"), 1);
        assert_eq!(count("queues/a.rs", "let a: BrokerConfig = of(ResourceKind::Broker);"), 0);
    }
}
