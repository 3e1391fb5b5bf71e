//! `sapwood cluster plan`: computes the resources that each broker needs for a workload.
//! docs/operating/capacity.md explains the figures.

mod store;
mod zones;

use std::io::Write;

use clap::{ArgGroup, Args, value_parser};
use client::quantity::scaled;
use client::warnings::{Facts, Load, REPLICAS_PER_BROKER, Replication};

use self::store::StoreArgs;
use self::zones::ZoneArgs;
use crate::args::DurationArg;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, counted, size};
use crate::terminal::print_note;

const MIB: f64 = 1024.0 * 1024.0;
/// The unit in which storage and traffic are sold.
const TB: f64 = 1e12;
const MONTH_SECONDS: f64 = 30.0 * 86_400.0;
/// The bytes that the batch format adds to a typical record.
const RECORD_OVERHEAD_BYTES: f64 = 10.0;
/// The write rate of a partition that one consumer can usually keep up with.
const PARTITION_BYTES_PER_SECOND: f64 = 10.0 * MIB;
/// The defaults of `segment.bytes` and `segment.ms`. Retention deletes whole segments, so a replica
/// may keep one segment too many.
const SEGMENT_BYTES: f64 = 1024.0 * MIB;
const SEGMENT_SECONDS: f64 = 7.0 * 86_400.0;
/// Keeps a fifth of each disk free.
const DISK_HEADROOM: f64 = 1.25;
/// Lets a broker that has been down catch up as fast as producers write.
const NETWORK_HEADROOM: f64 = 2.0;
/// The memory of the process: enough for the requests and responses of clients that keep up.
const PROCESS_BYTES: f64 = 256.0 * MIB;
/// The memory of an idle replica: `bench/compare capacity`, rounded up.
const REPLICA_BYTES: f64 = 8.0 * 1024.0;
/// Consumers that lag by less than this time read from the page cache.
const CACHED_SECONDS: f64 = 60.0;

/// Small appends go to the journal and to their segment. With padding and the file system's own
/// writes, that is below three times.
const WRITE_AMPLIFICATION: f64 = 3.0;
/// The rate of the journal's syncs on a busy disk that takes a millisecond for each.
const SYNCS_PER_SECOND: f64 = 1000.0;
/// The interval at which a checkpoint syncs each replica that has new records.
const CHECKPOINT_SECONDS: f64 = 20.0;
/// Such a sync takes up to four writes.
const CHECKPOINT_WRITES_PER_SECOND: f64 = 4.0 / CHECKPOINT_SECONDS;
/// The largest write that cloud volumes count as one operation.
const WRITE_BYTES: f64 = 256.0 * 1024.0;

/// The arguments of `sapwood cluster plan`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("priced").multiple(true).args(["has_store", "zones"]))]
pub struct Plan {
    /// Records that producers write per second, such as 5000 or 1.5M
    #[arg(long, value_name = "RATE", value_parser = positive)]
    records_per_second: f64,
    /// Average size of a record's key, value and headers before compression, such as 200, 1KB or
    /// 1KiB
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    record_size: f64,
    /// Time for which records are kept, such as 12h or 7d
    #[arg(long, value_name = "TIME")]
    retention: DurationArg,
    /// Replication factor
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    replicas: u16,
    /// Number of consumer groups, each of which reads every record
    #[arg(long, value_name = "N", default_value_t = 1)]
    consumers: u16,
    /// Number of brokers [default: the replication factor, or --zones if that is higher]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..))]
    brokers: Option<u16>,
    /// Size of the records before compression, divided by their size after it
    #[arg(long, value_name = "RATIO", default_value = "1", value_parser = ratio)]
    compression_ratio: f64,
    /// Total number of partitions [default: one per 10 MiB/s, rounded up to a multiple of the
    /// brokers]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    partitions: Option<u32>,
    /// Assumed price of a TB of disk for a month
    #[arg(long, value_name = "DOLLARS", default_value = "80", value_parser = positive, requires = "priced")]
    disk_price: f64,
    #[command(flatten)]
    store: StoreArgs,
    #[command(flatten)]
    traffic: ZoneArgs,
    #[command(flatten)]
    output: OutputArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("quantity"),
    Column::number("value").essential(),
    Column::text("unit").wide(),
    Column::prose("formula"),
];

