//! The reason why a search has found nothing.

use std::collections::BTreeSet;

use protocol::ids::{TimestampMs, TopicPartition};

use super::candidate::Candidate;
use super::condition::Test;
use super::pattern::Scope;
use super::sample::{Sample, shortened};
use super::{Clause, Conditions, Filter, TimeRange};
use crate::boxed;
use crate::cluster::Cluster;
use crate::consumer::Record;
use crate::offsets::{self, Isolation, OffsetAt};
use crate::wording::{agree, grouped, list};

/// The maximum number of fields that an explanation describes.
const HINTS_MAX: usize = 3;

/// The facts that explain an empty result. A search tests its records through [`Self::matches`],
/// always with the same filter.
///
/// It remembers how far any record has come through the clauses of the filter. The next clause is
/// the one that no record gets past. Apart from a small sample, that costs no further test.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    /// The number of tested records in the time range.
    searched: u64,
    /// The largest number of leading clauses that held for one record.
    clauses_passed: usize,
    sample: Sample,
    /// True if another part of the search has taken the sample.
    skips_sample: bool,
}

impl Explanation {
    /// Returns the same as [`Filter::matches`].
    pub fn matches(&mut self, filter: &Filter, record: &Record) -> bool {
        if !filter.times.contains(record.timestamp) {
            return false;
        }
        self.searched += 1;
        if !self.skips_sample && !self.sample.is_full() {
            self.sample.add(record, &filter.conditions.on_fields());
        }
        // A record that fails one of these prefilters cannot come further than an earlier one.
        let candidate = Candidate::new(record);
        if !filter.clauses().take(self.clauses_passed + 1).all(|next| next.may_hold(&candidate)) {
            return false;
        }
        for (index, clause) in filter.clauses().enumerate() {
            if !clause.holds(&candidate) {
                return false;
            }
            self.clauses_passed = self.clauses_passed.max(index + 1);
        }
        true
    }

    /// Returns an explanation for a part of the same search that runs elsewhere.
    pub fn for_part(&self) -> Self {
        let skips_sample = self.sample.is_full();
        Self { clauses_passed: self.clauses_passed, skips_sample, ..Self::default() }
    }

    /// Adds the facts of a part of the search.
    pub fn merge(&mut self, part: &Self) {
        self.searched += part.searched;
        self.clauses_passed = self.clauses_passed.max(part.clauses_passed);
        self.sample.merge(&part.sample);
    }

    /// Says why no record has matched, in a sentence that begins in lower case and has no full
    /// stop. It quotes records. If none was in the time range, it asks the leaders of the searched
    /// partitions which times they have, and formats those with `show`.
    #[boxed]
    pub async fn text(
        &self,
        filter: &Filter,
        cluster: &Cluster,
        partitions: &[TopicPartition],
        show: fn(TimestampMs) -> String,
    ) -> String {
        if self.searched > 0 {
            return self.failed_clause(filter);
        }
        let mut range = match (filter.times.from, filter.times.to) {
            (Some(from), Some(to)) => format!("from {} until {}", show(from), show(to)),
            (Some(from), None) => format!("since {}", show(from)),
            (None, Some(to)) => format!("before {}", show(to)),
            (None, None) => "to search".to_owned(),
        };
        // The search may have left out the offsets that hold the time range.
        if filter.times != TimeRange::default() {
            let from = OffsetAt::Timestamp(filter.times.from.unwrap_or(TimestampMs(0)));
            let times = timestamps(cluster, partitions, from).await.unwrap_or_default();
            if times.into_iter().any(|time| filter.times.contains(time)) {
                range += " at the searched offsets";
            }
        }
        let firsts = timestamps(cluster, partitions, OffsetAt::Timestamp(TimestampMs(0))).await;
        let newest = timestamps(cluster, partitions, OffsetAt::MaxTimestamp).await;
        let Some((firsts, newest)) = firsts.zip(newest) else {
            return format!("found no records {range}");
        };
        let topics = BTreeSet::from_iter(partitions.iter().map(|partition| &partition.topic));
        let owner = agree(topics.len(), "topic's", "topics'");
        match firsts.first().zip(newest.last()) {
            Some((first, last)) => format!(
                "found no records {range}; the {owner} records begin with one from {}, and the \
                 newest is from {}",
                show(*first),
                show(*last)
            ),
            None if filter.times == TimeRange::default() => format!("found no records {range}"),
            None => format!("found no records {range}, and none at any other time"),
        }
    }

