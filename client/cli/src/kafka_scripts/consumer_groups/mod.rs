//! `kafka-consumer-groups`: lists, describes and deletes groups, and resets their offsets.
//!
//! Like Kafka's tool, the command exits with code 0 even if the cluster refused the request, and with 1 only if the
//! command line is invalid. To detect a failure, scripts must check the output.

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
mod time;

use std::time::Duration;

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Parsed, Script, Stop};
use options::PARSER;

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
}

async fn consumer_groups(args: &[String], output: &mut Output) -> u8 {
    let parsed = match options::parse(args, |remark| output.error(remark)) {
        Ok(parsed) => parsed,
        Err(stop) => {
            return stop
                .settle(&PARSER, output)
                .unwrap_or_else(|exception| output.uncaught(&exception));
        }
    };
    let stop = match act(&parsed, output).await {
        Ok(()) => return 0,
        Err(Stop::JavaException(exception)) if is_usage(&exception) => {
            Stop::Usage(exception.message().into())
        }
        Err(stop) => stop,
    };
    stop.settle(&PARSER, output).unwrap_or_else(|exception| {
        print_error(
            output,
            &format!("Executing consumer group command failed due to {}", exception.message()),
        );
        output.error(exception);
        0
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
        output.line(regex::verdict(&regex));
        return Ok(());
    }
    let config = command_config(parsed.value(options::COMMAND_CONFIG)?.as_deref())
        .map_err(JavaException::in_runtime)?;
    let client = LazyAdmin::new(parsed.value(options::BOOTSTRAP_SERVER)?.as_deref(), &config)?;
    let timeout = parsed.number(options::TIMEOUT)?.unwrap_or(0);
    let client = client.with_timeout(Duration::from_millis(timeout));
    let call = Call { parsed, client: &client };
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