impl Plan {
    pub(super) fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let fewest_brokers = self.replicas.max(self.traffic.zones.unwrap_or(1));
        let brokers = self.brokers.unwrap_or(fewest_brokers);
        if brokers < self.replicas {
            let what = format!(
                "{} replicas do not fit on {}",
                self.replicas,
                counted(brokers.into(), "broker")
            );
            return Err(Failure::usage(what).advise("raise --brokers, or lower --replicas"));
        }
        if let Some(zones) = self.traffic.zones.filter(|zones| brokers < *zones) {
            let what = format!("{zones} zones need at least {zones} brokers");
            return Err(Failure::usage(what).advise("raise --brokers, or lower --zones"));
        }
        let mut calculation = SizingSteps::default();
        let cluster = self.totals(&mut calculation, brokers);
        let replicas = self.per_broker(&mut calculation, &cluster);
        let price_with_store = if self.store.has_store {
            Some(self.with_store(&mut calculation, &cluster, brokers)?)
        } else {
            None
        };
        if let Some(zones) = self.traffic.zones {
            let storage = price_with_store.unwrap_or_else(|| {
                let (disk, _) = cluster.disk_for(cluster.stored);
                let (price, formula) = self.price_of_disks(disk, brokers);
                calculation.step("price_of_disks", Unit::Dollars.of(price), formula)
            });
            self.with_zones(&mut calculation, cluster.write, storage, zones);
        }
        if calculation.steps.iter().any(|step| step.amount.value >= i64::MAX as f64) {
            return Err(Failure::usage("the workload needs more than 8 EiB")
                .advise("check --records-per-second, --record-size and --retention"));
        }
        self.output.print(out, &calculation.listing())?;
        out.flush()?;
        self.print_assumptions();
        let facts = Facts {
            brokers: brokers.into(),
            defaults: Some(Replication { factor: self.replicas.into(), min_in_sync: None }),
            loads: vec![Load { owner: "a broker".into(), replicas: replicas.value as usize }],
            ..Facts::default()
        };
        for warning in facts.warnings() {
            print_note(format!("warning: {}\n  try: {}", warning.detail, warning.advice));
        }
        Ok(())
    }

    /// Says what the prices leave out, if the plan has any.
    fn print_assumptions(&self) {
        let (left_out, flags) = match (self.store.has_store, self.traffic.zones.is_some()) {
            (false, false) => return,
            (true, false) => (
                "machines and the traffic that --zones adds",
                "--disk-price, --store-price and --request-price",
            ),
            (false, true) => ("machines", "--disk-price and --zone-price"),
            (true, true) => {
                ("machines", "--disk-price, --store-price, --request-price and --zone-price")
            }
        };
        print_note(format!(
            "note: the prices are assumptions, and leave out {left_out}\n  try: pass your own with {flags}"
        ));
    }

    /// Returns the monthly price in dollars if each broker has this disk, and its formula.
    fn price_of_disks(&self, disk: Amount, brokers: u16) -> (f64, String) {
        let price = self.disk_price;
        (
            disk.value * f64::from(brokers) / TB * price,
            format!("{disk} × {} × ${price}/TB", counted(brokers.into(), "broker")),
        )
    }

    /// Computes the figures of the whole cluster.
    fn totals(&self, calculation: &mut SizingSteps, brokers: u16) -> Totals {
        let Self {
            records_per_second: rate, record_size, compression_ratio: ratio, replicas, ..
        } = *self;
        let write = calculation.step(
            "write_rate",
            Unit::Rate.of(rate * (record_size + RECORD_OVERHEAD_BYTES) / ratio),
            format!("{rate} records/s × ({record_size} B + {RECORD_OVERHEAD_BYTES} B overhead) / {ratio} compression ratio"),
        );
        let count = f64::from(brokers);
        let each = Unit::Rate.of(PARTITION_BYTES_PER_SECOND);
        let (partitions, formula) = match self.partitions {
            Some(given) => (given.into(), "given".to_owned()),
            None => (
                (write.value / each.value / count).ceil() * count,
                format!(
                    "{write} / {each}, rounded up to a multiple of {}",
                    counted(brokers.into(), "broker")
                ),
            ),
        };
        let partitions = calculation.step("partitions", Unit::Count.of(partitions), formula);
        let seconds = self.retention.0.as_secs_f64();
        let segment_bytes = SEGMENT_BYTES.min(write.value / partitions.value * SEGMENT_SECONDS);
        let (stored, formula) = self.stored(write, partitions, seconds, segment_bytes);
        let stored = calculation.step("stored", stored, formula);
        let (serving, formula) = match brokers {
            1 => (1, "a single broker has no headroom for a failure".to_owned()),
            _ => (brokers - 1, format!("{brokers} brokers − 1 that has failed")),
        };
        let serving = calculation.step("serving_brokers", Unit::Count.of(serving.into()), formula);
        let storing = calculation.step(
            "storing_brokers",
            Unit::Count.of(serving.value.max(replicas.into())),
            format!(
                "max({serving} serving, {}): a broker stores a partition only once",
                counted(replicas.into(), "replica")
            ),
        );
        Totals { write, partitions, stored, serving, storing }
    }

    /// Returns the size of all replicas if they keep the records for this time, and its formula.
    fn stored(
        &self,
        write: Amount,
        partitions: Amount,
        seconds: f64,
        segment_bytes: f64,
    ) -> (Amount, String) {
        let segment = Unit::Bytes.of(segment_bytes);
        let one_copy = write.value * seconds + partitions.value * segment.value;
        let copies = counted(self.replicas.into(), "replica");
        (
            Unit::Bytes.of(one_copy * f64::from(self.replicas)),
            format!("({write} × {seconds} s + {partitions} segments × {segment}) × {copies}"),
        )
    }

    /// Computes the figures of one broker after another has failed. Returns its number of replicas.
    fn per_broker(&self, calculation: &mut SizingSteps, totals: &Totals) -> Amount {
        let Totals { write, partitions, stored, serving, storing } = *totals;
        let factor = f64::from(self.replicas);
        let consumers = f64::from(self.consumers);
        let copies = counted(self.replicas.into(), "replica");
        let replicas = Unit::Count.of(partitions.value * factor / storing.value);
        let basis = if replicas.value > REPLICAS_PER_BROKER as f64 {
            "extrapolated from"
        } else {
            "measured: up to"
        };
        calculation.step(
            "replicas_per_broker",
            replicas,
            format!("{partitions} partitions × {copies} / {storing} storing ({basis} {REPLICAS_PER_BROKER})"),
        );
        let (disk, formula) = totals.disk_for(stored);
        calculation.step("disk_per_broker", disk, formula);
        let inbound = calculation.step(
            "inbound_per_broker",
            Unit::Rate.of(write.value * factor / storing.value),
            format!("{write} × {copies} / {storing} storing"),
        );
        self.disk_speed(calculation, totals, replicas, inbound);
        let readers = [(self.consumers, "consumer"), (self.replicas - 1, "follower")];
        let readers = readers.map(|(count, noun)| counted(count.into(), noun)).join(" + ");
        let outbound = calculation.step(
            "outbound_per_broker",
            Unit::Rate.of(write.value * (consumers + factor - 1.0) / serving.value),
            format!("{write} × ({readers}) / {serving} serving"),
        );
        calculation.step(
            "network_per_broker",
            Unit::Bits.of(inbound.value.max(outbound.value) * NETWORK_HEADROOM * 8.0),
            format!("max({inbound}, {outbound}) × {NETWORK_HEADROOM} headroom × 8 bits"),
        );
        let [process, each] = [PROCESS_BYTES, REPLICA_BYTES].map(|bytes| Unit::Bytes.of(bytes));
        calculation.step(
            "memory_per_broker",
            Unit::Bytes.of(process.value + replicas.value * each.value + inbound.value * CACHED_SECONDS),
            format!("{process} + {replicas} × {each} per replica + {inbound} × {CACHED_SECONDS} s of page cache"),
        );
        replicas
    }

    /// Computes the speed that the disks of one broker need.
    fn disk_speed(
        &self,
        calculation: &mut SizingSteps,
        totals: &Totals,
        replicas: Amount,
        inbound: Amount,
    ) {
        let rate = calculation.step(
            "disk_rate_per_broker",
            Unit::Rate.of(inbound.value * WRITE_AMPLIFICATION),
            format!("{inbound} × {WRITE_AMPLIFICATION} for the journal; large batches bypass it"),
        );
        let records = self.records_per_second * f64::from(self.replicas) / totals.storing.value;
        let replicas = Unit::Count.of(replicas.value.min(records * CHECKPOINT_SECONDS));
        let syncs = Unit::Count.of(records.min(SYNCS_PER_SECOND));
        let each = Unit::Bytes.of(WRITE_BYTES);
        calculation.step(
            "iops_per_broker",
            Unit::Count.of(syncs.value + replicas.value * CHECKPOINT_WRITES_PER_SECOND + rate.value / each.value),
            format!("{syncs} syncs + {replicas} × {CHECKPOINT_WRITES_PER_SECOND} per busy replica + {rate} / {each}"),
        );
    }
}

