//! `sapwood cluster diff`: compares a file with a cluster. `apply` begins with the same comparison.

use std::io::{self, Write};
use std::path::PathBuf;

use clap::Args;
use client::admin::Admin;

use super::lockout::Caller;
use super::plan::Planner;
use super::state::State;
use super::step::{self, Step};
use super::{fetch, read};
use crate::brokers::BrokerArgs;
use crate::commands::cluster::config::missing;
use crate::failure::{Exit, Failure};
use crate::output::{OutputArgs, OutputFormat, counted};
use crate::terminal::print_note;

/// The arguments of `sapwood cluster diff`.
#[derive(Debug, Args)]
pub struct Diff {
    /// File in YAML or JSON, as `sapwood cluster export` writes it
    file: PathBuf,
    /// Also delete everything that the file's sections do not list, including topics and their
    /// records
    #[arg(long)]
    prune: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    pub(super) brokers: BrokerArgs,
}

/// The result of a comparison.
#[derive(Debug)]
pub(super) struct Comparison {
    pub(super) admin: Admin,
    pub(super) caller: Caller,
    pub(super) current: State,
    pub(super) steps: Vec<Step>,
}

impl Diff {
    pub(crate) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let compared = self.compare(false, out).await.map_err(|failure| match failure.exit() {
            Exit::DIFFERENT => failure.with_exit(Exit::Failed),
            _ => failure,
        })?;
        match step::count(&compared.steps) {
            0 => print_note("the cluster matches the file"),
            count => {
                print_note(counted(count, "difference"));
                return Err(Failure::silent(Exit::DIFFERENT));
            }
        }
        Ok(())
    }

    /// Compares the file with the cluster, and prints the plan.
    pub(super) async fn compare(
        &self,
        update_passwords: bool,
        out: &mut (dyn Write + Send),
    ) -> Result<Comparison, Failure> {
        let wanted = read::read(&self.file)?;
        let admin = self.brokers.admin()?;
        let current = fetch::state(&admin, &wanted.sections(), &wanted).await?;
        check_brokers(&wanted, &current)?;
        let caller = Caller::of(&admin, self.may_have_certificate()?).await?;
        let planner = Planner {
            wanted: &wanted,
            current: &current,
            caller: &caller,
            prune: self.prune,
            update_passwords,
        };
        let steps = planner.steps();
        self.print(out, &steps)?;
        for topic in step::remote_losses(&steps) {
            print_note(format!(
                "warning: this deletes the records of topic {topic:?} in the object store"
            ));
        }
        let more = step::count(&Planner { prune: true, ..planner }.steps())
            .saturating_sub(step::count(&steps));
        if more > 0 {
            print_note(format!(
                "--prune would also delete {} that the file does not list",
                counted(more, "item")
            ));
        }
        Ok(Comparison { admin, caller, current, steps })
    }

    fn may_have_certificate(&self) -> Result<bool, Failure> {
        let settings = self.brokers.settings()?;
        Ok(settings.get("security.protocol").is_some_and(|name| name.eq_ignore_ascii_case("SSL")))
    }

    fn print(&self, out: &mut (dyn Write + Send), steps: &[Step]) -> Result<(), Failure> {
        if steps.is_empty()
            && matches!(self.output.format, OutputFormat::Table | OutputFormat::Wide)
        {
            return Ok(());
        }
        match self.output.print(out, &step::listing(steps)).and_then(|()| out.flush()) {
            // A closed pipe usually ends a command with success, which here would claim that the
            // cluster matches the file.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                Err(Failure::other("print the plan", &error))
            }
            printed => Ok(printed?),
        }
    }
}

/// Fails if the file has settings for a broker that cannot report its current ones.
fn check_brokers(wanted: &State, current: &State) -> Result<(), Failure> {
    let is_live = |scope| current.brokers.as_ref().is_some_and(|live| live.contains_key(scope));
    let mut named = wanted.brokers.iter().flatten();
    match named.find(|(scope, values)| !values.is_empty() && !is_live(*scope)) {
        Some((scope, _)) => Err(missing(scope.map(|id| id.get()))),
        None => Ok(()),
    }
}
