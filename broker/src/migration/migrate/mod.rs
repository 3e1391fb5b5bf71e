//! `sapwood migrate`: inspects a running Kafka cluster, and plans its migration to Sapwood.
//!
//! The command only reads. It collects facts ([`source`]), derives the blockers and differences
//! from them ([`findings`]), chooses a [`Method`], and prints the commands to run ([`steps`],
//! [`report`]). It is part of the broker, because it checks the cluster's settings against the
//! broker's own configuration rules.

mod findings;
mod method;
mod report;
mod source;
mod steps;

use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use cli::output::OutputArgs;
use cli::{BrokerArgs, Failure};
use client::Address;
use client::admin::Admin;

use method::Method;
use report::Report;
use source::Source;
use steps::Endpoints;

/// Plan the migration of a Kafka cluster to Sapwood; changes nothing
///
/// The command inspects the Kafka cluster at --brokers. It recommends a method, lists everything
/// that will differ afterwards, and prints the commands to run.
#[derive(Debug, Args)]
#[command(after_help = "Exit codes: 0 a migration is possible, 1 it is not, 5 no broker responds.")]
pub struct Migrate {
    /// Plan for this method instead of the recommended one
    #[arg(long, value_enum)]
    method: Option<Method>,
    /// Brokers of the new Sapwood cluster, for the printed commands; implies --method link
    #[arg(long, value_name = "HOST:PORT,…")]
    to: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Migrate {
    /// Runs `sapwood migrate`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| self.plan(out).await)
    }

    async fn plan(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let wanted = self.wanted()?;
        let cluster = self.brokers.cluster()?;
        let settings = self.brokers.settings()?;
        let protocol =
            settings.get("security.protocol").unwrap_or("PLAINTEXT").to_ascii_uppercase();
        let has_key = ["ssl.keystore.location", "ssl.keystore.key", "ssl.key.location"]
            .iter()
            .any(|key| settings.get(key).is_some());
        let endpoints = Endpoints {
            source: joined(&cluster.options().bootstrap),
            target: self.to.as_deref().map(Address::parse_list).transpose()?.map(|to| joined(&to)),
            is_secured: protocol != "PLAINTEXT",
            needs_secret: protocol.starts_with("SASL_") || has_key,
        };
        let source = Box::pin(Source::inspect(&Admin::new(cluster))).await?;
        let report = Report::new(&source, wanted, &endpoints);
        report.print(out, self.output)?;
        report.result()
    }

    /// Returns the method that the arguments ask for, if any.
    fn wanted(&self) -> Result<Option<Method>, Failure> {
        match (self.method, &self.to) {
            (Some(Method::Adopt), Some(_)) => {
                Err(Failure::usage("--to cannot be used with --method adopt")
                    .because("an adopted cluster keeps its machines and addresses")
                    .advise("remove --to, or use --method link"))
            }
            (None, Some(_)) => Ok(Some(Method::Link)),
            (method, _) => Ok(method),
        }
    }
}

fn joined(addresses: &[Address]) -> String {
    addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}
