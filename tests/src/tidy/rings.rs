//! Checks that the two inner layers (rings 1 and 2) are deterministic, by restricting the crates
//! and the parts of `std` that they may use.
//!
//! Ring 1 is pure. Ring 2 does I/O only through an injected disk, and gets the time as an argument.
//! That is why both can be replayed and simulated, and failing runs can be shrunk. A single read of
//! a clock would make the simulator's seed meaningless. So would iterating over a `HashMap`, whose
//! order differs from run to run.

use super::Finding;
use super::source::Source;

/// The paths that belong to rings 1 and 2: directories, or single files without the `.rs`
/// extension. Cargo and Clippy check the crate `engine`.
const RINGS: &[&str] = &[
    "protocol/src",
    "storage/src",
    "broker/server/src/access/auth",
    "broker/src/migration/kraft",
    "broker/src/zookeeper/tree",
];

/// The manifest that names all dependencies of the workspace.
const MANIFEST: &str = include_str!("../../../Cargo.toml");

/// The crates that rings 1 and 2 may use. Every other dependency of the workspace is forbidden,
/// including new ones.
const CRATES: &str = "protocol storage engine config kafka_protocol bytes uuid thiserror tracing arc_swap base64 serde serde_json \
                      crc_fast crc32fast flate2 lz4_flex twox_hash snap zstd aws_lc_rs jsonwebtoken libgssapi proptest";

/// The parts of the language, of `std` and of the allowed crates that rings 1 and 2 must not use,
/// each with the reason.
const FORBIDDEN: &[(&str, &str)] = &[
    ("async", "the runtime belongs to ring 3"),
    ("await", "the runtime belongs to ring 3"),
    ("::now(", "time must be passed in"),
    ("SystemTime", "time must be passed in"),
    ("std::time::Instant", "time must be passed in"),
    ("std::net", "sockets belong to ring 3"),
    ("std::thread", "threads belong to ring 3"),
    ("thread::", "threads belong to ring 3"),
    ("aws_lc_rs::rand", "randomness must be passed in"),
    ("new_v4", "randomness must be passed in"),
    ("std::env", "the environment belongs to ring 3"),
    ("std::fs", "the disk must be passed in"),
    ("std::process", "processes belong to ring 3"),
];

/// The files that implement the injected disk, or have a module with a crate's name, each with the
/// forbidden names that it may use.
const EXCEPTIONS: &[(&str, &[&str])] = &[
    ("protocol/src/validator", &["schemas"]),
    ("protocol/src/kraft", &["schemas"]),
    ("storage/src/disk", &["libc"]),
    ("storage/src/disk/os", &["std::fs", "memmap2", "rustix"]),
    ("storage/src/map", &["std::fs", "libc", "memmap2"]),
];

/// The client, which belongs to ring 3 (the outer layer, which does I/O) but also runs in
/// simulations.
const CLIENT: &str = "client/src";

/// The only place where the client may use the outside world directly.
const CLIENTS_PLATFORM: &str = "client/src/platform";

/// Things that the client must take from its platform, so that a simulation can replace them.
const PLATFORM_ONLY: &[(&str, &str)] = &[
    ("SystemTime", "the wall-clock time comes from the platform"),
    ("std::time::Instant", "tokio's clock can be paused"),
    ("rand", "randomness comes from the platform"),
    ("net", "streams come from the platform"),
    ("std::thread", "the simulation has only one thread"),
    ("spawn_blocking", "the simulation has only one thread"),
    ("HashMap", "its order differs between runs"),
    ("HashSet", "its order differs between runs"),
];

/// Finds every use of the outside world in rings 1 and 2, and in the client outside its platform.
pub fn findings(sources: &[Source]) -> Vec<Finding> {
    let in_rings =
        sources.iter().filter(|source| RINGS.iter().any(|ring| is_in(&source.path, ring)));
    let in_rings =
        in_rings.flat_map(|source| mentions(source).into_iter().chain(iterated_maps(source)));
    let client = sources
        .iter()
        .filter(|source| is_in(&source.path, CLIENT) && !is_in(&source.path, CLIENTS_PLATFORM));
    in_rings.chain(client.flat_map(nondeterminism)).collect()
}

