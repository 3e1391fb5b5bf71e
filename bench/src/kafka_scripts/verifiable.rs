//! Startup code shared by the verifiable producer and the verifiable consumer.

use cli::kafka_scripts::argparse::{Arg, Group, Parsed, Parser, Type};
use cli::kafka_scripts::{JavaException, Output, Properties, command_config};

/// `--command-config`.
pub(super) const COMMAND_CONFIG: Arg = Arg::value(
    &["--command-config"],
    "CONFIG-FILE",
    "Config properties file (config options shared with command line parameters will be overridden).",
);

/// The argument groups of both tools.
pub(super) const GROUPS: &[Group] = &[Group {
    title: "Connection Group",
    description: "Group of arguments for connection to brokers",
    exclusive: true,
    required: true,
}];

/// Returns `--topic`, with the tool's own help.
pub(super) const fn topic(help: &'static str) -> Arg {
    Arg::value(&["--topic"], "TOPIC", help).required()
}

/// Returns `--bootstrap-server`, with the tool's own help.
pub(super) const fn bootstrap_server(help: &'static str) -> Arg {
    Arg::value(&["--bootstrap-server"], "HOST1:PORT1[,HOST2:PORT2[...]]", help).in_group(0)
}

/// Returns `--max-messages`, with the tool's own help.
pub(super) const fn max_messages(help: &'static str) -> Arg {
    Arg::value(&["--max-messages"], "MAX-MESSAGES", help).of(Type::Integer).defaults_to("-1")
}

/// Parses the command line, builds the client's settings with `properties`, and calls `job` to set up the tool. Returns the exit code
/// instead if there are no arguments or a step fails.
pub(super) fn begin<J>(
    args: &[String],
    parser: &Parser,
    output: &mut Output,
    properties: impl FnOnce(&Parsed, &mut Output) -> Result<Properties, JavaException>,
    job: impl FnOnce(&Parsed, &Properties) -> Result<J, JavaException>,
) -> Result<J, u8> {
    if args.is_empty() {
        output.text(parser.help_page());
        return Err(0);
    }
    let parsed = parser.parse(args, output).map_err(|_| 1)?;
    let config = properties(&parsed, output).map_err(|exception| {
        parser.print_error(exception.message(), output);
        1
    })?;
    job(&parsed, &config).map_err(|exception| output.uncaught(&exception))
}

/// Reads the file given with [`COMMAND_CONFIG`], or with the deprecated option that it replaces.
pub(super) fn file(
    parsed: &Parsed,
    old: &Arg,
    output: &mut Output,
) -> Result<Properties, JavaException> {
    let name = old.name();
    if parsed.has(old) && parsed.has(&COMMAND_CONFIG) {
        let message = format!("Options {name} and --command-config are mutually exclusive.");
        return Err(JavaException::illegal_argument(message));
    }
    if parsed.has(old) {
        output.line(format!("Option {name} has been deprecated and will be removed in a future version. Use --command-config instead."));
    }
    command_config(parsed.text(old).or_else(|| parsed.text(&COMMAND_CONFIG)).as_deref())
}
