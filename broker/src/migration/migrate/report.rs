//! The report of `sapwood migrate`: text for operators, or a document for programs.

use std::io::{self, Write};

use cli::Failure;
use cli::output::{Cell, Column, Listing, OutputArgs, OutputFormat, Page, fitted, paint_state};

use super::findings::{self, Finding, Impact};
use super::method::Method;
use super::source::Source;
use super::steps::{self, Endpoints, Step};
use crate::migration::kraft::releases;

const METHODS: &[Column] = &[
    Column::text("method"),
    Column::text("possible").essential(),
    Column::prose("detail").essential(),
];
const FINDINGS: &[Column] =
    &[Column::text("impact"), Column::text("subject"), Column::text("detail"), Column::text("try")];
const STEPS: &[Column] = &[Column::number("step"), Column::text("action"), Column::text("command")];

/// The plan for a migration.
#[derive(Debug)]
pub(super) struct Report<'a> {
    source: &'a Source,
    /// The method that the findings and steps are for.
    method: Method,
    findings: Vec<Finding>,
    /// The steps; none if there is a blocker.
    steps: Vec<Step>,
}

impl<'a> Report<'a> {
    /// Plans for the wanted method, or else for the first one without a blocker.
    pub(super) fn new(source: &'a Source, wanted: Option<Method>, endpoints: &Endpoints) -> Self {
        let is_possible = |method: &Method| blocker(source, *method).is_none();
        let recommended = || Method::ALL.into_iter().find(is_possible);
        let method = wanted.or_else(recommended).unwrap_or(Method::Link);
        let steps =
            if is_possible(&method) { steps::of(source, method, endpoints) } else { Vec::new() };
        Self { source, method, findings: findings::of(source, method), steps }
    }

    /// Fails if the planned method has a blocker.
    pub(super) fn result(&self) -> Result<(), Failure> {
        let Some(Finding { subject, detail, advice, .. }) = blocker(self.source, self.method)
        else {
            return Ok(());
        };
        let failure = Failure::failed(format!("cannot {} this cluster", self.method.name()));
        let failure = failure.because(format!("{subject}: {detail}"));
        Err(advice.into_iter().fold(failure, Failure::advise))
    }

    pub(super) fn print(&self, out: &mut (dyn Write + Send), output: OutputArgs) -> io::Result<()> {
        if !matches!(output.format, OutputFormat::Table | OutputFormat::Wide) {
            let page = self.facts().part("findings", self.findings());
            let page = page.part("methods", self.methods()).part("steps", self.steps());
            return output.print_page(out, &page);
        }
        // A table would wrap the findings, and make the commands hard to copy.
        output.print_page(out, &self.facts().part("methods", self.methods()))?;
        if !self.findings.is_empty() {
            writeln!(out, "\nDifferences:")?;
        }
        for Finding { impact, subject, detail, advice } in &self.findings {
            let padding = " ".repeat(9_usize.saturating_sub(impact.name().len()));
            let impact = paint_state("impact", impact.name());
            writeln!(out, "{}", fitted(&format!("  {impact}{padding}  {subject}: {detail}"), 13))?;
            if let Some(advice) = advice {
                writeln!(out, "{}", fitted(&format!("  {:9}  try: {advice}", ""), 18))?;
            }
        }
        if !self.steps.is_empty() {
            writeln!(out, "\nSteps (--method {}):", self.method.name())?;
        }
        for (number, Step { action, command }) in (1..).zip(&self.steps) {
            writeln!(out, "{}", fitted(&format!("  {number:2}. {action}"), 6))?;
            if let Some(command) = command {
                writeln!(out, "        {command}")?;
            }
        }
        Ok(())
    }

    fn facts(&self) -> Page {
        let source = self.source;
        let topics = || source.view.topics.values().filter(|topic| !topic.internal);
        let release = source.release().map_or_else(
            || Cell::shown(None::<&str>, "older than Kafka 2.1"),
            |release| Cell::shown(release, format!("Kafka {release} or later")),
        );
        let metadata = match source.metadata_level() {
            _ if source.is_sapwood => Some("Sapwood"),
            Some(_) => Some("KRaft"),
            None => source.uses_zookeeper().then_some("ZooKeeper"),
        };
        let version = source.metadata_level().and_then(releases::at_level);
        Page::new("cluster", source.view.cluster_id.as_deref())
            .fact("protocol", release)
            .fact("metadata", metadata)
            .fact("metadata_version", version.map(|(name, ..)| name))
            .fact("brokers", source.view.brokers.len())
            .fact("topics", topics().count())
            .fact("partitions", topics().map(|topic| topic.partitions.len()).sum::<usize>())
            .fact("size_bytes", Cell::bytes(source.size_bytes))
            .fact("groups", source.groups.as_ref().map(Vec::len))
            .fact("transactional_ids", source.transactional_ids)
            .fact("users", source.users)
            .fact("acls", source.acls)
            .fact("quotas", source.quotas)
            .fact("method", self.method.name())
    }

    fn methods(&self) -> Listing {
        let mut listing = Listing::new(METHODS);
        for method in Method::ALL {
            let blocker = blocker(self.source, method);
            let detail = blocker.as_ref().map_or_else(
                || method.summary().to_owned(),
                |blocker| format!("{}: {}", blocker.subject, blocker.detail),
            );
            listing.row([method.name().into(), blocker.is_none().into(), detail.into()]);
        }
        listing
    }

    fn findings(&self) -> Listing {
        let mut listing = Listing::new(FINDINGS);
        for Finding { impact, subject, detail, advice } in &self.findings {
            let [subject, detail] = [subject, detail].map(|text| Cell::from(text.as_str()));
            listing.row([impact.name().into(), subject, detail, advice.as_deref().into()]);
        }
        listing
    }

    fn steps(&self) -> Listing {
        let mut listing = Listing::new(STEPS);
        for (number, Step { action, command }) in (1_usize..).zip(&self.steps) {
            listing.row([number.into(), action.as_str().into(), command.as_deref().into()]);
        }
        listing
    }
}

/// Returns the first blocker of a method.
fn blocker(source: &Source, method: Method) -> Option<Finding> {
    findings::of(source, method).into_iter().find(|finding| finding.impact == Impact::Blocker)
}
