//! The usage line and the help page.

use super::wrap::wrap;
use super::{Arg, Arity, Command, Group, HELP, Parser};

/// The column of the descriptions.
const HELP_COLUMN: usize = 25;
/// If a name is longer than this, its description starts on the next line.
const TITLE_MAX: usize = 21;
/// The number of columns left empty at the right edge of the terminal.
const MARGIN: usize = 5;
const DEFAULT_WIDTH: usize = 75;
/// If `usage: ` and the program name are longer than this together, the arguments start on the next
/// line.
const USAGE_MAX: usize = 30;

/// Returns the maximum line length.
pub(super) fn width() -> usize {
    let columns = std::env::var("COLUMNS").ok().and_then(|text| text.parse::<usize>().ok());
    columns
        .and_then(|columns| columns.checked_sub(MARGIN))
        .filter(|width| *width > 0)
        .unwrap_or(DEFAULT_WIDTH)
}

/// A level of the command line: the tool's own arguments, or those of a command.
#[derive(Clone, Copy)]
pub(super) struct Level<'a> {
    pub(super) parser: &'a Parser,
    pub(super) command: Option<&'a Command>,
}

impl<'a> Level<'a> {
    /// Returns the arguments, in order.
    pub(super) fn args(self) -> impl Iterator<Item = &'static Arg> {
        const HELP_ARG: &Arg = &HELP;
        let own = self.command.map_or(self.parser.args, |command| command.args);
        std::iter::once(HELP_ARG).chain(own)
    }

    pub(super) fn groups(self) -> &'static [Group] {
        self.command.map_or(self.parser.groups, |command| command.groups)
    }

    /// Returns the commands on the next level.
    pub(super) fn commands(self) -> &'static [Command] {
        if self.command.is_some() { &[] } else { self.parser.commands }
    }

    fn group_of(self, arg: &Arg) -> Option<&'static Group> {
        self.groups().get(arg.group?)
    }

    pub(super) fn members(self, group: usize) -> impl Iterator<Item = &'static Arg> {
        self.args().filter(move |arg| arg.group == Some(group))
    }

    /// Returns the usage, with a line break at the end.
    pub(super) fn usage(self, width: usize) -> String {
        let head = format!("usage: {}", self.parser.prog);
        let (first, indent) = if head.len() > USAGE_MAX {
            (format!("{head}\n      "), 6)
        } else {
            (head.clone(), head.len())
        };
        let mut usage = first;
        // After a long program name, argparse4j counts the indentation of the first line twice.
        let mut length = if head.len() > USAGE_MAX { indent * 2 } else { indent };
        for (number, word) in self.usage_words().iter().enumerate() {
            if number > 0 && length + word.len() + 1 > width {
                usage.push_str(&format!("\n{}", " ".repeat(indent)));
                length = indent;
            }
            usage.push_str(&format!(" {word}"));
            length += 1 + word.len();
        }
        usage + "\n"
    }

    fn usage_words(self) -> Vec<String> {
        let mut words = Vec::new();
        if let Some(command) = self.command {
            words.extend(Level { command: None, ..self }.required_words());
            words.push(command.name.to_owned());
        }
        let is_exclusive = |arg: &&Arg| self.group_of(arg).is_some_and(|group| group.exclusive);
        words.extend(self.args().filter(|arg| !is_exclusive(arg)).map(bracketed_if_optional));
        let groups = self.groups().iter().enumerate().filter(|(_, group)| group.exclusive);
        words.extend(groups.flat_map(|(number, group)| self.group_words(number, group)));
        if !self.commands().is_empty() {
            words.push(self.any_command());
            words.push("...".into());
        }
        words
    }

    /// Returns the required arguments that precede a command.
    fn required_words(self) -> Vec<String> {
        let is_exclusive = |arg: &&Arg| self.group_of(arg).is_some_and(|group| group.exclusive);
        let required = self.args().filter(|arg| arg.required && !is_exclusive(arg));
        let mut words: Vec<String> = required.map(bare).collect();
        let groups = self.groups().iter().enumerate();
        let groups = groups.filter(|(_, group)| group.exclusive && group.required);
        words.extend(groups.flat_map(|(number, group)| self.group_words(number, group)));
        words
    }

    fn group_words(self, number: usize, group: &Group) -> Vec<String> {
        let (open, close) = if group.required { ("(", ")") } else { ("[", "]") };
        if self.members(number).count() == 1 {
            return self
                .members(number)
                .map(if group.required { bare } else { bracketed_if_optional })
                .collect();
        }
        let mut words = Vec::new();
        let members: Vec<String> = self.members(number).map(bare).collect();
        for (at, member) in members.iter().enumerate() {
            let open = if at == 0 { open } else { "" };
            let last = at + 1 == members.len();
            words.push(format!("{open}{member}{}", if last { close } else { "" }));
            if !last {
                words.push("|".into());
            }
        }
        words
    }

    /// Returns the help page.
    pub(super) fn help(self, width: usize) -> String {
        let mut page = self.usage(width);
        let description =
            self.command.map_or(self.parser.description, |command| command.description);
        if !description.is_empty() {
            page.push_str(&format!("\n{}\n", wrap(description, width, 0, "")));
        }
        if !self.commands().is_empty() && !self.parser.titles_commands {
            page.push_str("\npositional arguments:\n");
            page.push_str(&self.list_of_commands(width));
        }
        page.push_str("\noptional arguments:\n");
        let is_listed_elsewhere =
            |arg: &&Arg| self.group_of(arg).is_some_and(Group::has_own_section);
        for arg in self.args().filter(|arg| !is_listed_elsewhere(arg)) {
            page.push_str(&self.argument(arg, width));
        }
        for (number, group) in self.groups().iter().enumerate() {
            if group.has_own_section() {
                page.push_str(&self.group(number, group, width));
            }
        }
        if !self.commands().is_empty() && self.parser.titles_commands {
            page.push_str("\ncommands:\n");
            page.push_str(&self.list_of_commands(width));
        }
        page
    }

    /// Returns the placeholder for a command: the list of command names, or `COMMAND` if commands
    /// are listed under their own title.
    fn any_command(self) -> String {
        if self.parser.titles_commands {
            "COMMAND".into()
        } else {
            let names: Vec<&str> = self.commands().iter().map(|command| command.name).collect();
            format!("{{{}}}", names.join(","))
        }
    }

    fn list_of_commands(self, width: usize) -> String {
        let each = self.commands().iter();
        let each = each.map(|command| entry(&format!("  {}", command.name), command.help, width));
        entry(&self.any_command(), "", width) + &each.collect::<String>()
    }

    fn group(self, number: usize, group: &Group, width: usize) -> String {
        let mut text = String::from("\n");
        if !group.title.is_empty() {
            text.push_str(&format!("{}:\n", group.title));
        }
        if !group.description.is_empty() {
            text.push_str(&format!("  {}\n\n", wrap(group.description, width, 2, "  ")));
        }
        for arg in self.members(number) {
            text.push_str(&self.argument(arg, width));
        }
        text
    }

    fn argument(self, arg: &Arg, width: usize) -> String {
        let titles: Vec<String> = arg.flags.iter().map(|flag| with_metavar(flag, arg)).collect();
        // The help pages of commands do not show default values.
        let shows_default = self.parser.shows_defaults && self.command.is_none();
        let default = arg.default.filter(|_| shows_default);
        let help = match (arg.help, default) {
            (help, None) => help.to_owned(),
            ("", Some(default)) => format!("(default: {default})"),
            (help, Some(default)) => format!("{help} (default: {default})"),
        };
        entry(&titles.join(", "), &help, width)
    }
}

/// Formats an entry: its name, with the description beside or below it.
fn entry(title: &str, help: &str, width: usize) -> String {
    if help.is_empty() {
        return format!("  {title}\n");
    }
    let indent = " ".repeat(HELP_COLUMN);
    let gap = if title.len() <= TITLE_MAX {
        " ".repeat(HELP_COLUMN - title.len() - 2)
    } else {
        format!("\n{indent}")
    };
    format!("  {title}{gap}{}\n", wrap(help, width, HELP_COLUMN, &indent))
}

fn with_metavar(flag: &str, arg: &Arg) -> String {
    match arg.arity {
        Arity::Nothing => flag.to_owned(),
        Arity::One => format!("{flag} {}", arg.metavar),
        Arity::OneOrMore => format!("{flag} {0} [{0} ...]", arg.metavar),
    }
}

/// Formats an argument for the usage line, without the brackets that mark it as optional.
fn bare(arg: &Arg) -> String {
    with_metavar(arg.name(), arg)
}

/// Formats an argument for the usage line, in brackets if it is optional.
fn bracketed_if_optional(arg: &Arg) -> String {
    if arg.required { bare(arg) } else { format!("[{}]", bare(arg)) }
}
