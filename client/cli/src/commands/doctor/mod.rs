//! `sapwood doctor`: checks everything that a working cluster depends on, and reports problems.
//!
//! It checks this machine's limits and disk, the host names, ports and protocol of the given
//! brokers, the advertised addresses, the health of the cluster and of its pipelines, the rules of
//! [`client::warnings`], the object store, hanging transactions, and share groups. It prints the
//! cause of an outage first, then the other problems, the warnings, and the checks that passed.

mod cluster;
mod disks;
mod dismiss;
mod finding;
mod machine;
mod network;
mod pipelines;
mod queues;
mod report;
mod risks;
mod store;
mod transactions;

use std::cmp::Reverse;
use std::io::Write;
use std::path::PathBuf;

use clap::Args;

use crate::brokers::BrokerArgs;
use crate::commands::cluster::snapshot::responsive_admin;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs, OutputFormat, counted, terminal_width};
use finding::{CheckStatus, Finding, PERMISSIONS};

/// The arguments of `sapwood doctor`.
#[derive(Debug, Args)]
pub struct Doctor {
    /// Data directory of a broker on this machine; checks that it is writable and measures its sync
    /// time
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Instead of checking, dismiss a warning about a pipeline until it happens again: KIND:NAME,
    /// such as silent_topic:logs, or KIND for all such warnings; can be repeated
    #[arg(long, value_name = "WARNING", conflicts_with = "dir")]
    dismiss: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] =
    &[Column::text("check"), Column::text("status"), Column::text("detail"), Column::text("try")];

impl Doctor {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if !self.dismiss.is_empty() {
            let admin = responsive_admin(&self.brokers.cluster()?).await;
            return Box::pin(dismiss::run(&admin, &self.dismiss, out)).await;
        }
        let mut findings = machine::limits();
        if let Some(dir) = &self.dir {
            findings.extend(machine::disk(dir));
        }
        let cluster = self.brokers.cluster()?;
        let (addresses, (causes, others)) =
            tokio::join!(network::bootstrap(cluster.options()), Box::pin(cluster::all(&cluster)));
        findings.extend(addresses.into_iter().chain(others));
        // The findings about pipelines come before the checks that have the same status.
        findings.sort_by_key(|finding| Reverse((finding.status, finding.has_sentences)));
        findings.splice(..0, causes);
        match terminal_width().filter(|_| self.output.format == OutputFormat::Table) {
            Some(width) => write!(out, "{}", report::render(&findings, width))?,
            None => self.output.print(out, &listing(&findings))?,
        }
        match findings.iter().filter(|finding| finding.status == CheckStatus::Error).count() {
            // The command fails, so that a script does not mistake an unchecked cluster for a
            // healthy one.
            0 if findings.iter().any(|finding| finding.check == PERMISSIONS) => {
                Err(Failure::failed("some checks were left out")
                    .because("this user may not describe the cluster"))
            }
            0 => Ok(()),
            errors => Err(Failure::unhealthy(format!("{} found", counted(errors, "problem")))),
        }
    }
}

fn listing(findings: &[Finding]) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for finding in findings {
        listing.row([
            finding.check.as_str().into(),
            finding.status.word().into(),
            finding.detail.as_str().into(),
            finding.advice.as_deref().into(),
        ]);
    }
    listing
}
