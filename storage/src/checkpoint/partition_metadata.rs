//! `partition.metadata`: the ID of the topic that a partition's directory belongs to (KIP-516).
//!
//! ```text
//! version: 0
//! topic_id: Pk_tH4BjTZq3833ZltVaQA
//! ```
//!
//! The file is written and synced before the first record: a topic that was deleted and recreated
//! under the same name must never get the records of the old topic. There is no checksum: each line
//! has only one valid length, and replacement is atomic.

use std::path::Path;

use protocol::ids::TopicId;

use super::{Malformed, ReadError, read_if_exists, replace};
use crate::disk::AnyDisk;

/// The file's name in a partition's directory.
pub const FILE_NAME: &str = "partition.metadata";

/// Reads the topic ID. Returns `None` if the file does not exist.
///
/// # Errors
/// See [`ReadError`]. Do not treat a malformed file as missing: it is unknown which topic the
/// records belong to.
pub fn read(disk: &AnyDisk, partition_dir: &Path) -> Result<Option<TopicId>, ReadError> {
    let path = partition_dir.join(FILE_NAME);
    match read_if_exists(disk, &path) {
        Ok(None) => Ok(None),
        Ok(Some(content)) => match parse(&content) {
            Ok(id) => Ok(Some(id)),
            Err(reason) => Err(ReadError::Malformed { path, reason }),
        },
        Err(error) => Err(ReadError::Io { path, error }),
    }
}

/// Writes the topic ID durably.
pub fn write(disk: &AnyDisk, partition_dir: &Path, id: TopicId) -> std::io::Result<()> {
    replace(disk, partition_dir, FILE_NAME, to_text(id).as_bytes())
}

/// Formats the content of the file as Kafka does, without a line feed at the end.
pub fn to_text(id: TopicId) -> String {
    format!("version: 0\ntopic_id: {id}")
}

/// Parses the content of the file.
pub fn parse(content: &[u8]) -> Result<TopicId, Malformed> {
    let text = std::str::from_utf8(content).map_err(|_| Malformed::NotText)?;
    let mut lines = text.lines();
    let version = lines.next().ok_or(Malformed::Short { line: 1, expected: "the version" })?;
    if version.trim_end() != "version: 0" {
        return Err(Malformed::Version { found: version.chars().take(120).collect() });
    }
    let expected = "\"topic_id: \" and 22 characters of URL-safe base64";
    let id = lines.next().ok_or(Malformed::Short { line: 2, expected })?;
    let parsed = id.strip_prefix("topic_id: ").and_then(|id| id.trim_end().parse().ok());
    let found = || id.chars().take(120).collect();
    // Kafka writes the zero ID, which means "none", for topics that predate topic IDs.
    let good = parsed.filter(|id: &TopicId| *id != TopicId::ZERO && lines.next().is_none());
    good.ok_or_else(|| Malformed::Line { line: 2, expected, found: found() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk, MemDisk};

    const TEXT: &str = "version: 0\ntopic_id: Pk_tH4BjTZq3833ZltVaQA";

    #[test]
    fn the_id_round_trips_in_kafkas_format() {
        let id = parse(TEXT.as_bytes()).expect("as Kafka writes it");
        assert_eq!(to_text(id), TEXT);
        let disk = MemDisk::new();
        let dir = Path::new("/data/a-0");
        disk.create_dir(dir).expect("the disk has space");
        assert_eq!(read(&disk.any(), dir).expect("no fault"), None);
        write(&disk.any(), dir, id).expect("the disk has space");
        assert_eq!(read(&disk.any(), dir).expect("just written"), Some(id));
    }

    #[test]
    fn truncated_files_are_rejected() {
        for cut in 0..TEXT.len() {
            assert!(parse(&TEXT.as_bytes()[..cut]).is_err(), "cut after {cut} bytes");
        }
    }
}