/// Finds code in the client whose behaviour may differ from run to run on the same platform.
fn nondeterminism(source: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut find = |line, what| {
        findings.push(Finding { path: source.path.clone(), line, what });
    };
    for (line, text) in source.lines() {
        for (word, reason) in PLATFORM_ONLY.iter().filter(|(word, _)| has_word(text, word)) {
            find(line, format!("the client must not use `{word}`: {reason}"));
        }
    }
    for (at, select) in source.code.match_indices("select! {") {
        if !source.code[at + select.len()..].trim_start().starts_with("biased;") {
            find(source.line_of(at), "a `select!` without `biased` is random".into());
        }
    }
    findings
}

fn is_in(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('/') || rest == ".rs")
}

/// Returns the dependencies of the workspace that are not in [`CRATES`], spelled as in Rust code
/// (`_` for `-`).
fn forbidden_crates() -> Vec<String> {
    let lines = MANIFEST.lines().skip_while(|line| *line != "[workspace.dependencies]").skip(1);
    let lines = lines.take_while(|line| !line.starts_with('['));
    let names = lines.filter_map(|line| Some(line.split_once(" = ")?.0.replace('-', "_")));
    names.filter(|name| !has_word(CRATES, name)).collect()
}

fn mentions(source: &Source) -> Vec<Finding> {
    let mut crates = forbidden_crates();
    crates.retain(|name| source.code.contains(name));
    let is_excepted = |name: &str| {
        EXCEPTIONS
            .iter()
            .any(|(prefix, allowed)| is_in(&source.path, prefix) && allowed.contains(&name))
    };
    let mut findings = Vec::new();
    for (line, text) in source.lines() {
        let words = FORBIDDEN.iter().copied().filter(|(word, _)| has_word(text, word));
        let crates = crates.iter().filter(|name| has_path_start(text, name));
        let crates = crates.map(|name| (name.as_str(), "the crate is not listed as pure"));
        for (name, reason) in words.chain(crates).filter(|(name, _)| !is_excepted(name)) {
            let what = format!("rings 1 and 2 must not use `{name}`: {reason}");
            findings.push(Finding { path: source.path.clone(), line, what });
        }
    }
    findings
}

/// Returns whether the line has a path that begins with `name::`, and does not merely contain it.
fn has_path_start(line: &str, name: &str) -> bool {
    let start = format!("{name}::");
    line.match_indices(&start).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        !before.is_some_and(|c| c.is_alphanumeric() || matches!(c, '_' | ':' | '.'))
    }) && !line.trim_start().starts_with("mod ")
}

/// Returns whether `word` occurs in `text`, and not just as part of a longer name.
pub(super) fn has_word(text: &str, word: &str) -> bool {
    let is_name = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(word).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + word.len()..].chars().next();
        let goes_on_before = word.starts_with(is_name) && before.is_some_and(is_name);
        let goes_on_after = word.ends_with(is_name) && after.is_some_and(is_name);
        !goes_on_before && !goes_on_after
    })
}

const ITERATION: &[&str] = &[
    ".iter()",
    ".iter_mut()",
    ".into_iter()",
    ".keys()",
    ".into_keys()",
    ".values()",
    ".values_mut()",
    ".into_values()",
    ".drain()",
    ".retain(",
];

/// Finds iterations over variables that this file declares as a `HashMap` or `HashSet`.
fn iterated_maps(source: &Source) -> Vec<Finding> {
    let names = hashed_names(&source.code);
    let mut findings = Vec::new();
    for (line, text) in source.lines() {
        let iterated = names.iter().find(|name| is_iterated(text, name));
        findings.extend(iterated.map(|name| Finding {
            path: source.path.clone(),
            line,
            what: format!(
                "`{name}` is a hash map or set, and its iteration order differs between runs"
            ),
        }));
    }
    findings
}

