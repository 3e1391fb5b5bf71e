//! The disks and the monthly price with an object store, and without one.

use std::time::Duration;

use clap::Args;

use super::{
    Amount, MIB, MONTH_SECONDS, Plan, SEGMENT_BYTES, SizingSteps, TB, Totals, Unit, positive,
};
use crate::args::DurationArg;
use crate::failure::Failure;

const HOUR_SECONDS: f64 = 3_600.0;
const DAY_SECONDS: f64 = 86_400.0;
/// The default of `remote.object.bytes`.
const REMOTE_SEGMENT_BYTES: f64 = 32.0 * MIB;
/// The default of `remote.backup.interval.ms`.
const BACKUP_SECONDS: f64 = 60.0;
/// The time beyond the retention for which the retained backups keep records.
const KEPT_SECONDS: f64 = 2.0 * DAY_SECONDS;
/// The objects in one page of a listing.
const PAGE_OBJECTS: f64 = 1_000.0;
/// The reads that cost as much as one request that writes or lists, at all three clouds.
const READS_PER_WRITE: f64 = 12.5;

/// The arguments for an object store.
#[derive(Debug, Args)]
pub(super) struct StoreArgs {
    /// Add an object store, and compare the monthly prices with and without it
    #[arg(long = "store")]
    pub(super) has_store: bool,
    /// Time for which records also stay on the disks, such as 6h [default: the retention]
    #[arg(long, value_name = "TIME", requires = "has_store")]
    local_retention: Option<DurationArg>,
    /// Assumed price of a TB in the store for a month
    #[arg(long, value_name = "DOLLARS", default_value = "23", value_parser = positive, requires = "has_store")]
    store_price: f64,
    /// Assumed price of a million requests that write or list
    #[arg(long, value_name = "DOLLARS", default_value = "5", value_parser = positive, requires = "has_store")]
    request_price: f64,
}

impl Plan {
    /// Computes the figures with a store, and the prices with and without it. Returns the price
    /// with it.
    pub(super) fn with_store(
        &self,
        calculation: &mut SizingSteps,
        totals: &Totals,
        brokers: u16,
    ) -> Result<Amount, Failure> {
        let StoreArgs { store_price, request_price, .. } = self.store;
        let local_retention =
            self.store.local_retention.as_ref().map(|local_retention| local_retention.0);
        if local_retention.is_some_and(|local_retention| local_retention > self.retention.0) {
            return Err(Failure::usage("the local retention is longer than the retention")
                .advise("lower --local-retention, or leave it out"));
        }
        let (whole_disk, _) = totals.disk_for(totals.stored);
        let disk = local_retention.map_or(whole_disk, |local_retention| {
            self.local_disk(calculation, totals, local_retention)
        });
        let write = totals.write;
        let seconds = self.retention.0.as_secs_f64();
        let remote = calculation.step(
            "stored_remotely",
            Unit::Bytes.of(write.value * (seconds + KEPT_SECONDS)),
            format!("{write} × ({seconds} s + {KEPT_SECONDS} s that backups keep)"),
        );
        let requests = requests(calculation, totals, brokers, local_retention);
        let checks = self.checks(calculation, totals, local_retention);
        let (price, formula) = self.price_of_disks(whole_disk, brokers);
        let formula = format!("{formula} (an assumed price)");
        calculation.step("price_without_store", Unit::Dollars.of(price), formula);
        let (price, formula) = self.price_of_disks(disk, brokers);
        Ok(calculation.step(
            "price_with_store",
            Unit::Dollars.of(price + remote.value / TB * store_price + (requests.value + checks.value) / 1e6 * request_price),
            format!("{formula} + {remote} × ${store_price}/TB + ({requests} + {checks}) × ${request_price}/million (assumed prices)"),
        ))
    }

    /// Computes the monthly cost of checking the store, as a number of requests that write or list.
    /// Each hourly garbage collection lists all remote segments. The scrub reads each of them once
    /// a month, and a leader reads it before its records are offloaded.
    fn checks(
        &self,
        calculation: &mut SizingSteps,
        totals: &Totals,
        local_retention: Option<Duration>,
    ) -> Amount {
        let new_remote_segments = remote_segments_per_month(totals, local_retention);
        let remote_segments =
            new_remote_segments * (self.retention.0.as_secs_f64() + KEPT_SECONDS) / MONTH_SECONDS;
        let pages =
            Unit::Count.of((remote_segments / PAGE_OBJECTS).ceil() * MONTH_SECONDS / HOUR_SECONDS);
        let reads =
            Unit::Count.of(remote_segments + local_retention.map_or(0.0, |_| new_remote_segments));
        calculation.step(
            "store_checks",
            Unit::Count.of(pages.value + reads.value / READS_PER_WRITE),
            format!("{pages} pages of listings + {reads} reads of remote segments ÷ {READS_PER_WRITE} (a read costs less), in 30 days"),
        )
    }

    /// Computes the disk of a broker that keeps records only for the local retention. Its segments
    /// roll after a quarter of that time.
    fn local_disk(
        &self,
        calculation: &mut SizingSteps,
        totals: &Totals,
        local_retention: Duration,
    ) -> Amount {
        let seconds = local_retention.as_secs_f64();
        let segment_bytes = totals.write.value / totals.partitions.value * seconds / 4.0;
        let (stored, formula) =
            self.stored(totals.write, totals.partitions, seconds, segment_bytes.min(SEGMENT_BYTES));
        let stored = calculation.step("stored_locally", stored, formula);
        let (disk, formula) = totals.disk_for(stored);
        calculation.step("disk_per_broker_with_store", disk, formula)
    }
}

/// Computes the requests of a month that write or list. Reads cost far less, and consumers that
/// keep up cause none.
fn requests(
    calculation: &mut SizingSteps,
    totals: &Totals,
    brokers: u16,
    local_retention: Option<Duration>,
) -> Amount {
    let write = totals.write;
    let remote_segments = Unit::Count.of(remote_segments_per_month(totals, local_retention));
    // For each backup, every broker uploads its newest records and lists the backups, and one
    // writes the backup.
    let per_backup = 2.0 * f64::from(brokers) + 1.0;
    let backups = Unit::Count
        .of(MONTH_SECONDS * (per_backup / BACKUP_SECONDS + write.value / REMOTE_SEGMENT_BYTES));
    calculation.step(
        "store_requests",
        Unit::Count.of(remote_segments.value + backups.value),
        format!("{remote_segments} remote segments + {backups} for backups, in 30 days"),
    )
}

fn remote_segments_per_month(totals: &Totals, local_retention: Option<Duration>) -> f64 {
    let rate = totals.write.value / totals.partitions.value;
    // A remote segment is due when it is full, at 1 MiB after an hour, after a day, or when the
    // local retention waits for it.
    let due = (REMOTE_SEGMENT_BYTES / rate).min((MIB / rate).clamp(HOUR_SECONDS, DAY_SECONDS));
    let due = local_retention
        .map_or(due, |local_retention| due.min(local_retention.as_secs_f64().max(30.0)));
    totals.partitions.value * MONTH_SECONDS / due
}
