//! The alerts about pipelines are the findings of the health report. The clients tier runs them in
//! Prometheus.

use std::collections::BTreeSet;

use client::health::ProblemKind;
use sapwood_tests::tidy::source::workspace;

const FINDINGS: &str = "sapwood_pipeline_problems{";

fn committed(path: &str) -> String {
    std::fs::read_to_string(workspace().join(path)).expect(path)
}

/// Returns the text from `start` up to `end`.
fn part<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).unwrap_or_else(|| panic!("no {start} in {text}"));
    rest.split_once(end).map_or(rest, |(part, _)| part)
}

#[test]
fn each_kind_of_finding_has_an_alert_with_a_runbook_and_no_alert_has_a_rule_of_its_own() {
    let rules = committed("packaging/prometheus/sapwood.rules.yml");
    let runbooks = committed("docs/operating/runbooks.md");
    let of_pipelines = part(&rules, "- name: sapwood-pipelines\n", "- name: ");
    let runbooks = part(&runbooks, "\n## Pipelines\n", "\n## ");

    let mut selected = BTreeSet::new();
    for rule in of_pipelines.split("- alert: ").skip(1) {
        let alert = rule.lines().next().expect("a name");
        let expression = part(rule, "expr:", "labels:");
        assert_eq!(expression.matches("sapwood_").count(), 1, "{alert} reads other metrics");
        let selector = part(expression, FINDINGS, "}");
        selected.extend(part(selector, "\"", "\"").split('|'));
        assert!(runbooks.contains(&format!("\n### {alert}\n")), "{alert} has no runbook");
    }
    assert_eq!(selected, BTreeSet::from(ProblemKind::ALL.map(ProblemKind::name)));
    assert_eq!(runbooks.matches("\n### ").count(), of_pipelines.matches("- alert: ").count());

    let others = rules.replace(of_pipelines, "");
    for prefix in ["sapwood_group_", "sapwood_share_", FINDINGS] {
        assert!(!others.contains(prefix), "an alert on {prefix} must be a finding instead");
    }
}
