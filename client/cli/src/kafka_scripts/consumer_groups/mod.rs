//! `kafka-consumer-groups`: lists, describes and deletes groups, and resets their offsets.
//!
//! Like Kafka's tool, the command exits with code 0 even if the cluster refused the request, and
//! with 1 only if the command line is invalid. To detect a failure, scripts must check the output.
//!
//! The tools for [`share`] groups and [`streams`] groups are variants of this one.

mod delete;
mod describe;
mod list;
mod members;
mod options;
mod plan;
mod regex;
mod reset;
mod rows;
mod scenario;
mod scope;
mod share;
mod streams;
mod time;

use std::time::Duration;

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Parsed, Parser, Script, Stop};
use options::PARSER;
pub(super) use share::SCRIPT as SHARE_SCRIPT;
pub(super) use streams::SCRIPT as STREAMS_SCRIPT;

/// `kafka-consumer-groups.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-consumer-groups",
    classes: &[
        "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
        "kafka.admin.ConsumerGroupCommand",
    ],
    run: |args| super::start(async move |output| consumer_groups(&args, output).await),
};

/// The text for missing values.
const MISSING: &str = "-";

/// An invocation of the tool.
struct Call<'a> {
    parsed: &'a Parsed,
    client: &'a LazyAdmin,
    family: Family,
}

/// The groups that a tool manages.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    Consumer,
    Share,
    Streams,
}

impl Family {
    fn name(self) -> &'static str {
        match self {
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

async fn consumer_groups(args: &[String], output: &mut Output) -> u8 {
    let parsed = match options::parse(args, |print_notice| output.error(print_notice)) {
        Ok(parsed) => parsed,
        Err(stop) => {
            return stop
                .handle_common(&PARSER, output)
                .unwrap_or_else(|exception| output.uncaught(&exception));
        }
    };
    let done = act(&parsed, output).await;
    conclude(done, Family::Consumer, &PARSER, output)
}

/// Prints the failure of an action, and returns the exit code.
fn conclude(done: Result<(), Stop>, family: Family, parser: &Parser, output: &mut Output) -> u8 {
    let stop = match done {
        Ok(()) => return 0,
        Err(Stop::JavaException(exception)) if is_usage(&exception) => {
            Stop::Usage(exception.message().into())
        }
        Err(stop) => stop,
    };
    stop.handle_common(parser, output).unwrap_or_else(|exception| {
        print_error(
            output,
            &format!(
                "Executing {} group command failed due to {}",
                family.name(),
                exception.message()
            ),
        );
        output.error(exception);
        u8::from(family == Family::Streams)
    })
}

/// Returns whether the command line caused the exception.
fn is_usage(exception: &JavaException) -> bool {
    exception.is_a("IllegalArgumentException") || exception.class().starts_with("joptsimple.")
}

fn print_error(output: &mut Output, message: &str) {
    output.line(format!("\nError: {message}"));
}

async fn act(parsed: &Parsed, output: &mut Output) -> Result<(), Stop> {
    if let Some(regex) = parsed.value(options::VALIDATE_REGEX)? {
        output.line(regex::validate(&regex));
        return Ok(());
    }
    let call = Call { parsed, client: &connect(parsed)?, family: Family::Consumer };
    if parsed.has(options::LIST) {
        call.list(output).await
    } else if parsed.has(options::DESCRIBE) {
        call.describe(output).await
    } else if parsed.has(options::DELETE) {
        call.delete(output).await
    } else if parsed.has(options::RESET_OFFSETS) {
        call.reset(output).await
    } else {
        call.delete_offsets(output).await
    }
}

fn connect(parsed: &Parsed) -> Result<LazyAdmin, JavaException> {
    let config = command_config(parsed.value(options::COMMAND_CONFIG)?.as_deref())
        .map_err(JavaException::in_runtime)?;
    let client = LazyAdmin::new(parsed.value(options::BOOTSTRAP_SERVER)?.as_deref(), &config)?;
    Ok(client.with_timeout(Duration::from_millis(parsed.number(options::TIMEOUT)?.unwrap_or(0))))
}
