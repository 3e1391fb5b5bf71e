//! `sapwood top`: a live view of the busiest topics and clients, and of the groups that are
//! furthest behind.
//!
//! On a terminal, a [`session`] joins four parts: [`poll`] asks the brokers, [`state`] applies
//! their reports and the user's keys, [`draw`] renders that state, and [`screen`] owns the
//! terminal. Pipes and `--once` get plain tables.

mod draw;
mod poll;
mod screen;
mod session;
mod state;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Write};
use std::ops::ControlFlow;

use clap::Args;
use client::admin::{Admin, merge_topics};
use client::untrusted::printable;
use protocol::extension::{Backlog, DescribeBacklogs};

use super::client::{clients, listing};
use super::group::{BACKLOG_COLUMNS, backlog_cells};
use super::health_report::health_report;
use crate::args::DurationArg;
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, counted, fitted, size, table};
use crate::watch::WatchArgs;

/// The arguments of `sapwood top`.
#[derive(Debug, Args)]
pub struct Top {
    /// Number of rows in each list, with --once or in a pipe
    #[arg(short = 'n', long, value_name = "N", default_value_t = 10)]
    rows: usize,
    /// Time between updates
    #[arg(long, value_name = "TIME", default_value = "2s")]
    interval: DurationArg,
    /// Print once, and exit
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const TOPICS: &[Column] = &[
    Column::text("topic"),
    Column::number("in_bytes_s"),
    Column::number("out_bytes_s"),
    Column::number("clients"),
];

const GROUPS: &[Column] = &{
    let [trend, age, stalled, catch_up, expires, deleted] = BACKLOG_COLUMNS;
    [Column::text("group"), trend, age, stalled, catch_up, expires, deleted]
};

impl Top {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if !self.once && screen::is_available() {
            return Box::pin(session::run(&self.brokers, self.interval.0)).await;
        }
        let admin = self.brokers.admin()?;
        if self.once {
            return self.print(&admin, out).await;
        }
        let print = async |out: &mut (dyn Write + Send)| {
            self.print(&admin, out).await.map(ControlFlow::Continue)
        };
        WatchArgs::every(self.interval).repeat(out, print).await
    }

    async fn print(&self, admin: &Admin, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut outcome = Outcome::default();
        let mut clients = clients(admin, None, &mut outcome).await?;
        clients.retain(|client| {
            client.is_notable() && client.connections > 0 || client.bytes() != (0, 0)
        });
        let backlogs = outcome.record_partial(
            admin.ask_all(&DescribeBacklogs::default(), "describe the lag of groups").await?,
        );
        let mut by_group = BTreeMap::<&str, Vec<&Backlog>>::new();
        for (_, backlog) in backlogs.iter() {
            by_group.entry(&backlog.group).or_default().push(backlog);
        }
        let mut worst: Vec<_> = by_group.into_values().filter_map(Backlog::worst).collect();
        worst.sort_by_key(|backlog| std::cmp::Reverse((backlog.trend(), backlog.age_ms)));

        let traffic = merge_topics(clients.iter().flat_map(|client| client.topics.clone()));
        let mut topics = Listing::new(TOPICS);
        let mut groups = Listing::new(GROUPS);
        for topic in traffic.iter().take(self.rows) {
            let users = clients
                .iter()
                .filter(|client| client.topics.iter().any(|used| used.topic == topic.topic))
                .count();
            topics.row([
                topic.name().into(),
                Cell::bytes(Some(topic.bytes_in)),
                Cell::bytes(Some(topic.bytes_out)),
                users.into(),
            ]);
        }
        for backlog in worst.iter().take(self.rows) {
            groups.row(
                [backlog.group.as_str().into()].into_iter().chain(backlog_cells(Some(backlog))),
            );
        }
        let [written, read] = [
            traffic.iter().map(|topic| topic.bytes_in).sum::<i64>(),
            traffic.iter().map(|topic| topic.bytes_out).sum(),
        ]
        .map(|rate| size(rate.unsigned_abs()));
        let throttled = clients.iter().filter(|client| client.is_throttled).count();
        if io::stdout().is_terminal() {
            let headline = printable(Box::pin(health_report(admin)).await.headline());
            writeln!(out, "{}\n", fitted(&headline, 0))?;
        }
        let totals = format!(
            "{}: {written}/s in, {read}/s out; {}, {throttled} throttled",
            self.brokers.bootstrap()?,
            counted(clients.len(), "client")
        );
        writeln!(out, "{}", fitted(&totals, 2))?;
        clients.truncate(self.rows);
        for listing in
            [topics, listing(&clients), groups].iter().filter(|listing| !listing.is_empty())
        {
            writeln!(out)?;
            table(out, listing)?;
        }
        outcome.done()
    }
}
