//! `sapwood quota list`: lists all quotas.

use std::io::Write;

use clap::Args;
use protocol::extension::DescribeQuotaUsage;

use super::{CONNECTIONS, FETCHED, MUTATIONS, PARTITIONS, PRODUCED, REQUEST_TIME, STORAGE};
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, Tone};

/// The arguments of `sapwood quota list`.
#[derive(Debug, Args)]
pub struct List {
    /// Show how much of each quota is used on each broker, and for how long it has held clients
    /// back
    #[arg(long)]
    usage: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("user"),
    Column::text("client"),
    Column::text("address"),
    Column::text("topic"),
    Column::number("produce_bytes_s"),
    Column::number("fetch_bytes_s"),
    Column::number("request_time_percent").titled("request time %"),
    Column::number("mutations_s"),
    Column::number("connections_s"),
    Column::number("storage_bytes"),
    Column::number("partitions"),
];

/// The use of a quota from which a terminal highlights it.
const NEARLY_USED_PERCENT: i64 = 90;

const USAGE: &[Column] = &[
    Column::text("entity"),
    Column::text("quota").essential(),
    Column::number("broker").essential(),
    Column::number("limit"),
    Column::number("used"),
    Column::number("used_percent").titled("use").essential(),
    Column::number("throttled_ms"),
];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if self.usage {
            return self.list_usage(out).await;
        }
        let mut listing = Listing::new(COLUMNS).unabridged();
        for (entity, values) in self.brokers.admin()?.describe_quotas(&[]).await? {
            let named = |kind: &str| {
                let part = entity.iter().find(|(found, _)| found == kind);
                part.map(|(_, name)| name.as_deref().unwrap_or("*"))
            };
            let limit =
                |key: &str| values.iter().find(|(found, _)| found == key).map(|(_, value)| *value);
            let bytes = |key: &str| Cell::bytes(limit(key).map(|value| value as i64));
            let number =
                |key: &str| limit(key).map(|value| Cell::shown(value, value.to_string())).into();
            listing.row([
                named("user").into(),
                named("client-id").into(),
                named("ip").into(),
                named("topic").into(),
                bytes(PRODUCED),
                bytes(FETCHED),
                number(REQUEST_TIME),
                number(MUTATIONS),
                number(CONNECTIONS),
                bytes(STORAGE),
                number(PARTITIONS),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }

    async fn list_usage(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut listing = Listing::new(USAGE);
        let mut outcome = Outcome::default();
        let mut all = outcome.record_partial(
            self.brokers
                .admin()?
                .ask_all(&DescribeQuotaUsage {}, "describe the use of quotas")
                .await?,
        );
        all.sort_by_cached_key(|(broker, usage)| (usage.entity(), usage.key.clone(), *broker));
        for (broker, usage) in all {
            let (limit, used) = usage.limit_and_use();
            let amount = |value: f64| {
                if usage.key.contains("byte") {
                    Cell::bytes(Some(value as i64))
                } else {
                    Cell::shown(value, value.to_string())
                }
            };
            let percent = (100.0 * used / limit).round() as i64;
            listing.row([
                usage.entity().into(),
                usage.key.as_str().into(),
                broker.into(),
                amount(limit),
                amount(used),
                Cell::from(percent)
                    .with_tone((percent >= NEARLY_USED_PERCENT).then_some(Tone::Warning)),
                Cell::duration(Some(usage.throttled_ms)),
            ]);
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}
