//! Many releases of each client library, which all run the same few steps. The results are the
//! tables of `docs/clients/tested-releases.md`.
//!
//! The programs are under `tests/peers/releases/`. Their arguments are the address of a plaintext
//! listener, the address of a listener on which `ada` logs in with SCRAM-SHA-256 and the password
//! `secret`, and a list of jobs. A job is `TOPIC/STEP`, and its topic is named after the release. A
//! program prints `ok JOB` for each job that has succeeded. The test then checks the broker's state
//! by itself.
//!
//! The records of a topic are the numbers from 0 to 99, in one partition. A group has the name of
//! the topic that it reads.

mod page;
mod programs;
mod step;

pub use programs::Program;
pub use step::Step;

use super::Broker;
use super::report::Report;
use crate::process::{Properties, run, run_sapwood};
use anyhow::{Context, Result, ensure};
use std::time::Duration;

/// The time limit for one run of a program, on a machine that may be compiling at the same time.
const LIMIT: Duration = Duration::from_secs(400);

/// A client library, and the releases of it that are tested.
#[derive(Debug)]
pub struct Releases {
    /// The name of its table in the page, and the prefix of its topics.
    pub name: &'static str,
    /// The program that runs the steps.
    pub program: Program,
    /// The versions, separated by spaces.
    pub versions: &'static str,
    /// The steps in order, each with the first version that has the feature.
    pub steps: &'static [(Step, &'static str)],
}

impl Releases {
    /// Runs every step of every release against the broker under test, and then checks that the
    /// page shows these results.
    pub fn check(&self) -> Result<()> {
        let mut address = String::new();
        let mut broker = Broker::start_with(|properties| address = allow_ada(properties))?;
        let bootstrap = broker.bootstrap();
        run_sapwood(&bootstrap, "user create ada --password secret")?;
        let versions: Vec<&str> = self.versions.split_whitespace().collect();
        let failures: Vec<String> = versions
            .chunks(self.program.releases_per_process())
            .filter_map(|versions| self.run(versions, &bootstrap, &address).err())
            .map(|error| format!("{error:#}"))
            .collect();
        ensure!(failures.is_empty(), "{}\n{}", broker.output_tail(), failures.join("\n\n"));
        page::check(self)
    }

    /// Runs the steps of these releases in one process.
    fn run(&self, versions: &[&str], bootstrap: &str, scram_address: &str) -> Result<()> {
        let jobs_of = |version: &&str| {
            let topic = format!("{}-{version}", self.name);
            self.steps_of(version).into_iter().map(move |step| (topic.clone(), step))
        };
        let jobs: Vec<(String, Step)> = versions.iter().flat_map(jobs_of).collect();
        jobs.iter().try_for_each(|(topic, step)| step.prepare(bootstrap, topic))?;
        let names: Vec<_> = jobs.iter().map(|(topic, step)| format!("{topic}/{step}")).collect();
        let dir = tempfile::tempdir().context("a directory for the peer")?;
        let mut command = self.program.install(self, versions)?;
        command.args([bootstrap, scram_address]).args(&names).current_dir(dir.path());
        let (_, output) = run(&jobs[0].0, &mut command, LIMIT)?;
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        Report::parse(&output).check(&names).context(output)?;
        jobs.iter().try_for_each(|(topic, step)| {
            step.verify(bootstrap, topic).with_context(|| format!("{topic}/{step}"))
        })
    }

    fn steps_of(&self, version: &str) -> Vec<Step> {
        let steps = self.steps.iter().filter(|(_, first)| is_at_least(version, first));
        steps.map(|&(step, _)| step).collect()
    }
}

/// Adds a listener for SCRAM, and returns its address.
fn allow_ada(properties: &mut Properties) -> String {
    properties.enable_scram_and_acls();
    properties.set("super.users", "User:ANONYMOUS;User:ada");
    properties.scram_address().to_owned()
}

fn is_at_least(version: &str, first: &str) -> bool {
    let number = |part: &str| part.parse::<u32>().expect("a version consists of numbers");
    version.split('.').map(number).ge(first.split('.').map(number))
}
