//! `sapwood doctor`: checks everything that a working cluster depends on, and reports problems.
//!
//! The checks run in this order: this machine's limits and disk, the host names and ports of the given brokers, their
//! protocol, their advertised addresses, the health of the cluster, its replication, disk space, clocks and hanging transactions.

mod clocks;
mod cluster;
mod disks;
mod finding;
mod machine;
mod network;
mod replication;
mod transactions;

use std::io::Write;
use std::path::PathBuf;

use clap::Args;

use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs, counted};
use finding::Verdict;

/// The arguments.
#[derive(Debug, Args)]
pub struct Doctor {
    /// Data directory of a broker on this machine; checks that it is writable and measures its sync time
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] =
    &[Column::text("check"), Column::text("verdict"), Column::text("detail"), Column::text("try")];

impl Doctor {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut findings = machine::limits();
        if let Some(dir) = &self.dir {
            findings.extend(machine::disk(dir));
        }
        let cluster = self.brokers.cluster()?;
        findings.extend(network::bootstrap(cluster.options()).await);
        findings.extend(cluster::all(cluster).await);
        let mut listing = Listing::new(COLUMNS);
        for finding in &findings {
            listing.row([
                finding.check.as_str().into(),
                finding.verdict.word().into(),
                finding.detail.as_str().into(),
                finding.advice.as_deref().into(),
            ]);
        }
        self.output.print(out, &listing)?;
        match findings.iter().filter(|finding| finding.verdict == Verdict::Error).count() {
            0 => Ok(()),
            wrong => Err(Failure::unhealthy(format!("{} found", counted(wrong, "problem")))),
        }
    }
}
