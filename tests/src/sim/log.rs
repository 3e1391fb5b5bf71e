//! The log of the brokers and clients, with virtual timestamps, for debugging a run.

use std::cell::Cell;
use std::fmt;

use tokio::time::Instant;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

thread_local! {
    static BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// The time since this thread's run began.
struct VirtualTime;

impl FormatTime for VirtualTime {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        let passed = BEGAN.get().map_or(0.0, |began| began.elapsed().as_secs_f64());
        write!(writer, "{passed:>10.3}")
    }
}

/// Writes the log to standard error. The filter selects messages, such as `debug` or
/// `broker=debug,warn`.
pub fn write_log(filter: &str) {
    let filter: Targets = filter.parse().expect("the filter must look like `broker=debug,warn`");
    let lines = tracing_subscriber::fmt::layer()
        .with_timer(VirtualTime)
        .with_ansi(false)
        .with_writer(std::io::stderr);
    tracing_subscriber::registry().with(filter).with(lines).init();
}

/// Sets the beginning of the run on this thread.
pub(super) fn begin(at: Instant) {
    BEGAN.set(Some(at));
}
