//! `sapwood bench max`: the highest rate that a cluster sustains.
//!
//! A rate is sustained if acknowledgements keep up with it, no record fails, and the 99th percentile latency stays within the limit.
//! Latency is measured from the time at which a record was scheduled to be sent. Each rate is tried for the `--probe` time, after a
//! warm-up of a fifth of that time.

use std::io::Write;
use std::time::Duration;

use clap::Args;
use cli::{BrokerArgs, DurationArg, Failure};
use protocol::ids::TopicName;
use serde_json::Value;

use super::args::{ProducerArgs, RecordArgs};
use super::grade::Grade;
use super::outputs::Outputs;
use super::search::Search;
use super::session::{Session, run_id};
use super::topic::TopicArgs;
use crate::clock::ms;
use crate::engine::{self, End, Outcome, Plan, Writing};
use crate::quantity::Rate;
use crate::result::document;

/// The arguments.
#[derive(Debug, Args)]
pub(super) struct Max {
    #[command(flatten)]
    topic: TopicArgs,
    /// Maximum 99th percentile of the latency
    #[arg(long, value_name = "TIME", default_value = "50ms")]
    p99: DurationArg,
    /// Rate to start with
    #[arg(long, value_name = "RATE", default_value = "1k")]
    min: Rate,
    /// Highest rate to try
    #[arg(long, value_name = "RATE", default_value = "2M")]
    max: Rate,
    /// Time to try each rate
    #[arg(long, value_name = "TIME", default_value = "10s")]
    probe: DurationArg,
    /// Precision of the result, in percent
    #[arg(long, value_name = "PERCENT", default_value_t = 5.0)]
    precision: f64,
    /// Number of clients, each with its own connections
    #[arg(short, long, value_name = "N", default_value_t = 1)]
    clients: usize,
    #[command(flatten)]
    records: RecordArgs,
    #[command(flatten)]
    producer: ProducerArgs,
    #[command(flatten)]
    outputs: Outputs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Max {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut search = self.search()?;
        let mut session = Session::open(&self.brokers).await?;
        let topic = self.topic.ensure(&session.cluster).await?;
        let mut plan = self.plan(&session, topic)?;
        let mut run_info = session.describe("max", &plan);
        let environment = session.environment(&plan).await?;
        let mut files = self.outputs.files()?;
        let mut best: Option<Value> = None;
        while let Some(rate) = search.next() {
            if let Some(writing) = &mut plan.writing {
                writing.rate = Rate::PerSecond(rate);
            }
            let signals = &mut session.signals;
            let outcome = engine::run(&plan, &session.local_brokers, signals, &mut files).await?;
            files.next_run();
            match outcome.end {
                End::Aborted(code) => std::process::exit(code.into()),
                End::Interrupted => return Err(interrupted(search.found())),
                End::Done => {}
            }
            let is_sustained = self.print(out, rate, &outcome)?;
            search.record(rate, is_sustained);
            if is_sustained {
                run_info.target_rate = Some(rate);
                best = Some(document(&run_info, &outcome, &environment));
            }
        }
        self.print_result(out, search.found())?;
        best.map_or(Ok(()), |best| self.outputs.write(&best))
    }

    fn search(&self) -> Result<Search, Failure> {
        let (Some(min), Some(max)) = (self.min.per_second(), self.max.per_second()) else {
            return Err(Failure::usage("--min and --max must be numbers"));
        };
        if min > max {
            return Err(Failure::usage("--min must not be above --max"));
        }
        match (0.1..=100.0).contains(&self.precision) {
            true => Ok(Search::new(min, max, self.precision / 100.0)),
            false => Err(Failure::usage("--precision must be 0.1 to 100 percent")),
        }
    }

    fn plan(&self, session: &Session, topic: TopicName) -> Result<Plan, Failure> {
        let probe = self.probe.0.max(Duration::from_millis(500));
        Ok(Plan {
            run: run_id(),
            cluster: session.options(),
            topics: vec![topic],
            writing: Some(Writing {
                workload: self.records.workload(false)?,
                rate: self.min,
                producers: self.clients,
                count: None,
                options: self.producer.options(&self.brokers)?,
                is_sealed: false,
                transaction_length: self.producer.transaction_length(),
            }),
            reading: None,
            warmup: probe / 5,
            duration: Some(probe),
            grace: Plan::GRACE,
            interval: self.outputs.interval(),
            backlog: None,
            phases: Vec::new(),
        })
    }

    fn print_result(
        &self,
        out: &mut (dyn Write + Send),
        found: Option<f64>,
    ) -> Result<(), Failure> {
        let Some(found) = found else {
            return Err(Failure::failed("the lowest rate could not be sustained")
                .advise("use a lower --min, or a higher --p99"));
        };
        let limit = ms(self.p99.0);
        writeln!(
            out,
            "highest sustainable rate: {found:.0} records/sec with a 99th percentile under {limit} ms"
        )?;
        Ok(())
    }

    /// Prints the result of the run at this rate, and returns whether the rate was sustained.
    fn print(
        &self,
        out: &mut (dyn Write + Send),
        rate: f64,
        outcome: &Outcome,
    ) -> Result<bool, Failure> {
        let total = &outcome.total;
        let (reached, p99) = (total.write_rate(), total.stats.response.quantile(0.99));
        let grade = Grade::of(rate, reached, &total.stats, self.p99.0);
        writeln!(
            out,
            "at {rate:.0} records/sec: {reached:.0} records/sec, {:.2} ms 99th: {grade}",
            ms(p99)
        )?;
        out.flush()?;
        Ok(grade == Grade::Sustained)
    }
}

/// Returns the error for an interrupted search. Such a search has no final result, but may have found a rate that was sustained.
fn interrupted(sustained: Option<f64>) -> Failure {
    let failure = Failure::failed("the search was interrupted");
    match sustained {
        Some(rate) => failure
            .because(format!("{rate:.0} records/sec was sustained; the maximum may be higher")),
        None => failure.because("no rate was tried for long enough"),
    }
}
