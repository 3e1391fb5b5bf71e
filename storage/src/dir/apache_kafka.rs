//! Recognizes Apache Kafka's data directories by files that only Kafka writes, so that Sapwood
//! leaves them untouched.
//!
//! Kafka and Sapwood give the same names to a log dir's identity (`meta.properties`) and to the
//! directory of the metadata log (`__cluster_metadata-0`), but the formats of the two logs differ.
//! If a broker used such a dir before its [adoption](super::adoption), it would know none of the
//! topics, rename every partition to `-stray`, and leave its own files among Kafka's.

use std::io;
use std::path::Path;

use super::{SIBLINGS_FILE_NAME, identity, last_process};
use crate::checkpoint::read_if_exists;
use crate::disk::{AnyDisk, Disk, if_exists};

/// The directory of the metadata log, which has the same name in both programs.
pub const METADATA_DIR: &str = "__cluster_metadata-0";

/// The name of Kafka's metadata log after an adoption. Its content never changes.
pub const KEPT_METADATA_DIR: &str = "__cluster_metadata-0.kafka";

/// The suffix of Kafka's snapshot until a [release](super::release) is finished.
pub(super) const RELEASE_SUFFIX: &str = ".release";

/// The file to which `kafka-storage.sh format` writes the initial feature levels.
pub(super) const BOOTSTRAP_FILE: &str = "bootstrap.checkpoint";

/// The suffix of Sapwood's own files in the directory of the metadata log.
const OUR_JOURNAL_SUFFIX: &str = ".journal";

/// Returns the first sign that a log dir belongs to Apache Kafka, as text for an error message.
/// Returns `None` if the dir is missing, empty or Sapwood's.
pub(super) fn evidence(disk: &AnyDisk, log_dir: &Path) -> io::Result<Option<String>> {
    let names = names_in(disk, log_dir)?;
    let metadata = names_in(disk, &log_dir.join(METADATA_DIR))?;
    if let Some(name) = metadata.iter().find(|name| name.ends_with(RELEASE_SUFFIX)) {
        return Ok(Some(format!(
            "{METADATA_DIR}/{name} from an unfinished `sapwood server release`"
        )));
    }
    let is_ours = names.iter().any(|name| name == SIBLINGS_FILE_NAME)
        || metadata.iter().any(|name| is_our_journal(name))
        // The list of siblings is removed for a while when a disk is lost.
        || last_process::names_a_process(disk, log_dir)?;
    if is_ours {
        return Ok(None);
    }
    if names.iter().any(|name| name == KEPT_METADATA_DIR) {
        return Ok(Some(format!("{KEPT_METADATA_DIR} from an unfinished adoption")));
    }
    if let Some(name) = metadata.iter().find(|name| is_kafkas_log(name)) {
        return Ok(Some(format!("{METADATA_DIR}/{name}")));
    }
    if names.iter().any(|name| name == BOOTSTRAP_FILE) {
        return Ok(Some(BOOTSTRAP_FILE.into()));
    }
    let properties = read_if_exists(disk, &log_dir.join(identity::FILE_NAME))?.unwrap_or_default();
    let properties = String::from_utf8_lossy(&properties);
    Ok(is_written_by_java(&properties).then(|| {
        let version = properties.lines().find_map(|line| line.strip_prefix("version="));
        let version = version.unwrap_or("unknown");
        format!("a {} of version {version} written by Kafka", identity::FILE_NAME)
    }))
}

/// Returns whether a file in the directory of the metadata log shows that Kafka has run there.
pub(super) fn is_kafkas_log(name: &str) -> bool {
    name == "quorum-state" || name.ends_with(".log")
}

/// Returns whether a file in the directory of the metadata log shows that Sapwood has run there.
pub(super) fn is_our_journal(name: &str) -> bool {
    name.ends_with(OUR_JOURNAL_SUFFIX)
}

/// Lists the names in a directory. A missing directory counts as empty.
pub(super) fn names_in(disk: &AnyDisk, dir: &Path) -> io::Result<Vec<String>> {
    let entries = if_exists(disk.list(dir))?.unwrap_or_default();
    Ok(entries.into_iter().map(|entry| entry.name).collect())
}

/// Returns whether a comment is the date that `java.util.Properties` writes above the entries:
/// `#Sat Nov 21 14:06:32 UTC 2026`.
fn is_written_by_java(properties: &str) -> bool {
    let is_date = |comment: &str| {
        let fields: Vec<&str> = comment.split(' ').collect();
        let is_time = |field: &str| {
            field.len() == 8 && field.split(':').all(|part| part.parse::<u8>().is_ok())
        };
        matches!(*fields, [_, _, _, time, _, year] if is_time(time) && year.parse::<u16>().is_ok())
    };
    properties.lines().filter_map(|line| line.strip_prefix('#')).any(is_date)
}
