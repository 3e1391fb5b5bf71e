//! Decoding keys and values that have a schema.

use client::cluster::Cluster;
use client::consumer::Record;
use schemas::{Decoder, Registry};

use crate::terminal::note;

/// Turns keys and values with a known schema into JSON. It sends no request until a record names a schema.
#[derive(Debug)]
pub(super) struct Decoding {
    decoder: Option<Decoder>,
    has_warned: bool,
}

impl Decoding {
    /// Decodes with the registry of a cluster.
    pub(super) fn of(cluster: &Cluster) -> Self {
        let decoder = Decoder::new(Registry::of_cluster(cluster.clone()));
        Self { decoder: Some(decoder), has_warned: false }
    }

    /// Decodes nothing.
    pub(super) fn none() -> Self {
        Self { decoder: None, has_warned: false }
    }

    /// Fetches the schemas that these records name.
    pub(super) async fn prepare(&mut self, records: &[Record]) {
        if let Some(decoder) = &mut self.decoder {
            let was_working = decoder.failure().is_none();
            let guessed = decoder.guesses().clone();
            Box::pin(decoder.prepare(records)).await;
            for (id, subject) in decoder.guesses().iter().filter(|it| !guessed.contains_key(it.0)) {
                note(format!(
                    "warning: id {id} has different schemas in several contexts, and the records \
                     are decoded with that of \"{subject}\". Use --raw to keep their bytes"
                ));
            }
            if let Some(why) = decoder.failure().filter(|_| was_working) {
                note(format!(
                    "warning: cannot fetch schemas, so some records stay as they are: {why}"
                ));
            }
        }
    }

    /// Returns the record with JSON, if its key or value decodes. Warns of the first one that does not fit its schema.
    pub(super) fn decode(&mut self, record: &Record) -> Option<Record> {
        let decoder = self.decoder.as_ref()?;
        let decoded = decoder.as_json(record);
        if !self.has_warned
            && let Some(why) = fault(decoder, record, decoded.as_ref())
        {
            self.has_warned = true;
            note(format!(
                "warning: cannot decode offset {} of {}, so such records stay as they are: {why}",
                record.offset, record.partition
            ));
        }
        decoded
    }
}

/// Returns the reason why a key or value that names a schema was not decoded.
fn fault(decoder: &Decoder, record: &Record, decoded: Option<&Record>) -> Option<String> {
    let is_key_raw = decoded.is_none_or(|decoded| decoded.key == record.key);
    let is_value_raw = decoded.is_none_or(|decoded| decoded.value == record.value);
    let of_key = is_key_raw.then(|| decoder.key(record)?.err()).flatten();
    of_key.or_else(|| is_value_raw.then(|| decoder.value(record)?.err()).flatten())
}
