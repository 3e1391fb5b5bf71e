//! A search for the highest rate that a cluster sustains: multiplies the rate until it is too high, then bisects the range.

/// The state of a search.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Search {
    /// The highest rate that was sustained.
    sustained: Option<f64>,
    /// The lowest rate that was not sustained.
    exceeded: Option<f64>,
    min: f64,
    max: f64,
    /// The first rate to try.
    start: f64,
    /// The factor between two rates, until one is sustained and another is not.
    leap: f64,
    /// The search ends when the relative difference between `sustained` and `exceeded` is at most this value.
    precision: f64,
}

impl Search {
    /// Creates a search that starts at `min`, and doubles the rate.
    pub(super) fn new(min: f64, max: f64, precision: f64) -> Self {
        Self { sustained: None, exceeded: None, min, max, start: min, leap: 2.0, precision }
    }

    /// Starts at another rate, and leaps up or down from it by this factor.
    pub(super) fn leaping_from(self, start: f64, leap: f64) -> Self {
        Self { start, leap, ..self }
    }

    /// Lowers the highest rate to try.
    pub(super) fn stay_below(&mut self, max: f64) {
        self.max = self.max.min(max);
    }

    /// Returns the next rate to try, or `None` when the search is over.
    pub(super) fn next(&self) -> Option<f64> {
        let rate = match (self.sustained, self.exceeded) {
            (None, None) => Some(self.start),
            (None, Some(exceeded)) => {
                (exceeded > self.min).then(|| (exceeded / self.leap).max(self.min))
            }
            (Some(sustained), _) if sustained >= self.max => None,
            (Some(sustained), None) => Some(sustained * self.leap),
            (Some(sustained), Some(exceeded)) => {
                let is_near = exceeded / sustained <= 1.0 + self.precision;
                (!is_near).then(|| (sustained * exceeded).sqrt())
            }
        };
        rate.map(|rate| rate.min(self.max))
    }

    /// Records whether a rate was sustained.
    pub(super) fn record(&mut self, rate: f64, is_sustained: bool) {
        match is_sustained {
            true => self.sustained = Some(rate),
            false => self.exceeded = Some(rate),
        }
    }

    /// Returns the highest rate that was sustained.
    pub(super) fn found(&self) -> Option<f64> {
        self.sustained
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Runs a search on a cluster that sustains `limit`, checks the precision of its result, and returns the number of steps.
    fn steps_to_find(limit: f64, mut search: Search) -> usize {
        let mut steps = 0;
        while let Some(rate) = search.next() {
            search.record(rate, rate <= limit);
            steps += 1;
        }
        let found = search.found().expect("the lowest rate is sustained");
        assert!(found <= limit && limit <= found * 1.051, "{found} of {limit}");
        steps
    }

    proptest! {
        #[test]
        fn the_limit_is_found_to_the_precision_and_in_a_few_steps(limit in 1_000.0f64..2_000_000.0) {
            let steps = steps_to_find(limit, Search::new(1_000.0, 2_000_000.0, 0.05));
            prop_assert!(steps < 20, "{steps}");
        }

        #[test]
        fn a_leaping_search_finds_a_limit_on_either_side_of_its_start(limit in 10.0f64..4e6) {
            let steps = steps_to_find(limit, Search::new(10.0, 1e9, 0.05).leaping_from(1_000.0, 4.0));
            prop_assert!(steps <= 12, "{steps}");
        }
    }

    #[test]
    fn a_search_ends_if_no_rate_or_every_rate_is_sustained() {
        let mut none = Search::new(1_000.0, 8_000.0, 0.05);
        none.record(1_000.0, false);
        assert_eq!((none.next(), none.found()), (None, None));
        let mut all = Search::new(1_000.0, 8_000.0, 0.05);
        while let Some(rate) = all.next() {
            all.record(rate, true);
        }
        assert_eq!(all.found(), Some(8_000.0));
    }
}
