//! Leading options, which precede the command that they apply to.
//!
//! `sapwood -b h:1 topic list` means `sapwood topic list -b h:1`, as with rpk and kubectl. Each
//! command only accepts the options that affect it, so that its help is accurate and `dev` rejects
//! `-b h:1`. Leading options are therefore moved after the command before parsing.

use std::ffi::OsString;

use clap::{Args, Command};

use crate::brokers::BrokerArgs;
use crate::output::OutputArgs;

/// Moves leading cluster and output options so that they follow the command.
pub fn move_leading_flags(
    program: &Command,
    words: impl IntoIterator<Item = OsString>,
) -> Vec<OsString> {
    let movable = OutputArgs::augment_args(BrokerArgs::augment_args(Command::new("")));
    let mut words = words.into_iter();
    let mut line: Vec<OsString> = words.next().into_iter().collect();
    let mut leading = Vec::new();
    let mut unknown = None;
    let mut command = program;
    while command.has_subcommands() {
        let Some(word) = words.next() else { break };
        let text = word.to_string_lossy();
        let (to, takes_next) = if let Some(next) = command.find_subcommand(&*text) {
            command = next;
            (&mut line, false)
        } else if let Some(takes_next) = takes_next(&movable, &text) {
            (&mut leading, takes_next)
        } else if let Some(takes_next) = takes_next(program, &text) {
            (&mut line, takes_next)
        } else {
            // Help, the command's own argument or an invalid one: leave the rest unchanged, so that
            // an error message is accurate.
            unknown = Some(word);
            break;
        };
        to.push(word);
        if takes_next && let Some(value) = words.next() {
            to.push(value);
        }
    }
    // A command such as `cluster moves` has subcommands, but also runs without one.
    if !command.has_subcommands() || command.is_args_conflicts_with_subcommands_set() {
        line.append(&mut leading);
    }
    line.extend(unknown.into_iter().chain(words));
    line
}

/// Returns whether the next word is the option's value, or `None` if the command has no such
/// option.
fn takes_next(command: &Command, word: &str) -> Option<bool> {
    let (flag, is_joined) = if let Some(long) = word.strip_prefix("--") {
        let (name, value) = long.split_once('=').map_or((long, None), |(n, v)| (n, Some(v)));
        let has_name = |aliases: Option<Vec<&str>>| aliases.is_some_and(|all| all.contains(&name));
        let flag = command
            .get_arguments()
            .find(|flag| flag.get_long() == Some(name) || has_name(flag.get_all_aliases()));
        (flag?, value.is_some())
    } else {
        let mut letters = word.strip_prefix('-')?.chars();
        let letter = letters.next();
        let flag =
            command.get_arguments().find(|flag| letter.is_some() && flag.get_short() == letter);
        (flag?, letters.next().is_some())
    };
    Some(flag.get_action().takes_values() && !is_joined)
}

#[cfg(test)]
mod tests {
    use clap::{Parser, Subcommand};

    use super::*;
    use crate::terminal::TerminalArgs;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        terminal: TerminalArgs,
        #[command(subcommand)]
        command: Program,
    }

    #[derive(Debug, Subcommand)]
    enum Program {
        #[command(flatten)]
        Client(crate::Commands),
    }

    fn moved(line: &str) -> String {
        let words = format!("sapwood {line}");
        let program = <Line as clap::CommandFactory>::command();
        let line = move_leading_flags(&program, words.split(' ').map(OsString::from));
        let line: Vec<String> = line.iter().map(|word| word.to_string_lossy().into()).collect();
        line[1..].join(" ")
    }

    #[test]
    fn cluster_and_output_flags_may_appear_anywhere() {
        for (typed, meant) in [
            ("-b h:1 topic list", "topic list -b h:1"),
            ("topic -b h:1 list x", "topic list -b h:1 x"),
            ("--bootstrap-server=h:1 topic ls", "topic ls --bootstrap-server=h:1"),
            ("-X a=b -q --profile p topic -ojson list", "-q topic list -X a=b --profile p -ojson"),
            (
                "--color never --timeout 5s doctor -b h:1",
                "--color never doctor --timeout 5s -b h:1",
            ),
            ("-o -10 topic consume a", "topic consume -o -10 a"),
            ("topic list -b h:1", "topic list -b h:1"),
            ("-b h:1 cluster moves --interval 2s", "cluster moves -b h:1 --interval 2s"),
        ] {
            assert_eq!(moved(typed), meant);
        }
    }

    #[test]
    fn invalid_lines_are_not_changed() {
        for line in
            ["topci list -b h:1", "--internal topic list", "topic --help", "-- topic list", "-"]
        {
            assert_eq!(moved(line), line);
        }
        assert_eq!(moved("-b h:1 topic --help"), "topic --help");
        assert_eq!(moved("-b h:1 topic"), "topic");
        assert_eq!(moved("-b"), "");
    }
}
