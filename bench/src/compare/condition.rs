//! A condition under which a comparison fails, such as `p99>+10%`.
//!
//! ```text
//! condition = metric ( ">" | "<" ) bound
//! bound     = [ "+" | "-" ] number "%"      the metric has grown by more (or less) than this
//!           | number                        the metric itself is more (or less) than this
//! ```

use std::str::FromStr;

use super::{Difference, METRICS, Metric};

/// A condition under which a comparison fails.
#[derive(Clone, Copy, Debug)]
pub struct Condition {
    metric: &'static Metric,
    is_above: bool,
    bound: Bound,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bound {
    /// A limit on the change, in percent.
    Percent(f64),
    /// A limit on the value itself.
    Value(f64),
}

impl Condition {
    /// Returns the metric that the condition tests.
    pub fn metric(&self) -> &'static Metric {
        self.metric
    }

    /// Returns whether this difference meets the condition.
    pub fn is_met_by(&self, difference: &Difference) -> bool {
        let (value, bound) = match self.bound {
            Bound::Percent(bound) => (difference.percent(), bound),
            Bound::Value(bound) => (difference.after, bound),
        };
        if self.is_above { value > bound } else { value < bound }
    }
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |why: &str| format!("{text:?} {why}; use p99>+10%, rate<-5% or max>50");
        let at = text.find(['>', '<']).ok_or_else(|| wrong("has neither > nor <"))?;
        let (name, bound) = (text[..at].trim(), text[at + 1..].trim());
        let metric = Metric::named(name).ok_or_else(|| {
            let names: Vec<&str> = METRICS.iter().map(|metric| metric.name).collect();
            format!("unknown figure {name:?}; use one of {}", names.join(", "))
        })?;
        let number = |text: &str| match text.parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(number),
            _ => Err(wrong("has no number after > or <")),
        };
        let bound = match bound.strip_suffix('%') {
            Some(percent) => Bound::Percent(number(percent.trim())?),
            None => Bound::Value(number(bound)?),
        };
        Ok(Self { metric, is_above: text[at..].starts_with('>'), bound })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_met(condition: &str, before: f64, after: f64) -> bool {
        let condition: Condition = condition.parse().expect(condition);
        condition.is_met_by(&Difference { metric: condition.metric(), before, after })
    }

    #[test]
    fn relative_and_absolute_conditions_differ() {
        assert!(is_met("p99>+10%", 10.0, 11.1) && !is_met("p99>10%", 10.0, 11.0));
        assert!(is_met("rate < -5%", 100.0, 94.0) && !is_met("rate<-5%", 100.0, 96.0));
        assert!(is_met("max>50", 1.0, 51.0) && !is_met("max>50", 1.0, 50.0));
        assert!(is_met("errors>+0%", 0.0, 1.0) && !is_met("errors>+0%", 0.0, 0.0));
    }

    #[test]
    fn invalid_conditions_are_rejected() {
        for wrong in ["", "p99", "p98>1", "p99>", "p99>x%", "p99>nan", ">5", "p99=5"] {
            assert!(wrong.parse::<Condition>().is_err(), "{wrong}");
        }
    }
}
