//! Parsing command lines, with argparse4j's errors.

use std::collections::{BTreeMap, BTreeSet};

use super::candidates::nearest;
use super::page::{Level, width};
use super::wrap::wrap;
use super::{Arg, Arity, Parser, Type, VERSION};
use crate::kafka_scripts::Output;
use crate::kafka_scripts::removed_flags::Tool;

/// A parsed command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parsed {
    command: Option<&'static str>,
    given: BTreeMap<&'static str, Vec<String>>,
}

/// The reason why a command line is not executed. The parser has already printed the message, and
/// the tool chooses the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// Help was requested.
    Help,
    /// The command line is invalid.
    Invalid,
}

/// An error, with the unknown word if there is one.
struct Invalid {
    message: String,
    unknown: Option<Unknown>,
}

enum Unknown {
    Flag(String),
    Command(String),
}

enum Stop {
    Help,
    Version,
    Invalid(Invalid),
}

impl Invalid {
    fn with_message(message: String) -> Stop {
        Stop::Invalid(Self { message, unknown: None })
    }

    fn about(arg: &Arg, message: &str) -> Stop {
        Self::with_message(format!("argument {}: {message}", arg.textual_name()))
    }
}

impl Parser {
    /// Parses the command line. Prints help to standard output, and errors to standard error.
    pub fn parse(&self, args: &[String], output: &mut Output) -> Result<Parsed, Refused> {
        self.parse_with(args, output, |state, invalid| state.error_text(invalid))
    }

    /// Like [`Parser::parse`], for tools that print errors as a single sentence. `sentence`
    /// converts argparse4j's message to that form.
    pub fn parse_tersely(
        &self,
        args: &[String],
        output: &mut Output,
        sentence: fn(&str) -> String,
    ) -> Result<Parsed, Refused> {
        self.parse_with(args, output, |_, invalid| sentence(&invalid.message))
    }

    fn parse_with(
        &self,
        args: &[String],
        output: &mut Output,
        error_text: impl Fn(&State<'_>, &Invalid) -> String,
    ) -> Result<Parsed, Refused> {
        let supports = |name: &str| self.args.iter().any(|arg| arg.name() == format!("--{name}"));
        let modern = Tool { script: self.prog, supports: &supports }.modernize(args);
        let args = &modern.map_err(|reason| output.error_text(reason)).or(Err(Refused::Invalid))?;
        let mut state = State {
            level: Level { parser: self, command: None },
            parsed: Parsed::default(),
            used: BTreeSet::new(),
            deferred: None,
        };
        match state.read(args) {
            Ok(()) | Err(Stop::Version) => Ok(state.parsed),
            Err(Stop::Help) => {
                output.text(state.level.help(width()));
                Err(Refused::Help)
            }
            Err(Stop::Invalid(invalid)) => {
                output.error_text(error_text(&state, &invalid));
                Err(Refused::Invalid)
            }
        }
    }

    /// Returns the help page of the tool.
    pub fn help_page(&self) -> String {
        Level { parser: self, command: None }.help(width())
    }

    /// Prints the usage and an error message, like argparse4j.
    pub fn print_error(&self, message: &str, output: &mut Output) {
        let level = Level { parser: self, command: None };
        output.error_text(level.usage(width()) + &error_line(self.prog, message));
    }
}

fn error_line(prog: &str, message: &str) -> String {
    wrap(&format!("{prog}: error: {message}\n"), width(), 0, "")
}

/// The state of parsing a command line.
struct State<'a> {
    level: Level<'a>,
    parsed: Parsed,
    /// The arguments that have been given on this level.
    used: BTreeSet<&'static str>,
    /// The error message for a missing argument, and its level. It is reported only if there is no
    /// other error.
    deferred: Option<(String, Level<'a>)>,
}

impl State<'_> {
    fn read(&mut self, args: &[String]) -> Result<(), Stop> {
        let mut rest = args.iter().map(String::as_str).peekable();
        while let Some(word) = rest.next() {
            if is_flag(word) {
                self.flag(word, &mut rest)?;
            } else if !self.level.commands().is_empty() {
                self.check_required();
                self.enter(word)?;
            } else {
                let args: Vec<&str> = std::iter::once(word).chain(rest).collect();
                let args = args.join(" ");
                return Err(Invalid::with_message(format!("unrecognized arguments: '{args}'")));
            }
        }
        if !self.level.commands().is_empty() {
            return Err(Invalid::with_message("too few arguments".into()));
        }
        self.check_required();
        let Some((message, level)) = self.deferred.take() else { return Ok(()) };
        self.level = level;
        Err(Invalid::with_message(message))
    }

