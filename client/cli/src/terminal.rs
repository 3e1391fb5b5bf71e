//! Terminal output: notes, progress and colours.
//!
//! The settings are chosen once, before a command begins. Kafka's scripts have their own options
//! and do not use these settings.

use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;

use clap::{Args, ColorChoice, ValueEnum};
use client::untrusted::printable_lines;

static CHOSEN: OnceLock<TerminalArgs> = OnceLock::new();

/// The arguments that all commands share.
#[derive(Clone, Copy, Debug, Default, Args)]
#[command(next_help_heading = "Terminal")]
pub struct TerminalArgs {
    /// Print only results and errors: no notes, warnings or progress
    #[arg(short, long, global = true)]
    quiet: bool,
    /// Use colours in tables, help and logs; auto means on a terminal, unless NO_COLOR is set
    #[arg(long, value_name = "WHEN", value_enum, default_value_t, global = true)]
    color: ColorChoice,
}

impl TerminalArgs {
    /// Applies the settings to this process.
    pub fn choose(self) {
        // Only tests call this more than once. Later calls have no effect.
        let _ = CHOSEN.set(self);
    }
}

fn chosen() -> TerminalArgs {
    CHOSEN.get().copied().unwrap_or_default()
}

/// Returns whether the process runs one of Sapwood's own commands, and not a script or a test.
pub(crate) fn is_chosen() -> bool {
    CHOSEN.get().is_some()
}

/// Returns whether only errors should go to standard error.
pub fn is_quiet() -> bool {
    chosen().quiet
}

/// Returns whether to show progress: standard error is a terminal, and quiet mode is off.
pub fn shows_progress() -> bool {
    !is_quiet() && io::stderr().is_terminal()
}

/// Returns whether to use colours on standard error.
pub fn is_colored() -> bool {
    uses_colors(&io::stderr())
}

/// Returns whether to use colours on standard output.
pub fn is_output_colored() -> bool {
    uses_colors(&io::stdout())
}

fn uses_colors(stream: &impl IsTerminal) -> bool {
    match chosen().color {
        ColorChoice::Always => true,
        ColorChoice::Never => false,
        // no-color.org: the variable must be set and not empty.
        ColorChoice::Auto => {
            std::env::var_os("NO_COLOR").is_none_or(|set| set.is_empty())
                && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
                && stream.is_terminal()
        }
    }
}

/// Prints a note to standard error, unless notes are disabled.
pub fn print_note(text: impl Display) {
    if !is_quiet() {
        print_error(text);
    }
}

/// Prints to standard error. Unlike `eprintln!`, it does not panic if the terminal has closed, so
/// the command can still clean up.
pub fn print_error(text: impl Display) {
    drop(try_print_error(text));
}

/// Like [`print_error`], for a text without which the command must not continue.
pub(crate) fn try_print_error(text: impl Display) -> io::Result<()> {
    writeln!(io::stderr(), "{}", printable_lines(text))
}

/// Returns the colour choice for help and usage errors, which are printed before the arguments have
/// been parsed.
pub fn color_of(arguments: impl Iterator<Item = OsString>) -> ColorChoice {
    let mut arguments = arguments.map_while(|argument| {
        Some(argument.to_string_lossy().into_owned()).filter(|argument| argument != "--")
    });
    while let Some(argument) = arguments.next() {
        let given = match argument.strip_prefix("--color") {
            Some("") => arguments.next(),
            Some(joined) => joined.strip_prefix('=').map(str::to_owned),
            None => None,
        };
        if let Some(choice) = given.and_then(|given| ColorChoice::from_str(&given, true).ok()) {
            return choice;
        }
    }
    ColorChoice::Auto
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_colour_choice_is_found_without_parsing_the_command_line() {
        let color_for = |line: &str| color_of(line.split(' ').map(OsString::from));
        assert_eq!(color_for("sapwood --color never --help"), ColorChoice::Never);
        assert_eq!(color_for("sapwood topic list --color=always"), ColorChoice::Always);
        assert_eq!(color_for("sapwood topic produce -- --color=always"), ColorChoice::Auto);
        assert_eq!(color_for("sapwood --color"), ColorChoice::Auto);
        assert_eq!(color_for("sapwood --colour never"), ColorChoice::Auto);
    }
}
