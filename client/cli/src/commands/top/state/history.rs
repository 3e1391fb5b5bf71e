//! The history of items, with one point for each interval.

use std::collections::{BTreeMap, VecDeque};

use super::Item;

/// The number of points that an item keeps: eight minutes at the default interval.
pub(crate) const POINTS_MAX: usize = 240;
/// The number of items that have a history, besides those on the screen. Together they take 8 MB.
const ITEMS_MAX: usize = 1_000;
/// The number of intervals that a late sample may stand for. A longer delay, such as a pause,
/// leaves a gap.
const LATE_MAX: usize = 3;

/// The two figures of an item at one time. An unknown figure is a gap in its chart.
pub(crate) type Point = [Option<i64>; 2];

/// The points of each item, the newest first.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// The number of the newest interval.
    interval: usize,
    items: BTreeMap<Item, VecDeque<Point>>,
}

impl History {
    /// Returns the points of an item, the newest first.
    pub(crate) fn of(&self, item: &Item) -> impl Iterator<Item = Point> {
        self.items.get(item).into_iter().flatten().copied()
    }

    /// Sets the points of an interval. The `shown` items always have a history, and the `active`
    /// ones up to [`ITEMS_MAX`].
    pub(super) fn record(
        &mut self,
        interval: usize,
        shown: &[Item],
        active: impl Iterator<Item = Item>,
        point: impl Fn(&Item) -> Point,
    ) {
        self.admit(shown, active);
        let passed = interval.saturating_sub(self.interval).min(POINTS_MAX);
        self.interval = interval;
        for (item, points) in &mut self.items {
            let point = point(item);
            let between = if passed <= LATE_MAX { point } else { Point::default() };
            points.truncate(POINTS_MAX - passed);
            for _ in 0..passed {
                points.push_front(between);
            }
            points.pop_front();
            points.push_front(point);
        }
    }

    /// Fills the gaps in the history of an item with these figures, of which the first belongs to
    /// the newest interval.
    pub(super) fn backfill(&mut self, item: Item, figures: &[[i64; 2]]) {
        let points = self.items.entry(item).or_default();
        for (age, figures) in figures.iter().enumerate().take(POINTS_MAX) {
            match points.get_mut(age) {
                None => points.push_back(figures.map(Some)),
                Some(point) if *point == Point::default() => *point = figures.map(Some),
                Some(_) => {}
            }
        }
    }

    fn admit(&mut self, shown: &[Item], active: impl Iterator<Item = Item>) {
        let mut free_slots = ITEMS_MAX;
        self.items.retain(|item, points| {
            if shown.contains(item) {
                return true;
            }
            let is_kept = free_slots > 0 && points.iter().flatten().any(|figure| *figure > Some(0));
            free_slots -= usize::from(is_kept);
            is_kept
        });
        let new =
            Vec::from_iter(active.filter(|item| !self.items.contains_key(item)).take(free_slots));
        for item in new.into_iter().chain(shown.iter().cloned()) {
            self.items.entry(item).or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_is_bounded_and_includes_the_items_on_the_screen() {
        let group = |number: usize| Item::Group(number.to_string());
        let mut history = History::default();
        for interval in 1..=10 {
            let shown = [group(9_000 + interval)];
            history.record(interval * 50, &shown, (0..10_000).map(group), |_| [Some(1), None]);
            assert_eq!(history.of(&shown[0]).next(), Some([Some(1), None]));
            assert_eq!(history.items.len(), ITEMS_MAX + 1);
        }
        assert_eq!(history.of(&group(0)).count(), POINTS_MAX);
        assert_eq!(history.of(&group(0)).nth(1), Some([None, None]), "a pause leaves a gap");
    }
}
