//! `sapwood cluster health`: checks the health of the cluster.

use std::io::Write;
use std::ops::ControlFlow;

use clap::Args;
use client::admin::Admin;
use protocol::ids::NodeId;

use super::checks::{self, Check};
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs};
use crate::watch::WatchArgs;

/// The arguments.
#[derive(Debug, Args)]
pub struct Health {
    #[command(flatten)]
    watch: WatchArgs,
    /// With --watch: stop as soon as the cluster is healthy
    #[arg(short, long, requires = "watch")]
    exit_when_healthy: bool,
    /// Check instead that this broker can stop without affecting clients, for scripts that do rolling restarts
    #[arg(long, value_name = "NODE-ID")]
    can_stop: Option<i32>,
    /// Print nothing, and only set the exit code
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[Column::text("check"), Column::text("ok"), Column::text("detail")];

impl Health {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        if self.watch.is_on() {
            let check = async |out: &mut (dyn Write + Send)| {
                let (_, failed) = self.check(&admin, out).await?;
                let is_enough = self.exit_when_healthy && failed == 0;
                Ok(if is_enough { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            };
            return self.watch.repeat(out, check).await;
        }
        match self.check(&admin, out).await? {
            (_, 0) => Ok(()),
            (of, failed) => {
                let what = match self.can_stop {
                    Some(id) => format!("broker {id} cannot be stopped safely"),
                    None => format!("the cluster is not healthy: {failed} of {of} checks failed"),
                };
                Err(Failure::unhealthy(what))
            }
        }
    }

    /// Runs the checks once and prints them. Returns the number of checks and of failures.
    async fn check(
        &self,
        admin: &Admin,
        out: &mut (dyn Write + Send),
    ) -> Result<(usize, usize), Failure> {
        let checks = match self.can_stop {
            Some(id) => checks::can_stop(admin, NodeId(id)).await?,
            None => checks::all(admin).await?,
        };
        if !self.quiet {
            self.output.print(out, &listing(&checks))?;
        }
        Ok((checks.len(), checks.iter().filter(|check| !check.is_ok()).count()))
    }
}

fn listing(checks: &[Check]) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for check in checks {
        let detail = check.problems.join("; ");
        listing.row([
            check.name.into(),
            check.is_ok().into(),
            Some(detail).filter(|detail| !detail.is_empty()).into(),
        ]);
    }
    listing
}
