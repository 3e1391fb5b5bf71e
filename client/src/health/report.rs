//! The health report, which says whether the cluster and its pipelines work.

/// The state of a cluster and of the pipelines through it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealthReport {
    /// The findings, the most severe first.
    pub findings: Vec<Finding>,
    /// The text for a cluster without problems, such as
    /// `The cluster is healthy. No client is writing records at the moment.`
    pub summary: String,
}

impl HealthReport {
    /// Returns the severity of the worst finding.
    pub fn severity(&self) -> Option<Severity> {
        self.findings.first().map(|finding| finding.severity)
    }

    /// Returns the one sentence that a screen begins with: the worst problem, or else the summary.
    pub fn headline(&self) -> &str {
        let worst = self.findings.first().filter(|finding| finding.severity > Severity::Notice);
        worst.map_or(&self.summary, |finding| &finding.cause)
    }
}

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The severity.
    pub severity: Severity,
    /// The cause, as one sentence.
    pub cause: String,
    /// The next step, as sentences. Commands are in backticks.
    pub advice: String,
}

/// The severity of a finding, from least to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nothing is wrong.
    Notice,
    /// Records are late, or at risk.
    Warning,
    /// Records are refused or lost, or are about to be lost.
    Error,
}
