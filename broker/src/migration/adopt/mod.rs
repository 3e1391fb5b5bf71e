//! `sapwood server adopt`: takes over the data directories of a stopped Apache Kafka node, in
//! place.
//!
//! The command first runs every check, and collects the findings as [`Problem`]s: an error refuses
//! the adoption, a warning needs `--yes`, and a note describes a change. Only then does it write
//! ([`storage::dir::adopt`]). The next start creates or joins the cluster with the [`Adopted`]
//! metadata.

mod cluster;
mod dirs;
mod replicas;
mod report;
mod settings;

use std::io::Write;
use std::process::ExitCode;

use cli::Failure;
use cli::output::{OutputArgs, counted};
use config::{BrokerConfig, Problem, Severity};
use engine::metadata::{ClusterRecord, Record};
use protocol::ids::LeaderEpoch;
use raft::{Adopted, LogEnd};
use server::lifecycle::load_checked;
use storage::disk::AnyDisk;

use self::dirs::Dirs;
use self::replicas::Replicas;
use self::report::{Report, Summary};
use crate::migration::kraft;
use crate::process::start::StartArguments;

/// Take over the data directories of a stopped Apache Kafka node, without copying them
///
/// Supports Kafka 3.3 to 4.4 in KRaft mode. Stop all nodes of the cluster, and run this command on
/// each one, with Kafka's server.properties and as the user that owns the files. Then start each
/// node with `sapwood server start` and the same file.
///
/// Nothing is changed until all checks have passed. If the command is interrupted, run it again.
#[derive(Debug, clap::Args)]
#[command(after_help = "Exit codes: 0 adopted, or a real run would proceed; 1 refused or failed.")]
pub struct Adopt {
    #[command(flatten)]
    node: StartArguments,
    /// Only list the findings; works while Kafka is running
    #[arg(long)]
    dry_run: bool,
    /// Continue despite warnings
    #[arg(short, long)]
    yes: bool,
    /// Adopt a topic with tiered storage, and give up its records in remote storage
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    local_only: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
}

/// The result of the checks, if Kafka's metadata could be read.
struct Plan {
    dirs: Dirs,
    adopted: Adopted,
    summary: Summary,
}

impl Plan {
    /// Converts the dirs. This is the only step that changes Kafka's data.
    fn execute(&self) -> Result<(), Failure> {
        let Self { dirs, adopted, .. } = self;
        // A dir that is in use or cannot be locked is an error, which refuses the adoption.
        assert!(dirs.are_locked(), "the dirs are adopted only while Kafka is locked out");
        let write_metadata = || adopted.write(&AnyDisk::OS, &dirs.metadata.path);
        let result = storage::dir::adopt(&AnyDisk::OS, &dirs.logs, &dirs.metadata, write_metadata);
        result.map_err(|error| {
            Failure::other("adopt the directories", &error)
                .advise("remove the cause, and run the command again")
        })
    }
}

impl Adopt {
    /// Runs `sapwood server adopt`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| self.adopt(out))
    }

    fn adopt(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let loaded = load_checked(&self.node.sources()?);
        let mut problems = settings::check_static(&loaded.report);
        let plan = match self.plan(loaded.config(), &mut problems) {
            Ok(plan) => Some(plan),
            Err(problem) => {
                problems.push(problem);
                None
            }
        };
        problems.sort_by_key(|problem| problem.severity);
        let decision = self.decide(&problems);

        let mut is_adopted = false;
        if let Some(plan) = &plan
            && decision.is_ok()
            && !self.dry_run
        {
            plan.execute()?;
            is_adopted = true;
        }

        let report = Report {
            ok: decision.is_ok(),
            adopted: is_adopted,
            kafka: plan.as_ref().map(|plan| &plan.summary),
            problems: &problems,
        };
        let printed = report.print(self.output.format, out).and_then(|()| out.flush());
        // A closed pipe must not turn a refusal into a success.
        decision.and(printed.map_err(Failure::from))
    }

    /// Runs the checks. The error is a problem that prevents the remaining checks.
    fn plan(&self, config: &BrokerConfig, problems: &mut Vec<Problem>) -> Result<Plan, Problem> {
        // The locks come first, so that Kafka cannot change the files between the checks and the
        // conversion.
        let dirs = Dirs::open(config, self.dry_run, problems)?;
        let log = dirs.metadata_log()?;
        let kafka = kraft::read_dir(&AnyDisk::OS, &log).map_err(|error| {
            Problem::error(
                format!("the metadata log in {} cannot be read", log.display()),
                error.to_string(),
                "If Kafka starts with this directory, copy its topics with `sapwood link` instead",
            )
        })?;
        let voters = cluster::voters(config, &kafka, &log);
        problems.extend(cluster::check(config, &kafka, &voters, &dirs));
        let mut changes = settings::check_dynamic(&kafka.image, &self.local_only, problems);
        let replicas = Replicas::scan(&dirs, &kafka.image, config.cluster.node_id, problems)?;
        changes.extend(cluster::disable_share_groups(&kafka.image, problems));
        // Kafka stores the cluster id only in `meta.properties`.
        let cluster_id = dirs.cluster_id().into();
        changes.push(Record::from(ClusterRecord { cluster_id }));
        // The voters compare the ends of their logs when they form the cluster.
        let end = LogEnd { epoch: LeaderEpoch(kafka.end.epoch), offset: kafka.end.offset };
        let adopted = Adopted { end, voters, image: kafka.image.apply(&changes) };
        let summary = Summary::new(config, &kafka, &adopted, &dirs, &replicas);
        Ok(Plan { dirs, adopted, summary })
    }

    /// Decides whether a real run may begin.
    fn decide(&self, problems: &[Problem]) -> Result<(), Failure> {
        let count =
            |severity| problems.iter().filter(|problem| problem.severity == severity).count();
        let errors = count(Severity::Error);
        if errors > 0 {
            let errors = counted(errors, "blocker");
            return Err(Failure::failed(format!("this node cannot be adopted: {errors}")));
        }
        let warnings = count(Severity::Warning);
        if warnings > 0 && !self.yes {
            let warnings = counted(warnings, "warning");
            return Err(Failure::failed(format!("this node needs confirmation: {warnings}"))
                .advise("--yes continues despite warnings"));
        }
        Ok(())
    }
}