    /// Selects the command that `word` names, so that the following words are parsed as its
    /// arguments.
    fn enter(&mut self, word: &str) -> Result<(), Stop> {
        let commands = self.level.commands();
        let exact = commands.iter().find(|command| command.name == word);
        let by_prefix: Vec<_> = commands.iter().filter(|c| c.name.starts_with(word)).collect();
        let command = match (exact, by_prefix.as_slice()) {
            (Some(command), _) => command,
            (None, [command]) if !word.is_empty() => *command,
            (None, []) | (None, [_]) => {
                let names: Vec<String> = commands.iter().map(|c| format!("'{}'", c.name)).collect();
                let names = names.join(", ");
                return Err(Stop::Invalid(Invalid {
                    message: format!("invalid choice: '{word}' (choose from {names})"),
                    unknown: Some(Unknown::Command(word.into())),
                }));
            }
            (None, several) => {
                let mut names: Vec<&str> = several.iter().map(|command| command.name).collect();
                names.sort_unstable();
                let names = names.join(", ");
                let message = format!("ambiguous command: {word} could match {names}");
                return Err(Invalid::with_message(message));
            }
        };
        self.level.command = Some(command);
        self.parsed.command = Some(command.name);
        self.used.clear();
        Ok(())
    }

    fn flag<'w>(
        &mut self,
        word: &str,
        rest: &mut std::iter::Peekable<impl Iterator<Item = &'w str>>,
    ) -> Result<(), Stop> {
        let (flag, embedded) = match word.split_once('=') {
            Some((flag, value)) => (flag, Some(value.to_owned())),
            None => (word, None),
        };
        let (arg, embedded) = match self.resolve(flag)? {
            Some(arg) => (arg, embedded),
            None => self.short(word)?,
        };
        self.check_exclusive(arg)?;
        if arg.flags.contains(&"--help") && embedded.is_none() {
            return Err(Stop::Help);
        }
        let values = values(arg, embedded, rest)?;
        for value in &values {
            convert(arg, value)?;
        }
        self.used.insert(arg.name());
        let is_version = arg.flags == VERSION.flags;
        let given = self.parsed.given.entry(arg.name()).or_default();
        if !arg.repeats {
            given.clear();
        }
        given.extend(values);
        if is_version { Err(Stop::Version) } else { Ok(()) }
    }

    /// Returns the argument with this name or unambiguous abbreviation.
    fn resolve(&self, flag: &str) -> Result<Option<&'static Arg>, Stop> {
        let with = |predicate: &dyn Fn(&str) -> bool| {
            let arg = self.level.args();
            arg.flat_map(|arg| arg.flags.iter().map(move |flag| (*flag, arg)))
                .filter(|(flag, _)| predicate(flag))
                .collect::<Vec<_>>()
        };
        if let Some((_, arg)) = with(&|known| known == flag).first() {
            return Ok(Some(arg));
        }
        match with(&|known| known.starts_with(flag)).as_slice() {
            [] => Ok(None),
            [(_, arg)] => Ok(Some(arg)),
            several => {
                let mut names: Vec<&str> = several.iter().map(|(flag, _)| *flag).collect();
                names.sort_unstable();
                let names = names.join(", ");
                Err(Invalid::with_message(format!("ambiguous option: {flag} could match {names}")))
            }
        }
    }

    /// Parses `-cVALUE`, a short name followed by its value.
    fn short(&self, word: &str) -> Result<(&'static Arg, Option<String>), Stop> {
        let (short, value) = word.split_at_checked(2).unwrap_or((word, ""));
        let is_match = |arg: &&Arg| arg.flags.contains(&short) && arg.arity != Arity::Nothing;
        match self.level.args().find(is_match).filter(|_| !word.starts_with("--")) {
            Some(arg) if !value.is_empty() => Ok((arg, Some(value.to_owned()))),
            _ => Err(Stop::Invalid(Invalid {
                message: format!("unrecognized arguments: '{word}'"),
                unknown: Some(Unknown::Flag(word.into())),
            })),
        }
    }

    fn check_exclusive(&self, arg: &Arg) -> Result<(), Stop> {
        let Some(number) = arg.group else { return Ok(()) };
        if !self.level.groups().get(number).is_some_and(|group| group.exclusive) {
            return Ok(());
        }
        let mut others = self.level.members(number).filter(|other| other.name() != arg.name());
        match others.find(|other| self.used.contains(other.name())) {
            None => Ok(()),
            Some(other) => {
                let message = format!("not allowed with argument {}", other.textual_name());
                Err(Invalid::about(arg, &message))
            }
        }
    }

    /// Records a deferred error if a required argument is missing. If several are missing, the
    /// error names the last one.
    fn check_required(&mut self) {
        if self.deferred.is_some() {
            return;
        }
        let missing =
            self.level.args().filter(|arg| arg.required && !self.used.contains(arg.name()));
        let required = |arg: &Arg| format!("argument {} is required", arg.textual_name());
        self.deferred = missing.last().map(|arg| (required(arg), self.level));
        if self.deferred.is_some() {
            return;
        }
        let groups = self.level.groups().iter().enumerate();
        for (number, _) in groups.filter(|(_, group)| group.exclusive && group.required) {
            if !self.level.members(number).any(|arg| self.used.contains(arg.name())) {
                let names = self.level.members(number).map(|arg| arg.textual_name() + " ");
                let names: String = names.collect();
                let message = format!("one of the arguments {names}is required");
                self.deferred = Some((message, self.level));
            }
        }
    }

    /// Returns the usage, the error message and suggestions.
    fn error_text(&self, invalid: &Invalid) -> String {
        let parser = self.level.parser;
        let mut text = self.level.usage(width()) + &error_line(parser.prog, &invalid.message);
        let body = |flag: &'static str| flag.trim_start_matches('-');
        let suggestions = match &invalid.unknown {
            Some(Unknown::Flag(word)) => {
                let word = word.trim_start_matches('-');
                let long = self.level.args().flat_map(|arg| arg.flags).copied();
                let long = long.map(|flag| (body(flag), flag)).filter(|(body, _)| body.len() > 1);
                if word.len() < 2 { Vec::new() } else { nearest(word, long) }
            }
            Some(Unknown::Command(word)) => {
                nearest(word, self.level.commands().iter().map(|c| (c.name, c.name)))
            }
            None => Vec::new(),
        };
        if !suggestions.is_empty() {
            text.push_str("\nDid you mean:\n");
            for suggestion in suggestions.iter() {
                text.push_str(&format!("\t{suggestion}\n"));
            }
        }
        text
    }
}