/// The figures of the whole cluster.
#[derive(Clone, Copy)]
struct Totals {
    /// The rate at which producers write, after compression.
    write: Amount,
    partitions: Amount,
    /// The size of all replicas.
    stored: Amount,
    /// The brokers that lead partitions after one has failed.
    serving: Amount,
    /// The brokers that share the replicas after those of the failed broker have been moved.
    storing: Amount,
}

impl Totals {
    /// Returns the disk that a broker needs for its share of these replicas, and its formula.
    fn disk_for(&self, stored: Amount) -> (Amount, String) {
        let storing = self.storing;
        (
            Unit::Bytes.of(stored.value / storing.value * DISK_HEADROOM),
            format!("{stored} / {storing} storing × {DISK_HEADROOM} headroom"),
        )
    }
}

/// The steps of the calculation.
#[derive(Default)]
struct SizingSteps {
    steps: Vec<Step>,
}

struct Step {
    quantity: &'static str,
    amount: Amount,
    formula: String,
}

impl SizingSteps {
    /// Records a step, and returns its result.
    fn step(&mut self, quantity: &'static str, amount: Amount, formula: String) -> Amount {
        self.steps.push(Step { quantity, amount, formula });
        amount
    }

    fn listing(self) -> Listing {
        let mut listing = Listing::new(COLUMNS);
        for Step { quantity, amount, formula } in self.steps {
            let value = Cell::shown(amount.value as u64, amount.to_string());
            let quantity = Cell::from(quantity).on_terminal(quantity.replace('_', " "));
            listing.row([quantity, value, amount.unit.name().into(), formula.into()]);
        }
        listing
    }
}

