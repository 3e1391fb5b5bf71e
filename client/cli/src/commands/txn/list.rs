//! `sapwood txn list`: lists transactional ids, with the state of their transactions.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use client::admin::{Admin, ListedTransaction, TransactionDescription, TransactionFilter};
use client::error::Kind;
use protocol::ids::ProducerId;
use regex::Regex;

use super::{is_open, open_for};
use crate::args::DurationArg;
use crate::brokers::BrokerArgs;
use crate::clock;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs};

/// The arguments of `sapwood txn list`.
#[derive(Debug, Args)]
pub struct List {
    /// Only transactional ids that match this regular expression
    #[arg(value_name = "REGEX")]
    pattern: Option<Regex>,
    /// Only transactions in these states
    #[arg(
        long,
        alias = "state",
        value_name = "STATE,…",
        value_delimiter = ',',
        ignore_case = true,
        value_parser = PossibleValuesParser::new(STATES).map(|typed| canonical(&typed))
    )]
    states: Vec<String>,
    /// Only transactions that have been open for longer than this, such as 15m
    #[arg(long, value_name = "TIME")]
    open_for: Option<DurationArg>,
    /// Only transactions of these producer ids
    #[arg(long, value_name = "ID,…", value_delimiter = ',')]
    producer_ids: Vec<i64>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// Kafka's names for the states of a transaction.
const STATES: [&str; 7] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "PrepareEpochFence",
    "CompleteCommit",
    "CompleteAbort",
];

const COLUMNS: &[Column] = &[
    Column::text("transactional_id"),
    Column::number("producer_id"),
    Column::text("state").essential(),
    Column::number("coordinator").minor(),
    Column::number("open_for_ms").essential(),
];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let filter = TransactionFilter {
            states: self.states,
            producers: self.producer_ids.into_iter().map(ProducerId).collect(),
            open_for: self.open_for.map(|open_for| open_for.0),
            pattern: None,
        };
        let mut outcome = Outcome::default();
        let mut listed = outcome.record_partial(admin.known_transactions(&filter).await?);
        listed.retain(|one| self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&one.id)));
        listed.sort_by(|a, b| a.id.cmp(&b.id));
        let described = if self.output.is_names() {
            BTreeMap::new()
        } else {
            describe_open(&admin, &listed, &mut outcome).await
        };
        let mut listing = Listing::new(COLUMNS);
        let now = clock::now();
        for one in &listed {
            let open_for = described.get(&one.id).and_then(|described| open_for(described, now));
            listing.row([
                one.id.as_str().into(),
                one.producer.into(),
                one.state.as_str().into(),
                one.coordinator.into(),
                Cell::duration(open_for),
            ]);
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}

/// Returns the state in Kafka's spelling, which brokers require.
fn canonical(typed: &str) -> String {
    let known = STATES.iter().find(|state| state.eq_ignore_ascii_case(typed));
    known.map_or(typed, |state| *state).to_owned()
}

/// Describes the open transactions. Skips those that have been removed in the meantime.
async fn describe_open(
    admin: &Admin,
    listed: &[ListedTransaction],
    outcome: &mut Outcome,
) -> BTreeMap<String, TransactionDescription> {
    let open = listed.iter().filter(|one| is_open(&one.state));
    let open: Vec<&str> = open.map(|one| one.id.as_str()).collect();
    let mut described = admin.describe_transactions(&open).await;
    described.retain(|(_, one)| !one.as_ref().is_err_and(|error| error.kind() == Kind::NotFound));
    described.into_iter().filter_map(|(id, one)| Some((id, outcome.record(one)?))).collect()
}
