//! `sapwood bench compare`: the differences between two results.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use cli::Failure;
use cli::output::{Cell, Column, Listing, OutputArgs, OutputFormat};

use crate::compare::{Condition, Difference, differences, setup_differences};
use crate::result::StoredResult;

const COLUMNS: &[Column] = &[
    Column::text("figure"),
    Column::number("before"),
    Column::number("after"),
    Column::number("change_percent"),
    Column::text("unit"),
    Column::text("verdict"),
];

/// The arguments.
#[derive(Debug, Args)]
pub(super) struct Compare {
    /// The earlier result, written by `--json` or by OpenMessaging's benchmark
    #[arg(value_name = "BEFORE")]
    before: PathBuf,
    /// The later result
    #[arg(value_name = "AFTER")]
    after: PathBuf,
    /// Exit with code 1 if this condition holds, such as p99>+10%, rate<-5% or max>50; may be given more than once
    #[arg(long = "fail-if", value_name = "CONDITION")]
    conditions: Vec<Condition>,
    #[command(flatten)]
    output: OutputArgs,
}

impl Compare {
    pub(super) fn run(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let (before, after) = (read(&self.before)?, read(&self.after)?);
        let all = differences(&before, &after);
        self.check(&all)?;
        let mut listing = Listing::new(COLUMNS);
        for row in &all {
            let Difference { metric, before, after } = *row;
            let (change, verdict) = (row.percent(), verdict(row));
            listing.row([
                metric.name.into(),
                number(before),
                number(after),
                Cell::shown(serde_json::Value::from(change), format!("{change:+.1}%")),
                metric.unit.into(),
                verdict.into(),
            ]);
        }
        self.output.print(out, &listing)?;
        if matches!(self.output.format, OutputFormat::Table | OutputFormat::Wide) {
            for (name, one, two) in setup_differences(&before, &after) {
                writeln!(out, "note: {name} differs: {one} | {two}")?;
            }
        }
        out.flush()?;
        self.check_limits(&all)
    }

    /// Rejects a condition on a metric that the results do not have, since it could never be met.
    fn check(&self, all: &[Difference]) -> Result<(), Failure> {
        let is_known = |condition: &&Condition| {
            all.iter().any(|row| row.metric.name == condition.metric().name)
        };
        match self.conditions.iter().find(|condition| !is_known(condition)) {
            Some(condition) => {
                let name = condition.metric().name;
                Err(Failure::usage(format!("cannot compare the results by \"{name}\""))
                    .because("the metric is missing from one of the results"))
            }
            None => Ok(()),
        }
    }

    fn check_limits(&self, all: &[Difference]) -> Result<(), Failure> {
        let met = |row: &&Difference| {
            let of_it = |condition: &&Condition| condition.metric().name == row.metric.name;
            self.conditions.iter().filter(of_it).any(|condition| condition.is_met_by(row))
        };
        let violations: Vec<String> = (all.iter().filter(met))
            .map(|row| {
                let Difference { metric, before, after } = row;
                format!(
                    "{} went from {before:.3} to {after:.3} ({:+.1}%)",
                    metric.name,
                    row.percent()
                )
            })
            .collect();
        match violations.is_empty() {
            true => Ok(()),
            false => Err(Failure::failed("a limit is exceeded").because(violations.join("; "))),
        }
    }
}

fn verdict(row: &Difference) -> &'static str {
    let percent = row.percent();
    match (percent > 0.0) == row.metric.more_is_better {
        _ if percent.abs() < 1.0 => "same",
        true => "better",
        false => "worse",
    }
}

fn number(value: f64) -> Cell {
    Cell::shown(serde_json::Value::from(value), format!("{value:.3}"))
}

/// Reads a result whose file was given on the command line.
pub(super) fn read(path: &std::path::Path) -> Result<StoredResult, Failure> {
    let usage = |what: String| {
        Failure::usage(what).advise("`sapwood bench produce --json FILE` writes one")
    };
    StoredResult::read(path).map_err(usage)
}