/// Returns whether a word is an argument name: it begins with a dash and is not a negative number.
fn is_flag(word: &str) -> bool {
    let number = |digits: &str| !digits.is_empty() && digits.bytes().all(|c| c.is_ascii_digit());
    word.strip_prefix('-').is_some_and(|rest| !rest.is_empty() && !number(rest))
}

fn values<'w>(
    arg: &Arg,
    embedded: Option<String>,
    rest: &mut std::iter::Peekable<impl Iterator<Item = &'w str>>,
) -> Result<Vec<String>, Stop> {
    match (arg.arity, embedded) {
        (Arity::Nothing, None) => Ok(Vec::new()),
        (Arity::Nothing, Some(value)) => {
            Err(Invalid::about(arg, &format!("ignore implicit argument '{value}'")))
        }
        (_, Some(value)) => Ok(vec![value]),
        (Arity::One, None) => match rest.next_if(|word| !is_flag(word)) {
            Some(value) => Ok(vec![value.to_owned()]),
            None => Err(Invalid::about(arg, "expected one argument")),
        },
        (Arity::OneOrMore, None) => {
            let mut values = Vec::new();
            while let Some(value) = rest.next_if(|word| !is_flag(word)) {
                values.push(value.to_owned());
            }
            if values.is_empty() {
                Err(Invalid::about(arg, "expected 1 argument(s)"))
            } else {
                Ok(values)
            }
        }
    }
}

fn convert(arg: &Arg, value: &str) -> Result<(), Stop> {
    let (name, is_valid) = match arg.kind {
        Type::Text => return Ok(()),
        Type::Short => ("Short", value.parse::<i16>().is_ok()),
        Type::Word(_) => ("String", true),
        Type::Integer => ("Integer", value.parse::<i32>().is_ok()),
        Type::Long => ("Long", value.parse::<i64>().is_ok()),
        Type::Double => ("Double", value.trim().parse::<f64>().is_ok()),
    };
    if !is_valid {
        let reason = match arg.kind {
            Type::Short if value.parse::<i32>().is_ok() => {
                format!("Value out of range. Value:\"{value}\" Radix:10")
            }
            _ => format!("For input string: \"{value}\""),
        };
        let message = format!("could not convert '{value}' to {name} ({reason})");
        return Err(Invalid::about(arg, &message));
    }
    match arg.kind {
        Type::Word(choices) if !choices.contains(&value) => {
            let choices = choices.join(",");
            let message = format!("invalid choice: '{value}' (choose from {{{choices}}})");
            Err(Invalid::about(arg, &message))
        }
        _ => Ok(()),
    }
}

impl Parsed {
    /// The command, if one was given.
    pub fn command(&self) -> Option<&'static str> {
        self.command
    }

    /// Returns whether the argument was given.
    pub fn has(&self, arg: &Arg) -> bool {
        self.given.contains_key(arg.name())
    }

    /// Returns the argument's value, or its default.
    pub fn text(&self, arg: &Arg) -> Option<String> {
        let given = self.given.get(arg.name()).and_then(|values| values.first());
        given.cloned().or_else(|| arg.default.map(str::to_owned))
    }

    /// Returns the argument's values, or its default.
    pub fn texts(&self, arg: &Arg) -> Vec<String> {
        let given = self.given.get(arg.name()).cloned();
        given.unwrap_or_else(|| arg.default.map(str::to_owned).into_iter().collect())
    }

    /// Returns the argument's value as a number, or its default.
    pub fn number<N: std::str::FromStr>(&self, arg: &Arg) -> Option<N> {
        self.text(arg)?.trim().parse().ok()
    }
}
