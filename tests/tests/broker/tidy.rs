//! Checks rules that the compiler cannot, for the whole workspace.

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
    let mut sources = sources();
    // openraft calls these functions.
    sources.retain(|source| !source.path.starts_with("broker/base2histogram/"));
    assert_none(&uncalled::findings(&sources));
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
