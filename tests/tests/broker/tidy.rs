//! Checks rules that the compiler cannot, for the whole workspace.

use std::collections::BTreeSet;
use std::process::Command;

use sapwood_tests::process::CmdOutput;
use sapwood_tests::tidy::source::{files, sources, workspace};
use sapwood_tests::tidy::{assert_none, documents, imports, rings, uncalled, unread, words};

#[test]
fn rings_1_and_2_use_no_clock_randomness_sockets_or_threads() {
    assert_none(&rings::findings(&sources()));
}

#[test]
fn modules_import_only_what_the_table_allows() {
    assert_none(&imports::findings(&sources()));
}

#[test]
fn every_supported_key_is_read_or_listed() {
    let path = workspace().join("tests/src/tidy/unread.txt");
    let unread = unread::unread(&sources());
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
        std::fs::write(&path, unread::listing(&unread)).expect("write the list");
    }
    let listed = unread::listed(&std::fs::read_to_string(&path).expect("read the list"));
    let fresh: Vec<&String> = unread.difference(&listed).collect();
    assert!(fresh.is_empty(), "{fresh:?} are not read: read them, or mark them as ineffective");
    let stale: Vec<&String> = listed.difference(&unread).collect();
    assert!(stale.is_empty(), "{stale:?} are read: remove them from the list");
}

#[test]
fn no_function_is_called_only_by_tests() {
    assert_none(&uncalled::findings(&sources()));
}

#[test]
fn no_file_contains_a_machine_specific_path() {
    let endings = [
        "rs",
        "md",
        "toml",
        "sh",
        "yml",
        "yaml",
        "txt",
        "tsv",
        "properties",
        "service",
        "py",
        "json",
    ];
    assert_none(&words::machine_paths(&files(&endings)));
}

#[test]
fn pages_mention_only_existing_source_files() {
    assert_none(&documents::missing_sources(&files(&["md"]), &files(&["rs"])));
}

#[test]
fn comments_begin_with_a_noun_phrase_or_a_verb() {
    assert_none(&words::clauses(&files(&["rs"])));
}

/// Returns the crates that `cargo tree` lists with these flags, each with its features.
fn crates(flags: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(workspace());
    cargo.args(["tree", "--offline", "--prefix=none", "--format={p} [{f}]"]);
    let tree = CmdOutput::by(cargo.args(flags.split(' '))).expect("cargo runs");
    assert_eq!(tree.code, Some(0), "{}", tree.err);
    tree.out.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn releases_are_built_without_the_test_features_of_dependencies() {
    let script = std::fs::read_to_string(workspace().join("packaging/static-binary"));
    assert!(script.expect("the script exists").contains("--no-default-features"));
    for line in crates("--no-default-features -e normal") {
        assert!(!line.contains("test-util"), "a release has {line}");
    }
}

/// Regression test: criterion enabled zerocopy's `derive`, so the tests built every crate above
/// zerocopy a second time.
#[test]
fn the_tests_build_each_crate_with_the_same_features_as_cargo_run() {
    let run = crates("-e normal,build");
    let test = crates("--workspace -e normal,build,dev");
    let rebuilt: Vec<&String> = run.difference(&test).collect();
    assert!(
        rebuilt.is_empty(),
        "the tests add features to {rebuilt:?}: enable them in broker/Cargo.toml"
    );
}

#[test]
fn the_source_files_are_found() {
    let sources = sources();
    let has = |path: &str| {
        sources.iter().any(|source| source.path == path && !source.code.trim().is_empty())
    };
    assert!(
        has("protocol/src/ids.rs")
            && has("broker/engine/src/machine/mod.rs")
            && has("broker/config/src/load.rs")
    );
    assert!(!has("tests/tests/broker/tidy.rs") && !has("broker/config/src/load_tests.rs"));
}
