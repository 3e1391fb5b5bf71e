//! `sapwood bench e2e`: writes and reads at the same time, in one process and with one clock.

use std::io::Write;

use clap::Args;
use cli::{BrokerArgs, DurationArg, Failure};
use client::offsets::OffsetAt;

use super::args::{ADVANCED, DURATION, ProducerArgs, RecordArgs, RunLimits};
use super::consume::consumer_options;
use super::outputs::Outputs;
use super::session::{Session, run_id};
use super::topic::TopicArgs;
use crate::engine::{Plan, Reading, Subscription, Writing};
use crate::quantity::Rate;

/// The arguments of `sapwood bench e2e`.
#[derive(Debug, Args)]
pub(super) struct EndToEnd {
    /// Total records per second across all producers, or max for no limit
    #[arg(short, long, value_name = "RATE", default_value = "1000")]
    rate: Rate,
    /// Number of producers, each with its own connections
    #[arg(long, value_name = "N", default_value_t = 1)]
    producers: usize,
    /// Number of consumers, each with its own connections
    #[arg(long, value_name = "N", default_value_t = 1)]
    consumers: usize,
    /// Read as members of this group, instead of assigning partitions directly
    #[arg(short, long, value_name = "GROUP")]
    group: Option<String>,
    /// Time to wait for records that were written but not read yet
    #[arg(long, value_name = "TIME", default_value = "10s", help_heading = ADVANCED)]
    idle_timeout: DurationArg,
    #[command(flatten)]
    limits: RunLimits,
    #[command(flatten)]
    topic: TopicArgs,
    #[command(flatten)]
    records: RecordArgs,
    #[command(flatten)]
    producer: ProducerArgs,
    #[command(flatten)]
    outputs: Outputs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl EndToEnd {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let workload = self.records.workload(true)?;
        let options = self.producer.options(&self.brokers)?;
        let mut session = Session::open(&self.brokers).await?;
        let topic = self.topic.ensure(&session.cluster).await?;
        let count = self.limits.num.map(|count| count.0);
        let duration = self.limits.duration.map(|span| span.0);
        let plan = Plan {
            run: run_id(),
            cluster: session.options(),
            topics: vec![topic],
            writing: Some(Writing {
                workload,
                rate: self.rate,
                producers: self.producers,
                count,
                options,
                is_tagged: true,
                transaction_length: self.producer.transaction_length(),
            }),
            reading: Some(Reading {
                subscriptions: vec![
                    self.group.clone().map_or(Subscription::Assigned, Subscription::Group),
                ],
                consumers: self.consumers,
                count: None,
                options: consumer_options(
                    &self.brokers,
                    OffsetAt::End,
                    self.producer.txn_ms.is_some(),
                )?,
                is_verified: true,
                is_from_start: false,
                idle_timeout: self.idle_timeout.0,
            }),
            warmup: self.limits.warmup.0,
            duration: duration.or(count.is_none().then_some(DURATION)),
            grace: Plan::GRACE,
            interval: self.outputs.interval(),
            backlog: None,
            phases: Vec::new(),
        };
        session.run_plan(&plan, &session.describe("e2e", &plan), &self.outputs, out).await
    }
}
