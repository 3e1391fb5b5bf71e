//! `kafka-server-start`: runs our broker with Kafka's configuration file.
//!
//! `-daemon` runs it in the background, as with Kafka's script. Its output goes to
//! `$LOG_DIR/kafkaServer.out`. `LOG_DIR` defaults to `logs`, next to the script's directory.
//! Unknown keys are only warnings, as in Kafka.

use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};

use cli::kafka_scripts::Script;

use crate::process::start::{self, StartArguments};

/// `kafka-server-start.sh`.
pub(super) const SCRIPT: Script =
    Script { name: "kafka-server-start", classes: &["kafka.Kafka"], run };

const USAGE: &str =
    "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*";

/// The arguments of the script.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Arguments {
    is_daemon: bool,
    name: Option<String>,
    /// The configuration file.
    pub(crate) config: Option<PathBuf>,
    /// The settings that take precedence over the file, as `key=value`.
    pub(crate) overrides: Vec<String>,
}

fn run(args: Vec<String>) -> ExitCode {
    let line = match parse(args) {
        Ok(line) => line,
        Err(message) => {
            println!("{message}");
            return ExitCode::FAILURE;
        }
    };
    if line.is_daemon {
        return match daemon(&line) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("cannot start in the background: {error}");
                ExitCode::FAILURE
            }
        };
    }
    start::run(&StartArguments {
        config: line.config,
        overrides: line.overrides,
        lenient: true,
        ..StartArguments::default()
    })
}

/// Parses the arguments of the script. On error, returns the message that the script prints.
pub(crate) fn parse(args: Vec<String>) -> Result<Arguments, String> {
    let mut line = Arguments::default();
    let mut args = args.into_iter();
    while let Some(word) = args.next() {
        match word.as_str() {
            "-daemon" | "--daemon" => line.is_daemon = true,
            "-loggc" => {}
            "-name" => line.name = args.next(),
            "--override" => {
                line.overrides.push(args.next().ok_or("Option override requires an argument")?);
            }
            "--version" => return Err(cli::kafka_scripts::KAFKA_VERSION.into()),
            word => match word.strip_prefix("--override=") {
                Some(pair) => line.overrides.push(pair.into()),
                None if line.config.is_none() && !word.starts_with('-') => {
                    line.config = Some(word.into());
                }
                None => return Err(format!("{word} is not a recognized option\n{USAGE}")),
            },
        }
    }
    match line.config {
        None => Err(USAGE.into()),
        Some(_) => Ok(line),
    }
}

/// Runs the same command without `-daemon`, in its own process group.
fn daemon(line: &Arguments) -> io::Result<()> {
    let out = output(line.name.as_deref().unwrap_or("kafkaServer"))?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["server", "start", "--lenient", "--config"]);
    command.args(line.config.as_deref());
    for pair in &line.overrides {
        command.args(["--override", pair]);
    }
    command.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out);
    // A separate process group keeps the broker running when the shell exits.
    command.process_group(0).spawn().map(drop)
}

fn output(name: &str) -> io::Result<File> {
    let dir = match std::env::var_os("LOG_DIR").filter(|dir| !dir.is_empty()) {
        Some(dir) => PathBuf::from(dir),
        None => {
            let script = std::env::args_os().next().map(PathBuf::from).unwrap_or_default();
            let base = script.parent().and_then(|bin| bin.parent()).map(PathBuf::from);
            base.unwrap_or_default().join("logs")
        }
    };
    std::fs::create_dir_all(&dir)?;
    File::options().create(true).append(true).open(dir.join(format!("{name}.out")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn the_arguments_of_kafkas_script_are_parsed() {
        let line = parse(args("-daemon -name x a.properties --override b=c --override=d=e"));
        let expected = Arguments {
            is_daemon: true,
            name: Some("x".into()),
            config: Some("a.properties".into()),
            overrides: vec!["b=c".into(), "d=e".into()],
        };
        assert_eq!(line, Ok(expected));
        assert_eq!(parse(args("")), Err(USAGE.into()));
        assert!(parse(args("a.properties --bogus")).is_err());
    }
}
