//! `sapwood bench queue`: drains a topic with the members of a share group, and measures the rate.

use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use cli::{BrokerArgs, DurationArg, Failure, complete, setting};
use client::admin::{Admin, ConfigChange, Resource};
use client::share::ShareOptions;
use serde_json::json;

use super::args::{ADVANCED, RunLimits};
use super::outputs;
use super::session::{Session, run_id};
use super::topic::require;
use crate::queue::{Count, Drain, Progress, Workers};

/// The arguments of `sapwood bench queue`.
#[derive(Debug, Args)]
pub(super) struct Queue {
    /// The topic
    #[arg(short, long, value_name = "TOPIC", add = complete::topics())]
    topic: String,
    /// Read as members of this share group [default: a new group that starts at the first record,
    /// and is deleted afterwards]
    #[arg(short, long, value_name = "GROUP", add = complete::groups())]
    group: Option<String>,
    /// A setting of the new group, such as share.key.order=true; may be given more than once
    #[arg(long = "group-config", value_name = "KEY=VALUE", value_parser = setting, conflicts_with = "group")]
    group_configs: Vec<(String, String)>,
    /// Number of members, each with its own connections
    #[arg(short, long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,
    /// Time that a member works on each record
    #[arg(long, value_name = "TIME", default_value = "0s")]
    work: DurationArg,
    /// Acquire at most this many records at a time [default: 500]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    max_records: Option<i32>,
    /// Stop when no records are processed for this time
    #[arg(long, value_name = "TIME", default_value = "10s", help_heading = ADVANCED)]
    idle_timeout: DurationArg,
    /// Write the result as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    #[command(flatten)]
    limits: RunLimits,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The records that were processed until a point in time.
type Sample = (Instant, Count);

impl Queue {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut session = Session::open(&self.brokers).await?;
        let topic = require(&session.cluster, &self.topic).await?;
        let admin = Admin::new(session.cluster.clone());
        let group =
            self.group.clone().unwrap_or_else(|| format!("sapwood-bench-{:016x}", run_id()));
        let settings = [("share.auto.offset.reset".to_owned(), "earliest".to_owned())]
            .into_iter()
            .chain(self.group_configs.clone());
        let set = Vec::from_iter(settings.map(|(key, value)| (key, ConfigChange::Set(value))));
        if self.group.is_none() {
            admin.alter_configs(&Resource::Group(group.clone()), &set, false).await?;
        }
        let usual = ShareOptions::in_group(&group);
        let options = ShareOptions {
            records_max: self.max_records.unwrap_or(usual.records_max),
            is_exact: self.max_records.is_some(),
            ..usual
        };
        let wanted = self.limits.num.map_or(u64::MAX, |count| count.0);
        let mut drain = Drain::start(
            &session.cluster,
            &Workers { topic, options, members: self.clients.into(), work: self.work.0, wanted },
        );
        let mut samples = None;
        tokio::select! {
            measured = self.measure(&mut drain, &mut samples) => measured?,
            _ = session.signals.next() => {}
        }
        let began = drain.began;
        let progress = drain.finish().await?;
        if self.group.is_none() {
            let unset = Vec::from_iter(set.into_iter().map(|(key, _)| (key, ConfigChange::Delete)));
            admin.alter_configs(&Resource::Group(group.clone()), &unset, false).await?;
            admin.delete_groups(&[&group]).await?;
        }
        self.report(out, began, &progress, samples)
    }

    fn report(
        &self,
        out: &mut dyn Write,
        began: Instant,
        progress: &Progress,
        samples: Option<[Sample; 2]>,
    ) -> Result<(), Failure> {
        let none = || {
            Failure::missing("the group got no records")
                .advise("write some with `sapwood bench produce`")
        };
        let (first, last) = progress.span.ok_or_else(none)?;
        let Count { records, repeated, unconfirmed, .. } = progress.total;
        let [(from, before), (to, after)] = samples
            .filter(|[from, to]| from.0 < to.0)
            .unwrap_or([(first, Count::default()), (last, progress.total)]);
        let per_second =
            |count: u64| count as f64 / (to - from).max(Duration::from_micros(1)).as_secs_f64();
        let rate = per_second(after.records - before.records);
        let megabytes = per_second(after.bytes - before.bytes) / 1e6;
        let busy = progress.by_member.iter().filter(|records| **records > 0).count();
        let wait = (first - began).as_secs_f64();
        let summary = format!(
            "accepted {records} records: {rate:.0} records/s, {megabytes:.1} MB/s\nfirst record after {wait:.3} s; {busy} of {} members got \
             records; {repeated} were delivered again; {unconfirmed} acknowledgements failed",
            self.clients
        );
        writeln!(out, "{summary}").map_err(|error| Failure::other("print the result", &error))?;
        let result = json!({
            "records": records, "recordsPerSecond": rate, "megabytesPerSecond": megabytes, "firstRecordSeconds": wait,
            "busyMembers": busy, "repeatedRecords": repeated, "unconfirmedRecords": unconfirmed,
        });
        self.json.as_ref().map_or(Ok(()), |path| outputs::write(path, &format!("{result:#}\n")))
    }

    /// Takes a sample at the end of the warm-up, which begins with the first record, and keeps the
    /// latest one.
    async fn measure(
        &self,
        drain: &mut Drain,
        samples: &mut Option<[Sample; 2]>,
    ) -> Result<(), Failure> {
        while let Some(progress) = drain.watch(self.idle_timeout.0).await? {
            let Some((_, last)) =
                progress.span.filter(|(first, last)| *last - *first >= self.limits.warmup.0)
            else {
                continue;
            };
            let [from, to] = samples.get_or_insert([(last, progress.total); 2]);
            *to = (last, progress.total);
            if self.limits.duration.is_some_and(|limit| last - from.0 >= limit.0) {
                break;
            }
        }
        Ok(())
    }
}
