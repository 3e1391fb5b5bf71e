//! `sapwood bench` without a command: assesses a cluster, or two, in about a minute each.
//!
//! An [`Assessor`] searches for the highest sustainable rate, and then measures the latencies at
//! half of it. Each rate is a [`Trial`](trial::Trial) with readers, on a
//! [`ScratchTopic`](scratch_topic::ScratchTopic) of its own. A
//! [`BrokerSnapshot`](snapshot::BrokerSnapshot) of the brokers shows how much it may write, and
//! what limited it.

mod assessor;
mod scratch_topic;
mod search;
mod snapshot;
mod status;
mod trial;

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use cli::terminal::print_note;
use cli::{BrokerArgs, DurationArg, Exit, Failure, Signals};
use serde_json::Value;

use super::args::RecordArgs;
use super::outputs::write_result;
use crate::assessment::Assessment;
use crate::quantity::Rate;
use crate::screen::print_assessments;
use assessor::Assessor;

/// The note for a comparison of a cluster with itself.
const SAME_TARGET: &str = "Both names lead to the same brokers, so any difference is noise.";

/// The arguments of `sapwood bench` without a command.
#[derive(Debug, Args)]
pub(super) struct Assess {
    /// Test a second cluster with the same load, and show both side by side
    #[arg(long, value_name = "HOST:PORT|PROFILE")]
    against: Option<String>,
    /// Approximate time for each cluster
    #[arg(short, long, value_name = "TIME", default_value = "60s")]
    duration: DurationArg,
    /// Time within which 99% of the records must be acknowledged and read
    #[arg(long, value_name = "TIME", default_value = "100ms")]
    p99: DurationArg,
    /// Highest rate to try, such as 50k, to spare a cluster that is in use
    #[arg(long, value_name = "RATE")]
    max: Option<Rate>,
    /// Disk space that the test may use at a time, for all replicas together; at most a quarter of
    /// what is left before a disk is under pressure [default: 16GiB]
    #[arg(long, value_name = "SIZE", value_parser = client::quantity::bytes)]
    space: Option<u64>,
    /// Replication factor [default: 3, or the number of brokers if there are fewer]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Write the result as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write the result as an HTML page with charts
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    brokers: BrokerArgs,
    #[command(flatten)]
    records: RecordArgs,
}

impl Assess {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut signals = Signals::with_hangup();
        let assessors = tokio::select! {
            assessors = Box::pin(self.connect()) => assessors?,
            _ = signals.next() => return Err(interrupted()),
        };
        let is_same = matches!(&assessors[..], [one, other] if one.has_same_target_as(other));
        if is_same {
            print_note(SAME_TARGET);
        }
        let (mut assessments, results, outcome) =
            Box::pin(assess_all(assessors, &mut signals)).await;
        if assessments.is_empty() {
            return outcome;
        }
        if is_same {
            for assessment in &mut assessments {
                assessment.notes.push(SAME_TARGET.to_owned());
            }
        }
        let printed = print_assessments(out, &assessments).and_then(|()| out.flush());
        let saved = self.save(&assessments, results);
        outcome?;
        saved?;
        printed?;
        check_passed(&assessments)
    }

    /// Connects to all clusters, so that a wrong address is noticed before any load begins.
    async fn connect(&self) -> Result<Vec<Assessor<'_>>, Failure> {
        let mut assessors = vec![Assessor::connect(self, &self.brokers).await?];
        if let Some(other) = &self.against {
            assessors.push(Assessor::connect(self, &self.brokers.of_another(other)).await?);
        }
        Ok(assessors)
    }

    /// Writes the files. The result of a second cluster goes inside that of the first.
    fn save(&self, assessments: &[Assessment], mut results: Vec<Value>) -> Result<(), Failure> {
        for (result, assessment) in results.iter_mut().zip(assessments) {
            result["assessment"] = serde_json::to_value(assessment).unwrap_or_default();
        }
        let result = results.into_iter().reduce(|mut first, second| {
            first["against"] = second;
            first
        });
        write_result(&result.unwrap_or_default(), self.json.as_deref(), self.html.as_deref())?;
        if let Some(path) = &self.html {
            print_note(format_args!("wrote {}", path.display()));
        }
        Ok(())
    }
}

/// Tests one cluster after the other, because they share the tester's processors. Returns the
/// assessments and results of the finished tests, and the error that ended the next one, if any.
async fn assess_all(
    assessors: Vec<Assessor<'_>>,
    signals: &mut Signals,
) -> (Vec<Assessment>, Vec<Value>, Result<(), Failure>) {
    let mut assessments = Vec::new();
    let mut results = Vec::new();
    for assessor in assessors {
        let name = assessor.name.clone();
        match Box::pin(assessor.assess(signals)).await {
            Ok((assessment, result)) => {
                assessments.push(assessment);
                results.push(result);
            }
            Err(failure) => {
                if let Some(first) = assessments.first_mut() {
                    first.notes.push(format!("The test of {name} did not finish."));
                }
                return (assessments, results, Err(unfinished(&name, failure)));
            }
        }
    }
    (assessments, results, Ok(()))
}

/// Names the cluster if it can no longer be reached, since the request that has failed is only a
/// symptom.
fn unfinished(cluster: &str, failure: Failure) -> Failure {
    match failure.exit() {
        Exit::Unreachable => failure.context(format!("{cluster} went down or stopped responding")),
        _ => failure,
    }
}

/// Fails if a cluster sustained no rate, or if not every record arrived.
fn check_passed(assessments: &[Assessment]) -> Result<(), Failure> {
    match assessments.iter().find(|assessment| !assessment.is_passed()) {
        Some(failed) => Err(Failure::failed(format!("{} did not pass the test", failed.cluster))),
        None => Ok(()),
    }
}

fn interrupted() -> Failure {
    Failure::failed("the test was interrupted")
}
