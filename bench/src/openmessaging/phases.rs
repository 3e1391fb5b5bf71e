//! The phases of a workload file, which are an extension specific to this tool.
//!
//! ```yaml
//! phases:
//!   - { name: quiet, durationMinutes: 1, producerRate: 1000 }
//!   - { name: climb, durationMinutes: 1, producerRate: 20000, isRamp: true }
//!   - { name: readers away, durationMinutes: 0.5, pausesConsumers: true }
//!   - { name: catching up, durationMinutes: 2 }
//! ```

use std::time::Duration;

use serde::Deserialize;

use super::InvalidFile;
use crate::engine::Phase;
use crate::schedule::RateSegment;

/// A phase in a workload file.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct PhaseEntry {
    /// The name in the report. The default is the phase's number.
    name: String,
    /// The duration.
    duration_minutes: f64,
    /// The number of records per second for all producers together. The default is the rate of the
    /// previous phase.
    producer_rate: Option<f64>,
    /// True if the rate changes gradually from that of the previous phase, instead of at once.
    is_ramp: bool,
    /// True if consumers pause, so that they must catch up afterwards.
    pauses_consumers: bool,
}

/// Checks the phases. `before` is the rate before the first one.
pub(super) fn check(entries: &[PhaseEntry], before: f64) -> Result<(), InvalidFile> {
    for phase in planned(entries, before) {
        let RateSegment { duration, from, to } = phase.segment;
        if duration.is_zero() || from <= 0.0 || to <= 0.0 {
            let wanted = "a durationMinutes and a producerRate above 0";
            return Err(InvalidFile(format!("the phase \"{}\" needs {wanted}", phase.name)));
        }
    }
    Ok(())
}

/// Returns the phases to run. `before` is the rate before the first one.
pub(super) fn planned(entries: &[PhaseEntry], mut before: f64) -> Vec<Phase> {
    let planned = |(number, entry): (usize, &PhaseEntry)| {
        let to = entry.producer_rate.unwrap_or(before);
        let from = if entry.is_ramp { before } else { to };
        before = to;
        let name = match entry.name.as_str() {
            "" => (number + 1).to_string(),
            name => name.to_owned(),
        };
        let duration =
            Duration::try_from_secs_f64(entry.duration_minutes * 60.0).unwrap_or_default();
        let segment = RateSegment { duration, from, to };
        Phase { name, segment, pauses_readers: entry.pauses_consumers }
    };
    entries.iter().enumerate().map(planned).collect()
}
