//! An erasure covers every copy of a record in the log dir.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sapwood_tests::process::wait;

use super::Pipeline;

const MARKER: &str = "a-value-that-must-be-erased";
/// The documented minute, and time for a slow machine.
const ERASED_MAX: Duration = Duration::from_secs(90);

/// Returns the files below a directory that contain the marker.
fn copies(dir: &Path) -> Vec<PathBuf> {
    let has_marker = |path: &Path| {
        fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(MARKER))
    };
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.flat_map(|path| if has_marker(&path) { vec![path] } else { copies(&path) }).collect()
}

/// Writes the marker to several topics, and erases each in another way.
fn write_and_erase(pipeline: &Pipeline) {
    pipeline.run("topic create deleted purged trimmed expired -c file.delete.delay.ms=0");
    for topic in ["deleted", "purged", "trimmed", "expired"] {
        assert_eq!(pipeline.produce(topic, format!("{MARKER}\n").as_bytes()).code, Some(0));
    }
    assert!(copies(&pipeline.0.properties().log_dir()).len() >= 4);
    pipeline.run("topic delete deleted --purge -y");
    pipeline.run("topic delete purged -y");
    pipeline.run("topic purge purged -y");
    pipeline.run("topic trim trimmed -o end -y");
    pipeline.run("topic alter expired -c retention.ms=1");
}

fn assert_erased(pipeline: &Pipeline) {
    let dir = pipeline.0.properties().log_dir();
    wait::until_slowly("the erasure", ERASED_MAX, || copies(&dir).is_empty().then_some(()))
        .unwrap_or_else(|late| panic!("{late}: {:?}", copies(&dir)));
}

#[test]
fn a_quiet_broker_keeps_no_copy_of_an_erased_record() {
    let pipeline = Pipeline::start();
    write_and_erase(&pipeline);
    assert_erased(&pipeline);
}

#[test]
fn a_crash_brings_back_no_copy_of_an_erased_record() {
    let mut pipeline = Pipeline::start_with(|properties| {
        properties.set("log.retention.check.interval.ms", "200");
    });
    write_and_erase(&pipeline);
    // A broker that misses a purge sets the directory aside.
    let is_purged = || ["deleted-", "purged-"].iter().all(|it| pipeline.folders(it).is_empty());
    wait::until("the purge", ERASED_MAX, || is_purged().then_some(())).expect("in time");
    pipeline.0.kill();
    pipeline.0.restart().expect("it starts again");
    assert_erased(&pipeline);
}
