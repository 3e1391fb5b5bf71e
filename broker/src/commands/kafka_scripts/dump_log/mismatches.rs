//! The inconsistencies found in the dumped files. They are printed after everything else.

use std::collections::BTreeMap;

use cli::kafka_scripts::{Output, hash_map_order};

type Pairs = Vec<(i64, i64)>;

/// The mismatches for each file, keyed by its absolute path, in the order in which the files were
/// read.
#[derive(Debug)]
struct ByFile<T>(Vec<(String, T)>);

impl<T> Default for ByFile<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Default> ByFile<T> {
    fn of(&mut self, file: &str) -> &mut T {
        let known = self.0.iter().position(|(known, _)| known == file);
        let at = known.unwrap_or_else(|| {
            self.0.push((file.to_owned(), T::default()));
            self.0.len() - 1
        });
        &mut self.0.get_mut(at).expect("the entry exists").1
    }
}

/// All mismatches.
#[derive(Debug, Default)]
pub(super) struct Mismatches {
    /// Offsets in an index that differ from the log, each with the offset found in the log.
    index: ByFile<BTreeMap<i64, i64>>,
    /// Timestamps in a time index that differ from the log, each with the timestamp found in the
    /// log.
    timestamps: ByFile<Pairs>,
    /// Out-of-order timestamps in a time index, each with its predecessor.
    out_of_order: ByFile<Pairs>,
    /// Offsets in a time index that are missing from the log, each with the offset that was found
    /// instead.
    missing: ByFile<Pairs>,
    /// Offsets that are not consecutive.
    gaps: ByFile<BTreeMap<i64, i64>>,
}

impl Mismatches {
    pub(super) fn index(&mut self, file: &str, indexed: i64, found: i64) {
        self.index.of(file).insert(indexed, found);
    }

    pub(super) fn timestamp(&mut self, file: &str, indexed: i64, found: i64) {
        self.timestamps.of(file).push((indexed, found));
    }

    pub(super) fn out_of_order(&mut self, file: &str, indexed: i64, before: i64) {
        self.out_of_order.of(file).push((indexed, before));
    }

    pub(super) fn missing(&mut self, file: &str, indexed: i64, found: i64) {
        self.missing.of(file).push((indexed, found));
    }

    pub(super) fn gap(&mut self, file: &str, from: i64, to: i64) {
        self.gaps.of(file).insert(from, to);
    }

    /// Prints all mismatches to standard error.
    pub(super) fn print(self, output: &mut Output) {
        // Kafka prints these in reverse order.
        let index = self.index.0.into_iter();
        let index = index.map(|(file, found)| (file, found.into_iter().rev().collect()));
        print_section(output, index.collect(), "Mismatches in :", |indexed, found| {
            format!("  Index offset: {indexed}, log offset: {found}")
        });
        print_section(
            output,
            self.timestamps.0,
            "Found timestamp mismatch in :",
            |indexed, found| format!("  Index timestamp: {indexed}, log timestamp: {found}"),
        );
        print_section(
            output,
            self.out_of_order.0,
            "Found out of order timestamp in :",
            |indexed, before| {
                format!("  Index timestamp: {indexed}, Previously indexed timestamp: {before}")
            },
        );
        let missing = "The following indexed offsets are not found in :";
        print_section(output, self.missing.0, missing, |indexed, found| {
            format!("Indexed offset: {indexed}, found log offset: {found}")
        });
        let gaps = self.gaps.0.into_iter();
        let gaps = gaps.map(|(file, found)| (file, found.into_iter().collect()));
        print_section(output, gaps.collect(), "Non-consecutive offsets in ", |from, to| {
            format!("  {from} is followed by {to}")
        });
    }
}

fn print_section(
    output: &mut Output,
    mut files: Vec<(String, Pairs)>,
    heading: &str,
    line: impl Fn(i64, i64) -> String,
) {
    // Java's computeIfAbsent inserts a new entry before the others in its bucket.
    files.reverse();
    for (file, found) in hash_map_order(files, |(file, _)| file.clone()) {
        output.error(format!("{heading}{file}"));
        for (one, other) in found.iter() {
            output.error(line(*one, *other));
        }
    }
}
