//! `sapwood bench produce`: writes records, and measures their latencies.

use std::io::Write;

use clap::Args;
use cli::{BrokerArgs, Failure};

use super::args::{DURATION, ProducerArgs, RecordArgs, RunLimits};
use super::outputs::Outputs;
use super::session::{Session, run_id};
use super::topic::TopicArgs;
use crate::engine::{Plan, Writing};
use crate::quantity::Rate;

/// The arguments of `sapwood bench produce`.
#[derive(Debug, Args)]
pub(super) struct Produce {
    /// Total records per second across all clients, such as 50k, or max for no limit. With a fixed
    /// rate, latency is measured from each record's scheduled send time
    #[arg(short, long, value_name = "RATE", default_value = "max")]
    rate: Rate,
    /// Number of clients, each with its own connections
    #[arg(short, long, value_name = "N", default_value_t = 1)]
    clients: usize,
    /// Mark each record, so that `sapwood bench consume --verify` can find missing ones
    #[arg(long)]
    verify: bool,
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

impl Produce {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let workload = self.records.workload(self.verify)?;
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
                producers: self.clients,
                count,
                options,
                is_tagged: self.verify,
                transaction_length: self.producer.transaction_length(),
            }),
            reading: None,
            warmup: self.limits.warmup.0,
            duration: duration.or(count.is_none().then_some(DURATION)),
            grace: Plan::GRACE,
            interval: self.outputs.interval(),
            backlog: None,
            phases: Vec::new(),
        };
        session.run_plan(&plan, &session.describe("produce", &plan), &self.outputs, out).await
    }
}
