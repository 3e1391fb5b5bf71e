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
struct Invocation<'a> {
    parsed: &'a Parsed,
    client: &'a LazyAdmin,
    group_kind: GroupKind,
}

/// The kind of groups that a tool manages.
#[derive(Clone, Copy, PartialEq, Eq)]
enum GroupKind {
    Consumer,
    Share,
    Streams,
}

impl GroupKind {
    fn name(self) -> &'static str {
        match self {
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

async fn consumer_groups(args: &[String], output: &mut Output) -> u8 {
    let parsed = match options::parse(args, |notice| output.error(notice)) {
        Ok(parsed) => parsed,
        Err(stop) => {
            return stop
                .handle_common(&PARSER, output)
                .unwrap_or_else(|exception| output.uncaught(&exception));
        }
    };
    let done = run_action(&parsed, output).await;
    report_result(done, GroupKind::Consumer, &PARSER, output)
}

/// Prints the failure of an action, and returns the exit code.
fn report_result(
    done: Result<(), Stop>,
    group_kind: GroupKind,
    parser: &Parser,
    output: &mut Output,
) -> u8 {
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
                group_kind.name(),
                exception.message()
            ),
        );
        output.error(exception);
        u8::from(group_kind == GroupKind::Streams)
    })
}

/// Returns whether the command line caused the exception.
fn is_usage(exception: &JavaException) -> bool {
    exception.is_a("IllegalArgumentException") || exception.class().starts_with("joptsimple.")
}

fn print_error(output: &mut Output, message: &str) {
    output.line(format!("\nError: {message}"));
}

async fn run_action(parsed: &Parsed, output: &mut Output) -> Result<(), Stop> {
    if let Some(regex) = parsed.value(options::VALIDATE_REGEX)? {
        output.line(regex::validate(&regex));
        return Ok(());
    }
    let invocation =
        Invocation { parsed, client: &connect(parsed)?, group_kind: GroupKind::Consumer };
    if parsed.has(options::LIST) {
        invocation.list(output).await
    } else if parsed.has(options::DESCRIBE) {
        invocation.describe(output).await
    } else if parsed.has(options::DELETE) {
        invocation.delete(output).await
    } else if parsed.has(options::RESET_OFFSETS) {
        invocation.reset(output).await
    } else {
        invocation.delete_offsets(output).await
    }
}

fn connect(parsed: &Parsed) -> Result<LazyAdmin, JavaException> {
    let config = command_config(parsed.value(options::COMMAND_CONFIG)?.as_deref())
        .map_err(JavaException::in_runtime)?;
    let client = LazyAdmin::new(parsed.value(options::BOOTSTRAP_SERVER)?.as_deref(), &config)?;
    Ok(client.with_timeout(Duration::from_millis(parsed.number(options::TIMEOUT)?.unwrap_or(0))))
}