/// A whole number of units.
#[derive(Clone, Copy)]
struct Amount {
    value: f64,
    unit: Unit,
}

#[derive(Clone, Copy)]
enum Unit {
    Count,
    Bytes,
    /// Bytes per second.
    Rate,
    /// Bits per second, in which network links are sold.
    Bits,
    /// Dollars per month.
    Dollars,
}

impl Unit {
    fn of(self, value: f64) -> Amount {
        Amount { value: value.ceil(), unit: self }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Bytes => "bytes",
            Self::Rate => "bytes/s",
            Self::Bits => "bits/s",
            Self::Dollars => "dollars/month",
        }
    }
}

impl std::fmt::Display for Amount {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.unit {
            Unit::Count => write!(f, "{}", self.value),
            Unit::Bytes => f.write_str(&size(self.value as u64)),
            Unit::Rate => write!(f, "{}/s", size(self.value as u64)),
            Unit::Bits if self.value < 1e9 => write!(f, "{} Mbit/s", (self.value / 1e6).ceil()),
            Unit::Bits => write!(f, "{:.1} Gbit/s", self.value / 1e9),
            Unit::Dollars => write!(f, "${}/month", self.value),
        }
    }
}

fn positive(text: &str) -> Result<f64, String> {
    let number = scaled(text).filter(|number| number.is_finite() && *number > 0.0);
    number.ok_or_else(|| "it must be a number greater than 0, such as 500, 20k or 1.5M".into())
}

fn bytes(text: &str) -> Result<f64, String> {
    positive(text.strip_suffix('B').unwrap_or(text))
        .map_err(|_| "it must be a size greater than 0, such as 200, 1KB or 1KiB".into())
}

fn ratio(text: &str) -> Result<f64, String> {
    let ratio = text.parse().ok().filter(|ratio: &f64| ratio.is_finite() && *ratio >= 1.0);
    ratio.ok_or_else(|| "it must be at least 1: use 4 if records shrink to a quarter".into())
}
