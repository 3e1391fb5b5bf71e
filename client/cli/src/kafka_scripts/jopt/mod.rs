//! An emulation of joptsimple as Kafka's tools use it, and of the checks in Kafka's
//! `CommandLineUtils`.
//!
//! A tool has a table of [`Opt`]s and a [`Parser`] for it, which adds `--help` and `--version` like
//! Kafka's `CommandDefaultOptions`. Names cannot be abbreviated, since Kafka has disabled that. A
//! single dash also works (`-list`), since joptsimple treats such words as short options with long
//! names.

mod breaks;
mod checks;
mod page;
mod parse;

use std::process::ExitCode;

use super::{JavaException, Output, Stop};
pub(super) use breaks::tokens;
pub use parse::Parsed;

/// The type of an option's argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Any text.
    Text,
    /// `java.lang.Integer`.
    Integer,
    /// `java.lang.Long`.
    Long,
    /// A Java class whose values the tool parses itself. The string is the name of the type on the
    /// help page.
    Other(&'static str),
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Text => "String",
            Self::Integer => "Integer",
            Self::Long => "Long",
            Self::Other(name) => name,
        }
    }

    /// Returns whether Java's `valueOf` accepts the text.
    fn accepts(self, text: &str) -> bool {
        match self {
            Self::Text | Self::Other(_) => true,
            Self::Integer => text.parse::<i32>().is_ok(),
            Self::Long => text.parse::<i64>().is_ok(),
        }
    }
}

/// The number of arguments that an option takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Arity {
    Nothing,
    Required,
    Optional,
}

/// An option of a tool.
#[derive(Clone, Copy, Debug)]
pub struct Opt {
    /// The name without dashes.
    pub name: &'static str,
    description: &'static str,
    arity: Arity,
    kind: Kind,
    /// The name of the argument on the help page.
    argument: &'static str,
    /// The default value.
    default: Option<&'static str>,
    /// True if the parser itself requires the option, like joptsimple's `required()`. The help page
    /// marks such options.
    required: bool,
    /// The separator between several values in one argument.
    separator: Option<char>,
    /// True if required options may be omitted when this one is given, as with `--help`.
    for_help: bool,
    /// This option is only allowed together with at least one of these. If the list is empty, it is
    /// always allowed.
    available_if: &'static [&'static str],
}

impl Opt {
    /// Creates an option without an argument.
    pub const fn flag(name: &'static str, description: &'static str) -> Self {
        Self {
            name,
            description,
            arity: Arity::Nothing,
            kind: Kind::Text,
            argument: "",
            default: None,
            required: false,
            separator: None,
            for_help: false,
            available_if: &[],
        }
    }

    /// Creates an option with a required argument. The help page calls it `argument`.
    pub const fn value(
        name: &'static str,
        argument: &'static str,
        description: &'static str,
    ) -> Self {
        Self { arity: Arity::Required, argument, ..Self::flag(name, description) }
    }

    /// Sets the type of the argument.
    pub const fn of(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    /// Replaces the description, for a tool that shares the option with another.
    pub(super) const fn described(self, description: &'static str) -> Self {
        Self { description, ..self }
    }

    /// Makes the argument optional.
    pub const fn optional(self) -> Self {
        Self { arity: Arity::Optional, ..self }
    }

    /// Sets the default value.
    pub const fn defaults_to(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    /// Makes joptsimple require the option.
    pub const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    /// Allows several values in one argument.
    pub const fn separated_by(self, separator: char) -> Self {
        Self { separator: Some(separator), ..self }
    }

    /// Only allows the option together with one of these.
    pub const fn available_if(self, options: &'static [&'static str]) -> Self {
        Self { available_if: options, ..self }
    }

    /// Creates joptsimple's exception for an invalid value of this option.
    pub(super) fn invalid(self, value: &str) -> JavaException {
        let message = format!("Cannot parse argument '{value}' of option {}", self.name);
        JavaException::new("joptsimple.OptionArgumentConversionException", message)
    }

    const fn for_help(self) -> Self {
        Self { for_help: true, ..self }
    }
}

/// `--help`, which every tool has.
pub(super) const HELP: Opt = Opt::flag("help", "Print usage information.").for_help();
/// `--version`, which every tool has.
pub(super) const VERSION: Opt = Opt::flag("version", "Display Kafka version.").for_help();

/// A tool's options.
#[derive(Clone, Copy, Debug)]
pub struct Parser {
    /// The name of the script, for suggested command lines.
    script: &'static str,
    options: &'static [Opt],
}

impl Parser {
    /// Creates the parser of a script. Adds `--help` and `--version` to the options.
    pub const fn new(script: &'static str, options: &'static [Opt]) -> Self {
        Self { script, options }
    }

    /// Runs a tool. If it throws an exception, prints only the exception's message.
    pub(super) fn run(
        &self,
        args: &[String],
        tool: impl AsyncFnOnce(&[String], &mut Output) -> Result<(), Stop>,
    ) -> ExitCode {
        super::start(async move |output| match tool(args, output).await {
            Ok(()) => 0,
            Err(stop) => stop.end(self, output),
        })
    }

    /// The name of the script.
    pub(super) fn script(&self) -> &'static str {
        self.script
    }

    /// Returns whether the tool has an option with this name.
    pub(super) fn supports(&self, name: &str) -> bool {
        self.option(name).is_some()
    }

    /// Returns the option with this name.
    fn option(&self, name: &str) -> Option<Opt> {
        self.all().find(|option| option.name == name)
    }

    /// Returns all options in the order of their definition.
    fn all(&self) -> impl Iterator<Item = Opt> {
        [HELP, VERSION].into_iter().chain(self.options.iter().copied())
    }
}
