//! An emulation of argparse4j 0.7 as Kafka's tools use it, for command lines and help pages.
//!
//! A tool has a table of [`Arg`]s, optionally in [`Group`]s, or one such table for each
//! [`Command`]. A [`Parser`] with these tables prints usage, help and errors like argparse4j, and
//! returns the parsed arguments. Long names can be abbreviated if they stay unambiguous. Lines are
//! as wide as COLUMNS allows, or 75 characters.

mod candidates;
mod page;
mod parse;
mod wrap;

pub use parse::{Parsed, Refused};

/// The type of an argument's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// Any text.
    Text,
    /// `java.lang.Short`.
    Short,
    /// `java.lang.Integer`.
    Integer,
    /// `java.lang.Long`.
    Long,
    /// `java.lang.Double`.
    Double,
    /// One of these words.
    Word(&'static [&'static str]),
}

/// The number of values that an argument takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Arity {
    Nothing,
    One,
    OneOrMore,
}

/// A named argument.
#[derive(Clone, Copy, Debug)]
pub struct Arg {
    /// The names, with their dashes.
    flags: &'static [&'static str],
    /// The name of the value on the help page.
    metavar: &'static str,
    help: &'static str,
    arity: Arity,
    kind: Type,
    required: bool,
    default: Option<&'static str>,
    /// True if repeating the argument adds to its values instead of replacing them.
    repeats: bool,
    /// The index of its group.
    group: Option<usize>,
}

/// A group of arguments that are listed together or are mutually exclusive.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// The heading on the help page, or an empty string.
    pub title: &'static str,
    /// The description before the arguments on the help page.
    pub description: &'static str,
    /// True if at most one of the group's arguments can be given.
    pub exclusive: bool,
    /// True if one of the group's arguments is required.
    pub required: bool,
}

/// A command with its own arguments.
#[derive(Clone, Copy, Debug)]
pub struct Command {
    /// Its name.
    pub name: &'static str,
    /// The description at the start of its help page.
    pub description: &'static str,
    /// The description in the list of commands.
    pub help: &'static str,
    /// Its arguments.
    pub args: &'static [Arg],
    /// Their groups.
    pub groups: &'static [Group],
}

/// A tool's command line.
#[derive(Clone, Copy, Debug)]
pub struct Parser {
    /// The program name.
    pub prog: &'static str,
    /// The description of the tool.
    pub description: &'static str,
    /// Its arguments.
    pub args: &'static [Arg],
    /// Their groups.
    pub groups: &'static [Group],
    /// The commands. If there are any, one is required.
    pub commands: &'static [Command],
    /// True if commands are listed under their own title instead of among the positional arguments.
    pub titles_commands: bool,
    /// True if the help page shows default values.
    pub shows_defaults: bool,
}

impl Arg {
    /// Creates an argument with one value.
    pub const fn value(
        flags: &'static [&'static str],
        metavar: &'static str,
        help: &'static str,
    ) -> Self {
        Self {
            flags,
            metavar,
            help,
            arity: Arity::One,
            kind: Type::Text,
            required: false,
            default: None,
            repeats: false,
            group: None,
        }
    }

    /// Creates a flag without a value.
    pub const fn flag(flags: &'static [&'static str], help: &'static str) -> Self {
        Self { arity: Arity::Nothing, default: Some("false"), ..Self::value(flags, "", help) }
    }

    /// Sets the type of the values.
    pub const fn of(self, kind: Type) -> Self {
        Self { kind, ..self }
    }

    /// Allows several values.
    pub const fn many(self) -> Self {
        Self { arity: Arity::OneOrMore, ..self }
    }

    /// Allows the argument to be repeated.
    pub const fn repeated(self) -> Self {
        Self { repeats: true, ..self }
    }

    /// Makes the argument required.
    pub const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    /// Sets the default value.
    pub const fn defaults_to(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    /// Adds the argument to the group with this index.
    pub const fn in_group(self, group: usize) -> Self {
        Self { group: Some(group), ..self }
    }

    /// The name in error messages.
    fn textual_name(&self) -> String {
        self.flags.join("/")
    }

    /// The name under which values are stored.
    pub fn name(&self) -> &'static str {
        self.flags.first().copied().unwrap_or_default()
    }
}

/// `--help`, which every parser has.
const HELP: Arg = Arg {
    arity: Arity::Nothing,
    ..Arg::value(&["-h", "--help"], "", "show this help message and exit")
};

/// `--version`, which some parsers have. Parsing stops at this argument.
pub const VERSION: Arg = Arg {
    arity: Arity::Nothing,
    ..Arg::value(&["-v", "--version"], "", "show the version of this Kafka distribution and exit")
};

impl Group {
    /// Creates a group from which exactly one argument is required.
    pub const fn one_of(description: &'static str) -> Self {
        Self { title: "", description, exclusive: true, required: true }
    }

    /// Creates a group from which at most one argument can be given.
    pub const fn at_most_one() -> Self {
        Self { title: "", description: "", exclusive: true, required: false }
    }

    /// Creates a group with a title on the help page.
    pub const fn titled(title: &'static str, description: &'static str) -> Self {
        Self { title, description, exclusive: false, required: false }
    }

    /// Returns whether the group has its own section on the help page.
    fn has_own_section(&self) -> bool {
        !self.exclusive || !self.title.is_empty() || !self.description.is_empty()
    }
}
