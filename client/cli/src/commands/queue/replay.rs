//! `sapwood queue replay`: writes the dead letters of a share group back to their topics.

use std::io::{self, Write};

use clap::{Args, ValueEnum};
use client::error::Kind;
use client::replay::{self, FailedDeadLetter, Partitioning, Report, Run};
use protocol::ErrorCode;
use protocol::acl::Operation;

use crate::brokers::BrokerArgs;
use crate::complete;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs, Page, counted};
use crate::permissions;
use crate::signals::Signals;
use crate::terminal::{print_error, print_note, try_print_error};

/// The number of failures at which a replay ends.
const FAILURES_MAX: usize = 10_000;
/// The size of the largest batch that a replay reads.
const BATCH_BYTES_MAX: usize = 128 << 20;

const FROM_START_WARNING: &str = "warning: the position is reset; omit --from-start when you continue, or jobs are replayed again";

const TOPICS: &[Column] = &[Column::text("topic"), Column::number("replayed")];
const FAILURES: &[Column] = &[
    Column::text("topic"),
    Column::number("partition"),
    Column::number("offset"),
    Column::prose("reason"),
];

/// The arguments of `sapwood queue replay`.
#[derive(Debug, Args)]
pub struct Replay {
    /// Id of the share group
    #[arg(add = complete::groups())]
    group: String,
    /// Stop after this many dead letters have been replayed
    #[arg(short = 'n', long, value_name = "N")]
    limit: Option<usize>,
    /// Forget the position, and start at the first dead letter, even if it was replayed before
    #[arg(long)]
    from_start: bool,
    /// List and skip the dead letters that cannot be replayed, instead of stopping at the first one
    #[arg(long)]
    skip_failed: bool,
    /// Partition of a job with a key; name that of your producers if the topic has grown
    #[arg(long, value_enum, default_value_t)]
    partitioner: Partitioner,
    /// Only count the jobs for each topic, which may still refuse them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Partitioner {
    /// The recorded partition if murmur2 or crc32 maps the key to it, and otherwise murmur2
    #[default]
    Auto,
    /// The partition that the job was in
    Recorded,
    /// As Java's client and `topic produce` do
    Murmur2,
    /// As librdkafka does
    Crc32,
}

