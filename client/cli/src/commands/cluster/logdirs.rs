//! `sapwood cluster logdirs`: lists the log directories of brokers, with their free space.

use std::io::Write;

use clap::Args;

use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs};

/// The arguments of `sapwood cluster logdirs`.
#[derive(Debug, Args)]
pub struct Logdirs {
    /// Only these brokers
    #[arg(value_name = "BROKER")]
    ids: Vec<i32>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::number("broker"),
    Column::text("log_dir").essential(),
    Column::number("partitions"),
    Column::number("size_bytes"),
    Column::number("usable_bytes").titled("free").essential(),
    Column::number("total_bytes"),
    Column::text("cordoned").minor(),
];

impl Logdirs {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut outcome = Outcome::default();
        let mut listing = Listing::new(COLUMNS);
        for (broker, dirs) in self.brokers.admin()?.log_dirs().await? {
            if !self.ids.is_empty() && !self.ids.contains(&broker.get()) {
                continue;
            }
            for dir in outcome.record(dirs).unwrap_or_default() {
                let Some(dir) = outcome.record(dir) else { continue };
                let size = dir.partitions.iter().map(|partition| partition.size_bytes).sum();
                listing.row([
                    broker.into(),
                    dir.path.into(),
                    dir.partitions.len().into(),
                    Cell::bytes(Some(size)),
                    Cell::bytes(dir.usable_bytes),
                    Cell::bytes(dir.total_bytes),
                    dir.is_cordoned.into(),
                ]);
            }
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}
