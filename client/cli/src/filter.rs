//! Filters for the records to print or dump.

use clap::Args;
use client::consumer::Record;
use client::filter::{Conditions, Filter, Text, TimeRange};
use protocol::ids::TimestampMs;
use regex::bytes::Regex;
use schemas::Part;

use crate::clock;
use crate::parse::header;

/// The flags that filter records. A record must match all of them.
#[derive(Debug, Args)]
#[command(next_help_heading = "Filters")]
pub(super) struct FilterArgs {
    /// Only records with these words, JSON fields and headers, such as 'refused level=error
    /// status=500,503 host:web-*'
    #[arg(long = "where", value_name = "CONDITIONS", allow_hyphen_values = true)]
    conditions: Option<Conditions>,
    /// Only records whose value contains this text, in any case
    #[arg(long, value_name = "TEXT")]
    value_contains: Option<Text>,
    /// Only records whose key contains this text, in any case
    #[arg(long, value_name = "TEXT")]
    key_contains: Option<Text>,
    /// Only records with this timestamp or a later one, such as 2026-01-31T12:00 (local) or -1h
    #[arg(long, value_name = "TIME", value_parser = time, allow_hyphen_values = true)]
    pub(super) from: Option<TimestampMs>,
    /// Only records with an earlier timestamp; reading stops an hour after it, unless -o has an
    /// end
    #[arg(long, value_name = "TIME", value_parser = time, allow_hyphen_values = true)]
    pub(super) to: Option<TimestampMs>,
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
    /// Returns a function that tells whether a record matches all arguments.
    pub(super) fn matcher(&self) -> impl Fn(&Record) -> bool {
        let filter = self.filter();
        move |record| filter.matches(record) && self.matches_patterns(record)
    }

    /// Returns the arguments that the console has too.
    pub(super) fn filter(&self) -> Filter {
        Filter {
            key: self.key_contains.clone().unwrap_or_default(),
            value: self.value_contains.clone().unwrap_or_default(),
            conditions: self.conditions.clone().unwrap_or_default(),
            times: TimeRange { from: self.from, to: self.to },
        }
    }

    /// Returns whether any filter is given.
    pub(super) fn is_given(&self) -> bool {
        let has_times = self.from.is_some() || self.to.is_some();
        has_times || !self.inspected_parts().is_empty() || !self.headers.is_empty()
    }

    /// Returns the names of the given arguments that [`Self::matches_patterns`] checks.
    pub(super) fn pattern_flags(&self) -> impl Iterator<Item = &'static str> {
        let flags = [
            ("--grep", self.grep.is_some()),
            ("--key", self.key.is_some()),
            ("--header", !self.headers.is_empty()),
        ];
        flags.into_iter().filter(|(_, is_given)| *is_given).map(|(name, _)| name)
    }

    /// Returns the parts of a record whose content the arguments look at.
    pub(super) fn inspected_parts(&self) -> Vec<Part> {
        let mut parts = Vec::new();
        if self.key_contains.is_some() || self.key.is_some() {
            parts.push(Part::Key);
        }
        if self.conditions.is_some() || self.value_contains.is_some() || self.grep.is_some() {
            parts.push(Part::Value);
        }
        parts
    }

    /// Checks the arguments that only the commands have. A missing key or value does not match any
    /// expression.
    pub(super) fn matches_patterns(&self, record: &Record) -> bool {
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

fn time(text: &str) -> Result<TimestampMs, String> {
    clock::parse(text).map(|time_spec| time_spec.timestamp(clock::now()))
}
