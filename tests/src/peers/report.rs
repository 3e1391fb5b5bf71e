//! The output of a peer program: one line for each scenario, `ok name` or `fail name reason`.

use anyhow::{Result, bail};
use std::collections::BTreeMap;

/// The outcome of each scenario by name. `Err` holds the peer's error message.
#[derive(Debug, Default)]
pub struct Report(BTreeMap<String, Result<(), String>>);

impl Report {
    /// Extracts the outcomes from the output of a peer.
    pub fn parse(output: &str) -> Self {
        let outcomes = output.lines().filter_map(|line| {
            let (status, rest) = line.split_once(' ')?;
            let (name, reason) = rest.split_once(' ').unwrap_or((rest, ""));
            match status {
                "ok" => Some((name.to_owned(), Ok(()))),
                "fail" => Some((name.to_owned(), Err(reason.to_owned()))),
                _ => None,
            }
        });
        Self(outcomes.collect())
    }

    /// Removes and returns the outcome of a scenario, if the peer reported one.
    pub fn take(&mut self, name: &str) -> Option<Result<(), String>> {
        self.0.remove(name)
    }

    /// Checks that the peer has reported a success for each of these scenarios.
    pub fn check(&self, scenarios: &[&str]) -> Result<()> {
        let mut failures = Vec::new();
        for &name in scenarios {
            match self.0.get(name) {
                Some(Ok(())) => {}
                Some(Err(reason)) => failures.push(format!("{name}: {reason}")),
                None => failures.push(format!("{name}: not reported")),
            }
        }
        if failures.is_empty() {
            Ok(())
        } else {
            bail!("{} scenarios failed\n  {}", failures.len(), failures.join("\n  "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_without_a_result_has_failed() {
        let report = Report::parse("noise\nok first\n");
        assert!(report.check(&["first"]).is_ok());
        assert!(report.check(&["first", "second"]).is_err());
    }

    #[test]
    fn a_scenario_that_reports_a_failure_has_failed() {
        let report = Report::parse("ok transactions\nfail other because of this\n");
        assert!(report.check(&["transactions"]).is_ok());
        assert!(report.check(&["other"]).is_err());
    }
}
