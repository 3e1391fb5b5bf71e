//! `kafka-dump-log`: prints segments, indexes, time indexes, transaction indexes and producer
//! snapshots, like Kafka's DumpLogSegments.
//!
//! One difference is deliberate: this tool treats zeros after the last batch as the end of the
//! segment, because a running broker preallocates that space. Kafka's tool reports them as a
//! damaged batch.
//!
//! Batches from before Kafka 0.11 are printed without their records.

mod auxiliary_files;
mod batches;
mod decoder;
mod index;
mod log;
mod mismatches;
mod options;
mod paths;
mod time_index;

use std::path::Path;
use std::process::ExitCode;

use cli::kafka_scripts::{JavaException, Output, Parsed, Script, start};
use mismatches::Mismatches;

/// `kafka-dump-log.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-dump-log",
    classes: &["org.apache.kafka.tools.DumpLogSegments", "kafka.tools.DumpLogSegments"],
    run,
};

#[expect(clippy::needless_pass_by_value, reason = "the signature of a script")]
fn run(args: Vec<String>) -> ExitCode {
    start(async |output| dump(&args, output))
}

fn dump(args: &[String], output: &mut Output) -> u8 {
    let done = options::parse(args).and_then(|parsed| Ok(files(&parsed, output)?));
    let Err(stop) = done else { return 0 };
    stop.handle_common(&options::PARSER, output)
        .unwrap_or_else(|exception| output.uncaught(&exception))
}

fn files(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    let files = parsed.value(options::FILES)?.unwrap_or_default();
    let mut mismatches = Mismatches::default();
    // Java's split drops empty strings at the end.
    for file in files.trim_end_matches(',').split(',') {
        output.line(format!("Dumping {file}"));
        let path = Path::new(file);
        match path.extension().and_then(|suffix| suffix.to_str()) {
            Some("log" | "checkpoint") => log::dump(path, parsed, output, &mut mismatches)?,
            Some("index") => index::dump(path, parsed, output, &mut mismatches)?,
            Some("timeindex") => time_index::dump(path, parsed, output, &mut mismatches)?,
            Some("snapshot") => auxiliary_files::snapshot(path, output)?,
            Some("txnindex") => auxiliary_files::transactions(path, output)?,
            _ => output.error(format!("Ignoring unknown file {file}")),
        }
    }
    mismatches.print(output);
    Ok(())
}
