//! `kafka-server-stop`: stops the brokers that run as the current user.
//!
//! Kafka's script looks for Java processes with a certain name on their command line. This command
//! looks for processes of this user that run this binary as a broker, and stops all of them.
//! `--node-id` and `--process-role` select some of them, by the settings that they were started
//! with. The role must match the entire value of `process.roles`, and is ignored if a node id is
//! given, as in Kafka's script. `SIGNAL` in the environment selects a signal other than TERM.

use std::process::ExitCode;

use cli::kafka_scripts::Script;
use config::load;
use rustix::process::{Pid, Signal, kill_process};

use crate::commands::process::{Process, brokers};

/// `kafka-server-stop.sh`.
pub(super) const SCRIPT: Script = Script { name: "kafka-server-stop", classes: &[], run };

/// Selects the brokers to stop.
#[derive(Debug, Default, PartialEq, Eq)]
struct Selection {
    role: Option<String>,
    node: Option<String>,
}

/// The signals that may be used to stop a broker, by name.
const SIGNALS: &[(&str, Signal)] = &[
    ("TERM", Signal::TERM),
    ("INT", Signal::INT),
    ("HUP", Signal::HUP),
    ("QUIT", Signal::QUIT),
    ("ABRT", Signal::ABORT),
    ("KILL", Signal::KILL),
];

fn run(args: Vec<String>) -> ExitCode {
    if !cfg!(target_os = "linux") {
        eprintln!("kafka-server-stop needs Linux's /proc to find brokers; use kill instead");
        return ExitCode::FAILURE;
    }
    let chosen = Selection::parse(args);
    if chosen.node.is_some() && chosen.role.is_some() {
        println!(
            "When both node-id and process-role are provided, the value for node-id will take precedence"
        );
    }
    let wanted = std::env::var("SIGNAL").unwrap_or_default();
    let Some(signal) = signal(&wanted) else {
        eprintln!("SIGNAL={wanted}: unsupported signal");
        return ExitCode::FAILURE;
    };
    let pids: Vec<Pid> =
        brokers().filter(|(_, broker)| chosen.selects(broker)).map(|(pid, _)| pid).collect();
    if pids.is_empty() {
        println!("No kafka server to stop");
        return ExitCode::FAILURE;
    }
    let mut code = ExitCode::SUCCESS;
    for pid in pids {
        if let Err(error) = kill_process(pid, signal) {
            eprintln!("cannot stop {}: {error}", pid.as_raw_nonzero());
            code = ExitCode::FAILURE;
        }
    }
    code
}

/// Returns the signal with this name, with or without `SIG`, or with this number. An empty name
/// means TERM.
fn signal(name: &str) -> Option<Signal> {
    let upper = name.to_ascii_uppercase();
    let bare = match upper.strip_prefix("SIG").unwrap_or(&upper) {
        "" => "TERM",
        bare => bare,
    };
    let number = bare.parse::<i32>().ok();
    let matches_name =
        |(name, signal): &&(&str, Signal)| *name == bare || number == Some(signal.as_raw());
    SIGNALS.iter().find(matches_name).map(|(_, signal)| *signal)
}

impl Selection {
    /// Parses `--node-id=1` and `--node-id 1`. Unknown arguments are skipped, as in Kafka's script.
    fn parse(args: Vec<String>) -> Self {
        let mut chosen = Self::default();
        let mut args = args.into_iter();
        while let Some(word) = args.next() {
            let (name, value) = match word.split_once('=') {
                Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                None => (word, None),
            };
            let chosen = match name.as_str() {
                "--process-role" => &mut chosen.role,
                "--node-id" => &mut chosen.node,
                _ => continue,
            };
            // A missing value must not select all brokers.
            *chosen = Some(value.or_else(|| args.next()).unwrap_or_default());
        }
        chosen
    }

    /// Returns whether this broker is selected. Returns `false` if its configuration file is
    /// missing or invalid.
    fn selects(&self, broker: &Process) -> bool {
        if *self == Self::default() {
            return true;
        }
        let Some(loaded) = broker.sources().map(|sources| load(&sources)) else { return false };
        match &self.node {
            Some(node) => loaded
                .into_settings()
                .is_ok_and(|(settings, _)| settings.broker().cluster.node_id.to_string() == *node),
            None => {
                let entries = &loaded.report.entries;
                let roles = entries.iter().find(|entry| entry.key == "process.roles");
                roles.is_some_and(|entry| entry.value == self.role)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    fn selects(choice: &str, line: &str) -> bool {
        Selection::parse(args(choice)).selects(&Process::with_command_line(line))
    }

    #[test]
    fn a_broker_is_selected_by_its_command_line() {
        let line =
            "sapwood server start --override node.id=3 --override process.roles=broker,controller";
        let chosen = |choice: &str| selects(choice, line);
        assert!(chosen("") && chosen("--node-id=3") && chosen("--process-role broker,controller"));
        assert!(!chosen("--node-id=4") && !chosen("--process-role=controller"));
        assert!(selects("--node-id=7", "sapwood server start --node-id 7"));
        assert!(!selects("--node-id=7", "sapwood server start --node-id 8"));
    }

    #[test]
    fn a_node_id_takes_precedence_over_a_role() {
        let chosen = |choice: &str| selects(choice, "sapwood server start --override node.id=3");
        assert!(chosen("--node-id=3 --process-role=controller"));
        assert!(!chosen("--node-id=4 --process-role=broker"));
        assert!(!chosen("--node-id"), "a missing id selects no broker");
    }

    #[test]
    fn a_signal_has_a_name_or_a_number() {
        for (name, wanted) in [
            ("", Signal::TERM),
            ("KILL", Signal::KILL),
            ("sigint", Signal::INT),
            ("15", Signal::TERM),
        ] {
            assert_eq!(signal(name), Some(wanted), "{name}");
        }
        assert_eq!(signal("STOPPED"), None);
    }
}
