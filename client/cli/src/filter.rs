//! Filters for the records to print.

use clap::Args;
use regex::bytes::Regex;

use client::consumer::Record;

use crate::parse::header;

/// The arguments. A record must match all of them.
#[derive(Debug, Args)]
#[command(next_help_heading = "Filters")]
pub(super) struct FilterArgs {
    /// Only records whose value matches this regular expression
    #[arg(long, value_name = "REGEX")]
    grep: Option<Regex>,
    /// Only records whose key matches this regular expression
    #[arg(long, value_name = "REGEX")]
    key: Option<Regex>,
    /// Only records with this header; may be given more than once
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = header)]
    headers: Vec<(String, String)>,
}

impl FilterArgs {
    /// Returns whether to print a record. A missing key or value does not match any expression.
    pub(super) fn accepts(&self, record: &Record) -> bool {
        let matches = |pattern: &Option<Regex>, bytes: Option<&[u8]>| {
            pattern.as_ref().is_none_or(|p| bytes.is_some_and(|bytes| p.is_match(bytes)))
        };
        let has = |(name, value): &(String, String)| {
            record.headers.iter().any(|header| {
                *header.key == *name.as_bytes() && header.value.as_deref() == Some(value.as_bytes())
            })
        };
        matches(&self.grep, record.value.as_deref())
            && matches(&self.key, record.key.as_deref())
            && self.headers.iter().all(has)
    }
}
