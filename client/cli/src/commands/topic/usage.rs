//! `sapwood topic usage`: shows the space that topics take on the disks and in the object store.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use protocol::extension::PartitionUploads;
use protocol::ids::{NodeId, TopicName};
use regex::Regex;

use super::compression::{self, CompressionAdvice};
use super::facts::{self, Replica};
use super::uploads;
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, OutputFormat};
use crate::terminal::{is_quiet, print_note};

/// The arguments of `sapwood topic usage`.
#[derive(Debug, Args)]
pub struct Usage {
    /// Only topics whose name matches this regular expression
    #[arg(value_name = "REGEX")]
    pattern: Option<Regex>,
    /// Show one line per partition and broker
    #[arg(short, long)]
    partitions: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The number of columns at the end of each table that only a cluster with an object store has.
const STORE_COLUMNS: usize = 3;
const TOPICS: &[Column] = &[
    Column::text("topic"),
    Column::number("replicas"),
    Column::number("size_bytes").essential(),
    Column::number("largest_bytes").titled("largest replica"),
    Column::text("backed_up"),
    Column::number("remote_bytes").essential(),
    Column::number("upload_lag_bytes"),
];
const PARTITIONS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::number("broker").essential(),
    Column::number("size_bytes").essential(),
    Column::number("offset_lag"),
    Column::text("log_dir").wide(),
    Column::text("backed_up"),
    Column::number("remote_bytes").essential(),
    Column::number("upload_lag_bytes"),
];

impl Usage {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut outcome = Outcome::default();
        let is_selected = |name: &TopicName| self.pattern.as_ref().is_none_or(|p| p.is_match(name));
        let admin = self.brokers.admin()?;
        let mut replicas = facts::replicas(&admin, &mut outcome).await?;
        let uploaded = Box::pin(uploads::of_all(&admin, &mut outcome)).await;
        replicas.retain(|replica| is_selected(&replica.on_disk.partition.topic));
        replicas.sort_by(|a, b| {
            a.on_disk.partition.cmp(&b.on_disk.partition).then(a.broker.cmp(&b.broker))
        });
        let listing = if self.partitions {
            by_partition(&replicas, &uploaded)
        } else {
            by_topic(&replicas, uploaded)
        };
        self.output.print(out, &listing)?;
        // A script that polls the sizes should not read records.
        let is_table = matches!(self.output.format, OutputFormat::Table | OutputFormat::Wide);
        if is_table && !is_quiet() {
            out.flush()?;
            let on_disk = Vec::from_iter(replicas.into_iter().map(|replica| replica.on_disk));
            for saving in compression::savings(&admin, &on_disk).await {
                let CompressionAdvice { subject, detail, advice } = saving;
                print_note(format!("note: {subject}: {detail}\n  try: {advice}"));
            }
        }
        outcome.done()
    }
}

fn columns(all: &'static [Column], has_store: bool) -> &'static [Column] {
    if has_store { all } else { &all[..all.len() - STORE_COLUMNS] }
}

/// Lists the replicas. The row of a leader also shows the store.
fn by_partition(replicas: &[Replica], uploaded: &[(NodeId, PartitionUploads)]) -> Listing {
    let columns = columns(PARTITIONS, !uploaded.is_empty());
    let mut led = BTreeMap::new();
    for (leader, state) in uploaded {
        led.insert((state.topic.as_str(), state.partition, *leader), std::slice::from_ref(state));
    }
    let mut listing = Listing::new(columns);
    for Replica { broker, dir, on_disk } in replicas {
        let key = (on_disk.partition.topic.as_str(), on_disk.partition.partition.get(), *broker);
        let store = uploads::totals(led.get(&key).copied().unwrap_or_default());
        let row: [Cell; 6] = [
            (&on_disk.partition.topic).into(),
            on_disk.partition.partition.into(),
            (*broker).into(),
            Cell::bytes(Some(on_disk.size_bytes)),
            on_disk.offset_lag.into(),
            dir.as_str().into(),
        ];
        listing.row(row.into_iter().chain(store).take(columns.len()));
    }
    listing
}

/// Lists topics by descending size, since users look for the largest topics when a disk is full.
fn by_topic(replicas: &[Replica], uploaded: Vec<(NodeId, PartitionUploads)>) -> Listing {
    #[derive(Default)]
    struct Sum {
        replicas: usize,
        bytes: i64,
        largest: i64,
    }
    let mut sums: BTreeMap<&TopicName, Sum> = BTreeMap::new();
    for Replica { on_disk, .. } in replicas {
        let sum = sums.entry(&on_disk.partition.topic).or_default();
        sum.replicas += 1;
        sum.bytes += on_disk.size_bytes;
        sum.largest = sum.largest.max(on_disk.size_bytes);
    }
    let mut sums: Vec<(&TopicName, Sum)> = sums.into_iter().collect();
    sums.sort_by_key(|(name, sum)| (std::cmp::Reverse(sum.bytes), *name));
    let columns = columns(TOPICS, !uploaded.is_empty());
    let mut partitions: BTreeMap<String, Vec<PartitionUploads>> = BTreeMap::new();
    for (_, state) in uploaded {
        partitions.entry(state.topic.clone()).or_default().push(state);
    }
    let mut listing = Listing::new(columns);
    for (name, sum) in sums {
        let store = uploads::totals(&partitions.remove(name.as_str()).unwrap_or_default());
        let row: [Cell; 4] = [
            name.into(),
            sum.replicas.into(),
            Cell::bytes(Some(sum.bytes)),
            Cell::bytes(Some(sum.largest)),
        ];
        listing.row(row.into_iter().chain(store).take(columns.len()));
    }
    listing
}
