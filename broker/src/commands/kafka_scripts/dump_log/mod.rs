//! `kafka-dump-log`: prints segments, indexes, time indexes, transaction indexes and producer snapshots, like Kafka's DumpLogSegments.
//!
//! One difference is deliberate: this tool treats zeros after the last batch as the end of the segment, because a running broker
//! preallocates that space. Kafka's tool reports them as a damaged batch.
//!
//! Batches from before Kafka 0.11 are printed without their records.

mod batches;
mod decoder;
mod index;
mod log;
mod mismatches;
mod options;
mod paths;
mod small;
mod time_index;

use std::path::Path;
use std::process::ExitCode;

use cli::kafka_scripts::{Parsed, Screen, Script, Thrown, start};
use mismatches::Mismatches;

/// `kafka-dump-log.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-dump-log",
    classes: &["org.apache.kafka.tools.DumpLogSegments", "kafka.tools.DumpLogSegments"],
    run,
};

#[expect(clippy::needless_pass_by_value, reason = "the signature of a script")]
fn run(words: Vec<String>) -> ExitCode {
    start(async |screen| dump(&words, screen))
}

fn dump(words: &[String], screen: &mut Screen) -> u8 {
    let done = options::parse(words).and_then(|parsed| Ok(files(&parsed, screen)?));
    let Err(stop) = done else { return 0 };
    stop.settle(&options::PARSER, screen).unwrap_or_else(|thrown| screen.uncaught(&thrown))
}

fn files(parsed: &Parsed, screen: &mut Screen) -> Result<(), Thrown> {
    let files = parsed.value(options::FILES)?.unwrap_or_default();
    let mut mismatches = Mismatches::default();
    // Java's split drops empty strings at the end.
    for file in files.trim_end_matches(',').split(',') {
        screen.line(format!("Dumping {file}"));
        let path = Path::new(file);
        match path.extension().and_then(|suffix| suffix.to_str()) {
            Some("log" | "checkpoint") => log::dump(path, parsed, screen, &mut mismatches)?,
            Some("index") => index::dump(path, parsed, screen, &mut mismatches)?,
            Some("timeindex") => time_index::dump(path, parsed, screen, &mut mismatches)?,
            Some("snapshot") => small::snapshot(path, screen)?,
            Some("txnindex") => small::transactions(path, screen)?,
            _ => screen.complain(format!("Ignoring unknown file {file}")),
        }
    }
    mismatches.print(screen);
    Ok(())
}
