//! The report for a terminal: the health report, a paragraph for each problem, and a few lines for
//! the checks that have passed.

use client::untrusted::printable;

use super::finding::{CheckStatus, Finding, PASSED, PERMISSIONS};
use super::pipelines;
use crate::output::{Tone, counted, paint, wrap};

/// The width of the labels, which is the indent of their paragraphs.
const INDENT: usize = 9;
/// The widest text that is comfortable to read.
const WIDTH_MAX: usize = 110;
/// Stands for the spaces in a command while the text is wrapped, so that the command stays on one
/// line.
const NO_BREAK_SPACE: &str = "\u{a0}";

/// Renders findings, which must be sorted with the worst first.
pub(super) fn render(findings: &[Finding], width: usize) -> String {
    let width = width.min(WIDTH_MAX);
    let (passed, notable): (Vec<_>, Vec<_>) = findings
        .iter()
        .partition(|finding| finding.status == CheckStatus::Ok && finding.advice.is_none());
    let paragraphs = notable.into_iter().map(paragraph).chain(passed_checks(&passed));
    let mut blocks = vec![wrap(&headline(findings), width, 0)];
    blocks.extend(paragraphs.map(|text| wrap(&text, width, INDENT).replace(NO_BREAK_SPACE, " ")));
    blocks.join("\n\n") + "\n"
}

fn headline(findings: &[Finding]) -> String {
    let count = |status| findings.iter().filter(|finding| finding.status == status).count();
    let problems = counted(count(CheckStatus::Error), "problem");
    let warnings = counted(count(CheckStatus::Warning), "warning");
    let (tone, headline, rest) =
        match (count(CheckStatus::Error), findings.iter().find(|finding| is_summary(finding))) {
            (0, summary) if findings.iter().any(|finding| finding.check == PERMISSIONS) => {
                let rest = summary
                    .map_or_else(|| format!("Found {warnings}."), |finding| finding.detail.clone());
                (Tone::Warning, "You may check only a part of the cluster.", rest)
            }
            (0, Some(summary)) => (Tone::Good, "The cluster is healthy.", summary.detail.clone()),
            (0, None) => {
                (Tone::Warning, "A pipeline needs attention.", format!("Found {warnings}."))
            }
            _ if count(CheckStatus::Warning) == 0 => {
                (Tone::Bad, "Something is broken.", format!("Found {problems}."))
            }
            _ => (Tone::Bad, "Something is broken.", format!("Found {problems} and {warnings}.")),
        };
    format!("{} {rest}", paint(Tone::Bold, &paint(tone, headline)))
}

fn is_summary(finding: &Finding) -> bool {
    finding.check == pipelines::CHECK && finding.status == CheckStatus::Ok
}

fn paragraph(finding: &Finding) -> String {
    let label = match finding.status {
        CheckStatus::Error => label(Tone::Bad, finding.status.word()),
        CheckStatus::Warning => label(Tone::Warning, finding.status.word()),
        CheckStatus::Ok => label(Tone::Dim, "note"),
    };
    let detail = printable(&finding.detail);
    let text = if finding.has_sentences {
        paint(Tone::Bold, &detail)
    } else {
        format!("{}: {detail}", paint(Tone::Bold, &printable(&finding.check)))
    };
    let advice = finding.advice.as_deref().map(|advice| {
        let lead = if finding.has_sentences { "" } else { "try: " };
        format!("\n{lead}{}", with_commands(&printable(advice)))
    });
    format!("{label}{text}{}", advice.unwrap_or_default())
}

/// Colours each command in backticks, and keeps it on one line so that it can be copied.
fn with_commands(text: &str) -> String {
    let parts = text.split('`').enumerate().map(|(at, part)| match at % 2 {
        1 => paint(Tone::Command, &part.replace(' ', NO_BREAK_SPACE)),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join("`")
}

/// Returns a line for each check that has measured something, and one list of the others.
fn passed_checks(passed: &[&Finding]) -> Option<String> {
    let (plain, measured): (Vec<&Finding>, Vec<_>) = passed
        .iter()
        .filter(|finding| !is_summary(finding))
        .partition(|finding| finding.detail == PASSED);
    let mut lines = Vec::from_iter(measured.iter().map(|finding| {
        format!("{}: {}", printable(&finding.check), paint(Tone::Dim, &printable(&finding.detail)))
    }));
    if !plain.is_empty() {
        lines.push(Vec::from_iter(plain.iter().map(|finding| finding.check.as_str())).join(", "));
    }
    (!lines.is_empty()).then(|| label(Tone::Good, CheckStatus::Ok.word()) + &lines.join("\n"))
}

fn label(tone: Tone, word: &str) -> String {
    paint(tone, word) + &" ".repeat(INDENT - word.len())
}
