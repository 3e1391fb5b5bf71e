//! Decoding keys and values that have a schema.

use client::cluster::Cluster;
use client::consumer::Record;
use schemas::{Decoder, Part, Registry};

use crate::failure::Failure;
use crate::filter::FilterArgs;
use crate::output::counted;
use crate::terminal::print_note;

/// Turns keys and values with a known schema into JSON. It sends no request until a record names a
/// schema.
#[derive(Debug, Default)]
pub(super) struct Decoding {
    /// `None` if nothing is decoded.
    decoder: Option<Decoder>,
    has_warned: bool,
    /// The parts of a record that the filters look at.
    inspected_parts: Vec<Part>,
    /// The number of records that the filters have left out without being able to look at them.
    unsearched: usize,
    /// The reason for the first of those.
    why_unsearched: Option<String>,
}

impl Decoding {
    /// Decodes with the registry of a cluster.
    pub(super) fn of(cluster: &Cluster, filter: &FilterArgs) -> Self {
        schemas::allow_large_values();
        let decoder = Decoder::new(Registry::of_cluster(cluster.clone()));
        Self {
            decoder: Some(decoder),
            inspected_parts: filter.inspected_parts(),
            ..Self::default()
        }
    }

    /// Records that the filters have left out a record. `decoded` is the result of
    /// [`Self::decode`].
    pub(super) fn record_mismatch(&mut self, record: &Record, decoded: Option<&Record>) {
        let Some(decoder) = &self.decoder else { return };
        if let Some(reason) = why_undecoded(decoder, &self.inspected_parts, record, decoded) {
            self.unsearched += 1;
            self.why_unsearched.get_or_insert(reason);
        }
    }

    /// Fails if a record that the filters have left out might have matched.
    pub(super) fn check_complete(&self) -> Result<(), Failure> {
        let Some(reason) = &self.why_unsearched else { return Ok(()) };
        let records = counted(self.unsearched, "record");
        Err(Failure::failed(format!("the filters could not look at {records}"))
            .because(reason)
            .advise("`sapwood topic consume --raw` searches the bytes instead"))
    }

    /// Fetches the schemas that these records name.
    pub(super) async fn prepare(&mut self, records: &[Record]) {
        if let Some(decoder) = &mut self.decoder {
            let was_working = decoder.failure().is_none();
            let guessed = decoder.guesses().clone();
            Box::pin(decoder.prepare(records)).await;
            for (id, subject) in
                decoder.guesses().iter().filter(|guess| !guessed.contains_key(guess.0))
            {
                print_note(format!(
                    "warning: id {id} has different schemas in several contexts, and the records \
                     are decoded with that of \"{subject}\". Use --raw to keep their bytes"
                ));
            }
            if let Some(reason) = decoder.failure()
                && was_working
            {
                print_note(format!(
                    "warning: cannot fetch schemas, so some records stay as they are: {reason}"
                ));
            }
        }
    }

    /// Returns the record with JSON, if its key or value decodes. Warns of the first one that does
    /// not fit its schema.
    pub(super) fn decode(&mut self, record: &Record) -> Option<Record> {
        let decoder = self.decoder.as_ref()?;
        let decoded = decoder.as_json(record);
        // `prepare` has already warned of an unreachable registry.
        if !self.has_warned
            && decoder.failure().is_none()
            && let Some(reason) =
                why_undecoded(decoder, &[Part::Key, Part::Value], record, decoded.as_ref())
        {
            self.has_warned = true;
            print_note(format!(
                "warning: cannot decode offset {} of {}, so such records stay as they are: {reason}",
                record.offset, record.partition
            ));
        }
        decoded
    }
}

/// Returns the reason why one of these parts names a schema, but was not decoded.
fn why_undecoded(
    decoder: &Decoder,
    parts: &[Part],
    record: &Record,
    decoded: Option<&Record>,
) -> Option<String> {
    for &part in parts {
        let is_raw = decoded.is_none_or(|decoded| match part {
            Part::Key => decoded.key == record.key,
            Part::Value => decoded.value == record.value,
        });
        if is_raw && let Some(reason) = decoder.why_undecoded(part, record) {
            return Some(reason);
        }
    }
    None
}
