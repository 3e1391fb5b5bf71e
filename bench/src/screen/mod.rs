//! The output of a run: lines for pipes and files, a panel on a terminal, and the summary at the
//! end.

mod assessments;
mod files;
mod lines;
mod panel;
mod progress;
mod summary;

use cli::Failure;

use crate::engine::Observer;
use crate::measure::{Interval, Total};

pub(crate) use assessments::print_assessments;
pub(crate) use files::Files;
pub(crate) use lines::{Lines, summary_lines};
pub(crate) use panel::Panel;
pub(crate) use progress::Progress;
pub(crate) use summary::{percent, print_summary};

/// Several observers of a run.
pub(crate) struct Observers(pub(crate) Vec<Box<dyn Observer>>);

impl Observer for Observers {
    fn update(&mut self, interval: &Interval, total: &Total) {
        for one in self.0.iter_mut() {
            one.update(interval, total);
        }
    }

    fn interval(&mut self, interval: &Interval) -> Result<(), Failure> {
        self.0.iter_mut().try_for_each(|one| one.interval(interval))
    }
}
