//! A search for the highest rate that a cluster sustains: multiplies the rate until it is too high,
//! then bisects the range.

/// The lowest rate to try, in records per second.
const RATE_MIN: f64 = 15.0;
/// The first rate to try.
const FIRST_RATE: f64 = 1000.0;
/// The factor between two rates, until one is sustained and another is not.
const FACTOR: f64 = 4.0;
/// The relative difference between a sustained and an exceeded rate at which the search ends.
const PRECISION: f64 = 0.05;

/// The state of a search.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Search {
    /// The highest rate that was sustained.
    sustained: Option<f64>,
    /// The lowest rate that was not sustained.
    exceeded: Option<f64>,
    max: f64,
}

impl Search {
    /// Creates a search that tries no rate above `max`.
    pub(super) fn up_to(max: f64) -> Self {
        Self { sustained: None, exceeded: None, max }
    }

    /// Lowers the highest rate to try.
    pub(super) fn stay_below(&mut self, max: f64) {
        self.max = self.max.min(max);
    }

    /// Returns the next rate to try, or `None` when the search is over.
    pub(super) fn next(&self) -> Option<f64> {
        let rate = match (self.sustained, self.exceeded) {
            (None, None) => Some(FIRST_RATE),
            (None, Some(exceeded)) => {
                (exceeded > RATE_MIN).then(|| (exceeded / FACTOR).max(RATE_MIN))
            }
            (Some(sustained), _) if sustained >= self.max => None,
            (Some(sustained), None) => Some(sustained * FACTOR),
            (Some(sustained), Some(exceeded)) => {
                let is_near = exceeded / sustained <= 1.0 + PRECISION;
                (!is_near).then(|| (sustained * exceeded).sqrt())
            }
        };
        rate.map(|rate| rate.min(self.max))
    }

    /// Records whether a rate was sustained.
    pub(super) fn record(&mut self, rate: f64, is_sustained: bool) {
        if is_sustained {
            self.sustained = Some(rate);
        } else {
            self.exceeded = Some(rate);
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

    /// Runs a search on a cluster that sustains `limit`, checks the precision of its result, and
    /// returns the number of steps.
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
        fn the_search_finds_a_limit_on_either_side_of_its_start(limit in RATE_MIN..4e6) {
            let steps = steps_to_find(limit, Search::up_to(1e9));
            prop_assert!(steps <= 12, "{steps}");
        }
    }

    #[test]
    fn a_search_ends_if_no_rate_or_every_rate_is_sustained() {
        let mut none = Search::up_to(8_000.0);
        while let Some(rate) = none.next() {
            none.record(rate, false);
        }
        assert_eq!((none.next(), none.found()), (None, None));
        let mut all = Search::up_to(8_000.0);
        while let Some(rate) = all.next() {
            all.record(rate, true);
        }
        assert_eq!(all.found(), Some(8_000.0));
    }
}
