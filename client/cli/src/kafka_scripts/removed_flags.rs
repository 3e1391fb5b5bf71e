//! Options that Kafka 4 has removed but old guides still mention, with the command line to use instead.
//!
//! Kafka's own tools only print `zookeeper is not a recognized option` and a stack trace. Here `--zookeeper` still works if it
//! can be used to find the brokers.

use super::jopt::Parser;
use super::zookeeper::{BROKER_PORT, find_brokers};

/// A removed option.
struct RemovedFlag {
    name: &'static str,
    why: &'static str,
    /// The replacement, which also determines whether the option had an argument.
    replacement: Replacement,
}

enum Replacement {
    /// `--bootstrap-server` with the same argument.
    Bootstrap,
    /// `--bootstrap-server` with the same host and the default broker port.
    BootstrapAtHost,
    /// No replacement. The option had no argument.
    Nothing,
}

const REMOVED: &[RemovedFlag] = &[
    RemovedFlag {
        name: "zookeeper",
        why: "Kafka 4.0 and later do not use ZooKeeper; tools connect to the brokers",
        replacement: Replacement::BootstrapAtHost,
    },
    RemovedFlag {
        name: "broker-list",
        why: "every tool uses --bootstrap-server for the brokers",
        replacement: Replacement::Bootstrap,
    },
    RemovedFlag {
        name: "new-consumer",
        why: "Kafka 2.0 and later have only one consumer",
        replacement: Replacement::Nothing,
    },
];

/// Returns a message that suggests a corrected command line, if the rejected one contains a removed option.
pub(super) fn instead(parser: &Parser, words: &[String]) -> Option<String> {
    let (first, _) = words.iter().find_map(|word| find(parser, word))?;
    let (name, why) = (first.name, first.why);
    Some(format!("--{name} was removed: {why}. Use instead:{}", suggestion(parser, words)))
}

/// Returns the command line with `--bootstrap-server` in place of `--zookeeper`, or a message if the brokers cannot be found.
/// Returns `None` if there is nothing to replace.
pub(super) fn through_zookeeper(
    parser: &Parser,
    words: &[String],
) -> Option<Result<Vec<String>, String>> {
    if has_bootstrap(words) || !parser.knows("bootstrap-server") {
        return None;
    }
    let (at, attached) = words.iter().enumerate().find_map(|(at, word)| {
        let (removed, value) = find(parser, word)?;
        matches!(removed.replacement, Replacement::BootstrapAtHost).then_some((at, value))
    })?;
    let (connect, rest) = match attached {
        Some(value) => (value, at + 1),
        None => (words.get(at + 1)?.as_str(), at + 2),
    };
    Some(match find_brokers(connect) {
        Ok(brokers) => {
            let option = ["--bootstrap-server".to_owned(), brokers];
            Ok([&words[..at], option.as_slice(), &words[rest..]].concat())
        }
        Err(error) => Err(format!(
            "Cannot find the brokers through ZooKeeper at {connect}: {error}. Set zookeeper.listener on the brokers, or use instead:{}",
            suggestion(parser, words)
        )),
    })
}

/// Returns the corrected command line, as a paragraph.
fn suggestion(parser: &Parser, words: &[String]) -> String {
    format!("\n\n    {}.sh {}\n", parser.script(), rewritten(parser, words).join(" "))
}

fn has_bootstrap(words: &[String]) -> bool {
    words.iter().any(|word| word.starts_with("--bootstrap-server"))
}

/// Returns the removed option that `word` names, and the value after `=`, if any. Ignores options that the tool still has.
fn find<'a>(parser: &Parser, word: &'a str) -> Option<(&'static RemovedFlag, Option<&'a str>)> {
    let name = word.strip_prefix("--").or_else(|| word.strip_prefix('-'))?;
    let (name, value) = match name.split_once('=') {
        Some((name, value)) => (name, Some(value)),
        None => (name, None),
    };
    let removed = REMOVED.iter().find(|removed| removed.name == name && !parser.knows(name))?;
    Some((removed, value))
}

fn rewritten(parser: &Parser, words: &[String]) -> Vec<String> {
    let mut line: Vec<String> = Vec::new();
    let mut rest = words.iter();
    while let Some(word) = rest.next() {
        let Some((removed, value)) = find(parser, word) else {
            line.push(quoted(word));
            continue;
        };
        if matches!(removed.replacement, Replacement::Nothing) {
            continue;
        }
        let value = value.map(str::to_owned).or_else(|| rest.next().cloned()).unwrap_or_default();
        let brokers = match removed.replacement {
            Replacement::BootstrapAtHost => at_broker_port(&value),
            _ => value,
        };
        if !has_bootstrap(words) {
            line.extend(["--bootstrap-server".into(), quoted(&brokers)]);
        }
    }
    line
}

/// Replaces the ports in a list like `zk1:2181,zk2:2181/chroot` with the broker port.
fn at_broker_port(servers: &str) -> String {
    let hosts = servers.split('/').next().unwrap_or_default().split(',');
    let host = |server: &str| match server.rsplit_once(':') {
        Some((host, _)) => host.to_owned(),
        None => server.to_owned(),
    };
    let brokers: Vec<String> =
        hosts.map(|server| format!("{}:{BROKER_PORT}", host(server))).collect();
    brokers.join(",")
}

/// Quotes a word for the shell if necessary.
fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "-_./:,=@+%".contains(c);
    match !word.is_empty() && word.chars().all(plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::jopt::{Opt, Parser};
    use super::*;

    fn answer(line: &str) -> Option<String> {
        const CREATE: Opt = Opt::flag("create", "");
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        instead(&Parser::new("kafka-topics", &[CREATE]), &words)
    }

    #[test]
    fn removed_flags_suggest_the_new_command_line() {
        let told =
            answer("--create --zookeeper zk:2181/kafka --topic a --config x=1").expect("hint");
        let line =
            "    kafka-topics.sh --create --bootstrap-server zk:9092 --topic a --config x=1\n";
        assert!(told.starts_with("--zookeeper was removed: ") && told.ends_with(line), "{told}");
        let told = answer("--broker-list=a:1,b:2 --x a|b").expect("hint");
        assert!(told.contains("kafka-topics.sh --bootstrap-server a:1,b:2 --x 'a|b'\n"), "{told}");
        assert_eq!(answer("--create --nope"), None);
    }
}
