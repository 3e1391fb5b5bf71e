//! `sapwood cluster health`: checks the health of the cluster.

use std::io::Write;
use std::ops::ControlFlow;

use clap::Args;
use client::cluster::Cluster;
use client::health::{Finding, Severity};
use client::warnings::Warning;
use protocol::ids::NodeId;

use super::cause;
use super::checks::{self, Check};
use super::snapshot::{ClusterSnapshot, responsive_admin};
use crate::brokers::BrokerArgs;
use crate::commands::health_report::sentence;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs};
use crate::watch::WatchArgs;

/// The arguments of `sapwood cluster health`.
#[derive(Debug, Args)]
pub struct Health {
    #[command(flatten)]
    watch: WatchArgs,
    /// With --watch: stop as soon as the cluster is healthy
    #[arg(short, long, requires = "watch")]
    exit_when_healthy: bool,
    /// Check instead that this broker can stop without affecting clients, for scripts that do
    /// rolling restarts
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

const COLUMNS: &[Column] =
    &[Column::text("check"), Column::text("ok").essential(), Column::prose("detail").essential()];

impl Health {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut cluster = self.brokers.cluster()?;
        if self.watch.is_on() {
            let check = async |out: &mut (dyn Write + Send)| {
                let (_, failed) = self.check(&mut cluster, out).await?;
                let is_done = self.exit_when_healthy && failed == 0;
                Ok(if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            };
            return self.watch.repeat(out, check).await;
        }
        match self.check(&mut cluster, out).await? {
            (_, 0) => Ok(()),
            (total, failed) => {
                let what = match self.can_stop {
                    Some(id) => format!("broker {id} cannot be stopped safely"),
                    None => {
                        format!("the cluster is not healthy: {failed} of {total} checks failed")
                    }
                };
                Err(Failure::unhealthy(what))
            }
        }
    }

    /// Runs the checks once and prints them. Returns the number of checks and of failures.
    async fn check(
        &self,
        cluster: &mut Cluster,
        out: &mut (dyn Write + Send),
    ) -> Result<(usize, usize), Failure> {
        // Each check has new connections, since an open connection does not show that its broker
        // still responds.
        let admin = responsive_admin(cluster).await;
        *cluster = admin.cluster().clone();
        let mut risks = Vec::new();
        let (causes, mut checks) = match self.can_stop {
            Some(id) => (Vec::new(), checks::can_stop(&admin, NodeId(id)).await?),
            None => {
                let snapshot = ClusterSnapshot::of(&admin).await?;
                risks = snapshot.replication_warnings(None);
                (cause::all(&snapshot), checks::all(&admin, &snapshot).await?)
            }
        };
        checks.sort_by_key(Check::is_ok);
        if !self.quiet {
            self.output.print(out, &listing(&causes, &checks, &risks))?;
        }
        Ok((checks.len(), checks.iter().filter(|check| !check.is_ok()).count()))
    }
}

fn listing(causes: &[Finding], checks: &[Check], risks: &[Warning]) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for finding in causes {
        // A warning fails no check, so that the rows agree with the exit code.
        let is_ok = finding.severity != Severity::Error;
        let name = if is_ok { "warning" } else { "cause" };
        let detail = format!("{} {}", finding.cause, finding.advice);
        listing.row([name.into(), is_ok.into(), detail.into()]);
    }
    for check in checks {
        let detail = check.problems.join("; ");
        listing.row([
            check.name.into(),
            check.is_ok().into(),
            Some(detail).filter(|detail| !detail.is_empty()).into(),
        ]);
    }
    // They come last, so that they do not hide an outage.
    for risk in risks {
        let detail = format!("{} {}", sentence(&risk.detail), sentence(&risk.advice));
        listing.row(["warning".into(), true.into(), detail.into()]);
    }
    listing
}
