//! The documentation: its links are valid, and its index of errors quotes real messages.

use sapwood_tests::examples::{Handling, pages};
use sapwood_tests::fixtures::docs::examples;
use sapwood_tests::process::{CmdOutput, workspace};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

#[test]
fn examples_that_are_not_run_give_a_reason() {
    for example in examples() {
        if let Handling::NotRun(reason) = &example.handling {
            assert!(reason.len() > 10, "{}: {reason:?} is not a reason", example.place);
        }
    }
}

/// The targets of the links in a page, without external ones.
fn links(text: &str) -> Vec<String> {
    let targets = text.match_indices("](").filter_map(|(at, mark)| {
        let rest = &text[at + mark.len()..];
        rest.find(')').map(|end| rest[..end].to_owned())
    });
    targets.filter(|target| !target.contains("://")).collect()
}

#[test]
fn no_link_is_broken() {
    for path in pages().expect("the pages") {
        let text = fs::read_to_string(workspace().join(&path)).expect("a page");
        let dir = path.parent().expect("the page has a folder");
        for target in links(&text) {
            let file = target.split('#').next().unwrap_or_default();
            let exists = file.is_empty() || workspace().join(dir).join(file).exists();
            assert!(exists, "{}: the link to {target} is broken", path.display());
        }
    }
}

#[test]
fn the_index_lists_every_page() {
    let index = fs::read_to_string(workspace().join("docs/README.md")).expect("docs/README.md");
    let named: BTreeSet<PathBuf> =
        links(&index).iter().map(|link| Path::new("docs").join(link)).collect();
    for path in pages().expect("the pages").iter().filter(|path| path.starts_with("docs")) {
        let is_index = path.ends_with("README.md");
        let is_decision = path.starts_with("docs/decisions");
        assert!(
            is_index || is_decision || named.contains(path),
            "{} is missing from the index",
            path.display()
        );
    }
}

/// All our source code. Whitespace is normalized, because a long message may be split across
/// several lines.
fn sources() -> String {
    fn append_sources(dir: &Path, text: &mut String) {
        for entry in fs::read_dir(dir).expect("a folder of sources") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                append_sources(&path, text);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                text.push_str(&fs::read_to_string(&path).expect("a source"));
            }
        }
    }
    let mut text = String::new();
    for name in ["broker", "storage/src", "client", "protocol/src"] {
        append_sources(&workspace().join(name), &mut text);
    }
    normalized(&text.replace("\\\n", ""))
}

fn normalized(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Checks the messages in the first column of the tables in docs/reference/errors.md. A `…` in a
/// message stands for any text.
#[test]
fn every_message_in_the_error_index_exists_in_the_code() {
    let page = fs::read_to_string(workspace().join("docs/reference/errors.md"))
        .expect("docs/reference/errors.md");
    let (messages, _) = page.split_once("<!-- codes -->").expect("the messages precede the codes");
    let sources = sources();
    let mut count = 0;
    for row in messages.lines().filter_map(|line| line.strip_prefix("| `")) {
        let message = row.split('`').next().unwrap_or_default();
        for part in message.split('…').map(normalized).filter(|part| part.len() > 3) {
            let is_in_code =
                sources.contains(&part) || sources.contains(&part.replace('"', "\\\""));
            assert!(is_in_code, "docs/reference/errors.md: {part:?} is not in the code");
        }
        count += 1;
    }
    assert!(count > 20, "only {count} messages");
}

/// Advice that needs a broken cluster is hard to follow in a test, but it must at least be valid.
#[test]
fn every_command_that_the_code_names_exists_with_its_options() {
    // A comment may have a line break within a command.
    let sources = sources().replace(" /// ", " ").replace(" //! ", " ");
    let mut commands = BTreeSet::new();
    for rest in sources.split("`sapwood ").skip(1) {
        commands.insert(rest.split('`').next().expect("a split has a first part"));
    }
    let is_name = |word: &&str| {
        !word.starts_with('-') && word.chars().all(|it| it.is_ascii_lowercase() || it == '-')
    };
    let mut helps = BTreeMap::new();
    for command in &commands {
        let mut path = Vec::from_iter(command.split(' ').take_while(is_name));
        if path.is_empty() {
            continue;
        }
        path.push("--help");
        let help = helps
            .entry(path.clone())
            .or_insert_with(|| CmdOutput::by_sapwood(&path).expect("sapwood runs"));
        assert_eq!(help.code, Some(0), "sapwood {command}: {}", help.err);
        for option in command.split(' ').filter(|word| word.starts_with('-')) {
            assert!(help.out.contains(option), "sapwood {command} has no {option}");
        }
    }
    assert!(commands.len() > 150, "only {} commands", commands.len());
}

/// The default of Debian's Prometheus is `/var/lib/prometheus`, so it panics for an ordinary user.
#[test]
fn examples_that_start_prometheus_name_its_data_directory() {
    let examples = examples();
    let lines = examples.iter().flat_map(|example| example.text.lines());
    let starts: Vec<&str> = lines.filter(|line| line.starts_with("prometheus ")).collect();
    assert!(!starts.is_empty());
    assert!(starts.iter().all(|line| line.contains(" --storage.tsdb.path ")), "{starts:?}");
}
