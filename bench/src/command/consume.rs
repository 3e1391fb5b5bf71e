//! `sapwood bench consume`: reads records, and measures the rate.

use std::io::Write;
use std::time::Duration;

use clap::{Args, ValueEnum};
use cli::{BrokerArgs, DurationArg, Failure, complete};
use client::admin::Admin;
use client::consumer::{ConsumerOptions, Isolation};
use client::offsets::OffsetAt;
use protocol::ids::TopicName;

use super::args::{ADVANCED, RunLimits};
use super::outputs::Outputs;
use super::session::{Session, run_id};
use super::topic::require;
use crate::engine::{Plan, Reading, Subscription};

/// The maximum number of records per poll.
const POLL_RECORDS: usize = 10_000;

/// The arguments of `sapwood bench consume`.
#[derive(Debug, Args)]
pub(super) struct Consume {
    /// The topic
    #[arg(short, long, value_name = "TOPIC", add = complete::topics())]
    topic: String,
    /// Read as members of this group [default: a new group]
    #[arg(short, long, value_name = "GROUP", conflicts_with = "assign", add = complete::groups())]
    group: Option<String>,
    /// Read without a group: assign the partitions to the clients directly
    #[arg(long)]
    assign: bool,
    /// Number of clients, each with its own connections
    #[arg(short, long, value_name = "N", default_value_t = 1)]
    clients: usize,
    /// Position to start at, unless the group has committed offsets
    #[arg(long, value_enum, default_value_t, help_heading = ADVANCED)]
    from: From,
    /// Skip records of transactions that are not committed
    #[arg(long)]
    read_committed: bool,
    /// Check the records marked by `sapwood bench produce --verify`, and report lost, duplicate,
    /// reordered, corrupt and uncommitted ones
    #[arg(long)]
    verify: bool,
    /// Stop when no records arrive for this time
    #[arg(long, value_name = "TIME", default_value = "10s", help_heading = ADVANCED)]
    idle_timeout: DurationArg,
    #[command(flatten)]
    limits: RunLimits,
    #[command(flatten)]
    outputs: Outputs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The offset to start at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum From {
    /// The first available record
    #[default]
    Start,
    /// After the last record
    End,
}

impl Consume {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if self.verify && self.from == From::End {
            return Err(Failure::usage("--verify requires reading from the start")
                .because("otherwise missing records cannot be distinguished from unread ones"));
        }
        let options = self.options()?;
        let mut session = Session::open(&self.brokers).await?;
        let topic = require(&session.cluster, &self.topic).await?;
        let is_from_start =
            self.from == From::Start && !self.has_committed(&session, &topic).await?;
        let run = run_id();
        let subscription = match (&self.group, self.assign) {
            (_, true) => Subscription::Assigned,
            (Some(group), false) => Subscription::Group(group.clone()),
            (None, false) => Subscription::Group(format!("sapwood-bench-{run:016x}")),
        };
        let plan = Plan {
            run,
            cluster: session.options(),
            topics: vec![topic],
            writing: None,
            reading: Some(Reading {
                subscriptions: vec![subscription],
                consumers: self.clients,
                count: self.limits.num.map(|count| count.0),
                options,
                is_verified: self.verify,
                is_from_start,
                idle_timeout: self.idle_timeout.0.max(Duration::from_millis(500)),
            }),
            warmup: self.limits.warmup.0,
            duration: self.limits.duration.map(|span| span.0),
            grace: Plan::GRACE,
            interval: self.outputs.interval(),
            backlog: None,
            phases: Vec::new(),
        };
        session.run_plan(&plan, &session.describe("consume", &plan), &self.outputs, out).await
    }

    /// Returns whether the group has a committed offset in the topic, and therefore does not start
    /// at its beginning.
    async fn has_committed(&self, session: &Session, topic: &TopicName) -> Result<bool, Failure> {
        let Some(group) = &self.group else { return Ok(false) };
        let committed = Admin::new(session.cluster.clone()).committed_offsets(group).await?;
        Ok(committed.iter().any(|(partition, at)| partition.topic == *topic && at.is_some()))
    }

    fn options(&self) -> Result<ConsumerOptions, Failure> {
        let reset = match self.from {
            From::Start => OffsetAt::Start,
            From::End => OffsetAt::End,
        };
        // Verification implies read_committed, so that records of aborted transactions are skipped.
        let only_committed = self.read_committed || self.verify;
        consumer_options(&self.brokers, reset, only_committed)
    }
}

/// Builds the consumer options from the user's settings, with a large default for
/// `max.poll.records`. `only_committed` forces the isolation level to `read_committed`.
pub(super) fn consumer_options(
    brokers: &BrokerArgs,
    reset: OffsetAt,
    only_committed: bool,
) -> Result<ConsumerOptions, Failure> {
    let mut options = ConsumerOptions {
        reset: Some(reset),
        poll_records_max: POLL_RECORDS,
        ..ConsumerOptions::default()
    };
    brokers.settings()?.apply_to_consumer(&mut options);
    options.reset = Some(reset);
    if only_committed {
        options.isolation = Isolation::ReadCommitted;
    }
    Ok(options)
}