    /// Describes the first clause that no record gets past.
    pub(super) fn failed_clause(&self, filter: &Filter) -> String {
        let noun = agree(usize::try_from(self.searched).unwrap_or(usize::MAX), "record", "records");
        let within = if filter.times == TimeRange::default() { "" } else { " in the time range" };
        let searched = format!("searched {} {noun}{within}", grouped(self.searched));
        let Some(failed) = filter.clauses().nth(self.clauses_passed) else { return searched };
        let mut text = if self.clauses_passed == 0 {
            format!("{searched}, and none matches {}", described(failed))
        } else {
            let passed = list(filter.clauses().take(self.clauses_passed).map(described), "and");
            format!(
                "{searched}: some match {passed}, but none of those matches {}",
                described(failed)
            )
        };
        for hint in self.hints(failed) {
            text += if text.ends_with('?') { " Also, " } else { "; " };
            text += &hint;
        }
        text
    }

    fn hints(&self, failed: Clause<'_>) -> Vec<String> {
        match failed {
            Clause::Term(term) => {
                let conditions = term.on_fields();
                let names = BTreeSet::from_iter(conditions.iter().map(|condition| &condition.name));
                let mut hints = Vec::new();
                // The sample also has records that the earlier clauses reject.
                let scope =
                    if self.clauses_passed > 0 { "ignoring the other conditions, " } else { "" };
                for name in names.into_iter().take(HINTS_MAX) {
                    hints.push(format!("{scope}{}", self.sample.hint(name)));
                    if let Some(alternative) = self.sample.alternative(name) {
                        hints.push(format!("`{alternative}` finds that value in another field"));
                    }
                }
                // A line copied from a log, such as `error: timeout`, reads as a condition.
                let may_be_text = conditions.iter().any(|condition| {
                    let is_unknown = !self.sample.has_values(&condition.name);
                    let has_words = matches!(condition.test, Test::Matches(Scope::Words, _));
                    condition.source.contains(": ") || (is_unknown && has_words)
                });
                if may_be_text {
                    hints.push("a text with a colon needs double quotes".to_owned());
                }
                hints
            }
            Clause::Value(text) if looks_like_conditions(text.as_str()) => vec![
                "that text is searched as it is written: fields, separate words and wildcards \
                 belong in the filter (`where`)"
                    .to_owned(),
            ],
            Clause::Key(_) | Clause::Value(_) => Vec::new(),
        }
    }
}

fn described(clause: Clause<'_>) -> String {
    match clause {
        Clause::Key(text) => format!("{:?} in the key", shortened(text.as_str().as_bytes())),
        Clause::Value(text) => format!("the text {:?}", shortened(text.as_str().as_bytes())),
        Clause::Term(term) => format!("`{}`", shortened(term.to_string().as_bytes())),
    }
}

fn looks_like_conditions(text: &str) -> bool {
    text.contains([' ', '*', '"', '=', ':', '~', '<', '>']) && text.parse::<Conditions>().is_ok()
}

/// Returns the timestamps at a position of the partitions that have one; `None` unless all leaders
/// answer.
async fn timestamps(
    cluster: &Cluster,
    partitions: &[TopicPartition],
    at: OffsetAt,
) -> Option<BTreeSet<TimestampMs>> {
    let wanted = partitions.iter().map(|partition| (partition.clone(), at)).collect();
    let listed = offsets::list(cluster, &wanted, Isolation::ReadUncommitted).await.ok()?;
    if partitions.is_empty() || listed.len() < wanted.len() {
        return None;
    }
    let mut times = BTreeSet::new();
    for found in listed.into_values() {
        times.extend(found.ok()?.timestamp);
    }
    Some(times)
}
