//! Starting on the data directory of a stopped Apache Kafka broker.

use super::restart::{contents, refused};
use sapwood_tests::process::{Properties, workspace};
use std::fs;
use std::path::Path;

/// Directories after `kafka-storage.sh format`, and after a broker was started and stopped once.
const DIRS: [&str; 4] = ["3.9.1-formatted", "3.9.1-stopped", "4.4.0-formatted", "4.4.0-stopped"];

pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).expect("a directory for the copy");
    for entry in fs::read_dir(from).expect("the directory").flatten() {
        let from = entry.path();
        let to = to.join(entry.file_name());
        if from.is_dir() {
            copy(&from, &to)
        } else {
            fs::copy(from, to).expect("a file is copied");
        }
    }
}

/// Previously, the broker created an empty cluster there, and renamed every partition.
#[test]
fn log_dirs_of_apache_kafka_are_refused_and_left_unchanged() {
    let fixtures = workspace().join("storage/tests/fixtures");
    for name in DIRS {
        let dir = tempfile::tempdir().expect("a directory");
        let kafka_dir = dir.path().join("kafka");
        let other = dir.path().join("other");
        copy(&fixtures.join("kafka-dirs").join(name), &kafka_dir);
        copy(&fixtures.join("kafka-4.3.1/plain-0"), &kafka_dir.join("plain-0"));
        let before = contents(&kafka_dir);
        let [kafka_path, other_path] = [&kafka_dir, &other].map(|path| path.display().to_string());
        for (log_dir, metadata_log_dir) in
            [(&kafka_path, &kafka_path), (&kafka_path, &other_path), (&other_path, &kafka_path)]
        {
            let mut properties = Properties::alone(dir.path());
            properties.set("log.dirs", log_dir).set("metadata.log.dir", metadata_log_dir);
            let output = refused(&properties);
            assert!(output.contains(&format!("{kafka_path} belongs to Apache Kafka")), "{output}");
            assert!(contents(&kafka_dir) == before, "{name}: Kafka's files have changed");
            assert!(!other.exists(), "{name}: another directory was created");
        }
    }
}
