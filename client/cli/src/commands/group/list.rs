//! `sapwood group list`: lists the groups.

use std::io::Write;

use clap::Args;
use regex::Regex;

use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `sapwood group list`.
#[derive(Debug, Args)]
pub struct List {
    /// Only groups whose id matches this regular expression
    #[arg(value_name = "REGEX")]
    pattern: Option<Regex>,
    /// Only groups in these states, such as Stable or Empty
    #[arg(long, value_name = "STATE,…", value_delimiter = ',')]
    states: Vec<String>,
    /// Only groups of these types
    #[arg(long, value_name = "TYPE,…", value_delimiter = ',', value_parser = ["classic", "consumer", "share", "streams"])]
    types: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("group"),
    Column::text("state").essential(),
    Column::text("type"),
    Column::text("protocol_type").titled("protocol").minor(),
    Column::number("coordinator").minor(),
];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut listing = Listing::new(COLUMNS);
        let mut outcome = Outcome::default();
        for group in outcome.record_partial(self.brokers.admin()?.known_groups().await?) {
            let state = group.state.as_deref();
            let in_state =
                |wanted: &String| state.is_some_and(|state| state.eq_ignore_ascii_case(wanted));
            let named = self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&group.group));
            let of_type = |wanted: &String| {
                group.group_type.as_deref().unwrap_or("classic").eq_ignore_ascii_case(wanted)
            };
            if named
                && (self.types.is_empty() || self.types.iter().any(of_type))
                && (self.states.is_empty() || self.states.iter().any(in_state))
            {
                listing.row([
                    group.group.as_str().into(),
                    state.into(),
                    group.group_type.as_deref().into(),
                    Some(group.protocol_type.as_str()).filter(|kind| !kind.is_empty()).into(),
                    group.coordinator.into(),
                ]);
            }
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}