impl Replay {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut report = Report::default();
        let result = self.replay(&mut report).await;
        if self.dry_run && !report.replayed.is_empty() {
            let admin = self.brokers.admin()?;
            let topics = report.replayed.keys().cloned().collect();
            permissions::require_on_topics(&admin, Operation::Write, "replay into", topics).await?;
        }
        // A closed output must not hide a failure of the replay.
        let printed = self.print(out, &report);
        let is_unfinished = result.is_err() || report.remaining != Some(0);
        if self.from_start && report.is_position_stored && is_unfinished {
            print_error(FROM_START_WARNING);
        }
        result?;
        if report.failures.is_empty() {
            return printed;
        }
        let dead_letters = counted(report.failures.len(), "dead letter");
        Err(Failure::failed(format!("cannot replay {dead_letters}")).advise(if self.skip_failed {
"note their offsets: they stay in their topic, but --skip-failed skips them permanently"
} else {
"a replay stops there: remove the cause and repeat it, or skip such records with --skip-failed"
}))
    }

    /// Replays until the end, or until a signal arrives.
    async fn replay(&self, report: &mut Report) -> Result<(), Failure> {
        let plan = self.plan();
        let admin = self.brokers.admin()?;
        let mut signals = Signals::with_hangup();
        let mut run = tokio::select! {
            run = plan.start(&admin, report) => run.map_err(|error| self.failure(error))?,
            _ = signals.next() => return Err(interrupted()),
        };
        tokio::select! {
            result = run.replay_all() => return result.map_err(|error| self.failure(error)),
            _ = signals.next() => {}
        }
        if !self.dry_run {
            abort(run, &mut signals).await?;
            print_error("warning: the report may omit the records of the last transaction");
        }
        Err(interrupted())
    }

    fn plan(&self) -> replay::Replay {
        replay::Replay {
            group: self.group.clone(),
            partitioning: match self.partitioner {
                Partitioner::Auto => Partitioning::Auto,
                Partitioner::Recorded => Partitioning::Recorded,
                Partitioner::Murmur2 => Partitioning::Murmur2,
                Partitioner::Crc32 => Partitioning::Crc32,
            },
            from_start: self.from_start,
            is_dry_run: self.dry_run,
            replayed_max: self.limit.unwrap_or(usize::MAX),
            skips_failures: self.skip_failed,
            failures_max: FAILURES_MAX,
            announce,
            batch_bytes_max: BATCH_BYTES_MAX,
            deadline: None,
        }
    }

    fn print(&self, out: &mut (dyn Write + Send), report: &Report) -> Result<(), Failure> {
        if report.remaining.is_none() {
            return Ok(());
        }
        self.output.print_page(out, &self.page(report))?;
        out.flush()?;
        if self.dry_run {
            print_note("nothing was changed");
        }
        Ok(())
    }

    fn page(&self, report: &Report) -> Page {
        let mut topics = Listing::new(TOPICS);
        for (topic, count) in &report.replayed {
            topics.row([topic.into(), (*count).into()]);
        }
        let mut failures = Listing::new(FAILURES).unabridged();
        for failure in &report.failures {
            let topic = &failure.partition.topic;
            let index = failure.partition.partition;
            failures.row([
                topic.into(),
                index.into(),
                failure.offset.into(),
                failure.reason.as_str().into(),
            ]);
        }
        Page::new("group", self.group.as_str())
            .fact("replayed", report.total())
            .fact("skipped", report.skipped)
            .fact("failed", report.failures.len())
            .fact("deleted", report.deleted)
            .fact("remaining", report.remaining)
            .part("topics", topics)
            .part("failures", failures)
    }

    fn failure(&self, error: client::Error) -> Failure {
        match error.code() {
            // A commit gets TRANSACTION_ABORTABLE if the coordinator has aborted its transaction,
            // but not yet admitted the next replay.
            Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionAbortable) => {
                Failure::failed(format!("the replay of group \"{}\" was stopped", self.group))
                    .because("another replay has taken over, or a transaction has timed out, as under a very low quota")
                    .advise("repeat the command when no other replay runs; under a quota, raise it or --timeout")
            }
            Some(ErrorCode::InvalidTransactionTimeout) => Failure::failed("the brokers refuse the timeout of the replay's transactions")
                .because("it follows --timeout, and is at least 30 seconds")
                .advise("lower --timeout, or raise transaction.max.timeout.ms on the brokers"),
            Some(ErrorCode::UnknownTopicId) => Failure::failed("a topic was deleted during the replay")
                .because(error.to_string())
                .advise("undelete or create the topic, and repeat the command"),
            // The cause is in the cluster, not in the command line.
            _ if error.kind() == Kind::Invalid => Failure::failed(error.to_string()),
            _ => error.into(),
        }
    }
}

fn announce(FailedDeadLetter { partition, offset, reason }: &FailedDeadLetter) -> io::Result<()> {
    try_print_error(format!("warning: cannot replay offset {offset} of {partition}: {reason}"))
}

async fn abort(run: Run<'_>, signals: &mut Signals) -> Result<(), Failure> {
    print_note("aborting the transaction; press Ctrl-C again to exit at once");
    let aborted = tokio::select! {
        aborted = run.abort() => aborted.map_err(Failure::from),
        () = signals.interrupt() => Err(Failure::failed("Ctrl-C has interrupted the abort")),
    };
    aborted.map_err(|failure| {
        failure
            .context("the replay may have left a transaction open, which holds back the queue")
            .advise("repeat the command, or use `sapwood txn terminate`")
    })
}

fn interrupted() -> Failure {
    Failure::failed("the replay was interrupted").advise("repeat the command to continue")
}
