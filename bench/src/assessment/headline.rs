//! A headline: the verdict in one sentence.

use cli::output::Tone;

use super::Assessment;
use crate::wording::records_per_second;

/// The ratio below which two rates count as the same. Two tests of one cluster differ by as much.
const SAME_RATE: f64 = 1.1;

/// The sentence with which a screen or a report opens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Headline {
    /// Good or bad.
    pub tone: Tone,
    /// The sentence, without a final period.
    pub text: String,
}

impl Headline {
    /// Returns the verdict on one cluster.
    pub fn of(assessment: &Assessment) -> Self {
        let text = match assessment.sustainable_rate.map(records_per_second) {
            Some(rate) if assessment.arrivals.is_complete() => {
                format!("Sustained {rate}, and every record arrived")
            }
            Some(rate) => format!("Sustained {rate}, but not every record arrived as written"),
            None => "No rate was sustained".to_owned(),
        };
        Self::new(assessment.is_passed(), text)
    }

    /// Returns the verdict on two clusters.
    pub fn of_both(one: &Assessment, other: &Assessment) -> Self {
        if let Some(failed) = [one, other].into_iter().find(|it| !it.is_passed()) {
            return Self::new(false, format!("{}: {}", failed.cluster, Self::of(failed).text));
        }
        let rate = |it: &Assessment| it.sustainable_rate.unwrap_or_default();
        let (faster, slower) = if rate(one) >= rate(other) { (one, other) } else { (other, one) };
        let text = match rate(faster) / rate(slower) {
            ..SAME_RATE => "Both sustained about the same rate".to_owned(),
            ratio => {
                format!(
                    "{} sustained {ratio:.1} times the rate of {}",
                    faster.cluster, slower.cluster
                )
            }
        };
        Self::new(true, text)
    }

    fn new(is_good: bool, text: String) -> Self {
        Self { tone: if is_good { Tone::Good } else { Tone::Bad }, text }
    }
}
