//! A producer's share: the records of a run that it writes.
//!
//! Records are assigned to the producers round-robin, regardless of which thread runs each
//! producer. Every producer therefore gets the same share of the rate and of the record count, even
//! if some threads have more producers than others.

/// The share of one producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProducerShare {
    /// The producer's number, counted from 0.
    pub(super) producer: u32,
    /// The number of producers.
    pub(super) producers: u32,
}

impl ProducerShare {
    /// Returns the shares of all producers.
    pub(super) fn of_all(producers: u32) -> impl Iterator<Item = Self> {
        (0..producers).map(move |producer| Self { producer, producers })
    }

    /// Converts the producer's own record number to the record's number within the whole run.
    pub(super) fn number(self, own: u64) -> u64 {
        own * u64::from(self.producers) + u64::from(self.producer)
    }

    /// Returns how many of the first `all` records belong to the producer.
    pub(super) fn count_of(self, all: u64) -> u64 {
        all.saturating_sub(self.producer.into()).div_ceil(self.producers.into())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;
    use crate::quantity::Rate;
    use crate::schedule::SendSchedule;

    proptest! {
        #[test]
        fn producers_have_equal_shares_of_the_total(producers in 1u32..20, all in 0u64..1000) {
            let mut numbers = Vec::new();
            for share in ProducerShare::of_all(producers) {
                let count = share.count_of(all);
                prop_assert!(count.abs_diff(all / u64::from(producers)) <= 1);
                numbers.extend((0..count).map(|own| share.number(own)));
            }
            numbers.sort_unstable();
            prop_assert_eq!(numbers, (0..all).collect::<Vec<_>>());
        }
    }

    #[test]
    fn producers_share_the_rate_in_round_robin_order() {
        let schedule = &SendSchedule::of(Rate::PerSecond(1000.0));
        let mut due: Vec<Duration> = ProducerShare::of_all(4)
            .flat_map(|share| (0..25).filter_map(move |own| schedule.due(share.number(own))))
            .collect();
        due.sort();
        assert_eq!(due.len(), 100);
        for (number, due) in (0u32..).zip(due) {
            let wanted = Duration::from_millis(number.into());
            assert!(due.abs_diff(wanted) < Duration::from_micros(1), "{number}: {due:?}");
        }
    }
}