/// The names of fields, arguments and variables that are a `HashMap` or `HashSet`.
fn hashed_names(code: &str) -> Vec<String> {
    let mut names = Vec::new();
    for kind in ["HashMap", "HashSet"] {
        for (at, _) in code.match_indices(kind) {
            let before = code[..at].trim_end().trim_end_matches(['&', '=', ':', ' ']).trim_end();
            let before =
                before.strip_suffix("mut").unwrap_or(before).trim_end_matches(['&', ':', '=', ' ']);
            let name: String =
                before.chars().rev().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
            let name: String = name.chars().rev().collect();
            if !name.is_empty() && !["use", "collections", "mut", "let"].contains(&name.as_str()) {
                names.push(name);
            }
        }
    }
    names
}

fn is_iterated(line: &str, name: &str) -> bool {
    let called = ITERATION.iter().any(|call| has_word(line, &format!("{name}{call}")));
    let looped = line.split_once(" in ").is_some_and(|(before, rest)| {
        let over = rest.trim_end().trim_end_matches('{').trim().trim_start_matches(['&', ' ']);
        let over = over.strip_prefix("mut ").unwrap_or(over);
        before.trim_start().starts_with("for ") && (over == name || over == format!("self.{name}"))
    });
    called || looped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_findings(path: &str, text: &str) -> usize {
        findings(&[Source::new(path, text)]).len()
    }

    #[test]
    fn clocks_are_allowed_only_in_the_shell() {
        assert_eq!(
            count_findings("broker/server/src/access/auth/x.rs", "let a = Instant::now();"),
            1
        );
        assert_eq!(count_findings("broker/server/src/net/x.rs", "let a = Instant::now();"), 0);
        assert_eq!(
            count_findings(
                "broker/server/src/access/auth/x.rs",
                "// Instant::now()\nlet random = 1;"
            ),
            0
        );
    }

    #[test]
    fn the_client_gets_time_and_randomness_only_from_its_platform() {
        assert_eq!(count_findings("client/src/retry.rs", "let chance = rand::rng();"), 1);
        assert_eq!(count_findings("client/src/platform/chance.rs", "let chance = rand::rng();"), 0);
        assert_eq!(count_findings("client/cli/src/lines.rs", "let chance = rand::rng();"), 0);
        assert_eq!(
            count_findings("client/src/a.rs", "tokio::select! {\n biased;\n a = b => {}\n}"),
            0
        );
        assert_eq!(count_findings("client/src/a.rs", "tokio::select! {\n a = b => {}\n}"), 1);
    }

    #[test]
    fn only_the_disk_module_may_access_files() {
        assert_eq!(count_findings("storage/src/disk/os.rs", "use std::fs;"), 0);
        assert_eq!(count_findings("storage/src/log/append.rs", "use std::fs;"), 1);
    }

    #[test]
    fn iterating_over_a_hash_map_is_reported_but_lookups_are_not() {
        let declared = "struct A { members: HashMap<u8, u8>, sorted: BTreeMap<u8, u8> }\n";
        let walk = |line: &str| {
            count_findings("broker/server/src/access/auth/x.rs", &format!("{declared}{line}"))
        };
        assert_eq!(walk("for (a, b) in &self.members {"), 1);
        assert_eq!(walk("self.members.values().count()"), 1);
        assert_eq!(walk("self.members.get(&1)"), 0);
        assert_eq!(walk("for (a, b) in &self.sorted {"), 0);
        assert_eq!(walk("let mut b = HashSet::new();\nfor x in b {"), 1);
    }

    #[test]
    fn only_listed_crates_may_be_used_in_the_rings() {
        for name in ["client", "cli", "tokio", "rand", "tokio_rustls"] {
            assert_eq!(
                count_findings("broker/server/src/access/auth/x.rs", &format!("use {name}::x;")),
                1,
                "{name}"
            );
        }
        assert_eq!(
            count_findings(
                "broker/server/src/access/auth/x.rs",
                "use protocol::sasl; let client = 1;"
            ),
            0
        );
    }
}
