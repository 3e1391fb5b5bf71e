//! Checks that the modules of the broker do not import each other in a cycle.
//!
//! Only imports by module path count, such as `use super::draft::Draft`. A name that a parent module re-exports is not followed.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use super::source::Source;

/// Returns the files below `broker/src` that are part of an import cycle.
pub fn files_in_cycles(sources: &[Source]) -> BTreeSet<&str> {
    let files: BTreeMap<Vec<&str>, &Source> =
        sources.iter().filter_map(|source| Some((module(source)?, source))).collect();
    let pattern = Regex::new(r"\buse ((?:crate|self|super)(?:::\w+)+)").expect("a valid pattern");
    let imports = |importer: &[&str], source: &Source| -> BTreeSet<&str> {
        let paths = pattern.captures_iter(&source.code).filter_map(|found| found.get(1));
        let modules = paths.map(|path| resolve(importer, path.as_str()));
        let imported = modules.filter_map(|path| {
            (1..=path.len()).rev().find_map(|length| files.get(&path[..length]))
        });
        // Imports from a `mod.rs` do not count: a module may use the items of its parent module.
        imported
            .map(|file| file.path.as_str())
            .filter(|path| !path.ends_with("/mod.rs") && *path != source.path)
            .collect()
    };
    let graph: BTreeMap<_, _> = files
        .iter()
        .map(|(module, source)| (source.path.as_str(), imports(module, source)))
        .collect();
    let is_in_cycle = |start: &&str| {
        let (mut reached, mut next) = (BTreeSet::new(), vec![*start]);
        while let Some(file) = next.pop() {
            next.extend(graph[file].iter().filter(|imported| reached.insert(**imported)));
        }
        reached.contains(start)
    };
    graph.keys().copied().filter(is_in_cycle).collect()
}

/// Returns the module path of a file of the broker.
fn module(source: &Source) -> Option<Vec<&str>> {
    let path = source.path.strip_prefix("broker/src/")?.strip_suffix(".rs")?;
    Some(path.split('/').filter(|name| *name != "mod").collect())
}

/// Makes an imported path absolute.
fn resolve<'a>(importer: &[&'a str], path: &'a str) -> Vec<&'a str> {
    let mut resolved = importer.to_vec();
    for name in path.split("::") {
        match name {
            "crate" => resolved.clear(),
            "super" => drop(resolved.pop()),
            "self" => {}
            name => resolved.push(name),
        }
    }
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cycle_is_found_but_not_the_files_that_only_lead_to_it() {
        let sources = [
            Source::new("broker/src/x/a.rs", "use super::b::B;"),
            Source::new("broker/src/x/b.rs", "use crate::x::a::{A, C};"),
            Source::new("broker/src/x/c.rs", "use super::a::A;"),
        ];
        assert_eq!(
            files_in_cycles(&sources),
            BTreeSet::from(["broker/src/x/a.rs", "broker/src/x/b.rs"])
        );
    }
}
