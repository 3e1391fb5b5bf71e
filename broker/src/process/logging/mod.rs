//! Logging: the format depends on where the output goes, and each module has its own level.
//!
//! On a terminal it is text. Anywhere else (a pipe, a file, the journal) it is JSON, one object per
//! line ([`JsonLines`]), which log shippers can parse without custom rules. The log is written to
//! standard error, so that the output of commands stays clean.

mod json;

use std::io::{self, IsTerminal};

use cli::terminal::is_colored;
use client::untrusted::printable;
use server::telemetry::loggers::{Loggers, logger_name};
use tracing::Metadata;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::filter::{FilterFn, LevelFilter, Targets, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{fmt, reload};

use self::json::JsonLines;

/// The environment variable that sets the levels: `info`, or `warn,broker::net=debug`.
pub(super) const VARIABLE: &str = "SAPWOOD_LOG";

/// The log levels of openraft, independent of the broker's. They are restrictive because openraft
/// logs decisions that the broker also logs, and reports an error when other nodes contact a
/// controller that is stopping.
const OPENRAFT: &str = "openraft=error,openraft::raft::raft_inner=off";

/// Returns the default levels, with `broker` as the broker's level.
pub(super) fn usual_levels(broker: &str) -> String {
    format!("{broker},{OPENRAFT}")
}

/// The format of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// Text on a terminal, JSON elsewhere
    #[default]
    Auto,
    /// Text, for people
    Text,
    /// One JSON object per line, for programs
    Json,
}

impl LogFormat {
    fn is_json(self) -> bool {
        match self {
            Self::Auto => !io::stderr().is_terminal(),
            Self::Text => false,
            Self::Json => true,
        }
    }
}

/// Initializes logging. `usual` is the broker's level if the environment sets none.
pub(super) fn begin(format: LogFormat, usual: &str) {
    let variable = std::env::var(VARIABLE).ok();
    let levels =
        variable.as_deref().map(str::parse::<Targets>).transpose().unwrap_or_else(|error| {
            eprintln!("warning: invalid {VARIABLE}, using the default levels: {error}");
            None
        });
    let levels = levels
        .unwrap_or_else(|| usual_levels(usual).parse().expect("the default levels are valid"));
    let (filter, handle) = reload::Layer::new(by_logger(levels.clone()));
    let log = tracing_subscriber::registry().with(filter);
    // A failed write must not be reported on the same stream: that would panic once the terminal is
    // gone.
    let lines = fmt::layer().with_writer(io::stderr).log_internal_errors(false);
    let done = if format.is_json() {
        log.with(lines.event_format(JsonLines)).try_init()
    } else {
        // Fields have names that clients choose, which could otherwise forge lines and control the
        // terminal.
        let fields = fmt::format::debug_fn(|out, field, value| {
            let value = printable(format_args!("{value:?}"));
            if field.name() == "message" {
                write!(out, "{value}")
            } else {
                write!(out, "{field}={value}")
            }
        });
        log.with(lines.with_target(false).with_ansi(is_colored()).fmt_fields(fields.delimited(" ")))
            .try_init()
    };
    // Only tests initialize logging twice in one process.
    if done.is_ok() {
        Loggers::new(levels, move |levels| {
            // This cannot fail: the log exists until the process ends.
            drop(handle.reload(by_logger(levels)));
        })
        .install();
    }
}

/// Applies the levels of loggers to modules. The filter runs once for each place that logs.
fn by_logger(levels: Targets) -> FilterFn<impl Fn(&Metadata<'_>) -> bool> {
    let finest = levels.iter().map(|(_, level)| level).chain(levels.default_level()).max();
    filter_fn(move |event| levels.would_enable(&logger_name(event.target()), event.level()))
        .with_max_level_hint(finest.unwrap_or(LevelFilter::OFF))
}
