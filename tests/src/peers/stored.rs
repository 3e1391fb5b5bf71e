//! Reads the batches that a peer's records were stored in.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::Path;

/// Offsets of fields in the batch header.
const LENGTH: usize = 8;
const ATTRIBUTES: usize = 21;
/// The size of base offset and length, which the length itself does not include.
const OVERHEAD: usize = 12;

/// The compression codecs of the batches stored for `topic`, by Kafka's numbers: 0 none, 1 gzip, 2
/// snappy, 3 lz4, 4 zstd.
///
/// Sapwood and Apache Kafka use the same file format, so this works for the log directory of either
/// broker.
pub fn stored_codecs(log_dir: &Path, topic: &str) -> BTreeSet<u8> {
    let partitions = fs::read_dir(log_dir).into_iter().flatten().flatten();
    let of_topic = partitions.filter(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        name.rsplit_once('-').is_some_and(|(name, _)| name == topic)
    });
    let files = of_topic.flat_map(|dir| fs::read_dir(dir.path()).into_iter().flatten().flatten());
    let segments =
        files.filter(|file| file.path().extension().is_some_and(|extension| extension == "log"));
    segments.flat_map(|segment| codecs(&fs::read(segment.path()).unwrap_or_default())).collect()
}

/// The byte ranges of the batches in a segment.
pub fn stored_batches(segment: &[u8]) -> Vec<Range<usize>> {
    let mut batches = Vec::new();
    let mut start = 0;
    while let Some(length) = segment.get(start + LENGTH..start + OVERHEAD) {
        let length = i32::from_be_bytes(length.try_into().expect("four bytes"));
        // The tail of a preallocated segment is zero.
        let Some(size) = usize::try_from(length).ok().filter(|&length| length > 0) else { break };
        let end = start + OVERHEAD + size;
        batches.push(start..end);
        start = end;
    }
    batches
}

fn codecs(segment: &[u8]) -> Vec<u8> {
    let batches = stored_batches(segment).into_iter();
    batches.filter_map(|batch| Some(segment.get(batch.start + ATTRIBUTES + 1)? & 0b111)).collect()
}
