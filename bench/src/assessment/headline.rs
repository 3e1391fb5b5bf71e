//! The headline, which summarizes an assessment in one sentence.

use cli::output::Tone;

use super::{Assessment, Cause};
use crate::wording::records_per_second;

/// The ratio below which two rates count as the same. Two tests of one cluster differ by as much.
const SAME_RATE: f64 = 1.1;

/// The words with which a screen or a report opens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Headline {
    /// Good, bad, or a warning if a test has passed although it lost a broker.
    pub tone: Tone,
    /// The text, without a final period.
    pub text: String,
}

impl Headline {
    /// Returns the headline for one cluster.
    pub fn of(assessment: &Assessment) -> Self {
        Self::new(assessment.is_passed(), outcome(assessment)).with_losses(assessment, "")
    }

    /// Returns the headline for two clusters.
    pub fn of_both(one: &Assessment, other: &Assessment) -> Self {
        let headline = match [one, other].into_iter().find(|assessment| !assessment.is_passed()) {
            Some(failed) => Self::new(false, format!("{}: {}", failed.cluster, outcome(failed))),
            None => Self::new(true, comparison(one, other)),
        };
        headline
            .with_losses(one, &format!(" in {}", one.cluster))
            .with_losses(other, &format!(" in {}", other.cluster))
    }

    fn new(is_good: bool, text: String) -> Self {
        Self { tone: if is_good { Tone::Good } else { Tone::Bad }, text }
    }

    /// Adds a sentence about the brokers that went down, which ends with `suffix`.
    fn with_losses(self, assessment: &Assessment, suffix: &str) -> Self {
        let noun = match assessment.lost_brokers.len() {
            0 => return self,
            1 => "Broker",
            _ => "Brokers",
        };
        let ids = Vec::from_iter(assessment.lost_brokers.iter().map(i32::to_string)).join(", ");
        Self {
            tone: if self.tone == Tone::Good { Tone::Warning } else { self.tone },
            text: format!("{}. {noun} {ids} went down{suffix}", self.text),
        }
    }
}

fn outcome(assessment: &Assessment) -> String {
    match assessment.sustainable_rate.map(records_per_second) {
        Some(rate) if assessment.record_counts.is_complete() => {
            format!("Sustained {rate}, and every record arrived")
        }
        Some(rate) => format!("Sustained {rate}, but not every record arrived as written"),
        None => "No rate was sustained".to_owned(),
    }
}

/// Compares the rates. If the test itself held a cluster back, its rate is only a lower bound.
fn comparison(one: &Assessment, other: &Assessment) -> String {
    let rate = |assessment: &Assessment| assessment.sustainable_rate.unwrap_or_default();
    let is_held_back =
        |assessment: &Assessment| matches!(assessment.limit.cause, Cause::MaxRate | Cause::Space);
    let (faster, slower) = if rate(one) >= rate(other) { (one, other) } else { (other, one) };
    if one.limit.cause == Cause::MaxRate && other.limit.cause == Cause::MaxRate {
        return "Both sustained the limit of --max, so the test cannot rank them".to_owned();
    }
    if is_held_back(slower) {
        return format!("{} did not reach its limit, so the test cannot rank them", slower.cluster);
    }
    let factor = match (rate(faster) / rate(slower), is_held_back(faster)) {
        (..SAME_RATE, false) => return "Both sustained about the same rate".to_owned(),
        (..SAME_RATE, true) => "at least".to_owned(),
        (ratio, false) => format!("{ratio:.1} times"),
        (ratio, true) => format!("at least {ratio:.1} times"),
    };
    format!("{} sustained {factor} the rate of {}", faster.cluster, slower.cluster)
}

#[cfg(test)]
mod tests {
    use super::super::{Limit, RecordCounts, Setup};
    use super::*;

    fn passed(cluster: &str, (rate, cause): (f64, Cause)) -> Assessment {
        Assessment {
            cluster: cluster.to_owned(),
            setup: Setup::default(),
            sustainable_rate: Some(rate),
            p99_limit_ms: 100.0,
            limit: Limit::without_evidence(cause),
            at_half: None,
            record_counts: RecordCounts { verified: 1, ..RecordCounts::default() },
            lost_brokers: Vec::new(),
            steps: Vec::new(),
            notes: Vec::new(),
        }
    }

    #[test]
    fn a_comparison_claims_only_what_was_measured() {
        use Cause::{Disk, MaxRate, Space};
        for (a, b, beginning) in [
            ((100.0, Disk), (95.0, Disk), "Both sustained about the same rate"),
            ((50.0, Disk), (100.0, Disk), "B sustained 2.0 times the rate of A"),
            ((100.0, MaxRate), (100.0, MaxRate), "Both sustained the limit of --max"),
            ((100.0, MaxRate), (95.0, Disk), "A sustained at least the rate of B"),
            ((100.0, Space), (50.0, Disk), "A sustained at least 2.0 times the rate of B"),
            ((100.0, Disk), (50.0, Space), "B did not reach its limit"),
        ] {
            let Headline { text, .. } = Headline::of_both(&passed("A", a), &passed("B", b));
            assert!(text.starts_with(beginning), "{text}");
        }
    }

    #[test]
    fn a_failed_broker_turns_a_good_headline_into_a_warning() {
        let measured = (100.0, Cause::Disk);
        let shrunk = Assessment { lost_brokers: vec![3], ..passed("B", measured) };
        let Headline { tone, text } = Headline::of_both(&passed("A", measured), &shrunk);
        assert_eq!(text, "Both sustained about the same rate. Broker 3 went down in B");
        assert_eq!(tone, Tone::Warning);
        assert_eq!(Headline::of(&Assessment { sustainable_rate: None, ..shrunk }).tone, Tone::Bad);
    }
}
