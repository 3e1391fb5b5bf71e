//! The Kafka scripts that this binary implements. The name that it is invoked with selects the
//! script.
//!
//! `kafka-topics.sh` is a link to this binary, which checks the name that it was called by, like
//! busybox. Each crate has its own table of scripts; this module combines them.

mod dump_log;
mod replaced;
pub(super) mod server_start;
mod server_stop;
mod storage_tool;

use std::ffi::OsStr;
use std::path::Path;
use std::process::ExitCode;

use cli::kafka_scripts::{SCRIPTS, Script};

use replaced::REPLACED;

/// The script that takes the name of a Java class and runs that class.
const RUN_CLASS: &str = "kafka-run-class";

/// Returns every script.
pub fn all() -> impl Iterator<Item = &'static Script> {
    TABLES.iter().copied().flatten()
}

/// Returns every name that selects a script, without the file extension.
pub(super) fn names() -> Vec<&'static str> {
    let mut names = vec![RUN_CLASS];
    names.extend(all().map(|script| script.name));
    names.extend(REPLACED.iter().map(|script| script.name));
    names
}

/// The script tables of all crates.
const TABLES: &[&[Script]] = &[SCRIPTS, bench::kafka_scripts::SCRIPTS, LOCAL_SCRIPTS];

/// The scripts that work on the files of this machine.
const LOCAL_SCRIPTS: &[Script] =
    &[dump_log::SCRIPT, storage_tool::SCRIPT, server_start::SCRIPT, server_stop::SCRIPT];

/// Runs the script whose name this process was invoked with, if there is one.
pub fn run_if_invoked() -> Option<ExitCode> {
    let mut args = std::env::args_os();
    let name = script_name(&args.next()?)?;
    let args: Vec<String> = args.map(|word| word.to_string_lossy().into_owned()).collect();
    if name == RUN_CLASS {
        return Some(run_class(args));
    }
    if let Some(script) = REPLACED.iter().find(|script| script.name == name) {
        return Some(script.refuse());
    }
    let script = all().find(|script| script.name == name)?;
    Some((script.run)(args))
}

/// Returns the last component of a path, without the `.sh` extension.
fn script_name(path: &OsStr) -> Option<String> {
    let name = Path::new(path).file_name()?.to_str()?;
    Some(name.strip_suffix(".sh").unwrap_or(name).to_owned())
}

/// Implements `kafka-run-class.sh CLASS …` by running the script that corresponds to the class.
/// Flags for the JVM are skipped, as in Kafka's script.
fn run_class(args: Vec<String>) -> ExitCode {
    const OPTIONS_WITH_ARGUMENT: &[&str] = &["-name"];
    const OPTIONS: &[&str] = &["-loggc", "-daemon"];
    let mut rest = args.into_iter();
    let class = loop {
        match rest.next() {
            Some(word) if OPTIONS.contains(&word.as_str()) => {}
            Some(word) if OPTIONS_WITH_ARGUMENT.contains(&word.as_str()) => drop(rest.next()),
            class => break class,
        }
    };
    let Some(class) = class else {
        println!("USAGE: {RUN_CLASS}.sh [-daemon] [-name servicename] [-loggc] classname [opts]");
        return ExitCode::FAILURE;
    };
    if let Some(script) = REPLACED.iter().find(|script| script.class == class) {
        return script.refuse();
    }
    match all().find(|script| script.classes.contains(&class.as_str())) {
        Some(script) => (script.run)(rest.collect()),
        None => {
            eprintln!("Error: Could not find or load main class {class}");
            eprintln!("Available classes:");
            let classes = all().flat_map(|script| script.classes);
            for class in classes {
                eprintln!("  {class}");
            }
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_script_is_found_with_and_without_its_extension() {
        let name = |path: &str| script_name(OsStr::new(path));
        assert_eq!(name("/opt/bin/kafka-topics.sh").as_deref(), Some("kafka-topics"));
        assert_eq!(name("kafka-topics").as_deref(), Some("kafka-topics"));
    }

    #[test]
    fn no_two_scripts_share_a_name_or_a_class() {
        let mut seen = BTreeSet::from([RUN_CLASS, "sapwood"]);
        for script in all() {
            for name in std::iter::once(&script.name).chain(script.classes) {
                assert!(seen.insert(name), "{name}");
            }
        }
        for script in REPLACED {
            assert!(seen.insert(script.name) && seen.insert(script.class), "{}", script.name);
        }
    }
}
