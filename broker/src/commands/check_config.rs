//! `sapwood server check-config`: checks whether a broker would start with a configuration, and
//! prints the resulting values.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use cli::Failure;
use cli::output::{Cell, Column, Listing, OutputArgs, OutputFormat, Page, counted};
use config::catalogue::{self, Owner};
use config::{ConfigError, Entry, Problem, RegistryContainer, Report, Severity, Sources};
use server::lifecycle::load_checked;

use super::config::labels::class;
use super::config_warnings;

/// The arguments of `sapwood server check-config`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Exit codes: 0 valid, 2 invalid.")]
pub struct CheckConfig {
    /// The configuration file; without it, only the environment and the defaults are checked
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Set a key, as in server.properties; takes precedence over the file
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// Print every key, including those that are not set
    #[arg(short, long)]
    all: bool,
    /// Treat warnings as errors
    #[arg(long, conflicts_with = "lenient")]
    strict: bool,
    /// Warn about unknown keys instead of refusing them, as `server start --lenient` does
    #[arg(long)]
    lenient: bool,
    #[command(flatten)]
    output: OutputArgs,
}

const KEYS: &[Column] = &[
    Column::text("key"),
    Column::prose("value").essential(),
    Column::text("source"),
    Column::prose("default").minor(),
    Column::text("changed").minor(),
    Column::text("class").minor(),
    Column::prose("meaning").wide(),
];
const PROBLEMS: &[Column] =
    &[Column::text("severity"), Column::text("what"), Column::text("why"), Column::text("remedy")];

impl CheckConfig {
    /// Runs `sapwood server check-config`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| self.print(out))
    }

    fn print(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let report = self.report();
        let check = ConfigCheck::of(&report, self.strict);
        let keys = self.keys(&report);
        match self.output.format {
            OutputFormat::Json | OutputFormat::Yaml => {
                let page = Page::new("configuration", self.name())
                    .fact("ok", Cell::from(serde_json::Value::Bool(check.is_valid())))
                    .part("problems", problems(&report))
                    .part("keys", keys);
                self.output.print_page(out, &page)?;
            }
            _ => {
                if !keys.is_empty() {
                    self.output.print(out, &keys)?;
                    out.flush()?;
                }
                for Problem { severity, what, reason, remedy } in &report.problems {
                    eprintln!("{}: {what}\n  why: {reason}\n  try: {remedy}", label(*severity));
                }
            }
        }
        check.into_result(&self.name())
    }

    /// Returns the name of the configuration for messages.
    fn name(&self) -> String {
        self.file.as_ref().map_or("this configuration".into(), |file| file.display().to_string())
    }

    fn report(&self) -> Report {
        let overrides = self.overrides.clone();
        let sources = Sources::of_process(self.file.as_deref(), overrides, self.lenient);
        let with_registry =
            |sources: Sources| Ok((RegistryContainer::of(&sources).transpose()?, sources));
        match sources.and_then(with_registry) {
            // A container that replaces a schema registry has none of the broker's keys.
            Ok((Some(_), _)) => Report::default(),
            Ok((None, sources)) => {
                let mut loaded = load_checked(&sources);
                if loaded.report.is_startable() {
                    let warnings = config_warnings::of(loaded.config());
                    loaded.report.problems.splice(..0, warnings);
                }
                loaded.report
            }
            Err(ConfigError { problems }) => Report { entries: Vec::new(), problems },
        }
    }

    fn keys(&self, report: &Report) -> Listing {
        let mut listing = Listing::new(KEYS);
        for entry in report.entries.iter().filter(|entry| self.all || entry.origin.is_some()) {
            listing.row(row(entry));
        }
        listing
    }
}

fn row(entry: &Entry) -> [Cell; 7] {
    let info = catalogue::find(entry.key).into_iter().find(|info| info.owner == Owner::Broker);
    let info = info.expect("every entry of a report is a broker key");
    [
        entry.full_key.as_str().into(),
        Cell::setting(entry.key, entry.value.as_deref()),
        entry.origin.as_ref().map_or("default".into(), ToString::to_string).into(),
        Cell::setting(entry.key, info.definition.default),
        info.changed().into(),
        class(entry.class).into(),
        info.definition.doc.trim().into(),
    ]
}

fn problems(report: &Report) -> Listing {
    let mut listing = Listing::new(PROBLEMS);
    for Problem { severity, what, reason, remedy } in &report.problems {
        let [what, reason, remedy] = [what, reason, remedy].map(|text| text.as_str().into());
        listing.row([label(*severity).into(), what, reason, remedy]);
    }
    listing
}

/// The result of the check: whether a broker would start.
struct ConfigCheck {
    errors: usize,
    warnings: usize,
    is_strict: bool,
}

impl ConfigCheck {
    fn of(report: &Report, is_strict: bool) -> Self {
        let count = |severity| report.problems.iter().filter(|p| p.severity == severity).count();
        Self { errors: count(Severity::Error), warnings: count(Severity::Warning), is_strict }
    }

    fn is_valid(&self) -> bool {
        self.errors == 0 && !(self.is_strict && self.warnings > 0)
    }

    fn into_result(self, name: &str) -> Result<(), Failure> {
        if self.is_valid() {
            return Ok(());
        }
        let found = [(self.errors, "error"), (self.warnings, "warning")];
        let found = found.iter().filter(|(count, _)| *count > 0);
        let found: Vec<String> = found.map(|(count, noun)| counted(*count, noun)).collect();
        let found = found.join(", ");
        Err(Failure::usage(format!("a broker cannot start with {name}: {found}")))
    }
}

fn label(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "note",
        Severity::Warning => "warning",
        Severity::Error => "error",
    }
}
